package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"log/slog"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cmd/internal/buildinfo"
	"github.com/clewtrace/clew/cmd/internal/registry"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/gateway/relay"
	"github.com/clewtrace/clew/internal/cluster/ring"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/storage/backend/breaker"
	"github.com/clewtrace/clew/storage/backend/diskcache"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/storagetest/sourcetest"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// components are those that metrics are named after: the folders of the house.
var components = []string{"distributor", "ingester", "querier", "frontend", "compactor", "storage", "gateway", "ruler", "remote", "duty", "notify", "http"}

// units that are no base unit of Prometheus, in any place of a name.
var wrongUnits = regexp.MustCompile(`_(ms|us|ns|milliseconds|microseconds|nanoseconds|minutes|hours|kb|kib|mb|mib|gb|gib|kilobytes|megabytes|bits|percent|duration|count|sum|bucket)(_|$)`)

// TestMetrics checks all metrics of a running process against the naming rules, and docs/metrics.md
// against their descriptions.
func TestMetrics(t *testing.T) {
	var all []registry.Metric
	c := gatewayConfig(t)
	runFor(t, c, func(addr map[string]string) {
		all = jsonAt[[]registry.Metric](t, "http://"+addr["ports.tempo"]+"/status/metrics")
		if _, body := fetch(t, "http://"+addr["ports.tempo"]+"/metrics"); true {
			for _, name := range regexp.MustCompile(`(?m)^# TYPE (clew_\w+) (\w+)$`).FindAllStringSubmatch(body, -1) {
				i := slices.IndexFunc(all, func(m registry.Metric) bool { return m.Name == name[1] })
				if i < 0 || all[i].Type != name[2] {
					t.Errorf("/metrics has %s, a %s; /status/metrics has not", name[1], name[2])
				}
			}
			if !strings.Contains(body, `clew_build_info{go_version="go1.`) || !strings.Contains(body, "go_goroutines") || !strings.Contains(body, "process_cpu_seconds_total") {
				t.Error("the metrics of the process are missing")
			}
		}
	})
	bucket := registry.New(buildinfo.Read(version)) // what a process with a bucket and a ring has besides
	c.Storage.S3.Bucket = "any"
	if _, err := s3.Open(c.Storage.S3, "", bucket); err != nil {
		t.Fatal(err)
	}
	breaker.New(nil, c.Storage.Breaker, breaker.Options{Registerer: bucket})
	cache := diskcache.Open(t.TempDir(), 1, func() (int64, error) { return 0, nil }, bucket, slog.New(slog.DiscardHandler))
	defer cache.Close()
	member, err := ring.Open(ring.Config{Name: "a", ReplicationFactor: 1, ForgetAfter: time.Minute}, ring.Options{ListenHost: "127.0.0.1", Logger: slog.New(slog.DiscardHandler), Registerer: bucket})
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	rpc.New(rpc.Options{Registerer: bucket})
	dispatch.New(dispatch.DefaultConfig(), nil, dispatch.Options{Registerer: bucket})
	relay.New(relay.Options{Registerer: bucket}).Stop()
	for _, m := range bucket.Metrics() {
		if strings.HasPrefix(m.Name, "clew_storage_s3_") || strings.HasPrefix(m.Name, "clew_storage_breaker_") || strings.HasPrefix(m.Name, "clew_storage_disk_cache_") || strings.HasPrefix(m.Name, "clew_storage_rpc_") || strings.HasPrefix(m.Name, "clew_ingester_ring_") || strings.HasPrefix(m.Name, "clew_frontend_") || strings.HasPrefix(m.Name, "clew_gateway_") {
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b registry.Metric) int { return strings.Compare(a.Name, b.Name) })
	if len(all) < 30 {
		t.Fatalf("only %d metrics", len(all))
	}
	seen := map[string]bool{}
	for _, m := range all {
		for _, problem := range problems(m) {
			t.Errorf("%s: %s", m.Name, problem)
		}
		if seen[m.Name] {
			t.Errorf("%s: registered twice", m.Name)
		}
		seen[m.Name] = true
	}
	for _, g := range reasons.Groups() {
		for _, name := range g.Metrics {
			if i := slices.IndexFunc(all, func(m registry.Metric) bool { return m.Name == name }); i < 0 || !slices.Contains(all[i].Labels, "reason") {
				t.Errorf("storage/tenant/reasons: %s is no metric with the label reason", name)
			}
		}
	}
	doc := filepath.Join(root, "docs/metrics.md")
	same(t, doc, splice(t, doc, "reference", metricsReference(all)))
}

// TestMetricsAreRegistered finds metrics that are made without a registry: promauto makes and
// registers them in one place.
func TestMetricsAreRegistered(t *testing.T) {
	sourcetest.Each(t, nil, func(_ string, set *token.FileSet, file *ast.File) {
		ast.Inspect(file, func(n ast.Node) bool {
			call, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if pkg, ok := call.X.(*ast.Ident); ok && pkg.Name == "prometheus" && regexp.MustCompile(`^New(Counter|Gauge|Histogram|Summary)(Vec|Func)?$`).MatchString(call.Sel.Name) {
				t.Errorf("%s: prometheus.%s registers nothing: use promauto.With(reg).%[2]s", set.Position(call.Pos()), call.Sel.Name)
			}
			return true
		})
	})
}

// problems are the rules that a metric breaks.
func problems(m registry.Metric) (out []string) {
	rule := func(ok bool, format string, args ...any) {
		if !ok {
			out = append(out, fmt.Sprintf(format, args...))
		}
	}
	component, thing, _ := strings.Cut(strings.TrimPrefix(m.Name, "clew_"), "_")
	rule(m.Name == "clew_build_info" || strings.HasPrefix(m.Name, "clew_") && slices.Contains(components, component) && thing != "", "want clew_<component>_<thing>, with a component of %v", components)
	rule(regexp.MustCompile(`^[a-z]+(_[a-z]+|_s3)*$`).MatchString(m.Name), "want small letters")
	rule(regexp.MustCompile(`^[A-Z0-9].{10,}\.$`).MatchString(m.Help), "help %q: want a sentence", m.Help)
	rule(!wrongUnits.MatchString(strings.TrimSuffix(m.Name, "_total")), "want seconds, bytes or things, and no %q", wrongUnits.FindString(m.Name))
	switch m.Type {
	case "counter":
		rule(strings.HasSuffix(m.Name, "_total"), "a counter ends in _total")
	case "gauge":
		rule(!strings.HasSuffix(m.Name, "_total"), "a gauge does not end in _total")
	case "histogram":
		rule(strings.HasSuffix(m.Name, "_seconds") || strings.HasSuffix(m.Name, "_bytes") || strings.HasSuffix(m.Name, "_shards"), "a histogram ends in its unit")
	default:
		rule(false, "type %s", m.Type)
	}
	for _, unit := range []string{"_seconds", "_bytes"} {
		name := strings.TrimSuffix(m.Name, "_total")
		rule(!strings.Contains(name, unit) || strings.HasSuffix(name, unit), "%s is not at the end", unit)
	}
	if slices.Contains(m.Labels, "reason") {
		rule(strings.Contains(m.Help, "reason"), "help does not explain the label reason")
	}
	return out
}

// TestProblems checks that the naming rules detect violations.
func TestProblems(t *testing.T) {
	good := registry.Metric{Name: "clew_ingester_log_written_bytes_total", Type: "counter", Help: "Bytes written to the log."}
	if p := problems(good); p != nil {
		t.Errorf("a good one: %v", p)
	}
	for name, spoil := range map[string]func(*registry.Metric){
		"no prefix":       func(m *registry.Metric) { m.Name = "ingester_things_total" },
		"no component":    func(m *registry.Metric) { m.Name = "clew_things_total" },
		"no thing":        func(m *registry.Metric) { m.Name, m.Type = "clew_ingester", "gauge" },
		"no total":        func(m *registry.Metric) { m.Name = "clew_ingester_things" },
		"a gauge's total": func(m *registry.Metric) { m.Type = "gauge" },
		"milliseconds":    func(m *registry.Metric) { m.Name = "clew_ingester_wait_ms_total" },
		"unit inside":     func(m *registry.Metric) { m.Name = "clew_ingester_bytes_written_total" },
		"no help":         func(m *registry.Metric) { m.Help = "" },
		"no sentence":     func(m *registry.Metric) { m.Help = "bytes written" },
		"no type":         func(m *registry.Metric) { m.Type = "unknown" },
		"no unit":         func(m *registry.Metric) { m.Name, m.Type = "clew_ingester_wait", "histogram" },
		"reason":          func(m *registry.Metric) { m.Labels = []string{"reason"} },
		"camel case":      func(m *registry.Metric) { m.Name = "clew_ingester_badThings_total" },
	} {
		m := good
		spoil(&m)
		if problems(m) == nil {
			t.Errorf("%s: %+v passes", name, m)
		}
	}
}

func metricsReference(all []registry.Metric) string {
	var out strings.Builder
	out.WriteString("| metric | type | labels | meaning |\n|---|---|---|---|\n")
	for _, m := range all {
		fmt.Fprintf(&out, "| `%s` | %s | %s | %s |\n", m.Name, m.Type, strings.Join(m.Labels, ", "), m.Help)
	}
	return out.String()
}

// TestRegistry reads what client_golang says of collectors of every kind.
func TestRegistry(t *testing.T) {
	r := registry.New(buildinfo.Read(version))
	r.MustRegister(
		prometheus.NewCounter(prometheus.CounterOpts{Name: "a_total", Help: `With "quotes", a \ and a
line.`}),
		prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "b", Help: "B, {braces: {}}.", ConstLabels: prometheus.Labels{"k": "v"}}, []string{"x", "y"}),
		prometheus.NewHistogram(prometheus.HistogramOpts{Name: "c_seconds", Help: "C."}),
		prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "d_seconds", Help: "D."}, []string{"x"}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "e", Help: "E."}, func() float64 { return 1 }),
		prometheus.NewCounterVec(prometheus.CounterOpts{Name: "f_total", Help: "F."}, []string{"x"}),
		prometheus.NewGauge(prometheus.GaugeOpts{Name: "g", Help: "G."}),
	)
	if err := r.Register(prometheus.NewGauge(prometheus.GaugeOpts{Name: "g", Help: "G."})); err == nil {
		t.Error("the same name twice is accepted")
	}
	got := fmt.Sprintf("%q", r.Metrics())
	want := fmt.Sprintf("%q", []registry.Metric{
		{Name: "a_total", Type: "counter", Help: "With \"quotes\", a \\ and a\nline."},
		{Name: "b", Type: "gauge", Labels: []string{"x", "y"}, Help: "B, {braces: {}}."},
		{Name: "c_seconds", Type: "histogram", Help: "C."},
		{Name: "clew_build_info", Type: "gauge", Labels: []string{"version", "revision", "go_version"}, Help: "Always 1. The labels give the version, revision and Go version of this build."},
		{Name: "d_seconds", Type: "histogram", Labels: []string{"x"}, Help: "D."},
		{Name: "e", Type: "gauge", Help: "E."},
		{Name: "f_total", Type: "counter", Labels: []string{"x"}, Help: "F."},
		{Name: "g", Type: "gauge", Help: "G."},
	})
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
