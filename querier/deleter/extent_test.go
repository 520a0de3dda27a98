package deleter

import (
	"context"
	"errors"
	"testing"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/tenant"
)

// Stored findings outside the extent of a deletion keep their words, so it must never be too short.
func TestExtentEnclosesTheDeletedTraces(t *testing.T) {
	byIDs, ofBob := deletion.Record{Kind: deletion.ByIDs}, byQuery(`{ span.user = "bob" }`)
	inRange := ofBob
	inRange.Start, inRange.End = at(50), at(150)
	for name, c := range map[string]struct {
		request     deletion.Record
		traces      []int
		searchFails bool
		from, to    uint64
	}{
		"a trace in a block and in the ingester": {request: byIDs, traces: []int{1}, from: at(100), to: at(401)},
		"two traces":                             {request: byIDs, traces: []int{0, 2}, from: at(10), to: at(901)},
		"a trace that is not found":              {request: byIDs, traces: []int{1, 7}},
		"a trace that outlasts the range":        {request: inRange, from: at(50), to: at(401)},
		"a query without a range":                {request: ofBob},
		"a failed search for IDs":                {request: byIDs, traces: []int{1}, searchFails: true},
		"a failed search for a query":            {request: inRange, searchFails: true},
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
			if from, to := r.Extent(); from != c.from || to != c.to || !r.Match.Committing {
				t.Errorf("from %d to %d, want %d to %d: %+v", from, to, c.from, c.to, r.Match)
			}
		})
	}
}
