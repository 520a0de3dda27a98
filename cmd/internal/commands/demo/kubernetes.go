package demo

import (
	"crypto/rand"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/semconv"
)

// This file adds spans that are no requests. They are made apart from the shop's, which stay the same with them.

const (
	// beat is the interval of the probes, and the timeout of the worker's polls.
	beat = 10 * time.Second
	// hop is the time that a request or a response spends in the sidecar.
	hop = 60 * time.Microsecond
)

// routine generates the probes of reviews, and a worker that gets one job a minute.
type routine struct {
	environment string
	// until is zero if there is no end.
	at, until time.Time
}

// newRoutine returns the routine for the environment and the period of some traffic.
func newRoutine(c loadgen.Config) *routine {
	r := &routine{environment: c.Environment, at: c.Origin}
	if c.Spans > 0 {
		r.until = c.Origin.Add(time.Duration(float64(c.Spans)/c.SpansPerSecond) * time.Second)
	}
	return r
}

// Next returns the spans of one beat.
func (r *routine) Next([]byte) (_ loadgen.Request, more bool) {
	start := r.at
	r.at = start.Add(beat)
	if !r.until.IsZero() && r.at.After(r.until) {
		return loadgen.Request{}, false
	}
	traces := ptrace.NewTraces()
	reviews := addProcess(traces, "reviews", r.environment, "shop-catalog", semconv.ServiceVersion, "0.31.0")
	addSpan(reviews, ptrace.SpanKindServer, "GET /healthz", start, 400*time.Microsecond,
		"http.method", "GET", "http.route", "/healthz", "http.user_agent", "kube-probe/1.33")

	worker := addProcess(traces, "reminder", r.environment, "shop-orders", semconv.ServiceVersion, "1.0.3")
	waited := beat
	if start.Sub(start.Truncate(time.Minute)) < beat {
		const work = 40 * time.Millisecond
		waited -= work
		addSpan(worker, ptrace.SpanKindConsumer, "process abandoned-carts", start.Add(waited), work, "messaging.operation.type", "process")
	}
	addSpan(worker, ptrace.SpanKindClient, "BRPOP", start, waited,
		"db.system", "redis", "db.statement", "BRPOP abandoned-carts 10", "server.address", "redis-cart.data.svc")

	body, err := new(ptrace.ProtoMarshaler).MarshalTraces(traces)
	return loadgen.Request{Body: body, Spans: traces.SpanCount(), Clock: r.at.UnixNano()}, err == nil
}

// addSidecars puts a span of Istio's proxy above each request of reviews.
func addSidecars(traces ptrace.Traces, requests []ptrace.Span, environment string) {
	if len(requests) == 0 {
		return
	}
	sidecar := addProcess(traces, "reviews.shop-catalog", environment, "shop-catalog")
	for _, request := range requests {
		start := request.StartTimestamp().AsTime().Add(-hop)
		span := addSpan(sidecar, ptrace.SpanKindServer, "reviews.shop-catalog.svc.cluster.local:8080/*", start, request.EndTimestamp().AsTime().Sub(start)+hop,
			"component", "proxy", "upstream_cluster", "inbound|8080||", "response_flags", "-", "istio.namespace", "shop-catalog")
		span.Status().SetCode(request.Status().Code())
		span.SetTraceID(request.TraceID())
		span.SetParentSpanID(request.ParentSpanID())
		request.SetParentSpanID(span.SpanID())
	}
}

func isRequestOfReviews(span ptrace.Span) bool {
	return span.Kind() == ptrace.SpanKindServer && strings.HasPrefix(span.Name(), "GET /reviews/")
}

// addProcess adds a resource, and returns the place for its spans.
func addProcess(traces ptrace.Traces, service, environment, namespace string, pairs ...string) ptrace.SpanSlice {
	process := traces.ResourceSpans().AppendEmpty()
	pairs = append(pairs, semconv.ServiceName, service, "deployment.environment.name", environment, semconv.K8sNamespace, namespace)
	putPairs(process.Resource().Attributes(), pairs)
	return process.ScopeSpans().AppendEmpty().Spans()
}

// addSpan adds the root of a new trace.
func addSpan(to ptrace.SpanSlice, kind ptrace.SpanKind, name string, start time.Time, duration time.Duration, pairs ...string) ptrace.Span {
	var id pcommon.TraceID
	rand.Read(id[:])
	span := to.AppendEmpty()
	span.SetTraceID(id)
	span.SetSpanID(pcommon.SpanID(id[:]))
	span.SetKind(kind)
	span.SetName(name)
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
	span.SetEndTimestamp(pcommon.NewTimestampFromTime(start.Add(duration)))
	putPairs(span.Attributes(), pairs)
	return span
}

// putPairs adds attributes from a list of alternating keys and values.
func putPairs(to pcommon.Map, pairs []string) {
	for i := 0; i < len(pairs); i += 2 {
		to.PutStr(pairs[i], pairs[i+1])
	}
}
