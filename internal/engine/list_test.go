package engine

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
)

// TestLists uses event fields, link fields and array attributes in every position where a value is
// allowed.
func TestLists(t *testing.T) {
	b := enginetest.ListBatch(t)
	for _, c := range []struct{ query, want string }{
		// Arithmetic has a result for each.
		{`{ event.n + 1 = 8 }`, "1.1 2.3"},
		{`{ event.n + 1 = 3 }`, "1.1"},
		{`{ event.n * 2 != 4 }`, "2.3"},
		{`{ -event.n = -2 }`, "1.1"},
		{`{ event:timeSinceStart * 2 > 15ms }`, "1.1"},
		{`{ event:timeSinceStart > -5ms && event:timeSinceStart < 0ms }`, "2.3"},
		{`{ span.list + 1 = 4 }`, "1.1"},
		{`{ span.one + 1 = 6 }`, "1.1 1.2"},
		{`{ event.n + span.missing = 1 }`, ""},
		{`{ event.n + 1 = nil }`, "1.2"},

		// Fields of one event meet each other, and a single value meets all.
		{`{ event.n < event.most }`, "1.1"},
		{`{ event.n > event.most }`, "1.1"},
		{`{ event.n = event.most }`, ""},
		{`{ event.n != event.most }`, "1.1"},
		{`{ event.most - event.n = 1 }`, "1.1"},
		{`{ event.most - event.n = 6 }`, ""}, // of two events
		{`{ event.most = span.m }`, "1.1"},
		{`{ span.list = span.two }`, "1.1"},
		{`{ span.list != span.two }`, ""},
		{`{ event:timeSinceStart < duration }`, "1.1 2.3"},

		// Conditions.
		{`{ event.ok }`, "1.1"},
		{`{ !event.ok }`, "1.1"},
		{`{ event.ok && event.n = 7 }`, "1.1"},
		{`{ event:name !~ "re.*" }`, ""},

		// Aggregates count every number, whichever event was found.
		{`{ event.n = 7 } | max(event:timeSinceStart) > 1ms`, "1.1"},
		{`{ event.n = 7 } | max(event:timeSinceStart) = 9ms`, "1.1"},
		{`{ event.n = 7 } | min(event:timeSinceStart) < 0ms`, "2.3"},
		{`{ } | sum(event.n) = 9`, "1.1 1.2"},
		{`{ } | avg(event.n) = 4.5`, "1.1 1.2"},
		{`{ } | max(span.list) = 3`, "1.1 1.2"},
		{`{ } | count_distinct(event:name) = 2`, "1.1 1.2"},
		{`{ } | count_distinct(link:spanID) = 2`, "1.1 1.2"},
		{`{ } | count_distinct(span.list) = 1`, "1.1 1.2"},
	} {
		if got := selected(t, b, c.query); got != c.want {
			t.Errorf("%s\n selects %q\n    want %q", c.query, got, c.want)
		}
	}
}

// TestSpansetsOfLists groups spans by the fields of their events.
func TestSpansetsOfLists(t *testing.T) {
	b := enginetest.ListBatch(t)
	for _, c := range []struct{ query, want string }{
		{`{ } | by(link:spanID)`, `1 by(link:spanID)="0000000000000007" [x1 link:spanID="0000000000000007" link:spanID="0000000000000008"] ` +
			`1 by(link:spanID)="0000000000000008" [x1 link:spanID="0000000000000007" link:spanID="0000000000000008"] 1 by(link:spanID)=nil [y2]; 1 by(link:spanID)=nil [x3]`},
		{`{ } | by(event.n + 1) | count() > 0 | coalesce()`, `2 [x1 n=7 n=2 y2]; 1 [x3 n=7]`},
		{`{ event.n = 2 } | select(event:name, span.words)`, `1 [x1 n=7 n=2 event:name="retry" event:name="done" event:name="retry" words=["b", "a"]]`},
	} {
		if got := spansetsText(t, b, c.query, 0); got != c.want {
			t.Errorf("%s\n gives %s\n want  %s", c.query, got, c.want)
		}
	}
}

// TestNumberAfterList reuses the result of list arithmetic for plain numbers.
func TestNumberAfterList(t *testing.T) {
	number := func(n int64) *traceql.Value { return &traceql.Value{Type: traceql.Int, N: n} }
	list := &traceql.Value{Type: traceql.Array, A: []traceql.Value{*number(1), *number(2)}}
	half := &traceql.Value{Type: traceql.Float, F: 0.5}
	for _, b := range []*traceql.Value{number(3), half} {
		var out traceql.Value
		datum.Arithmetic(traceql.OpMul, list, b, &out)
		if len(out.A) != 2 {
			t.Fatalf("a list gives %+v", out.A)
		}
		if datum.Arithmetic(traceql.OpMul, number(2), b, &out); out.A != nil {
			t.Errorf("a number has elements: %+v", out.A)
		}
	}
}

// TestInvertedSpans has a span that was never ended, and one whose clock was set back.
func TestInvertedSpans(t *testing.T) {
	s := time.Second
	b := enginetest.BatchOf(t, []enginetest.Span{
		{ID: 1, Name: "whole", At: enginetest.At(s), Takes: s},
		{ID: 2, Parent: 1, Name: "open", At: enginetest.At(3 * s), Takes: -time.Duration(enginetest.Hour) - 3*s}, // it ends at 0
		{ID: 3, Parent: 1, Name: "back", At: enginetest.At(2 * s), Takes: -5 * s},
	})
	for _, c := range []struct{ query, want string }{
		{`{ duration = 0ms }`, "1.3 1.2"},
		{`{ duration < 0ms }`, ""},
		{`{ duration <= 1s }`, "1.1 1.3 1.2"},
		{`{ traceDuration = 2s }`, "1.1 1.3 1.2"}, // up to the start of the last span
		{`{ } | min(duration) = 0ms`, "1.1 1.3 1.2"},
		{`{ } | sum(duration) = 1s`, "1.1 1.3 1.2"},
	} {
		if got := selected(t, b, c.query); got != c.want {
			t.Errorf("%s\n selects %q\n    want %q", c.query, got, c.want)
		}
	}
}
