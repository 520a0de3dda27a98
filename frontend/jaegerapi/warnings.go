package jaegerapi

import (
	"fmt"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/clewtrace/clew/storage/trace"
)

// warnings holds the warnings about the spans of a trace, in Jaeger's wording. Clock skew is reported but
// never adjusted, which is Jaeger's default.
type warnings struct{ bySpan map[int][]string }

// all returns the stored warnings of a span and, unless w is nil, the computed ones.
func (w *warnings) all(span int, stored []string, linkDropped bool) []string {
	if w != nil {
		stored = append(stored, w.bySpan[span]...)
	}
	if linkDropped {
		stored = append(stored, "Invalid span link removed")
	}
	return stored
}

func (w *warnings) add(span int, format string, args ...any) {
	w.bySpan[span] = append(w.bySpan[span], fmt.Sprintf(format, args...))
}

// newWarnings finds duplicate span IDs, missing parents, and spans that are on another host than their
// parent and lie outside its time range.
func newWarnings(t *trace.Trace, resources []attributes) *warnings {
	w := &warnings{bySpan: map[int][]string{}}
	ids := make(map[trace.SpanID]bool, len(t.Spans))
	for i := range t.Spans {
		s := &t.Spans[i]
		if ids[s.ID] {
			w.add(i, "duplicate span IDs; skipping clock skew adjustment")
		}
		ids[s.ID] = true
	}
	for i := range t.Spans {
		if p := t.Spans[i].Parent; !p.IsZero() && !ids[p] {
			w.add(i, "parent span ID=%s is not in the trace; skipping clock skew adjustment", p)
		}
	}
	w.skew(t, resources)
	return w
}

// skew computes clock skew from the roots down. A span on its parent's host has the parent's skew; for others it
// follows from how the span lies within its parent.
func (w *warnings) skew(t *trace.Trace, resources []attributes) {
	hosts := make([]string, len(t.Resources))
	for r := range hosts {
		hosts[r] = hostOf(resources[r])
	}
	host := func(i int32) string { return hosts[t.Scopes[t.Spans[i].Scope].Resource] }

	nodes := t.Nodes(nil)
	var l trace.Linker
	parents := l.Parents(nodes, t.Less)
	order, _ := l.Preorder(nodes, parents, t.Less)
	skews := make([]time.Duration, len(nodes))
	for _, i := range order { // parents before children
		p := parents[i]
		if p == trace.NoParent {
			continue
		}
		if h := host(i); h != "" && h == host(p) {
			skews[i] = skews[p]
		} else {
			skews[i] = skewOf(&t.Spans[i], &t.Spans[p])
		}
		if skews[i] != 0 {
			w.add(int(i), "clock skew adjustment disabled; not applying calculated delta of %v", skews[i])
		}
	}
}

// skewOf returns the shift that would center the child in its parent, or 0 if it already lies within. A
// child that is longer than its parent is shifted only if it starts first.
func skewOf(child, parent *trace.Span) time.Duration {
	length := func(s *trace.Span) int64 { return trace.Duration(s.Start, s.End) }
	late := int64(child.Start - parent.Start) // the unsigned subtraction wraps to the right negative value
	room := length(parent) - length(child)
	switch {
	case room < 0 && late < 0:
		return time.Duration(-late)
	case room < 0 || late >= 0 && late <= room:
		return 0
	}
	return time.Duration(room/2 - late)
}

// hostOf returns an identifier of the host, or "" if it is unknown. Two unknown hosts count as different.
func hostOf(resource attributes) string {
	for _, key := range []string{"host.id", "host.ip", "host.name"} {
		switch a := resource.get(key); {
		case a == nil:
		case a.kind != pcommon.ValueTypeSlice:
			return a.asString()
		case a.other.Slice().Len() > 0:
			return a.other.Slice().At(0).AsString()
		}
	}
	return ""
}
