package system

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// spansPerCheckout is the number of spans in a checkout trace: web calls shop, which queries a database.
const spansPerCheckout = 3

// checkouts returns n consecutively numbered traces that start within a second. A trace's number
// determines its contents.
func checkouts(first, n int, start time.Time) *collectortrace.ExportTraceServiceRequest {
	text := func(k, v string) []*commonpb.KeyValue {
		return []*commonpb.KeyValue{{Key: k, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: v}}}}
	}
	var web, shop tracepb.ScopeSpans
	for k := first; k < first+n; k++ {
		rng := rand.New(rand.NewPCG(uint64(k), 1))
		id := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, rng.Uint64()), uint64(k))
		add := func(to *tracepb.ScopeSpans, number int, kind tracepb.Span_SpanKind, name string, attributes []*commonpb.KeyValue) {
			at := uint64(start.UnixNano() + 1 + rng.Int64N(1e9))
			s := &tracepb.Span{TraceId: id, SpanId: harness.SpanID(number), Name: name, Kind: kind, StartTimeUnixNano: at, EndTimeUnixNano: at + rng.Uint64N(1<<(15+rng.IntN(25))), Attributes: attributes}
			if number > 0 {
				s.ParentSpanId = harness.SpanID(number - 1)
			}
			if rng.IntN(5) == 0 {
				s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR}
			}
			to.Spans = append(to.Spans, s)
		}
		add(&web, 0, tracepb.Span_SPAN_KIND_CLIENT, "POST", nil)
		add(&shop, 1, tracepb.Span_SPAN_KIND_SERVER, `Käufe "neu"`, text("http.route", []string{"/cart", "/pay"}[k%2]))
		add(&shop, 2, tracepb.Span_SPAN_KIND_CLIENT, "INSERT", text("db.system", "postgresql"))
	}
	return &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{
		{Resource: &resourcepb.Resource{Attributes: text("service.name", "web")}, ScopeSpans: []*tracepb.ScopeSpans{&web}},
		{Resource: &resourcepb.Resource{Attributes: text("service.name", "shop")}, ScopeSpans: []*tracepb.ScopeSpans{&shop}},
	}}
}

// troubledDuties returns the flags for a receiver that rejects samples, an unavailable receiver, a failing
// rule, and an unavailable Alertmanager and webhook.
func troubledDuties(t *testing.T) []string {
	answering := func(status int) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }))
		t.Cleanup(s.Close)
		return s.URL
	}
	away, rules := answering(http.StatusServiceUnavailable), t.TempDir()
	group := `groups: [{name: g, interval: 5s, rules: [{alert: Always, expr: vector(1)}, {alert: Fails, expr: 'label_replace(vector(1), "a", "", "", "(")'}]}]`
	if err := errors.Join(os.Mkdir(filepath.Join(rules, "acme"), 0o700), os.WriteFile(filepath.Join(rules, "acme", "rules.yaml"), []byte(group), 0o600)); err != nil {
		t.Fatal(err)
	}
	targets := fmt.Sprintf("{name: refuses, endpoint: %q, tenants: [acme], max_series: 500}, {name: away, endpoint: %q, tenants: [acme]}", answering(http.StatusBadRequest), away)
	receivers := filepath.Join(t.TempDir(), "receivers.yaml")
	text := fmt.Sprintf("{receivers: [{name: away, webhook: {url: %q}}], routes: [{receivers: [away], tenants: [acme]}]}", away)
	if err := os.WriteFile(receivers, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return append(harness.RemoteWriteTo(t, targets, 5*time.Second), "--set", "ruler.path="+rules, "--set", "ruler.alertmanager.urls=["+away+"]",
		"--set", "ruler.receivers_file="+receivers)
}

// checkExemplars checks that a selector has exemplars, and that each is a span of its series and bucket.
func checkExemplars(t *testing.T, prometheus *harness.Prometheus, p *harness.Process, selector string) {
	t.Helper()
	var found []struct {
		SeriesLabels map[string]string
		Exemplars    []struct {
			Labels map[string]string
			Value  string
		}
	}
	if err := prometheus.Ask("query_exemplars", url.Values{"query": {selector}}, &found); err != nil || len(found) == 0 {
		t.Fatalf("no exemplars: %v", err)
	}
	for _, f := range found {
		id, err := trace.ParseID(f.Exemplars[0].Labels["trace_id"])
		if err != nil {
			t.Fatal(err)
		}
		value, _ := strconv.ParseFloat(f.Exemplars[0].Value, 64)
		bound, _ := strconv.ParseFloat(f.SeriesLabels["le"], 64)
		shown := false
		for _, s := range p.SpansOf(t, id) {
			shown = shown || s.Name == f.SeriesLabels["span_name"] && int64(s.EndTimeUnixNano-s.StartTimeUnixNano) == int64(value*1e9+0.5)
		}
		if !shown || value > bound {
			t.Errorf("%v is no span of %v", f.Exemplars[0], f.SeriesLabels)
		}
	}
}

// TestRemoteWrite sends the metrics of 20 minutes of spans to a real Prometheus, and compares its results
// with those of Clew's own API. Some spans are in a block, and some are sent twice.
func TestRemoteWrite(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	flags := []string{"--set", "self_tracing.enabled=false", "--set", "limits.metrics.attributes=[span.http.route, span.db.system]"}
	p := harness.Start(t, dir, flags...)
	begin, traces := time.Now().Truncate(time.Minute).Add(-20*time.Minute), 0
	for m := range 20 {
		r := checkouts(traces, 5+m*7%11, begin.Add(time.Duration(m)*time.Minute+30*time.Second))
		traces += len(r.ResourceSpans[0].ScopeSpans[0].Spans)
		p.MustSend(t, r)
		if m == 10 {
			p.Flush(t)
			p.MustSend(t, r)
		}
	}
	p.Stop(t, syscall.SIGKILL)
	p = harness.Start(t, dir, append(flags, harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write', name_label: span_name, labels: {cluster: eu}}", time.Minute)...)...)
	prometheus.AwaitGrowth(t, `traces_spanmetrics_calls_total{cluster="eu"}`, traces*spansPerCheckout)
	prometheus.AwaitGrowth(t, `traces_service_graph_request_total{client="web",server="shop"}`, traces)

	own := &harness.Prometheus{URL: "http://" + p.Tempo + "/prometheus"}
	same := func(theirs, ours string) {
		t.Helper()
		ask := func(of *harness.Prometheus, query string) map[string][][2]float64 {
			return of.Matrix(t, "query_range", url.Values{"query": {query}, "step": {"60"}, "start": {fmt.Sprint(begin.Unix())}, "end": {fmt.Sprint(begin.Unix() + 20*60)}})
		}
		want, got := ask(prometheus, theirs), ask(own, ours)
		if len(want) == 0 || len(got) != len(want) {
			t.Errorf("%s: %d series, Prometheus has %d", ours, len(got), len(want))
		}
		for name, points := range want {
			equal := len(got[name]) == len(points)
			for i := 0; equal && i < len(points); i++ {
				d := got[name][i][1] - points[i][1]
				equal = got[name][i][0] == points[i][0] && max(d, -d) < 1e-9*max(1, points[i][1])
			}
			if !equal {
				t.Fatalf("%s: %s is %v, in Prometheus %v", ours, name, got[name], points)
			}
		}
	}
	// Prometheus's increase extrapolates at the ends of a range. Only the difference between samples is
	// exact.
	grown := func(metric, over string) string {
		return fmt.Sprintf("(%[1]s - (%[1]s offset %[2]s or 0 * %[1]s))", metric, over)
	}
	metrics := []string{"traces_spanmetrics_calls_total", "traces_service_graph_request_total", "traces_service_graph_request_failed_total"}
	for _, h := range []string{"traces_spanmetrics_latency", "traces_service_graph_request_server_seconds", "traces_service_graph_request_client_seconds"} {
		metrics = append(metrics, h+"_bucket", h+"_sum", h+"_count")
		// With abs in between, Clew uses the classic buckets too, and not its fine histograms.
		same("histogram_quantile(0.9, sum by (le, service, server) "+grown(h+"_bucket", "5m")+") > 0", "histogram_quantile(0.9, sum by (le, service, server) (abs(rate("+h+"_bucket[5m])))) > 0")
	}
	for _, m := range metrics {
		counters := "sum without (cluster) (" + m + ") > 0"
		same(counters, counters)
		for _, over := range []string{"1m", "7m"} {
			same("sum without (cluster) "+grown(m, over)+" > 0", "increase("+m+"["+over+"]) > 0")
		}
	}

	checkExemplars(t, prometheus, p, `traces_spanmetrics_latency_bucket{http_route="/pay",status_code="STATUS_CODE_ERROR"}`)
	if dropped := p.Metric(t, "clew_remote_write_dropped_samples_total"); dropped > 0 {
		t.Errorf("%v samples are dropped", dropped)
	}
}

// TestRemoteWriteAfterAnHour brings a real Prometheus back when the first samples are too old for it. A
// process with a delay of half an hour begins an hour ago, and makes no progress from there.
func TestRemoteWriteAfterAnHour(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus, dir := harness.StartReceiver(t), t.TempDir()
	to, err := url.Parse(prometheus.URL)
	if err != nil {
		t.Fatal(err)
	}
	var back atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(to)
	door := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if back.Load() {
			proxy.ServeHTTP(w, r)
		} else {
			w.WriteHeader(http.StatusBadGateway)
		}
	}))
	defer door.Close()
	quiet := []string{"--set", "self_tracing.enabled=false"}
	p, began := harness.Start(t, dir, quiet...), time.Now()
	for m := range 90 {
		p.MustSend(t, checkouts(m, 1, began.Truncate(time.Minute).Add(time.Duration(m-90)*time.Minute)))
	}
	p.Stop(t, syscall.SIGKILL)
	flags := append(quiet, harness.RemoteWriteTo(t, "{name: main, endpoint: '"+door.URL+"/api/v1/write'}", time.Minute)...)
	p = harness.Start(t, dir, append(flags, "--set", "remote_write.delay=30m")...)
	testwait.Until(t, "samples wait", func() bool { return p.Metric(t, "clew_remote_write_retries_total") > 0 })
	first := time.Unix(int64(p.Metric(t, "clew_remote_write_reached_timestamp_seconds")), 0).Add(-30 * time.Minute)
	p.Stop(t, syscall.SIGKILL)

	// Prometheus decides which samples to accept by its newest sample.
	prometheus.Watch(t, "itself", to.Host)
	testwait.Until(t, "prometheus has samples of now", func() bool { ok, _ := prometheus.Has("up"); return ok })
	back.Store(true)
	p = harness.Start(t, dir, flags...)
	minutes := int(began.Truncate(time.Minute).Sub(first) / time.Minute)
	prometheus.AwaitGrowth(t, "traces_spanmetrics_calls_total", minutes*spansPerCheckout)
	checkExemplars(t, prometheus, p, `traces_spanmetrics_latency_bucket{span_kind="SPAN_KIND_SERVER"}`)
	samples := 0
	for _, points := range prometheus.Matrix(t, "query", url.Values{"query": {`traces_service_graph_request_total{server="shop"}[3h]`}}) {
		samples += len(points)
	}
	if refused := p.Metric(t, "clew_remote_write_dropped_samples_total"); minutes < 55 || samples < 50 || refused == 0 {
		t.Errorf("%d samples of %d minutes; %v were too old", samples, minutes, refused)
	}
}

// TestRemoteWriteInACluster kills a process of each role in turn, while clients push with retries. The
// tenant's frontend dies first, between saving and sending.
func TestRemoteWriteInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	prometheus := harness.StartReceiver(t)
	bin, err := harness.ClewToCrash()
	if err != nil {
		t.Fatal(err)
	}
	common := append(harness.OnS3(s3test.Start(t)), harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Second)...)
	common = append(common, "--set", "self_tracing.enabled=false", "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ingester.block.max_age=3s", "--set", "compactor.interval=1s")
	running, dirs, join := map[string]*harness.Process{}, map[string]string{}, ""
	var door atomic.Pointer[harness.Process]
	run := func(name string, env ...string) {
		if dirs[name] == "" {
			dirs[name] = t.TempDir()
		}
		role, _, _ := strings.Cut(name, "-")
		p, err := harness.Launch(t, bin, env, dirs[name], append(common, "--target", role, "--set", "ring.name="+name, "--set", "ring.zone="+name, "--set", "ring.join=["+join+"]")...)
		if err != nil {
			t.Fatal(err)
		}
		address, _ := p.RingOf(t)
		running[name], join = p, strings.TrimPrefix(join+", "+address, ", ")
		if role == "distributor" {
			door.Store(p)
		}
	}
	for _, name := range []string{"ingester-a", "ingester-b", "ingester-c", "distributor", "querier", "compactor"} {
		run(name)
	}
	// One frontend owns the tenant until it dies. The other has joined by then, or soon after.
	run("frontend-a", "CLEW_KILL_AT=remote-write-saved:3")
	traces := 0
	// during pushes spans of the last minutes while an action runs, and waits until all are counted.
	during := func(what string, happen func()) {
		t.Helper()
		began := time.Now()
		ctx, stop := context.WithCancel(t.Context())
		sent := make(chan int)
		go func() {
			n := traces
			for ; ctx.Err() == nil || n < traces+30; n += 10 {
				r := checkouts(n, 10, time.Now().Add(-time.Duration(65+n%240)*time.Second))
				for door.Load().Send(t.Context(), r) != nil && t.Context().Err() == nil {
					time.Sleep(100 * time.Millisecond)
				}
				time.Sleep(100 * time.Millisecond)
			}
			sent <- n
		}()
		happen()
		stop()
		traces = <-sent
		prometheus.AwaitGrowth(t, "traces_spanmetrics_calls_total", traces*spansPerCheckout)
		t.Logf("%s: %d spans, each once, after %v", what, traces*spansPerCheckout, time.Since(began).Round(time.Second))
	}
	during("between saving and sending", func() {
		testwait.Until(t, "the frontend has died", func() bool { return running["frontend-a"].Exited() })
		run("frontend-b")
	})
	for _, name := range []string{"ingester-a", "ingester-b", "distributor", "querier", "compactor"} {
		during(name, func() {
			p, had := running["ingester-c"], running["ingester-c"].Metric(t, "clew_ingester_log_written_bytes_total")
			testwait.Until(t, "spans come", func() bool { return p.Metric(t, "clew_ingester_log_written_bytes_total") > had })
			running[name].Stop(t, syscall.SIGKILL)
			if name != "ingester-b" { // which stays dead
				run(name)
			}
		})
	}
	run("frontend-a")
	during("the frontend that has the tenant", func() {
		var owners []*harness.Process
		testwait.Until(t, "one frontend has the tenant, and knows the other", func() bool {
			owners = nil
			for _, p := range []*harness.Process{running["frontend-a"], running["frontend-b"]} {
				if _, page := harness.Get(t, "http://"+p.Tempo+"/metrics"); !strings.Contains(string(page), `clew_ingester_ring_live_members{role="frontend"} 2`) {
					return false
				}
				if p.Metric(t, "clew_duty_tenants") > 0 {
					owners = append(owners, p)
				}
			}
			return len(owners) == 1
		})
		owners[0].Stop(t, syscall.SIGKILL)
	})
	prometheus.AwaitGrowth(t, "traces_spanmetrics_latency_count", traces*spansPerCheckout)
	prometheus.AwaitGrowth(t, `traces_service_graph_request_total{client="web",server="shop"}`, traces)
}
