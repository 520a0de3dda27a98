package errorgroups

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// The rare groups get at most rareTraces, and of the blocks that were left out the row groups of about rareSpans.
const rareTraces, rareSpans = 100, 9 * storage.RowGroupRows

// traceRare traces the groups of which the chosen blocks have too few errors, and prefers the first. It reads the traces that
// the count has named, because finding them in the other blocks would take a third of their bytes.
func (t *tracer) traceRare(parent context.Context, groups []*Group) {
	var rare []*Group
	wanted := map[trace.ID]*errorcount.BlockErrors{}
	for _, g := range groups {
		if t.failed || !t.exhausted[g.ID] || t.hasVotes(g, minTraced) {
			continue
		}
		all := t.tracesOf(g)
		isNamed := slices.ContainsFunc(t.inBlocks, func(b errorcount.BlockErrors) bool { return b.Rare[g.ID] != trace.ID{} })
		if maps.Copy(all, wanted); isNamed && len(all) <= rareTraces && t.spansAround(all) <= rareSpans {
			rare, wanted = append(rare, g), all
		}
	}
	if len(rare) == 0 {
		return
	}
	// A search by spans.ByID would wait for the Bloom filters and the indexes of one block after the other.
	var conditions []string
	blocks := maps.Clone(t.blocks)
	for id, b := range wanted {
		conditions = append(conditions, fmt.Sprintf("%s = %q", traceql.TraceID, id))
		if t.isLeftOut(b) {
			delete(blocks, b.Name) // which is then read as by any search
		}
	}
	s := t.tracesWith(alternatives(conditions))
	s.Within = storage.TimeRange{Start: uint64(max(t.Start.Add(-spanMargin).UnixNano(), 1)), End: uint64(t.End.Add(spanMargin).UnixNano())}
	s.Sample = spans.ByHash(1, 0)
	s.Sample.Blocks = blocks
	ctx, done := t.withTimeLeft(parent)
	defer done()
	found := map[string]*votes{}
	_, err := t.traceReader().Each(ctx, &s, func(_ context.Context, page *traceql.SearchAnswer) error {
		for i := range page.Traces {
			t.judge(&page.Traces[i], 1, found)
		}
		return nil
	})
	for _, g := range rare {
		if v := found[g.ID]; v != nil && err == nil {
			v.byBlock = true
			t.votes[g.ID] = v
		}
	}
}

// tracesOf returns the traces of a group's votes, and further ones with their blocks, up to minTraced in all.
func (t *tracer) tracesOf(g *Group) map[trace.ID]*errorcount.BlockErrors {
	traces := map[trace.ID]*errorcount.BlockErrors{}
	if v := t.votes[g.ID]; v != nil {
		for _, id := range v.traces {
			traces[id] = nil
		}
	}
	for i := range t.inBlocks {
		if id, ok := t.inBlocks[i].Rare[g.ID]; ok && len(traces) < minTraced {
			traces[id] = &t.inBlocks[i]
		}
	}
	return traces
}

// spansAround returns how many spans of the blocks that were left out are read for some traces.
func (t *tracer) spansAround(traces map[trace.ID]*errorcount.BlockErrors) (sum int) {
	read := map[string]int{}
	for _, b := range traces {
		if t.isLeftOut(b) {
			more := min(storage.RowGroupRows, b.Spans-read[b.Name])
			read[b.Name] += more
			sum += more
		}
	}
	return sum
}

func (t *tracer) isLeftOut(b *errorcount.BlockErrors) bool {
	if b == nil {
		return false
	}
	oneIn, isDrawn := t.blocks[b.Name]
	return isDrawn && oneIn == 0
}
