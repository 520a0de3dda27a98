// Package index implements the index object, which tells a reader enough about data.parquet and its spans
// to skip most of the file.
//
//	"CLEWINDX" | version u16 | sections u16 | per section: its place, codec and checksum | CRC u32
//	tables | shapes | row groups | pages | trace IDs | traces | operations | edges | …
//
// Each row group in data.parquet is followed by a row-group index, which holds the first four sections for
// that row group only. ColumnList and sections list the columns and sections and explain how to add one.
// Package indexer encodes an Index; read, merge and inspect decode it.
package index

import (
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups"
)

// Index is the decoded `index` object. All readers of a block share its slices, so they must not be
// modified.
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
	// Cuts lists the row groups that begin in the middle of a trace, in ascending order. It is nil if the
	// block lacks the section.
	Cuts []uint32
	// RollupInfo is nil, and Rollups are empty, before format 4.
	RollupInfo *rollups.Info
	Rollups    [rollups.Subjects][rollups.Tiers]Rollup
	// Removed has the rollups of the rows that retention has removed. It is nil if there are none.
	Removed *rollups.Built
}

// Tables holds the entries that rows refer to by number. They are stored in `index` and repeated in the
// row-group indexes, so that a lookup by ID needs nothing else and data.parquet is self-contained. Version
// 1 repeats them in each bloom-N and in the footer of data.parquet instead.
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

// Shape is the ordered list of attribute keys and types that a span has. If a key occurs several times,
// only its first occurrence can be stored in a column.
type Shape struct {
	Attrs []ShapeAttr
	Rows  uint32 // rows of the block that have this shape
}

// ShapeAttr is one attribute of a shape.
type ShapeAttr struct {
	Key  string
	Type columns.ValueType
	// Column is the index in Index.Columns of the promoted column that holds the value. If it is -1, the
	// value is in attrs_rest, in shape order.
	Column int32
}
