package index

import (
	"slices"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/columns"
)

// Column describes one column of data.parquet.
type Column struct {
	Name     string // e.g. "start_unix_nano", "s.http.route"
	Physical page.Physical
	Optional bool
	// Attr is set for promoted attributes. Key and Type then describe the attribute.
	Attr bool
	Key  string
	Type columns.ValueType
}

// FixedColumn is a column that every block of a format has.
type FixedColumn struct {
	Name     string
	Physical page.Physical
	Optional bool
	// First places the column before the promoted attributes, because searches need it most often.
	First bool
	// Text marks the column as UTF-8, so that other tools show it as text.
	Text bool
	// Since is the first format that has the column, or 0 if all have it.
	Since int
	place func(*FixedColumns) *int
}

// ColumnList has one entry per fixed column, in file order. To add a column:
//
//   - Add an entry here and a field to FixedColumns.
//   - Add its writer to columnWriters in write/columns.go.
//   - Add its input to indexer.RowGroup. write/gather.go fills that from live columns, and merge/rows.go
//     and merge/values.go fill it from blocks.
//   - If the index describes the column, extend indexer, and read the column in inspect/rebuild_spans.go.
//   - Add it to the spans built by spans/fragment.go and merge/span.go, and add its Field to scan/scan.go
//     and scan/domain.go.
//   - Add its expected values to formattest/truth.go, and document it in storage/FORMAT.md.
//
// TestEveryColumn in storage/block fails while something is missing.
var ColumnList = []FixedColumn{
	{Name: StartColumn, Physical: page.Int64, First: true, place: func(f *FixedColumns) *int { return &f.Start }},
	{Name: "duration_ns", Physical: page.Int64, First: true, place: func(f *FixedColumns) *int { return &f.Duration }},
	{Name: "resource_id", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Resource }},
	{Name: "service", Physical: page.ByteArray, First: true, Text: true, place: func(f *FixedColumns) *int { return &f.Service }},
	{Name: "name", Physical: page.ByteArray, First: true, Text: true, place: func(f *FixedColumns) *int { return &f.Name }},
	{Name: "kind", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Kind }},
	{Name: "status_code", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Status }},
	{Name: "scope_id", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Scope }},
	{Name: "attr_shape", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Shape }},
	{Name: "subtree", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.Subtree }},
	{Name: "parent_delta", Physical: page.Int32, First: true, place: func(f *FixedColumns) *int { return &f.ParentDelta }},
	{Name: "trace_id", Physical: page.Fixed16, place: func(f *FixedColumns) *int { return &f.TraceID }},
	{Name: "span_id", Physical: page.Fixed8, place: func(f *FixedColumns) *int { return &f.SpanID }},
	{Name: "parent_span_id", Physical: page.Fixed8, Optional: true, place: func(f *FixedColumns) *int { return &f.ParentSpanID }},
	{Name: "flags", Physical: page.Int32, place: func(f *FixedColumns) *int { return &f.Flags }},
	{Name: "status_message", Physical: page.ByteArray, Optional: true, Text: true, place: func(f *FixedColumns) *int { return &f.StatusMessage }},
	{Name: "attrs_rest", Physical: page.ByteArray, Optional: true, place: func(f *FixedColumns) *int { return &f.Rest }},
	{Name: "events", Physical: page.ByteArray, Optional: true, place: func(f *FixedColumns) *int { return &f.Events }},
	{Name: "links", Physical: page.ByteArray, Optional: true, place: func(f *FixedColumns) *int { return &f.Links }},
	{Name: "span_rest", Physical: page.ByteArray, Optional: true, place: func(f *FixedColumns) *int { return &f.SpanRest }},
	{Name: "weight", Physical: page.Double, Optional: true, Since: 4, place: func(f *FixedColumns) *int { return &f.Weight }},
}

// StartColumn is the column of start times. It is typed as a timestamp for other tools.
const StartColumn = "start_unix_nano"

// FixedColumns holds the positions of the fixed columns in Index.Columns.
type FixedColumns struct {
	Start, Duration, Resource, Service, Name, Kind, Status, Scope, Shape int
	Subtree, ParentDelta, TraceID, SpanID, ParentSpanID, Flags           int
	StatusMessage, Rest, Events, Links, SpanRest                         int
	Weight                                                               int // -1 before format 4
}

// Fixed locates the fixed columns. It returns an error if one that all formats have is missing.
func (x *Index) Fixed() (f FixedColumns, err error) {
	i := 0
	for k := range ColumnList { // they occur in this order, with promoted attributes in between
		c, from := &ColumnList[k], i
		for i < len(x.Columns) && (x.Columns[i].Attr || x.Columns[i].Name != c.Name) {
			i++
		}
		switch {
		case i < len(x.Columns):
			*c.place(&f) = i
		case c.Since > 0:
			*c.place(&f), i = -1, from
		default:
			return f, object.Corruptf("no column %s in its place", c.Name)
		}
	}
	return f, nil
}

// WithAttributes returns the columns of a new block with the promoted attributes attrs, and
// the position of the first promoted column.
func WithAttributes(attrs []Column) (cols []Column, first int) {
	for i := range ColumnList {
		c := &ColumnList[i]
		if !c.First && first == 0 {
			first = len(cols)
			cols = append(cols, attrs...)
		}
		cols = append(cols, Column{Name: c.Name, Physical: c.Physical, Optional: c.Optional})
	}
	return cols, first
}

// IsText reports whether the values of a column are UTF-8.
func (c *Column) IsText() bool {
	if c.Attr {
		return c.Type == columns.String
	}
	return slices.ContainsFunc(ColumnList, func(f FixedColumn) bool { return f.Text && f.Name == c.Name })
}

// AttrColumn is the column of a promoted attribute.
func AttrColumn(key string, typ columns.ValueType) Column {
	return Column{Name: attrColumnName(key), Physical: physicalOf(typ), Optional: true, Attr: true, Key: key, Type: typ}
}

// physicalOf is the physical type of promoted attributes.
func physicalOf(t columns.ValueType) page.Physical {
	switch t {
	case columns.Int:
		return page.Int64
	case columns.Double:
		return page.Double
	case columns.Bool:
		return page.Boolean
	}
	return page.ByteArray
}

// attrColumnName is the name of the column of a promoted attribute.
func attrColumnName(key string) string { return "s." + key }
