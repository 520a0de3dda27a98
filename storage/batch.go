package storage

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/trace"
)

// Scanner is a Source that can be read by column, a run of whole traces at a time.
// Every source is one.
type Scanner interface {
	Source
	// Batches returns the spans of the source in batches of some ten thousand rows,
	// without reading columns. Each trace is in one batch, whole as far as the source
	// has it, and equal spans are there once.
	Batches(ctx context.Context) ([]Batch, error)
}

// Namer is a Source that knows which attributes its spans have without being read by
// column.
type Namer interface {
	Source
	// Names returns the attributes, each once.
	Names(ctx context.Context) ([]Field, error)
}

// Batch is spans of whole traces: rows numbered from 0, a trace's next to each
// other in depth-first preorder, as a block has them. Methods are safe for
// concurrent use. What they return is shared and never changes: do not write. It
// stays valid after the source is released.
type Batch interface {
	// Rows is the number of spans.
	Rows() int
	// Times are bounds: of starts, and of durations.
	Times() Times
	// Traces tells where the traces are.
	Traces(ctx context.Context) (*TraceRows, error)
	// Domain returns the values that a field has in the batch, in no order, if that is
	// known without reading columns; some may be there that no row has. null says
	// that rows may lack the field. ok is false if it is not known. An empty domain
	// means that no row has the field.
	Domain(f Field) (values []Value, null, ok bool)
	// Keys returns the keys of the attributes that stand in one place, OfSpan,
	// OfResource, OfScope, OfEvent or OfLink, sorted, without reading columns. Some may
	// be there that no row has.
	Keys(ctx context.Context, of FieldOf) ([]string, error)
	// KeysOf returns the keys that attributes of some rows have, as Keys does.
	KeysOf(ctx context.Context, of FieldOf, rows Bitmap) ([]string, error)
	// Column returns the values of a field. Its cost is that of reading the column, or
	// nothing if the batch has no such field or the column is in memory.
	Column(ctx context.Context, f Field) (Column, error)
	// Tree tells how the spans of each trace hang together.
	Tree(ctx context.Context) (*Tree, error)
	// Bytes estimates what reading a field reads of files, at most.
	Bytes(f Field) int64
}

// TraceLister is a Batch that tells what traces it has, and where, for less than when they were.
type TraceLister interface {
	Batch
	// TraceIDs is Traces without Start and End.
	TraceIDs(ctx context.Context) (*TraceRows, error)
}

// TraceIDsOf returns what traces a batch has, and where. Start and End may be missing.
func TraceIDsOf(ctx context.Context, b Batch) (*TraceRows, error) {
	if l, ok := b.(TraceLister); ok {
		return l.TraceIDs(ctx)
	}
	return b.Traces(ctx)
}

type fieldsKey struct{}

// WithFields tells the batches of a query which fields it may read, so that columns near
// each other are read with one request. They do not change what Column returns.
func WithFields(ctx context.Context, fields []Field) context.Context {
	return context.WithValue(ctx, fieldsKey{}, fields)
}

// FieldsOf returns what WithFields was told. Do not write.
func FieldsOf(ctx context.Context) []Field {
	fields, _ := ctx.Value(fieldsKey{}).([]Field)
	return fields
}

type rowByRowKey struct{}

// WithRowByRow tells batches that their columns are asked for one row after the other, and maybe for few.
// Then values may have the numbers of their rows, and some may be of no row.
func WithRowByRow(ctx context.Context) context.Context {
	return context.WithValue(ctx, rowByRowKey{}, true)
}

// RowByRow reports whether WithRowByRow was told.
func RowByRow(ctx context.Context) bool { return ctx.Value(rowByRowKey{}) != nil }

// Times bound the spans of a batch. Starts are nanoseconds since the Unix epoch,
// durations nanoseconds. All included.
type Times struct {
	MinStart, MaxStart       uint64
	MinDuration, MaxDuration int64
}

// TraceRows are the traces of a batch, in the order of their rows.
type TraceRows struct {
	IDs []trace.ID
	// First has the first row of each trace and, behind them, the number of rows.
	First []uint32
	// Start is the smallest start of each trace, End when its last span was over, see
	// trace.EndOf.
	Start, End []uint64
	// Ordinal is what Source.Summaries wants of the first trace; the others follow one
	// by one, unless Ordinals is not nil and has them.
	Ordinal  uint32
	Ordinals []uint32
	// Mark, if it is not 0, is a random number that no other TraceRows have, so that
	// another process need not fetch them twice.
	Mark uint64
	// Source, if it is not 0, is a random number of live columns, which only grow: a trace with
	// the same ordinal and as many rows in another batch of theirs has the same spans.
	Source uint64
}

// OrdinalOf returns the ordinal of the trace at a place.
func (t *TraceRows) OrdinalOf(at uint32) uint32 {
	if t.Ordinals != nil {
		return t.Ordinals[at]
	}
	return t.Ordinal + at
}

// Tree is how spans hang together, by row.
type Tree struct {
	// Parent is how many rows before a span its parent stands; 0 if the source has none.
	Parent []uint32
	// Subtree counts the spans of the subtree that begins at a row, itself included:
	// the next Subtree-1 rows are its descendants.
	Subtree []uint32
}

// Column is the values of a field in the rows of a batch. Values are numbered from
// 0; two of them may be equal.
type Column interface {
	// Values is how many there are.
	Values() int
	// Value returns value i, of one of the types that Field tells.
	Value(i int) Value
	// Number returns the number of a row's value, -1 if it has none.
	Number(row int) int
	// Numbers fills dst, which has a place for each row, as Number does.
	Numbers(dst []int32)
	// Ints returns the values by row if all rows have one and all are integers, and
	// that is how the column lies in memory; else nil. Start and Duration have them.
	Ints() []int64
	// Select adds to out the rows of in whose value is in set, which has a byte other
	// than 0 for those values that are.
	Select(set []uint8, in, out Bitmap)
}

// Picker is a Column that tells the numbers of many rows for less than one by one. Columns may be one.
type Picker interface {
	Column
	// Pick fills dst, which is as long as rows, as Number does.
	Pick(rows, dst []int32)
}

// Pick returns the numbers of the values of some rows, in the memory of dst if that is large enough.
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

// Finder is a Column of texts that finds one without looking at each value in turn.
// Columns may be one.
type Finder interface {
	Column
	// Find adds to out the rows of in that have the text.
	Find(text string, in, out Bitmap)
}

// Field says which values of a span are meant.
type Field struct {
	Of  FieldOf
	Key string // of an attribute
}

// FieldOf is a field that spans have, or where an attribute stands.
type FieldOf uint8

// What a Field can be of. Attributes have the types that they came with; of several
// with the same key on one span, resource, event or link the first counts. The numbers
// travel between processes of neighbouring versions, and stay.
//
// A List of events has a place for each event of the span, in their order, up to the last
// one that has the field; those that lack it have None. So it is with links.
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
)

// Value is the value of a field.
type Value struct {
	Type ValueType
	// Num is an Int, a Double as math.Float64bits gives it, or a Bool as 0 or 1.
	Num uint64
	// Text is a Text or Bytes. It may lie in memory that others read.
	Text string
	// List is the elements of a List.
	List []Value
}

// ValueType is the type of a Value.
type ValueType uint8

// Types of values, with numbers that travel as those of FieldOf do, and stay.
const (
	None   ValueType = 0 // an attribute without a value
	Text   ValueType = 1
	Bool   ValueType = 2
	Int    ValueType = 3
	Double ValueType = 4
	Bytes  ValueType = 5
	List   ValueType = 6 // of an OTLP array, or of the events or links of a span
	Map    ValueType = 7 // of an OTLP key-value list, without its contents
)
