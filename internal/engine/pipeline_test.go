package engine

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

func pipelineBatch(t testing.TB) storage.Batch {
	return enginetest.BatchOf(t,
		[]enginetest.Span{{ID: 1, Name: "a", Takes: 4 * time.Second, Attrs: map[string]any{"n": 1, "k": "x"}},
			{ID: 2, Parent: 1, Name: "b", At: 2, Takes: 2 * time.Second, Attrs: map[string]any{"n": 2, "k": "y"}},
			{ID: 3, Parent: 1, Name: "b", At: 1, Takes: 3 * time.Second, Attrs: map[string]any{"n": 2.5, "k": "x"}}},
		[]enginetest.Span{{ID: 4, Name: "a", Takes: time.Second, Attrs: map[string]any{"n": "text", "zero": math.Copysign(0, -1)}}, {ID: 5, Parent: 4, Name: "b"}})
}

func TestScalarFilters(t *testing.T) {
	b := pipelineBatch(t)
	for _, c := range []struct{ query, want string }{
		{`{ } | count() > 2`, "1.1 1.3 1.2"},
		{`{ } | count() = 2`, "2.4 2.5"},
		{`{ name = "b" } | count() > 1`, "1.3 1.2"},
		{`{ } | count() > 1 | { name = "a" } | count() < 2`, "1.1 2.4"},
		{`{ } | avg(duration) = 3s`, "1.1 1.3 1.2"},
		{`{ } | min(duration) < 1s`, "2.4 2.5"},
		{`{ } | max(span.n) = 2.5`, "1.1 1.3 1.2"},
		{`{ } | sum(span.n) = 5.5`, "1.1 1.3 1.2"},
		{`{ } | sum(span.n) < 100`, "1.1 1.3 1.2"}, // no number in trace 2
		{`{ } | avg(span.missing) < 100`, ""},
		{`{ name = "a" } | sum(span.n) = 1`, "1.1"},
		{`{ } | max(duration) > min(duration) * 2`, "2.4 2.5"},
		{`{ } | 1 / max(span.zero) > 0`, "2.4 2.5"}, // 0, not -0
		{`{ } | count_distinct(span.k) = 2`, "1.1 1.3 1.2"},
		{`{ } | by(span.k) | count() > 1`, "1.1 1.3 2.4 2.5"},
		{`{ } | by(span.k) | count() > 1 | coalesce() | count() > 1`, "1.1 1.3 2.4 2.5"},
		{`{ } | by(span.k) | by(name) | count() = 1`, "1.1 1.3 1.2 2.4 2.5"},
	} {
		if got := selected(t, b, c.query); got != c.want {
			t.Errorf("%s\n selects %q\n    want %q", c.query, got, c.want)
		}
	}
}

func TestSpansets(t *testing.T) {
	b := pipelineBatch(t)
	for _, c := range []struct {
		query string
		most  int
		want  string
	}{
		{`{ name = "b" }`, 0, "2 [b3 b2]; 1 [b5]"},
		{`{ name = "b" }`, 1, "2 [b3]; 1 [b5]"},
		{`{ span.k != nil && span.n > 1 }`, 0, "2 [b3 k=\"x\" n=2.5 b2 k=\"y\" n=2]"},
		{`{ name = "a" } | select(span.n, status)`, 0, "1 [a1 n=1 status=unset]; 1 [a4 n=\"text\" status=unset]"},
		{`{ } | count() > 2 | max(span.n) > 1`, 1, "3 count()=3 max(span.n)=2.5 [a1 n=1]"},
		{`{ } | by(span.k)`, 0, "2 by(span.k)=\"x\" [a1 k=\"x\" b3 k=\"x\"] 1 by(span.k)=\"y\" [b2 k=\"y\"]; 2 by(span.k)=nil [a4 b5]"},
		{`{ name = "b" } | avg(duration) > 1s | sum(span.n * 2) > 1`, 0, "2 avg(duration)=2.5s sum(span.n * 2)=9.0 [b3 n=2.5 b2 n=2]"},
	} {
		if got := spansetsText(t, b, c.query, c.most); got != c.want {
			t.Errorf("%s\n gives %s\n  want %s", c.query, got, c.want)
		}
	}
}

// spansetsText describes what a query answers.
func spansetsText(t *testing.T, b storage.Batch, query string, most int) string {
	t.Helper()
	p := compile(t, query, storage.TimeRange{})
	traces, err := p.Match(derivedtest.Context(t), b, nil)
	if err != nil {
		t.Fatal(err)
	}
	sets, err := p.Spansets(derivedtest.Context(t), b, traces, most)
	if err != nil {
		t.Fatal(err)
	}
	return describe(sets)
}

func describe(traces [][]traceql.Spanset) string {
	var out []string
	for _, sets := range traces {
		var words []string
		add := func(list []traceql.Attribute) {
			for _, a := range list {
				words = append(words, a.Name+"="+a.Value.String())
			}
		}
		for _, s := range sets {
			words = append(words, fmt.Sprint(s.Matched))
			add(s.Attributes)
			for i, sp := range s.Spans {
				open := ""
				if i == 0 {
					open = "["
				}
				words = append(words, fmt.Sprintf("%s%s%d", open, sp.Name, sp.ID[7]))
				add(sp.Attributes)
			}
			words[len(words)-1] += "]"
		}
		out = append(out, strings.Join(words, " "))
	}
	return strings.Join(out, "; ")
}

// TestTouch checks MayMatch, which returns the traces that could match together with other spans.
func TestTouch(t *testing.T) {
	b := structureBatch(t)
	for _, c := range []struct {
		query string
		want  []uint32
		local bool
	}{
		{`{ name = "c" }`, []uint32{0}, true},
		{`{ name = "c" } || { name = "x" }`, []uint32{0}, true},
		{`{ name = "c" } | select(duration)`, []uint32{0}, true},
		{`{ name != "a" } >> { name = "c" }`, []uint32{0}, false},
		{`{ name = "x" } && { }`, nil, false},
		{`{ name = "x" } !>> { }`, []uint32{0, 1}, false},
		{`{ } | count() > 100`, []uint32{0, 1}, false},
		{`{ name = "c" } | count() > 100`, []uint32{0}, false},
		{`{ parent.span:name = "x" }`, []uint32{0, 1}, false},
		{`{ nestedSetParent < 0 && name = "c" }`, nil, false},
		{`{ !(nestedSetParent < 0) && name = "c" }`, []uint32{0}, false},
		{`{ !(parent.span:name = "x") && name = "c" }`, []uint32{0}, false},
		{`{ !(trace:duration > 0 || name = "b") }`, []uint32{0, 1}, false},
	} {
		p := compile(t, c.query, storage.TimeRange{})
		got, err := p.MayMatch(derivedtest.Context(t), b, nil)
		if err != nil || !reflect.DeepEqual(got, c.want) || p.PerSpan() != c.local {
			t.Errorf("%s touches %v, want %v; local: %t, %v", c.query, got, c.want, p.PerSpan(), err)
		}
	}
}

func TestOnly(t *testing.T) {
	b := structureBatch(t)
	only := storage.NewBitmap(2)
	only.Set(1)
	for _, query := range []string{`{ }`, `{ name = "a" }`, `{ } >> { }`, `{ } | count() > 1`} {
		got, err := compile(t, query, storage.TimeRange{}).Match(derivedtest.Context(t), b, only)
		if err != nil || len(got) != 1 || got[0] != 1 {
			t.Errorf("%s matches %v of trace 1: %v", query, got, err)
		}
	}
}

// TestSpansetsKeepNoColumns checks that an answer's strings do not point into columns.
func TestSpansetsKeepNoColumns(t *testing.T) {
	text := strings.Repeat("x", 100)
	b := enginetest.BatchOf(t, []enginetest.Span{{ID: 1, Name: text, Attrs: map[string]any{"k": text}}})
	inColumns := map[*byte]bool{}
	for _, f := range []storage.Field{{Of: storage.OfName}, {Of: storage.OfSpan, Key: "k"}} {
		c, err := b.Column(derivedtest.Context(t), f)
		if err != nil {
			t.Fatal(err)
		}
		inColumns[unsafe.StringData(c.Value(c.Number(0)).Text)] = true
	}
	sets, err := compile(t, `{ span.k != "" } | by(span.k)`, storage.TimeRange{}).Spansets(derivedtest.Context(t), b, []uint32{0}, 0)
	if err != nil {
		t.Fatal(err)
	}
	set := sets[0][0]
	for i, got := range []string{set.Attributes[0].Value.S, set.Spans[0].Name, set.Spans[0].Attributes[0].Value.S} {
		if got != text || inColumns[unsafe.StringData(got)] {
			t.Errorf("text %d is wrong, or lies in a column: %q", i, got)
		}
	}
}

// watched is a batch that knows whether it was asked for its traces.
type watched struct {
	storage.Batch
	asked int
}

func (w *watched) Traces(ctx context.Context) (*storage.TraceRows, error) {
	w.asked++
	return w.Batch.Traces(ctx)
}

// TestTracesOfMatches asks for traces only where spans match.
func TestTracesOfMatches(t *testing.T) {
	b := &watched{Batch: enginetest.BatchOf(t, []enginetest.Span{{ID: 1, Name: "get", Attrs: map[string]any{"user": "u1"}}})}
	for _, c := range []struct {
		query string
		asked int
	}{
		{`{ span.user = "u2" }`, 0}, {`{ span.user = "u2" } >> { name = "get" }`, 0}, {`{ span.user =~ "u[2-9]" } | count() > 1`, 0}, {`{ span.user = "u1" }`, 1},
	} {
		b.asked = 0
		if _, err := compile(t, c.query, storage.TimeRange{}).Match(derivedtest.Context(t), b, nil); err != nil {
			t.Fatal(err)
		}
		if b.asked != c.asked {
			t.Errorf("%s asks for traces %d times, want %d", c.query, b.asked, c.asked)
		}
	}
}

// watchedStarts is a batch that knows whether its start times were read.
type watchedStarts struct {
	storage.Batch
	read bool
}

func (w *watchedStarts) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	w.read = w.read || f.Of == storage.OfStart
	return w.Batch.Column(ctx, f)
}

func TestStartsAreReadOnlyForMatches(t *testing.T) {
	batch := enginetest.BatchOf(t,
		[]enginetest.Span{{ID: 1, Name: "a", Takes: time.Second}},
		[]enginetest.Span{{ID: 1, Name: "b", Takes: time.Minute, At: time.Hour}})
	secondHalf := storage.TimeRange{Start: batch.Times().MinStart + uint64(time.Hour/2)}
	for query, want := range map[string]string{
		`{ name = "a" && duration > 2s }`: "[] false", `{ name = "a" }`: "[] true", `{ duration > 0s }`: "[1] true",
	} {
		b := &watchedStarts{Batch: batch}
		found, err := compile(t, query, secondHalf).Match(derivedtest.Context(t), b, nil)
		if got := fmt.Sprint(found, b.read); err != nil || got != want {
			t.Errorf("%s: %s, %v, want %s", query, got, err, want)
		}
	}
}
