package engine

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Reads returns the fields that looking for matches in a batch may read; none if what is known
// without reading says that nothing matches there.
func (p *Program) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if p.excludes(ctx, b) {
		return nil
	}
	return p.reads
}

// excludes reports whether it is known without reading that nothing in a batch matters.
func (p *Program) excludes(ctx context.Context, b storage.Batch) bool {
	if t := b.Times(); t.MaxStart < p.within.Start || p.within.End != 0 && t.MinStart >= p.within.End {
		return true
	}
	r, err := newRun(ctx, b)
	if err != nil {
		return true // the query is over
	}
	defer r.done()
	v, err := p.mayMatch.prune(r)
	return err != nil || v == never
}

// Shows are the fields that Spansets reads.
func (p *Program) Shows() []storage.Field { return p.shows }

// Reads returns the fields that Observe may read of a batch, as Program.Reads does.
func (m *Metrics) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	var out []storage.Field
	for _, p := range m.query.pipelines {
		if p.program.excludes(ctx, b) {
			continue
		}
		out = append(out, m.query.reads...)
		if p.Compare != nil {
			out = append(out, p.compared(ctx, b)...)
		}
	}
	return out
}

// compared are the fields that compare() reads of a batch.
func (p *metricsPipeline) compared(ctx context.Context, b storage.Batch) []storage.Field {
	out := slices.Clone(p.chosen.reads)
	for _, i := range compareFields {
		out = append(out, readsOf(&traceql.Field{Intrinsic: i})...)
	}
	if _, listed := b.(storage.Counted); !listed {
		for i := range rootFields {
			out = append(out, readsOf(&rootFields[i])...)
		}
	}
	for _, of := range []storage.FieldOf{storage.OfSpan, storage.OfResource, storage.OfScope, storage.OfEvent} {
		keys, err := b.Keys(ctx, of)
		if err != nil {
			continue // who counts is told
		}
		for _, key := range keys {
			out = append(out, storage.Field{Of: of, Key: key})
		}
	}
	return out
}

// batchesAhead is how many batches with exemplars are asked for before they are read.
const batchesAhead = 32

// exemplarReads are the fields that exemplars show.
var exemplarReads = []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfService}, {Of: storage.OfName}}

// exemplarsAhead asks for what a list of exemplars takes some batches before it is read.
type exemplarsAhead struct {
	list  []*exemplar // not asked for
	last  *exemplarBatch
	asked int // batches that are not read yet, beside the next one
}

// next is called before each batch is read.
func (a *exemplarsAhead) next(ctx context.Context) {
	for a.asked--; a.asked < batchesAhead && len(a.list) > 0; a.list = a.list[1:] {
		from := a.list[0].from
		if from == nil || from == a.last {
			continue
		}
		a.last = from
		a.asked++
		if b, ok := from.Batch.(storage.Prefetcher); ok {
			b.Prefetch(ctx, exemplarReads, false, func() bool { return true })
		}
	}
}
