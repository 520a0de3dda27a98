package harmless

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
)

// frameworkTime is how long a request takes from the HTTP server to the framework, at most.
const frameworkTime = 100 * time.Microsecond

// A framework makes a second server span for a request, in the same process.
type framework struct {
	library  string
	describe func(inner *span, r httpRequest)
}

type httpRequest struct {
	method, route, path string
	status              int
}

var frameworks = []framework{
	// Fastify's plugin gives all its spans one name. Its later versions make them internal if there is an HTTP span.
	{"@fastify/otel", func(inner *span, r httpRequest) {
		inner.SetName("request")
		attributes{"fastify.root": "@fastify/otel", "http.request.method": r.method, "http.route": r.route, "url.path": r.path}.putInto(inner.Attributes())
		r.putStatus(inner, "http.response.status_code")
	}},
	// Next.js uses the earlier names of the attributes, and its span can have the same name as the outer one.
	{"next.js", func(inner *span, r httpRequest) {
		inner.SetName(r.method + " " + cmp.Or(r.route, r.path))
		attributes{
			"next.span_type": "BaseServer.handleRequest", "next.span_name": inner.Name(), "next.route": r.route,
			"http.method": r.method, "http.route": r.route, "http.target": r.path,
		}.putInto(inner.Attributes())
		r.putStatus(inner, "http.status_code")
	}},
}

func requestOf(s *span) httpRequest {
	status, _ := strconv.Atoi(s.text(semconv.HTTPStatus...))
	return httpRequest{s.text(semconv.HTTPMethod...), s.text("http.route"), cmp.Or(s.text("url.path", "http.target"), "/"), status}
}

func (r httpRequest) putStatus(s *span, key string) {
	if r.status != 0 {
		s.Attributes().PutInt(key, int64(r.status))
	}
}

// nestServers gives the services that serve HTTP the frameworks in turn. None runs within the process of an Envoy.
func nestServers(t *traffic, d dice) error {
	before := len(t.spans)
	turn := d.IntN(len(frameworks))
	for _, requests := range t.requestsByService() {
		requests = slices.DeleteFunc(requests, func(s *span) bool { return !s.isHTTP() || s.scope.Name() == "envoy" })
		if len(requests) == 0 {
			continue
		}
		turn++
		f := frameworks[turn%len(frameworks)]
		library := newScope(f.library)
		for _, outer := range requests {
			inner := newInnerSpan(outer, library, d)
			f.describe(inner, requestOf(outer))
			t.spans = append(t.spans, inner)
		}
	}
	if len(t.spans) == before {
		return errors.New("the traffic has no HTTP server spans of an application")
	}
	return nil
}

// newInnerSpan puts a span between a request and its children. Its flags say that its parent is in the same process, if
// the SDK sets such flags.
func newInnerSpan(outer *span, library *scope, d dice) *span {
	start := outer.start().Add(min(frameworkTime, outer.end().Sub(outer.start())/2))
	id := d.ofSpan(outer).spanID()
	for _, child := range outer.children {
		start = earlier(start, child.start())
		child.SetParentSpanID(id)
	}
	inner := newSpan(origin{outer.push, outer.process, library}, ptrace.SpanKindServer, "", later(start, outer.start()), outer.end())
	inner.SetTraceID(outer.TraceID())
	inner.SetSpanID(id)
	inner.SetParentSpanID(outer.SpanID())
	inner.SetFlags(outer.Flags() &^ flagRemote)
	outer.Status().CopyTo(inner.Status())
	return inner
}
