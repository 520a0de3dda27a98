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
	return p.readsIn(b)
}

// readsIn is Reads of a batch that may matter. The caller may append.
func (p *Program) readsIn(b storage.Batch) []storage.Field {
	out := slices.Concat(p.reads, p.hints)
	if p.cutsTime(b) {
		out = append(out, storage.Field{Of: storage.OfStart})
	}
	if _, seeks := b.(storage.Seeker); !seeks && slices.ContainsFunc(p.has, func(c *hasCondition) bool { return c.sought != nil }) {
		out = slices.Concat(out, allAttributes, of(storage.OfLink), of(storage.OfName), of(storage.OfStatusMessage))
	}
	return out
}

// allAttributes stands for all but those of links.
var allAttributes = []storage.Field{{Of: storage.OfAttributes}, {Of: storage.OfResource}, {Of: storage.OfScope}, {Of: storage.OfEvent}}

// hintsOf returns what a pipeline reads to learn how spans hang together. Only a storage.Prefetcher knows these.
func hintsOf(p *traceql.Pipeline) (out []storage.Field) {
	eachField(p, func(f *traceql.Field) { out = append(out, hintsOfField(f, nil)...) })
	if isStructural(p) {
		out = append(out, storage.Field{Of: storage.OfTree})
	}
	return out
}

// hintsOfField is hintsOf for the values of a field in a batch, which may be nil.
func hintsOfField(f *traceql.Field, b storage.Batch) []storage.Field {
	switch _, listed := b.(storage.Counted); {
	case !dependsOnTrace(*f), f.Intrinsic == traceql.TraceDuration, isTraceField(f.Intrinsic) && listed:
		return nil
	case isTraceField(f.Intrinsic):
		return []storage.Field{{Of: storage.OfParentless}, {Of: storage.OfStart}, {Of: storage.OfSpanID}, {Of: storage.OfName}, {Of: storage.OfService}}
	case f.Intrinsic == traceql.NestedSetParent:
		return []storage.Field{{Of: storage.OfParentless}, {Of: storage.OfTree}}
	}
	return of(storage.OfTree)
}

// isStructural reports whether a part of a query has an operator such as `>>`.
func isStructural(part any) bool {
	switch e := part.(type) {
	case *traceql.SpansetOp:
		return e.Op != traceql.OpAnd && e.Op != traceql.OpOr || isStructural(e.L) || isStructural(e.R)
	case *traceql.Pipeline:
		return slices.ContainsFunc(e.Stages, func(s traceql.Stage) bool { return isStructural(s) })
	}
	return false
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

// Shows is what Spansets reads, for a storage.Prefetcher.
func (p *Program) Shows() []storage.Field { return slices.Concat(p.shows, p.hints) }

// Reads returns the fields that Observe may read of a batch, as Program.Reads does.
func (m *Metrics) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	var out []storage.Field
	for _, p := range m.query.pipelines {
		if p.program.excludes(ctx, b) {
			continue
		}
		out = slices.Concat(out, m.query.reads, p.program.readsIn(b))
		for _, f := range append(slices.Clip(p.By), p.Attr) {
			if f != nil {
				out = append(out, hintsOfField(f, b)...)
			}
		}
		if p.Compare != nil {
			out = append(out, p.compared(b)...)
		}
	}
	return out
}

// compared are the fields that compare() reads of a batch.
func (p *metricsPipeline) compared(b storage.Batch) []storage.Field {
	out := p.chosen.readsIn(b)
	for _, i := range compareFields {
		out = append(out, readsOf(&traceql.Field{Intrinsic: i})...)
	}
	return slices.Concat(out, hintsOfField(&rootFields[0], b), allAttributes)
}

// Reads returns what Observe may read of a batch, as Program.Reads does.
func (n *Names) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if n.filter.excludes(ctx, b) {
		return nil
	}
	out := n.filter.readsIn(b)
	for _, of := range n.places {
		out = append(out, storage.KeysField(of))
	}
	return out
}

// Reads returns what Observe may read of a batch, as Program.Reads does.
func (v *Values) Reads(ctx context.Context, b storage.Batch) []storage.Field {
	if v.filter.excludes(ctx, b) {
		return nil
	}
	out := v.filter.readsIn(b)
	_, listed := b.(storage.Counted)
	listed = listed && len(out) == 0 // see everyValue
	for _, f := range v.reads {
		values, _, known := b.Domain(f)
		inIndex := known && (len(values) == 0 || listed && values[0].Type == storage.Text && (f.Of == storage.OfName || f.Of == storage.OfSpan))
		if !inIndex {
			out = append(out, f)
		}
	}
	return append(out, hintsOfField(v.field, b)...)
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
