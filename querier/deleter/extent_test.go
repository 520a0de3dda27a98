package deleter

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// Stored findings outside the extent of a deletion keep their words, so it must never be too short.
func TestExtentEnclosesTheDeletedTraces(t *testing.T) {
	byIDs, ofBob := deletion.Record{Kind: deletion.ByIDs}, byQuery(`{ span.user = "bob" }`)
	inRange := ofBob
	inRange.Start, inRange.End = at(50), at(150)
	always, ofOne := []deletion.Period{{}}, []deletion.Period{{From: at(100), To: at(401)}}
	for name, c := range map[string]struct {
		request     deletion.Record
		traces      []int
		searchFails bool
		want        []deletion.Period
	}{
		"a trace in a block and in the ingester": {request: byIDs, traces: []int{1}, want: ofOne},
		"two traces":                             {request: byIDs, traces: []int{0, 2}, want: []deletion.Period{{From: at(10), To: at(11)}, {From: at(900), To: at(901)}}},
		"a trace that is not found":              {request: byIDs, traces: []int{1, 7}, want: always},
		"a trace that outlasts the range":        {request: inRange, want: ofOne},
		"a query without a range":                {request: ofBob, want: ofOne},
		"a query without a match":                {request: byQuery(`{ span.user = "eve" }`)},
		"a failed search for IDs":                {request: byIDs, traces: []int{1}, searchFails: true, want: always},
		"a failed search for a query":            {request: inRange, searchFails: true, want: always},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			l.pushBlock([]span{{trace: 0, id: 1, service: "a", user: "alice", second: 10}, {trace: 1, id: 1, service: "a", user: "bob", second: 100}})
			l.push([]span{{trace: 1, id: 2, parent: 1, service: "b", user: "carol", second: 400}, {trace: 2, id: 1, service: "a", user: "dave", second: 900}})
			p := l.start(nil)
			p.o.Search = func(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
				if c.searchFails {
					return nil, errors.New("the store is down")
				}
				return p.q.SearchTraceQL(context.WithoutCancel(ctx), id, r) // a busy machine must not matter
			}
			r := l.delete(p, c.request, c.traces...)
			if got := r.Extent(); !slices.Equal(got, c.want) || !r.Match.Committing {
				t.Errorf("got %v, want %v: %+v", got, c.want, r.Match)
			}
		})
	}
}
