package main

import (
	coltracepb "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"
)

// giantTrace merges many traces into one, like a batch job that never ends its trace.
type giantTrace struct {
	left int64         // spans still to be added
	root *tracepb.Span // the roots of the other traces become its children
}

// join rewrites a request so that two in five traces become part of the giant trace.
func (g *giantTrace) join(body []byte) ([]byte, error) {
	if g.left <= 0 {
		return body, nil
	}
	var req coltracepb.ExportTraceServiceRequest
	if err := proto.Unmarshal(body, &req); err != nil {
		return nil, err
	}
	for _, rs := range req.ResourceSpans {
		for _, ss := range rs.ScopeSpans {
			for _, s := range ss.Spans {
				if g.left > 0 && s.TraceId[15]%5 < 2 {
					g.take(s)
				}
			}
		}
	}
	return proto.Marshal(&req)
}

// take moves a span into the giant trace. Spans that arrive before its root are left unchanged.
func (g *giantTrace) take(s *tracepb.Span) {
	switch {
	case g.root != nil && len(s.ParentSpanId) == 0:
		s.ParentSpanId = g.root.SpanId
	case g.root == nil && len(s.ParentSpanId) == 0:
		g.root = s
	case g.root == nil:
		return
	}
	s.TraceId = g.root.TraceId
	g.left--
}
