package main

import (
	"encoding/binary"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// countedSpans are spans, and what each adds to the series of Prometheus's API, counted one by one.
type countedSpans struct {
	portions [3]ptrace.Traces
	spans    map[string]*countedSpan // by ID
	added    []addition
}

type countedSpan struct {
	ptrace.Span
	service string
	parent  *countedSpan
}

type addition struct {
	series model.Metric
	at     time.Time
	value  float64
}

func (s *countedSpan) took() time.Duration {
	return time.Duration(s.EndTimestamp() - s.StartTimestamp())
}

func (s *countedSpan) failed() bool { return s.Status().Code() == ptrace.StatusCodeError }

func (s *countedSpan) labels() model.Metric {
	m := model.Metric{"service": model.LabelValue(s.service), "span_name": model.LabelValue(s.Name()),
		"span_kind": model.LabelValue("SPAN_KIND_" + strings.ToUpper(s.Kind().String())), "status_code": model.LabelValue("STATUS_CODE_" + strings.ToUpper(s.Status().Code().String()))}
	if v, ok := s.Attributes().Get("http.status_code"); ok {
		m["http_status_code"] = model.LabelValue(v.AsString())
	}
	m["k8s_namespace_name"] = model.LabelValue("of-" + s.service)
	return m
}

func (c *countedSpans) add(labels model.Metric, name string, at *countedSpan, value float64) {
	labels = labels.Clone()
	labels["__name__"] = model.LabelValue(name)
	c.added = append(c.added, addition{labels, at.StartTimestamp().AsTime(), value})
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (c *countedSpans) observe(labels model.Metric, name string, at *countedSpan, took time.Duration) {
	c.add(labels, name+"_count", at, 1)
	c.add(labels, name+"_sum", at, took.Seconds())
	labels = labels.Clone()
	for e := 18; e <= 38; e++ {
		bound := math.Ldexp(1, e)
		if e == 38 {
			bound = math.Inf(1)
		}
		labels["le"] = model.LabelValue(strconv.FormatFloat(bound/1e9, 'f', -1, 64))
		c.add(labels, name+"_bucket", at, oneIf(float64(took) <= bound))
	}
}

// edge counts a call. An end without a span has that of the other.
func (c *countedSpans) edge(from, to, connection string, client, server *countedSpan) {
	labels := model.Metric{"client": model.LabelValue(from), "server": model.LabelValue(to)}
	if connection != "" {
		labels["connection_type"] = model.LabelValue(connection)
	}
	c.add(labels, "traces_service_graph_request_total", server, 1)
	c.add(labels, "traces_service_graph_request_failed_total", server, oneIf(client.failed() || server.failed()))
	c.observe(labels, "traces_service_graph_request_server_seconds", server, server.took())
	c.observe(labels, "traces_service_graph_request_client_seconds", server, client.took())
}

// shopSpans returns traces in the 10 minutes from begin on: a user calls the shop, that another service, and
// that a database. The spans of a trace are in any of the portions.
func shopSpans(seed uint64, begin time.Time, traces int) *countedSpans {
	r := rand.New(rand.NewPCG(seed, 0))
	c := &countedSpans{spans: map[string]*countedSpan{}, portions: [3]ptrace.Traces{ptrace.NewTraces(), ptrace.NewTraces(), ptrace.NewTraces()}}
	for n := range traces {
		start := begin.Add(time.Duration(r.IntN(600)) * time.Second)
		span := func(parent *countedSpan, service string, kind ptrace.SpanKind, names ...string) *countedSpan {
			rs := c.portions[r.IntN(len(c.portions))].ResourceSpans().AppendEmpty()
			rs.Resource().Attributes().PutStr("service.name", service)
			rs.Resource().Attributes().PutStr("k8s.namespace.name", "of-"+service)
			s := &countedSpan{rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty(), service, parent}
			s.SetTraceID([16]byte{0: 1, 14: byte(n >> 8), 15: byte(n)})
			s.SetSpanID([8]byte(binary.BigEndian.AppendUint64(nil, uint64(len(c.spans)+1))))
			if parent != nil {
				s.SetParentSpanID(parent.SpanID())
			}
			s.SetName(names[r.IntN(len(names))])
			s.SetKind(kind)
			s.Status().SetCode([]ptrace.StatusCode{0, 0, 0, 1, 2}[r.IntN(5)])
			s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
			s.SetEndTimestamp(s.StartTimestamp() + 1<<(16+r.IntN(23)) + pcommon.Timestamp(r.IntN(3)) - 1)
			if kind == ptrace.SpanKindServer {
				s.Attributes().PutInt("http.status_code", 200+300*int64(oneIf(s.failed())))
			}
			c.spans[s.SpanID().String()] = s
			c.add(s.labels(), "traces_spanmetrics_calls_total", s, 1)
			c.observe(s.labels(), "traces_spanmetrics_latency", s, s.took())
			return s
		}
		root := span(nil, "shop", ptrace.SpanKindServer, "GET /cart/{id}", "POST /order")
		c.edge("user", "shop", "virtual_node", root, root)
		client := span(span(root, "shop", ptrace.SpanKindInternal, "render"), "shop", ptrace.SpanKindClient, "call")
		server := span(client, []string{"stock", "payment"}[r.IntN(2)], ptrace.SpanKindServer, "shop.v1/Check")
		c.edge("shop", server.service, "", client, server)
		if r.IntN(2) == 0 {
			query := span(server, server.service, ptrace.SpanKindClient, "SELECT")
			query.Attributes().PutStr("db.system", "postgresql")
			query.Attributes().PutStr("db.name", "orders")
			c.edge(server.service, "orders", "database", query, query)
		}
	}
	return c
}

// push leaves two portions in blocks, and one in memory beside a copy of the first.
func (c *countedSpans) push(t *testing.T, addr map[string]string, header ...string) {
	t.Helper()
	for i, portion := range append(c.portions[:], c.portions[0]) {
		body, err := ptraceotlp.NewExportRequestFromTraces(portion).MarshalProto()
		if err != nil {
			t.Fatal(err)
		}
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(body), append(header, "Content-Type", "application/x-protobuf")...); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		if i < 2 {
			if code, answer := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
				t.Fatalf("flush: %d %s", code, answer)
			}
		}
	}
}

// sums returns those of a metric in some time, by the labels that keep leaves.
func (c *countedSpans) sums(name string, from, to time.Time, keep func(model.LabelName) bool) map[string]float64 {
	out := map[string]float64{}
	for _, a := range c.added {
		if string(a.series["__name__"]) != name || a.at.Before(from) || !a.at.Before(to) {
			continue
		}
		labels := model.Metric{}
		for label, value := range a.series {
			if keep(label) {
				labels[label] = value
			}
		}
		out[labels.String()] += a.value
	}
	return out
}
