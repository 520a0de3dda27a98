// Package indexer builds the index and the bloom objects of a block from a stream of row groups:
//
//	live columns    input blocks    a data.parquet that is there
//	    write           merge           inspect
//	      └───────────────┼───────────────┘
//	                  RowGroup: rows, traces, pages
//	                      │
//	                 Builder.Add ──> row-group index
//	                      │
//	                 Builder.Blooms, Sections ──> bloom-N, index
//
// Rows refer to resources, scopes, shapes and operations by the numbers that these have in the rows'
// source. A Layout translates them to the numbers of the block.
package indexer

import (
	"context"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// Builder builds the index and the bloom objects of a block from its row groups, either while they are
// written or from an existing data.parquet.
type Builder struct {
	Layout             *Layout
	Index              index.Index // Columns, Tables, RowGroups, Rows
	stats              *collector
	refs               *references
	rollups            *rollupBuilder
	values             *valueBuilder
	rowGroupIndexBytes []uint64 // sizes of the row groups' row-group indexes
}

// New returns a Builder. rules say how the rollups are counted, and may be nil.
func New(l *Layout, rules *derived.Rules) *Builder {
	return &Builder{Layout: l, Index: index.Index{Columns: l.Columns}, stats: newCollector(l), refs: newReferences(l),
		rollups: &rollupBuilder{Builder: rollups.NewBuilder(rules), batch: batch{l: l}}, values: newValueBuilder(l)}
}

// Add adds a row group and returns its uncompressed row-group index. RowGroupIndexSize must be called next.
func (b *Builder) Add(ctx context.Context, rg *index.RowGroup, g *RowGroup) ([]byte, error) {
	if err := b.collect(ctx, g); err != nil {
		return nil, err
	}
	use := b.refs.of(g)
	if err := b.values.add(g, &use); err != nil {
		return nil, err
	}
	rg.Shapes = use.Shapes
	n := len(b.Index.RowGroups)
	b.Index.Rows += rg.Rows
	b.Index.Tables = b.Layout.Tables // the tables grow during a merge
	b.Index.RowGroups = append(b.Index.RowGroups, *rg)
	var e index.Encoder
	index.AppendRowGroupIndex(&e, &b.Index, n, b.Index.RowGroups[n:], &use, g.pageIDs())
	return e.B, nil
}

// RowGroupIndexSize records the stored size of the last row group's row-group index.
func (b *Builder) RowGroupIndexSize(n int) {
	b.rowGroupIndexBytes = append(b.rowGroupIndexBytes, uint64(n))
}

// collect passes the traces, events and links of a row group to the collector, and counts its rollups.
func (b *Builder) collect(ctx context.Context, g *RowGroup) error {
	at := 0
	for i := range g.Traces {
		t := &g.Traces[i]
		b.stats.addRows(&traceRows{id: t.ID, outOfWindow: g.OutOfWindow, first: uint32(g.First + at), rows: g.Rows[at : at+t.Rows],
			parents: g.Parents[at : at+t.Rows], before: g.Before})
		if at += t.Rows; !t.Cut {
			b.stats.end()
		}
	}
	b.stats.addEventsAndLinks(g)
	return b.rollups.add(ctx, g)
}

// IsOpen reports whether the given trace is the current one and may continue in the next row group.
func (b *Builder) IsOpen(id *trace.ID, outOfWindow bool) bool {
	return b.stats.begun && b.stats.open.ID == *id && b.stats.open.OutOfWindow == outOfWindow
}

// Sections ends collecting, and returns the sections of the index.
func (b *Builder) Sections() []index.Packed {
	var e index.Encoder
	section := func(id index.Section, fill func()) index.Packed {
		e.B = e.B[:0:0]
		fill()
		return index.Pack(id, e.B)
	}
	s, x := b.stats, &b.Index
	s.names.tables(b.Layout)
	operations, counted := b.rollups.finish()
	out := []index.Packed{
		section(index.SectionTables, func() { index.AppendTables(&e, &x.Tables, nil) }),
		section(index.SectionShapes, func() { index.AppendShapes(&e, x.Rows, x.Columns, x.Tables.Shapes, nil) }),
		section(index.SectionRowGroups, func() { index.AppendRowGroups(&e, x.RowGroups, x.Columns) }),
		section(index.SectionPages, func() { index.AppendPages(&e, x.RowGroups) }),
		index.Pack(index.SectionTraceIDs, s.traces.IDs),
		index.Pack(index.SectionTraces, s.traces.Finish()),
		index.Pack(index.SectionOperations, operations),
		index.Pack(index.SectionEdges, s.finishEdges()),
		index.Pack(index.SectionHalfEdges, s.halfEdges.Finish()),
		section(index.SectionLinked, func() { index.AppendLinked(&e, s.sortedLinks()) }),
		section(index.SectionNames, func() { index.AppendNames(&e, s.names.sorted()) }),
		section(index.SectionCuts, func() { index.AppendCuts(&e, x.RowGroups, s.firsts) }),
	}
	return append(append(out, counted...), b.values.finish()...)
}

// Parts returns the summaries of the normal and the out-of-window traces for meta.json.
func (b *Builder) Parts() (normal, outOfWindow meta.Part) { return b.stats.Normal, b.stats.OutOfWindow }

// IDs returns the IDs of the traces that were collected.
func (b *Builder) IDs() []trace.ID { return index.AsIDs(b.stats.traces.IDs) }
