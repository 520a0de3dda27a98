package trace_test

import (
	"bytes"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/trace"
)

func TestParentInLink(t *testing.T) {
	const own, other = 1, 2
	type link struct {
		trace, span uint64
		refType     any
	}
	for name, c := range map[string]struct {
		parent uint64
		links  []link
		want   uint64
	}{
		"child_of":          {0, []link{{own, 7, "child_of"}}, 7},
		"a parent ID wins":  {5, []link{{own, 7, "child_of"}}, 5},
		"the first counts":  {0, []link{{own, 6, "follows_from"}, {own, 0, "child_of"}, {own, 7, "child_of"}, {own, 8, "child_of"}}, 7},
		"another trace":     {0, []link{{other, 7, "child_of"}}, 0},
		"no trace":          {0, []link{{0, 7, "child_of"}}, 0},
		"follows_from":      {0, []link{{own, 7, "follows_from"}}, 0},
		"a value not given": {0, []link{{own, 7, nil}}, 0},
		"bytes":             {0, []link{{own, 7, []byte("child_of")}}, 0},
	} {
		batch := spans.New()
		sent := batch.Add(spans.Span{Trace: spans.TraceID(own), ID: spans.ID(9), Parent: spans.ID(c.parent), Service: "stock"})
		for _, l := range c.links {
			to := sent.Links().AppendEmpty()
			to.SetTraceID(spans.TraceID(l.trace))
			to.SetSpanID(spans.ID(l.span))
			spans.Put(to.Attributes(), spans.Attributes{"opentracing.ref_type": l.refType})
		}
		whole, want := batch.Assemble()[0], trace.SpanID(spans.ID(c.want))
		forClients := trace.Decode(whole.Unshare()).ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
		for how, got := range map[string]trace.SpanID{"assembled": whole.Spans[0].Parent, "decoded": trace.ParentOf(sent), "for clients": trace.SpanID(forClients.ParentSpanID())} {
			if got != want {
				t.Errorf("%s, %s: the parent is %s, want %s", name, how, got, want)
			}
		}
		if !bytes.Contains(batch.OTLP(), whole.Spans[0].Raw) || forClients.Links().Len() != len(c.links) {
			t.Errorf("%s: the span has changed", name)
		}
	}
}
