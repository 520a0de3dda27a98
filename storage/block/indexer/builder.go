// Package indexer makes the index and the bloom objects of a block while its row groups pass:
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
// Rows refer to resources, scopes, shapes and operations by numbers of where they come from; a
// Layout translates them to those of the block.
package indexer

import (
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/trace"
)

// Builder makes the index and the bloom objects of a block from its row groups: those
// that are being written, or those of a data.parquet that is there.
type Builder struct {
	format             int // of the block
	Layout             *Layout
	Index              index.Index // Columns, Tables, RowGroups, Rows
	stats              *collector
	refs               *references
	rowGroupIndexBytes []uint64           // sizes of the row groups' row-group indexes
	references         []index.References // in version 1: by row group
}

// New returns a Builder for a block of the given version of the format.
func New(l *Layout, format int) *Builder {
	return &Builder{format: format, Layout: l, Index: index.Index{Columns: l.Columns}, stats: newCollector(l, format), refs: newReferences(l)}
}

// Add takes a row group, and returns what its row-group index says, before compression. There is none
// in version 1. RowGroupIndexSize must be called next.
func (b *Builder) Add(rg *index.RowGroup, g *RowGroup) ([]byte, error) {
	if err := b.collect(g); err != nil {
		return nil, err
	}
	use := b.refs.of(g)
	rg.Shapes = use.Shapes
	n := len(b.Index.RowGroups)
	b.Index.Rows += rg.Rows
	b.Index.Tables = b.Layout.Tables // those of a merge grow
	b.Index.RowGroups = append(b.Index.RowGroups, *rg)
	if b.format == 1 {
		b.references = append(b.references, use)
		return nil, nil
	}
	var e index.Encoder
	index.AppendRowGroupIndex(&e, &b.Index, n, b.Index.RowGroups[n:], &use, g.pageIDs())
	return e.B, nil
}

// RowGroupIndexSize says how long the row-group index of the last row group is, as it is stored.
func (b *Builder) RowGroupIndexSize(n int) {
	b.rowGroupIndexBytes = append(b.rowGroupIndexBytes, uint64(n))
}

// collect collects the traces of a row group, and what its rows carry.
func (b *Builder) collect(g *RowGroup) error {
	if b.stats.more != nil {
		b.stats.more.begin(g)
	}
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
	if b.stats.more != nil {
		return b.stats.more.addPeers(g)
	}
	return nil
}

// IsOpen reports whether a trace is the last one so far, and may go on.
func (b *Builder) IsOpen(id *trace.ID, outOfWindow bool) bool {
	return b.stats.begun && b.stats.open.ID == *id && b.stats.open.OutOfWindow == outOfWindow
}

// EndTrace ends the last trace, if it was cut.
func (b *Builder) EndTrace() {
	if b.stats.begun {
		b.stats.end()
	}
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
	out := []index.Packed{
		section(index.SectionTables, func() { index.AppendTables(&e, &x.Tables, nil) }),
		section(index.SectionShapes, func() { index.AppendShapes(&e, x.Rows, x.Columns, x.Tables.Shapes, nil) }),
		section(index.SectionRowGroups, func() { index.AppendRowGroups(&e, x.RowGroups, x.Columns) }),
		section(index.SectionPages, func() { index.AppendPages(&e, x.RowGroups) }),
		index.Pack(index.SectionTraceIDs, s.traces.IDs),
		index.Pack(index.SectionTraces, s.traces.Finish()),
		index.Pack(index.SectionOperations, s.finishOperations()),
		index.Pack(index.SectionEdges, s.finishEdges()),
		index.Pack(index.SectionHalfEdges, s.halfEdges.Finish()),
		section(index.SectionLinked, func() { index.AppendLinked(&e, s.sortedLinks()) }),
		section(index.SectionNames, func() { index.AppendNames(&e, s.names.sorted()) }),
		section(index.SectionCuts, func() { index.AppendCuts(&e, x.RowGroups, s.firsts) }),
	}
	if s.more != nil {
		out = append(out, index.Pack(index.SectionStates, s.more.finishStates()), index.Pack(index.SectionCallers, s.more.finishCallers()),
			index.Pack(index.SectionPeers, s.more.finishPeers()), index.Pack(index.SectionMorePeers, s.more.peers.finishMore()),
			index.Pack(index.SectionLinkEnds, s.more.peers.ends.out.Finish()))
	}
	return out
}

// Parts returns what meta.json says of the normal traces, and of those out of window.
func (b *Builder) Parts() (normal, outOfWindow meta.Part) { return b.stats.Normal, b.stats.OutOfWindow }

// IDs returns the IDs of the traces that were collected.
func (b *Builder) IDs() []trace.ID { return index.AsIDs(b.stats.traces.IDs) }
