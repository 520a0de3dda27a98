package indexer

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
)

// Layout describes how rows map to a block: it holds the block's columns and the numbering of its tables.
// Rows refer to resources, scopes, shapes and operations by the numbers that these have in the rows'
// source.
type Layout struct {
	Columns        []index.Column
	FirstAttribute int // number of the first promoted column

	Tables            index.Tables
	Resources, Scopes []uint32 // maps the number in a row to the number in the tables
	ShapeNumber       []uint32
	Services          []string // sorted
	OpService         []uint32 // by operation: index into Services
	Names             [][]byte // distinct span names
	OpName            []uint32 // by operation: index into Names
	ServiceBytes      [][]byte
	ResourceRows      []uint64 // by number in the tables, counted while writing
	ScopeRows         []uint64
	OpKind            []int32
	MaxDict           int // size of the largest dictionary
}

// LayoutOf returns the layout of an existing block, whose rows already use the numbers of its tables.
func LayoutOf(x *index.Index) *Layout {
	l := &Layout{Columns: x.Columns, Tables: x.Tables, FirstAttribute: max(slices.IndexFunc(x.Columns, func(c index.Column) bool { return c.Attr }), 0)}
	for i := range l.Tables.Shapes {
		l.Tables.Shapes[i].Rows = 0 // they are counted again
		l.ShapeNumber = append(l.ShapeNumber, uint32(i))
	}
	for i := range l.Tables.Resources {
		l.Resources = append(l.Resources, uint32(i))
		l.Services = append(l.Services, l.Tables.Resources[i].Service)
	}
	for i := range l.Tables.Scopes {
		l.Scopes = append(l.Scopes, uint32(i))
	}
	slices.Sort(l.Services)
	l.Services = slices.Compact(l.Services)
	l.ResourceRows, l.ScopeRows = make([]uint64, len(l.Resources)), make([]uint64, len(l.Scopes))
	return l
}
