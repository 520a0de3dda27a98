package system

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// startAlertmanager starts a standalone Alertmanager that sends no notifications, and returns its URL.
func startAlertmanager(t *testing.T) string {
	t.Helper()
	return startAlertmanagerWith(t, "route: {receiver: nobody}\nreceivers: [{name: nobody}]")
}

func startAlertmanagerWith(t *testing.T, config string) string {
	t.Helper()
	bin, err := exec.LookPath("alertmanager")
	if err != nil {
		bin = harness.Tool(t, "prometheus-alertmanager") // as Debian names it
	}
	dir := t.TempDir()
	out, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, "--config.file="+yamlFile(t, config), "--storage.path="+dir, "--web.listen-address=127.0.0.1:0", "--cluster.listen-address=")
	cmd.Stderr = out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
		out.Close()
	})
	var address [][]byte
	testwait.NoError(t, "alertmanager listens", func() error {
		log, _ := os.ReadFile(out.Name())
		if address = regexp.MustCompile(`msg="Listening on" address=(\S+)`).FindSubmatch(log); address == nil {
			return fmt.Errorf("its log:\n%s", log)
		}
		return nil
	})
	return "http://" + string(address[1])
}

func yamlFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// shownAlert is an alert as the API of Alertmanager or Prometheus returns it.
type shownAlert struct {
	Labels, Annotations map[string]string
	StartsAt, ActiveAt  time.Time
	GeneratorURL, State string
}

// awaitAlerts waits until Alertmanager's alerts have the given names, in order.
func awaitAlerts(t *testing.T, alertmanager string, want ...string) (all []shownAlert) {
	t.Helper()
	testwait.NoError(t, fmt.Sprint("Alertmanager has ", want), func() error {
		time.Sleep(100 * time.Millisecond) // to ask takes CPU
		all = nil
		_, body := harness.Get(t, alertmanager+"/api/v2/alerts")
		err := json.Unmarshal(body, &all)
		slices.SortFunc(all, func(a, b shownAlert) int { return strings.Compare(a.Labels["alertname"], b.Labels["alertname"]) })
		if err != nil || !slices.EqualFunc(all, want, func(a shownAlert, name string) bool { return a.Labels["alertname"] == name }) {
			return fmt.Errorf("it has %s", body)
		}
		return nil
	})
	return all
}

// tracesBehind returns how many traces a link's search finds. It uses Jaeger's API, which has the same
// parameters as the UI.
func tracesBehind(t *testing.T, p *harness.Process, link string) int {
	t.Helper()
	u, err := url.Parse(link)
	if err != nil || !strings.HasPrefix(link, "https://clew.example.com/search?") {
		t.Fatalf("link %s: %v", link, err)
	}
	var found struct{ Data []json.RawMessage }
	if code, body := harness.Get(t, "http://"+p.Jaeger+"/api/traces?limit=1000&"+u.RawQuery); code != 200 || json.Unmarshal(body, &found) != nil {
		t.Fatalf("%s: %d %s", link, code, body)
	}
	return len(found.Data)
}

// TestAlertsInACluster runs two frontends, and kills the evaluating one while an alert is pending. The
// other must fire that alert, keep the firing ones, and resolve them.
func TestAlertsInACluster(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	alertmanager, prometheus := startAlertmanager(t), harness.StartReceiver(t)
	const rules = `groups:
- name: shop
  interval: 1s
  rules:
  - record: failed:10m
    expr: sum by (service) (increase(traces_spanmetrics_calls_total{status_code="STATUS_CODE_ERROR", span_kind="SPAN_KIND_SERVER"}[10m]))
  - alert: Failures
    expr: failed:10m > 0
    annotations: {summary: '{{ $value }} of {{ $labels.service }}'}
  - alert: Carts
    expr: '{ span.http.route = "/cart" } | count_over_time() > 0'
    range: 10m
    for: %s
objectives:
- {service: shop, target: 99%%, faster_than: 100ms, window: 6h}
`
	file := yamlFile(t, fmt.Sprintf(rules, "1h"))
	common := slices.Concat(harness.OnS3(s3test.Start(t)), harness.RemoteWriteTo(t, "{name: main, endpoint: '"+prometheus.URL+"/api/v1/write'}", time.Minute), []string{
		"--set", "self_tracing.enabled=false", "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.replication_factor=1", "--set", "ruler.path=" + file,
		"--set", "ruler.reload=200ms", "--set", "ruler.query_offset=0s", "--set", "ruler.external_url=https://clew.example.com", "--set", "ruler.alertmanager.urls=[" + alertmanager + "]"})
	rest := harness.Start(t, t.TempDir(), append(common, "--target", "distributor,ingester,querier", "--set", "ring.name=rest")...)
	join, _ := rest.RingOf(t)
	const calls = 200
	request, failed, slow := checkouts(0, calls, time.Now().Add(-2*time.Minute)), 0, 0
	for _, s := range request.ResourceSpans[1].ScopeSpans[0].Spans {
		switch {
		case s.Kind != tracepb.Span_SPAN_KIND_SERVER:
		case s.Status != nil:
			failed++
		case s.EndTimeUnixNano-s.StartTimeUnixNano >= 100e6:
			slow++
		}
	}
	rest.MustSend(t, request)
	var frontends []*harness.Process
	for _, name := range []string{"a", "b"} {
		frontends = append(frontends, harness.Start(t, t.TempDir(), append(common, "--target", "frontend", "--set", "ring.name="+name, "--set", "ring.join=["+join+"]")...))
	}
	before := awaitAlerts(t, alertmanager, "ErrorBudgetBurningFast", "Failures")
	if got, want := before[1].Annotations["summary"], fmt.Sprint(failed, " of shop"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	for _, link := range []string{before[0].Annotations["failed_traces"], before[1].GeneratorURL} {
		if n := tracesBehind(t, frontends[0], link); n != failed {
			t.Errorf("%s has %d traces, want %d", link, n, failed)
		}
	}
	testwait.NoError(t, "recorded series are remote-written", func() error {
		if has, err := prometheus.Has(fmt.Sprintf(`failed:10m == %d and on () traces_objective_burn_rate{window="1h"} == %v`, failed, float64(failed+slow)/2)); !has {
			return fmt.Errorf("not yet: %w", err)
		}
		return nil
	})

	pending := func(p *harness.Process) (since time.Time) {
		var all struct{ Data struct{ Alerts []shownAlert } }
		if _, body := harness.Get(t, "http://"+p.Tempo+"/prometheus/api/v1/alerts"); json.Unmarshal(body, &all) == nil && len(all.Data.Alerts) >= 3 {
			return all.Data.Alerts[1].ActiveAt
		}
		return since
	}
	owner := -1
	testwait.Until(t, "one frontend evaluates, and both show the same", func() bool {
		for i, p := range frontends {
			if p.Metric(t, "clew_ruler_alerts") == 3 && frontends[1-i].Metric(t, "clew_duty_tenants") == 0 {
				owner = i
			}
		}
		return owner >= 0 && !pending(frontends[0]).IsZero() && pending(frontends[0]).Equal(pending(frontends[1]))
	})
	other := frontends[1-owner]
	if _, body := harness.Get(t, "http://"+other.Jaeger+"/prometheus/api/v1/objectives"); !strings.Contains(string(body), fmt.Sprintf(`"calls":%d,"failed":%d,"slow":%d,"undecided":0`, calls, failed, slow)) {
		t.Errorf("want %d failed and %d slow: %s", failed, slow, body)
	}
	if _, body := harness.Get(t, "http://"+other.Tempo+"/prometheus/api/v1/query?query=failed:10m"); !strings.Contains(string(body), fmt.Sprintf(`"%d"]`, failed)) {
		t.Errorf("the recorded series: %s", body)
	}
	// A rule that is saved at one frontend is evaluated by the other, and survives that one's crash.
	res, err := http.Post("http://"+other.Jaeger+"/api/clew/rules", "application/json", strings.NewReader(`{"name": "Stored", "alert": {"query": "vector(1)", "op": ">", "threshold": 0}}`))
	if err != nil || res.Body.Close() != nil || res.StatusCode != http.StatusOK {
		t.Fatalf("save a rule: %v, %v", res, err)
	}
	stored := awaitAlerts(t, alertmanager, "ErrorBudgetBurningFast", "Failures", "Stored")[2]
	since := pending(other)
	frontends[owner].Stop(t, syscall.SIGKILL)
	killed := time.Now()
	write := func(text string) {
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write(fmt.Sprintf(rules, "3s"))
	after := awaitAlerts(t, alertmanager, "Carts", "ErrorBudgetBurningFast", "Failures", "Stored")
	t.Logf("taken over after %s", time.Since(killed))
	if time.Since(killed) > time.Minute || !pending(other).Equal(since) || !after[2].StartsAt.Equal(before[1].StartsAt) || !after[3].StartsAt.Equal(stored.StartsAt) {
		t.Errorf("after %s: active since %s, was %s; %+v, was %+v", time.Since(killed), pending(other), since, after, before)
	}
	if n := tracesBehind(t, other, after[0].GeneratorURL); n != calls/2 {
		t.Errorf("%s has %d traces", after[0].GeneratorURL, n)
	}
	write(strings.Replace(fmt.Sprintf(rules, "3s"), "failed:10m > 0", "failed:10m > 1000", 1))
	awaitAlerts(t, alertmanager, "Carts", "ErrorBudgetBurningFast", "Stored")
}

// TestRulesBesidePrometheus gives Clew and Prometheus the same rule file. Clew's responses must contain
// everything that Prometheus's contain.
func TestRulesBesidePrometheus(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	file := yamlFile(t, `groups:
- name: same
  interval: 1s
  limit: 5
  rules:
  - record: a:b
    expr: label_replace(vector(0.25),"x","y","","")
    labels: {team: web}
  - alert: Firing
    expr: a:b>0
    keep_firing_for: 1m
    labels: {severity: '{{ $labels.x | toUpper }}'}
    annotations: {summary: '{{ $value | humanizePercentage }} {{ $labels.none }}{{ with query "vector(1e6)" }}{{ . | first | value | humanize }}{{ end }}'}
  - {alert: Pending, expr: a:b, for: 1h}
  - {alert: Inactive, expr: a:b > 1}
`)
	prometheus := harness.StartPrometheus(t, file)
	p := harness.Start(t, t.TempDir(), "--set", "self_tracing.enabled=false", "--set", "ruler.path="+file)
	for _, path := range []string{"rules", "rules?type=record", "alerts"} {
		testwait.NoError(t, "both answer the same for "+path, func() error {
			time.Sleep(100 * time.Millisecond)
			var theirs, ours any
			_, want := harness.Get(t, prometheus.URL+"/api/v1/"+path)
			_, got := harness.Get(t, "http://"+p.Tempo+"/prometheus/api/v1/"+path)
			if json.Unmarshal(want, &theirs) != nil || json.Unmarshal(got, &ours) != nil || !strings.Contains(string(want), `"team"`) || !hasAllOf(ours, theirs) {
				return fmt.Errorf("Prometheus: %s\nClew: %s", want, got)
			}
			return nil
		})
	}
}

// hasAllOf reports whether one JSON value contains another, ignoring the values of timestamps.
func hasAllOf(ours, theirs any) bool {
	switch theirs := theirs.(type) {
	case map[string]any:
		ours, ok := ours.(map[string]any)
		for key, value := range theirs {
			if key == "evaluationTime" || key == "lastEvaluation" || key == "activeAt" {
				ok = ok && reflect.TypeOf(ours[key]) == reflect.TypeOf(value)
			} else {
				ok = ok && hasAllOf(ours[key], value)
			}
		}
		return ok
	case []any:
		ours, ok := ours.([]any)
		return ok && slices.EqualFunc(ours, theirs, hasAllOf)
	}
	return ours == theirs
}
