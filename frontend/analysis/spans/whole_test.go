package spans

import (
	"context"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

func TestWholeReadsOnlyWhatHasChanged(t *testing.T) {
	sizes := map[trace.ID]int{{1}: 2, {2}: 3}
	version := uint64(7)
	matchOf := func(id trace.ID, returned int) traceql.TraceMatch {
		return traceql.TraceMatch{
			ID: id, Spans: sizes[id],
			Spansets: []traceql.Spanset{{Spans: make([]traceql.SpanMatch, returned)}},
		}
	}
	var asked []byte
	cut := 0
	reader := Reader{Source: searchFunc(func(_ context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
		a := &traceql.SearchAnswer{Version: version}
		for _, id := range r.Only.IDs {
			asked = append(asked, id[0])
			a.Traces = append(a.Traces, matchOf(id, sizes[id]-cut))
		}
		return a, nil
	})}
	c := cache.New(1<<20, nil)
	expect := func(when string, want ...byte) {
		t.Helper()
		asked = nil
		listing := &traceql.SearchAnswer{Version: version, Traces: []traceql.TraceMatch{matchOf(trace.ID{1}, 1), matchOf(trace.ID{2}, 1)}}
		got, err := reader.Whole(t.Context(), c, listing, Selection{Query: "{ }"})
		if err != nil || len(got) != 2 || len(got[1].Spansets[0].Spans) != sizes[trace.ID{2}]-cut {
			t.Fatalf("%s: %+v, %v", when, got, err)
		}
		slices.Sort(asked)
		if !slices.Equal(asked, want) {
			t.Errorf("%s, the traces %v were read, want %v", when, asked, want)
		}
	}
	cut = 1
	expect("at first", 1, 2)
	cut = 0
	expect("after a read that lacked spans", 1, 2)
	expect("the next time")
	sizes[trace.ID{2}]++
	expect("after a late span", 2)
	version++
	expect("after a deletion", 1, 2)
	version = 0
	expect("without a version", 1, 2)
	expect("still without one", 1, 2)
}
