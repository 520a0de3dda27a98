package storage

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Scanner is a Source that can be read by column, in batches of whole traces. Every source implements it.
type Scanner interface {
	Source
	// Batches divides the source into batches of some tens of thousands of rows, without reading columns.
	// All spans that the source has of a trace are in one batch, and the copies of a span appear as one.
	Batches(ctx context.Context) ([]Batch, error)
}

// Namer is a Source that can list the attributes of its spans without a scan by column.
type Namer interface {
	Source
	// Names returns each attribute once.
	Names(ctx context.Context) ([]Field, error)
}

// Batch holds the spans of whole traces. Rows are numbered from 0. The rows of a trace are contiguous and
// in depth-first preorder, as in a block.
//
// Methods are safe for concurrent use. Their results are shared and must not be modified, and they stay
// valid after the source is released.
type Batch interface {
	// Rows is the number of spans.
	Rows() int
	// Times returns bounds on the start times and durations of the spans.
	Times() Times
	// Traces returns the traces of the batch and their row ranges.
	Traces(ctx context.Context) (*TraceRows, error)
	// Domain returns the values of a field in the batch, unordered, if they are known without reading
	// columns. It may include values that no row has. null reports that rows may lack the field, and ok is
	// false if the domain is unknown. An empty domain means that no row has the field.
	Domain(f Field) (values []Value, null, ok bool)
	// Keys returns the sorted attribute keys of OfSpan, OfResource, OfScope, OfEvent or OfLink, without
	// reading columns. It may include keys that no row has.
	Keys(ctx context.Context, of FieldOf) ([]string, error)
	// KeysOf is like Keys, but returns only the keys of the given rows.
	KeysOf(ctx context.Context, of FieldOf, rows Bitmap) ([]string, error)
	// Column returns the values of a field. It reads the column, unless the batch lacks the field or the
	// column is already in memory.
	Column(ctx context.Context, f Field) (Column, error)
	// Tree returns the parent-child structure of the traces.
	Tree(ctx context.Context) (*Tree, error)
	// Bytes estimates the most bytes that reading the field would fetch from files.
	Bytes(f Field) int64
}

// TraceLister is a Batch that can list its traces more cheaply without their times.
type TraceLister interface {
	Batch
	// TraceIDs is Traces without Start and End.
	TraceIDs(ctx context.Context) (*TraceRows, error)
}

// TraceIDsOf returns the traces of a batch and their row ranges. Start and End may be missing.
func TraceIDsOf(ctx context.Context, b Batch) (*TraceRows, error) {
	if l, ok := b.(TraceLister); ok {
		return l.TraceIDs(ctx)
	}
	return b.Traces(ctx)
}

type fieldsKey struct{}

// WithFields tells batches which fields the query may read, so that they can fetch nearby columns in one
// request. The hint does not change what Column returns.
func WithFields(ctx context.Context, fields []Field) context.Context {
	return context.WithValue(ctx, fieldsKey{}, fields)
}

// FieldsOf returns the fields that were passed to WithFields. The caller must not modify them.
func FieldsOf(ctx context.Context) []Field {
	fields, _ := ctx.Value(fieldsKey{}).([]Field)
	return fields
}

type rowByRowKey struct{}

// WithRowByRow tells batches that their columns will be read one row at a time, and perhaps for only a few
// rows. A column may then number its values by row, and some values may belong to no row.
func WithRowByRow(ctx context.Context) context.Context {
	return context.WithValue(ctx, rowByRowKey{}, true)
}

// RowByRow reports whether ctx comes from WithRowByRow.
func RowByRow(ctx context.Context) bool { return ctx.Value(rowByRowKey{}) != nil }

// Times holds inclusive bounds on the spans of a batch. Starts are nanoseconds since the Unix epoch, and
// durations are nanoseconds.
type Times struct {
	MinStart, MaxStart       uint64
	MinDuration, MaxDuration int64
}

// TraceRows are the traces of a batch, in the order of their rows.
type TraceRows struct {
	IDs []trace.ID
	// First holds the first row of each trace, followed by the total number of rows.
	First []uint32
	// Start is the earliest span start of each trace, and End is its latest span end. See trace.EndOf.
	Start, End []uint64
	// Ordinal identifies the first trace to Source.Summaries. The other traces have consecutive ordinals,
	// unless Ordinals is not nil and lists them.
	Ordinal  uint32
	Ordinals []uint32
	// Mark, if not 0, is a random number that identifies these TraceRows, so that another process need not
	// fetch them twice.
	Mark uint64
	// Source, if not 0, is a random number that identifies a set of live columns, until that merges the copies
	// of a span. Two traces with the same Source, ordinal and row count have the same spans.
	Source uint64
}

// OrdinalOf returns the ordinal of the trace with the given index.
func (t *TraceRows) OrdinalOf(at uint32) uint32 {
	if t.Ordinals != nil {
		return t.Ordinals[at]
	}
	return t.Ordinal + at
}

// Tree is the parent-child structure of spans, indexed by row.
type Tree struct {
	// Parent is the distance in rows back to the span's parent, or 0 if the parent is not in the source.
	Parent []uint32
	// Subtree counts the spans of the subtree that begins at a row, itself included:
	// the next Subtree-1 rows are its descendants.
	Subtree []uint32
}

// Column holds the values of one field for the rows of a batch. Values are numbered from 0, and two
// numbers may have equal values.
type Column interface {
	// Values returns the number of values.
	Values() int
	// Value returns value i. The constants of FieldOf document the type of each field.
	Value(i int) Value
	// Number returns the number of a row's value, -1 if it has none.
	Number(row int) int
	// Numbers stores the Number of each row in dst, which has one element per row.
	Numbers(dst []int32)
	// Ints returns the values by row if every row has an integer and the column is stored that way in
	// memory. Otherwise it returns nil. It is never nil for OfStart and OfDuration.
	Ints() []int64
	// Select adds to out the rows of in whose value is selected. Value i is selected if set[i] is not 0.
	Select(set []uint8, in, out Bitmap)
}

// ValueAt returns the value of a row. Its type is None if the row has none, or if c is nil.
func ValueAt(c Column, row int) Value {
	if c == nil {
		return Value{}
	}
	n := c.Number(row)
	if n < 0 {
		return Value{}
	}
	return c.Value(n)
}

// Picker is an optional interface for a Column that looks up many rows faster than Number does.
type Picker interface {
	Column
	// Pick stores the Number of each of the rows in dst, which is as long as rows.
	Pick(rows, dst []int32)
}

// Pick returns the value numbers of the given rows. It reuses dst if dst is large enough.
func Pick(c Column, rows, dst []int32) []int32 {
	dst = slices.Grow(dst[:0], len(rows))[:len(rows)]
	if p, ok := c.(Picker); ok {
		p.Pick(rows, dst)
		return dst
	}
	for i, row := range rows {
		dst[i] = int32(c.Number(int(row)))
	}
	return dst
}

// RowLister is an optional interface for a Column that knows which rows have a value without looking the values up.
type RowLister interface {
	Column
	// RowsWithValue returns those rows in ascending order. It stores them in dst, which has one element per row.
	RowsWithValue(dst []int32) []int32
}

// Finder is an optional interface for a text Column that can find a string without testing each value.
type Finder interface {
	Column
	// Find adds to out the rows of in that have the text.
	Find(text string, in, out Bitmap)
}

// RowGroupRows is the default number of spans in a row group of a block, and so in one of its batches.
const RowGroupRows = 50_000

// Prober is a Batch that can rule out values of a field for less than its Column costs. It is only an optimization.
type Prober interface {
	Batch
	// MayHave returns false only if no row has a value of the field that passes a test.
	MayHave(ctx context.Context, f Field, passes func(*Value) bool) (bool, error)
}

// Field identifies a built-in field or an attribute of a span.
type Field struct {
	Of  FieldOf
	Key string // set for attributes
}

// FieldOf names a built-in field of a span, or the owner of an attribute.
type FieldOf uint8

// The kinds of Field. Attributes keep the types that they were sent with. If a span, resource, event or
// link repeats a key, the first value is used. Processes of adjacent releases exchange these numbers, so
// they must not change.
//
// The List of an event field has one element per event, in order, up to the last event that has the field.
// Events that lack the field have None. Link fields work the same way.
const (
	OfStart         FieldOf = 0  // Int, nanoseconds since the Unix epoch
	OfDuration      FieldOf = 1  // Int, nanoseconds, see trace.Duration
	OfName          FieldOf = 2  // Text
	OfService       FieldOf = 3  // Text, see trace.UnknownService
	OfKind          FieldOf = 4  // Int, as in OTLP
	OfStatus        FieldOf = 5  // Int, as in OTLP
	OfStatusMessage FieldOf = 6  // Text; none if empty
	OfSpanID        FieldOf = 7  // Bytes, 8
	OfParentID      FieldOf = 8  // Bytes, 8; none if the span names no parent
	OfScopeName     FieldOf = 9  // Text, of the instrumentation scope; none if empty
	OfScopeVersion  FieldOf = 10 // Text; none if empty
	OfSpan          FieldOf = 11 // an attribute of the span
	OfResource      FieldOf = 12 // an attribute of its resource
	OfScope         FieldOf = 13 // an attribute of its instrumentation scope
	OfEvent         FieldOf = 14 // an attribute of events: a List, see above
	OfEventName     FieldOf = 15 // a List of Text
	OfEventTime     FieldOf = 16 // a List of Int: nanoseconds since the start of the span
	OfLink          FieldOf = 17 // an attribute of links: a List, too
	OfLinkTrace     FieldOf = 18 // a List of Bytes, 16
	OfLinkSpan      FieldOf = 19 // a List of Bytes, 8
	OfWeight        FieldOf = 20 // Double, see weight.Of; none without a valid threshold
	OfFlags         FieldOf = 21 // Int, the 32 bits of OTLP as a signed number
)

// Value is the value of a field.
type Value struct {
	Type ValueType
	// Num is an Int, a Double as math.Float64bits gives it, or a Bool as 0 or 1.
	Num uint64
	// Text holds a Text or Bytes value. It may point into shared memory.
	Text string
	// List is the elements of a List, or the values of a Map.
	List []Value
}

// ValueType is the type of a Value.
type ValueType uint8

// The types of values. As with FieldOf, processes exchange these numbers, so they must not change.
const (
	None   ValueType = 0 // an attribute without a value
	Text   ValueType = 1
	Bool   ValueType = 2
	Int    ValueType = 3
	Double ValueType = 4
	Bytes  ValueType = 5
	List   ValueType = 6 // an OTLP array, or one element per event or link of a span
	Map    ValueType = 7 // an OTLP key-value list, without its keys
)
