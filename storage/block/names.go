package block

import (
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
)

// The contents of a block's index.
type (
	Index          = index.Index
	IndexHeader    = index.Header
	Section        = index.Section
	SectionPlace   = index.SectionPlace
	SectionSet     = index.SectionSet
	Tables         = index.Tables
	Resource       = index.Resource
	Shape          = index.Shape
	ShapeAttr      = index.ShapeAttr
	Column         = index.Column
	RowGroup       = index.RowGroup
	Chunk          = index.Chunk
	PageZone       = index.PageZone
	TraceTable     = index.TraceTable
	TraceService   = index.TraceService
	OperationStats = index.OperationStats
	MinuteStats    = index.MinuteStats
	Histogram      = index.Histogram
	Bucket         = index.Bucket
	Edge           = index.Edge
	HalfEdge       = index.HalfEdge
	SpanState      = index.SpanState
	StateStats     = index.StateStats
	CallerStats    = index.CallerStats
	PeerStats      = index.PeerStats
	Linked         = index.Linked
	AttrName       = index.AttrName
	AttrScope      = index.AttrScope
)

// The sections of an index.
const (
	SectionTables     = index.SectionTables
	SectionShapes     = index.SectionShapes
	SectionRowGroups  = index.SectionRowGroups
	SectionPages      = index.SectionPages
	SectionTraceIDs   = index.SectionTraceIDs
	SectionTraces     = index.SectionTraces
	SectionOperations = index.SectionOperations
	SectionEdges      = index.SectionEdges
	SectionHalfEdges  = index.SectionHalfEdges
	SectionLinked     = index.SectionLinked
	SectionNames      = index.SectionNames
	SectionCuts       = index.SectionCuts
	SectionStates     = index.SectionStates
	SectionCallers    = index.SectionCallers
	SectionPeers      = index.SectionPeers
	SectionValues     = index.SectionValues
)

// The scopes of attribute names.
const (
	ScopeSpan            = index.ScopeSpan
	ScopeResource        = index.ScopeResource
	ScopeInstrumentation = index.ScopeInstrumentation
	ScopeEvent           = index.ScopeEvent
	ScopeLink            = index.ScopeLink
)

const (
	// NoRow marks the absence of a row.
	NoRow = index.NoRow
	// IndexHeaderMax is the maximum size of the header of an index object.
	IndexHeaderMax = index.HeaderMax
)

// Sections returns the set of the given sections and of the sections that they depend on.
func Sections(list ...Section) SectionSet { return index.Sections(list...) }

// ParseIndexHeader reads the header of an index object from its first IndexHeaderMax bytes.
func ParseIndexHeader(b []byte) (*IndexHeader, error) { return index.ParseHeader(b) }

// AppendRestValue appends one value to the column attrs_rest.
func AppendRestValue(dst []byte, typ columns.ValueType, bits uint64, val []byte) []byte {
	return index.AppendRestValue(dst, typ, bits, val)
}

// NextRestValue reads the value of the given type at the front of b, and returns what follows it.
func NextRestValue(b []byte, typ columns.ValueType) (bits uint64, val, rest []byte, ok bool) {
	return index.NextRestValue(b, typ)
}
