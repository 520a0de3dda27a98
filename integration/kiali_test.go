package integration

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	resourcepb "go.opentelemetry.io/proto/otlp/resource/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestKiali sends the queries of Kiali's pages about the services of a mesh, with each of Kiali's
// providers, and reads the fields that Kiali reads.
func TestKiali(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	p := harness.Start(t, t.TempDir())
	m := &mesh{began: time.Now().Add(-time.Minute), spans: map[string][]*tracepb.Span{}, traces: map[string]int{}, failed: map[string]int{}}
	for n := range 20 {
		m.trace(n)
	}
	if err := p.Send(t.Context(), m.request()); err != nil {
		t.Fatal(err)
	}
	for service := range m.spans {
		for _, failed := range []bool{false, true} {
			want := m.traces[service]
			if failed {
				want = m.failed[service]
			}
			if got := kialiTempo(t, p, service, failed); got != want {
				t.Errorf("provider tempo: %s, with errors %t: %d traces, want %d", service, failed, got, want)
			}
			if got := kialiJaeger(t, p, service, failed); got != want {
				t.Errorf("provider jaeger: %s, with errors %t: %d traces, want %d", service, failed, got, want)
			}
		}
	}
	var services []string
	if code, body := harness.Get(t, "http://"+p.Tempo+"/status/services"); code != 200 || json.Unmarshal(body, &services) != nil || !slices.Contains(services, "stars.shop") {
		t.Errorf("services: %d %s", code, body)
	}
}

// kialiTempo counts the traces of a service. Kiali treats the service of the first matching span as the
// trace's service, and looks for a workload in the ten spans that it requests.
func kialiTempo(t *testing.T, p *harness.Process, service string, failed bool) int {
	t.Helper()
	q := `{ .service.name = "` + service + `"  && .istio.cluster_id = "Kubernetes"  `
	if failed {
		q += `&& .http.status_code != "200"  `
	}
	now := time.Now().Unix()
	var got struct {
		Traces []struct {
			TraceID string
			SpanSet struct {
				Spans []struct {
					Attributes []struct {
						Key   string
						Value struct{ StringValue string }
					}
				}
			}
		}
	}
	code, body := harness.Get(t, "http://"+p.Tempo+"/api/search?"+url.Values{"q": {q + ` } && {  } | select(status, .service_name, .node_id, .component, resource.hostname, name)`},
		"start": {fmt.Sprint(now - 3600)}, "end": {fmt.Sprint(now)}, "limit": {"100"}, "spss": {"10"}}.Encode())
	if err := json.Unmarshal(body, &got); code != 200 || err != nil {
		t.Fatalf("%d %s: %v", code, body, err)
	}
	for _, tr := range got.Traces {
		var of string
		workload := false
		for i, s := range tr.SpanSet.Spans {
			for _, a := range s.Attributes {
				if i == 0 && a.Key == "service.name" {
					of = a.Value.StringValue
				}
				workload = workload || a.Key == "node_id" && a.Value.StringValue == nodeID(service)
			}
		}
		if of != service || !workload {
			t.Errorf("trace %s is of %q, and a workload of %s is there: %t", tr.TraceID, of, service, workload)
		}
	}
	return len(got.Traces)
}

// kialiJaeger counts the traces of a service through Jaeger's API.
func kialiJaeger(t *testing.T, p *harness.Process, service string, failed bool) int {
	t.Helper()
	tags := `{"istio.cluster_id":"Kubernetes"}`
	if failed {
		tags = `{"error":"true","istio.cluster_id":"Kubernetes"}`
	}
	now := time.Now().Unix() * 1e6
	var got struct {
		Data []struct {
			Spans []struct {
				ProcessID string
				Tags      []struct {
					Key   string
					Value any
				}
			}
			Processes map[string]struct{ ServiceName string }
		}
	}
	code, body := harness.Get(t, "http://"+p.Jaeger+"/api/traces?"+url.Values{"service": {service}, "tags": {tags},
		"start": {fmt.Sprint(now - 3600e6)}, "end": {fmt.Sprint(now)}, "limit": {"100"}}.Encode())
	if err := json.Unmarshal(body, &got); code != 200 || err != nil {
		t.Fatalf("%d %s: %v", code, body, err)
	}
	for _, tr := range got.Data {
		workload := false
		for _, s := range tr.Spans {
			for _, a := range s.Tags {
				workload = workload || a.Key == "node_id" && a.Value == nodeID(service) && tr.Processes[s.ProcessID].ServiceName == service
			}
		}
		if !workload {
			t.Errorf("a trace without a workload of %s", service)
		}
	}
	return len(got.Data)
}

// mesh is traces as Istio's proxies send them: each call has a span at both ends.
type mesh struct {
	began          time.Time
	spans          map[string][]*tracepb.Span // by service
	traces, failed map[string]int             // by service: that it is in, with errors of its own
	id             uint64                     // of the last span
}

// trace adds a trace in which the last services come after many spans of other services, or not at all.
func (m *mesh) trace(n int) {
	id := binary.BigEndian.AppendUint64(make([]byte, 8), uint64(n+1))
	front := m.call(id, nil, "gateway.istio-system", "front.shop", "200")
	for range 6 {
		m.call(id, front, "front.shop", "catalog.shop", "200")
	}
	reviews := m.call(id, front, "front.shop", "reviews.shop", "200")
	in := []string{"gateway.istio-system", "front.shop", "catalog.shop", "reviews.shop"}
	if n%3 > 0 {
		in = append(in, "stars.shop")
		code := "200"
		if n%5 == 0 {
			code = "503"
			m.failed["reviews.shop"]++
			m.failed["stars.shop"]++
		}
		m.call(id, reviews, "reviews.shop", "stars.shop", code)
	}
	for _, service := range in {
		m.traces[service]++
	}
}

// call returns the ID of the span of the service that was called.
func (m *mesh) call(trace, parent []byte, from, to, code string) []byte {
	for _, end := range []struct {
		service string
		kind    tracepb.Span_SpanKind
	}{{from, tracepb.Span_SPAN_KIND_CLIENT}, {to, tracepb.Span_SPAN_KIND_SERVER}} {
		m.id++
		start := uint64(m.began.UnixNano()) + m.id*1e6
		s := &tracepb.Span{TraceId: trace, SpanId: binary.BigEndian.AppendUint64(nil, m.id), ParentSpanId: parent, Kind: end.kind,
			Name: to + ".svc.cluster.local:9080/*", StartTimeUnixNano: start, EndTimeUnixNano: start + 1e6,
			Attributes: texts("node_id", nodeID(end.service), "component", "proxy", "http.status_code", code, "istio.cluster_id", "Kubernetes")}
		if code != "200" {
			s.Attributes = append(s.Attributes, texts("error", "true")...)
		}
		m.spans[end.service] = append(m.spans[end.service], s)
		parent = s.SpanId
	}
	return parent
}

func (m *mesh) request() *collectortrace.ExportTraceServiceRequest {
	r := &collectortrace.ExportTraceServiceRequest{}
	for service, spans := range m.spans {
		r.ResourceSpans = append(r.ResourceSpans, &tracepb.ResourceSpans{Resource: &resourcepb.Resource{Attributes: texts("service.name", service)},
			ScopeSpans: []*tracepb.ScopeSpans{{Spans: spans}}})
	}
	return r
}

// nodeID names the pod of a service.
func nodeID(service string) string {
	name, namespace, _ := strings.Cut(service, ".")
	return fmt.Sprintf("sidecar~10.0.0.1~%s-v1-5d8f-abcde.%s~%[2]s.svc.cluster.local", name, namespace)
}

func texts(pairs ...string) (out []*commonpb.KeyValue) {
	for i := 0; i < len(pairs); i += 2 {
		out = append(out, &commonpb.KeyValue{Key: pairs[i], Value: &commonpb.AnyValue{Value: &commonpb.AnyValue_StringValue{StringValue: pairs[i+1]}}})
	}
	return out
}
