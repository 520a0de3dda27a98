package system

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// leakedCustomer is the cause of the outage in paymentsAround.
const leakedCustomer = "customer-zq81xk"

// paymentsAround returns two calls a second, from 40 minutes before now until 20 minutes after it. One customer's
// calls fail from 22 to 6 minutes before now.
func paymentsAround(now time.Time) *collectortrace.ExportTraceServiceRequest {
	text := func(k, v string) *commonpb.KeyValue {
		return &commonpb.KeyValue{Key: k, Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: v}}}
	}
	var spans tracepb.ScopeSpans
	for n, at := uint64(1), -40*time.Minute; at < 20*time.Minute; n, at = n+1, at+time.Second/2 {
		start, customer := uint64(now.Add(at).UnixNano()), fmt.Sprint("customer-", n%4)
		s := &tracepb.Span{TraceId: binary.BigEndian.AppendUint64(make([]byte, 8), n), SpanId: harness.SpanID(0), Name: "charge", Kind: tracepb.Span_SPAN_KIND_SERVER,
			StartTimeUnixNano: start, EndTimeUnixNano: start + 20e6}
		if n%4 == 0 {
			if customer = leakedCustomer; at >= -22*time.Minute && at < -6*time.Minute {
				s.Status = &tracepb.Status{Code: tracepb.Status_STATUS_CODE_ERROR, Message: "no account for " + customer}
			}
		}
		s.Attributes = []*commonpb.KeyValue{text("customer.id", customer)}
		spans.Spans = append(spans.Spans, s)
	}
	resource := &resourcepb.Resource{Attributes: []*commonpb.KeyValue{text("service.name", "pay"), text("k8s.namespace.name", "money")}}
	return &collectortrace.ExportTraceServiceRequest{ResourceSpans: []*tracepb.ResourceSpans{{Resource: resource, ScopeSpans: []*tracepb.ScopeSpans{&spans}}}}
}

// TestFindingsReachAlertmanagerOnce follows an incident through a killed frontend and a restart, counts what the
// person on call receives, and then deletes the spans behind it.
func TestFindingsReachAlertmanagerOnce(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	var mu sync.Mutex
	var pages []string
	pager := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var message struct{ Alerts []struct{ Status string } }
		_ = json.NewDecoder(r.Body).Decode(&message)
		mu.Lock()
		defer mu.Unlock()
		for _, a := range message.Alerts {
			pages = append(pages, a.Status)
		}
	}))
	t.Cleanup(pager.Close)
	awaitPages := func(want ...string) {
		t.Helper()
		testwait.NoError(t, fmt.Sprint("the pages are ", want), func() error {
			mu.Lock()
			defer mu.Unlock()
			if !slices.Equal(pages, want) {
				return fmt.Errorf("they are %v", pages)
			}
			return nil
		})
	}
	alertmanager := startAlertmanagerWith(t, fmt.Sprintf("route: {receiver: pager, group_by: ['...'], group_wait: 0s, group_interval: 1s}\nreceivers: [{name: pager, webhook_configs: [{url: '%s'}]}]", pager.URL))
	server := s3test.Start(t)
	bucket, err := s3.Open(server.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bucket.Close() })
	common := append(harness.OnS3(server), "--set", "self_tracing.enabled=false", "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.replication_factor=1",
		"--set", "deletion.enabled=true", "--set", "limits.findings.notify=true", "--set", "findings.interval=1s", "--set", "findings.resolve_after=2s",
		"--set", "ruler.external_url=https://clew.example.com", "--set", "ruler.alertmanager.urls=["+alertmanager+"]")
	rest := harness.Start(t, t.TempDir(), slices.Concat(common, []string{"--target", "distributor,ingester,querier,compactor", "--set", "ring.name=rest"})...)
	join, _ := rest.RingOf(t)
	rest.MustSend(t, paymentsAround(time.Now()))
	// The query offset sets the present of a frontend: 16 minutes ago the outage was going on.
	frontend := func(name, offset string) *harness.Process {
		return harness.Start(t, t.TempDir(), slices.Concat(common, []string{"--target", "frontend", "--set", "ring.name=" + name, "--set", "ring.join=[" + join + "]", "--set", "ruler.query_offset=" + offset})...)
	}
	frontends := []*harness.Process{frontend("a", "16m"), frontend("b", "16m")}
	alert := awaitAlerts(t, alertmanager, "ClewFinding")[0]
	id := alert.Labels["incident"]
	if link := "https://clew.example.com/incident/" + id; alert.GeneratorURL != link || alert.Annotations["link"] != link || alert.Labels["service"] != "pay" || alert.Labels["namespace"] != "money" ||
		!strings.Contains(alert.Annotations["summary"], "requests to pay (charge) fail") || !strings.Contains(alert.Annotations["description"], " customer.id "+leakedCustomer) {
		t.Errorf("%+v", alert)
	}
	awaitPages("firing")

	owner := -1
	testwait.Until(t, "one frontend owns the tenant", func() bool {
		owner = slices.IndexFunc(frontends, func(p *harness.Process) bool { return p.Metric(t, "clew_frontend_findings_open_incidents") == 1 })
		return owner >= 0 && frontends[1-owner].Metric(t, "clew_frontend_findings_open_incidents") == 0
	})
	other := frontends[1-owner]
	sent := other.Metric(t, "clew_frontend_findings_notifications_total")
	frontends[owner].Stop(t, syscall.SIGKILL)
	testwait.Until(t, "the other frontend sends the alert", func() bool { return other.Metric(t, "clew_frontend_findings_notifications_total") >= sent+2 })
	if again := awaitAlerts(t, alertmanager, "ClewFinding")[0]; again.Labels["incident"] != id || !again.StartsAt.Equal(alert.StartsAt) {
		t.Errorf("after the hand-over: %+v, was %+v", again, alert)
	}
	other.Stop(t, syscall.SIGTERM)
	frontends = []*harness.Process{frontend([]string{"a", "b"}[owner], "0s"), frontend([]string{"a", "b"}[1-owner], "0s")}
	awaitAlerts(t, alertmanager)
	awaitPages("firing", "resolved")

	history := func(header ...string) string {
		code, body := harness.Get(t, "http://"+frontends[0].Jaeger+"/api/clew/incidents", header...)
		if code != http.StatusOK {
			t.Fatalf("%d %s", code, body)
		}
		return string(body)
	}
	testwait.Until(t, "the incident is resolved, soon after its alert", func() bool {
		return frontends[0].Metric(t, "clew_frontend_findings_open_incidents")+frontends[1].Metric(t, "clew_frontend_findings_open_incidents") == 0
	})
	var past struct {
		Incidents []struct{ Since, Until int64 }
	}
	if body := history(); json.Unmarshal([]byte(body), &past) != nil || len(past.Incidents) != 1 || !strings.Contains(body, id) || !strings.Contains(body, leakedCustomer) ||
		(time.Duration(past.Incidents[0].Until-past.Incidents[0].Since)*time.Millisecond-16*time.Minute).Abs() > 2*time.Minute {
		t.Errorf("the history: %s", body)
	}
	if own, others := history(tenant.NamespacesHeader, "money"), history(tenant.NamespacesHeader, "front"); !strings.Contains(own, leakedCustomer) || strings.Contains(others, id) {
		t.Errorf("in its namespace: %s\nin another: %s", own, others)
	}

	response, err := http.Post("http://"+frontends[0].Jaeger+"/api/clew/deletions?wait=1m", "application/json",
		strings.NewReader(`{"query": "{ span.customer.id = \"`+leakedCustomer+`\" }", "now": true}`))
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatal(response, err)
	}
	_ = response.Body.Close()
	if body := history(); strings.Contains(body, leakedCustomer) || !strings.Contains(body, `"title":"Failed calls in pay"`) {
		t.Errorf("after the deletion: %s", body)
	}
	testwait.NoError(t, "the stored finding has lost the customer", func() error {
		time.Sleep(200 * time.Millisecond) // to read the bucket takes CPU
		files := harness.ReadFiles(t, bucket)
		if state := "bucket/" + string(tenant.Single) + "/state/findings"; !slices.Contains(files.With(id), state) || slices.Contains(files.With(leakedCustomer), state) {
			return fmt.Errorf("the incident is in %v, and the customer in %v", files.With(id), files.With(leakedCustomer))
		}
		return nil
	})
	awaitPages("firing", "resolved")
}
