// Package index is the object index: what a reader must know of data.parquet and its spans to read
// little of them.
//
//	"CLEWINDX" | version u16 | sections u16 | per section: its place, codec and checksum | CRC u32
//	tables | shapes | row groups | pages | trace IDs | traces | operations | edges | …
//
// Behind each row group in data.parquet stands its row-group index, which says the first four for
// it alone. Two lists say what there is, and where to add to it: ColumnList and sections. indexer
// encodes an Index, read, merge and inspect decode it.
package index

import (
	"github.com/clewtrace/clew/storage/columns"
)

// Index is the decoded `index` object. Slices are shared by all readers of a
// block: do not write.
type Index struct {
	Rows      uint32
	Tables    Tables
	Columns   []Column // of data.parquet, in file order
	RowGroups []RowGroup
	Traces    TraceTable
	// Operations counts spans by (service, name, kind) and minute of start.
	Operations []OperationStats
	// Edges are the calls between services.
	Edges []Edge
	// HalfEdges are spans whose parent is not in the block.
	HalfEdges []HalfEdge
	// Linked lists the trace IDs that spans of the block link to, sorted by
	// (target, trace).
	Linked []Linked
	// Names lists attribute names, by (scope, key, type).
	Names []AttrName
	// Cuts are the row groups that begin within a trace, ascending; nil if the block does
	// not say.
	Cuts []uint32
	// States, Callers and Peers say more of Operations and Edges; blocks before format 3 lack them.
	States  []StateStats  // by (operation, state)
	Callers []CallerStats // by edge
	Peers   []PeerStats   // by (service, kind, names)
	// MorePeers is the zero value where a block lacks it.
	MorePeers MorePeers
	// LinkEnds is nil where a block lacks it.
	LinkEnds *LinkEnds
}

// Tables are what rows refer to by number. They stand in `index`, once more in
// each bloom-N (so that a lookup by ID needs nothing else), and in the footer of
// data.parquet (so that the file can be understood alone).
type Tables struct {
	Resources []Resource
	Scopes    [][]byte // wire bytes of ScopeSpans without spans
	Shapes    []Shape
}

// Resource is one row of the resource table.
type Resource struct {
	Raw     []byte // wire bytes of ResourceSpans without scope_spans
	Service string // service.name, see trace.ServiceNameFromResource
}

// Shape is an ordered list of attributes, as spans carry them. Of the entries
// with the same key, only the first can stand in a column.
type Shape struct {
	Attrs []ShapeAttr
	Rows  uint32 // rows of the block that have this shape
}

// ShapeAttr is one attribute of a shape.
type ShapeAttr struct {
	Key  string
	Type columns.ValueType
	// Column is the index in Index.Columns of the promoted column that holds
	// the value, or -1: then it is in attrs_rest, in order.
	Column int32
}
