package deleter

import (
	"testing"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
)

// TestRedactManyTraces redacts an attribute of more traces than a manifest lists, so queries and the merge must
// read their IDs from a run.
func TestRedactManyTraces(t *testing.T) {
	const traces = 3 * deletion.MaxInline
	l, spans := newLab(t), make([]span, traces)
	for n := range spans {
		spans[n] = span{trace: n, id: 1, service: "a", user: []string{"alice", "alice", "bob"}[n%3], second: n % 60}
	}
	l.pushBlock(spans[:traces/2])
	l.push(spans[traces/2:])
	p, request := l.start(nil), byQuery(`{ .user = "alice" }`)
	request.Attribute = "span.user"
	if r := l.delete(p, request); len(r.Traces.Runs) == 0 {
		t.Fatalf("the IDs are in no run: %+v", r)
	}
	check := func(when string) {
		t.Helper()
		for where, want := range map[string]float64{`true`: traces, `span.user != nil`: traces / 3, `span.user = "bob"`: traces / 3} {
			a := must(l.start(nil).q.QueryMetrics(t.Context(), acme, &traceql.MetricsRequest{Query: must(traceql.Parse("{ " + where + " } | count_over_time()")),
				Start: at(0) - 1, End: at(60), Step: 61e9, Instant: true}))
			if !a.Complete() || len(a.Series) != 1 || a.Series[0].Points[0].Value != want {
				t.Errorf("%s: %s: %+v, want %v", when, where, a.Series, want)
			}
		}
	}
	check("before the rewrite")

	l.check(l.in.Flush(t.Context()))
	s := l.manifest()
	old, id := s.Blocks[0], ulid.Make()
	input := must(block.Open(t.Context(), backend.BlockObjects(l.store, acme, old.ID), old.Meta(acme), nil))
	merged := must(block.Merge(t.Context(), []*block.Block{input}, func() (ulid.ULID, block.Output, error) {
		return id, backend.BlockOutput(t.Context(), l.store, acme, id), nil
	}, block.MergeOptions{Tenant: acme, Redactions: must(deletion.Redactions(l.store, nil, acme, s.Tombstones, 0))}))
	e := manifest.NewEntry(merged.Blocks[0], base)
	e.AppliedTombstones = s.LastTombstone
	must(l.manifests().Commit(t.Context(), acme, manifest.Replace{Job: ulid.Make(), Inputs: []ulid.ULID{old.ID}, Outputs: []*manifest.Entry{e}, Why: manifest.Merged, BegunAt: s.Version}))
	check("after the rewrite of a block")
	l.push(spans)
	check("with duplicates")
}
