package storage

import "context"

// Counted is a Batch that divides its rows into groups with the same attributes, and counts
// values without a number for each row: blocks and live columns are. Answers do not depend on it. Where a method
// returns nil, the batch is to be read by column.
type Counted interface {
	Batch
	// Groups divides the rows by their attributes of OfSpan, OfResource or OfScope. room is memory
	// for ByRow, if it is large enough. Where no resource or scope has an attribute, ByRow is empty.
	Groups(ctx context.Context, of FieldOf, room []uint32) (*Groups, error)
	// Roots tells what the roots of the traces are.
	Roots(ctx context.Context) (*Roots, error)
	// CountValues counts the values that rows have in some fields: in OfName, OfKind, OfStatus,
	// OfStatusMessage, and in attributes of OfSpan.
	CountValues(ctx context.Context, c *ValueCount) error
	// EachValue calls yield with the values that rows have in a field, each once or more. ok is false
	// if that takes a look at each row: then yield was not called.
	EachValue(ctx context.Context, f Field, yield func(v *Value) error) (ok bool, err error)
	// EachEventAttribute calls yield for the attributes of the events of rows, in their order. Of
	// several with the same key on one event it has the first.
	EachEventAttribute(ctx context.Context, rows Bitmap, yield func(row int, key string, v *Value) error) error
}

// Masked is a Batch that hides most of what some spans of another one have.
type Masked interface {
	Batch
	// Unmasked returns the other batch, if that is Counted, and the rows of which nothing is hidden. It is for
	// counting these rows alone: what its tables have beside, and what it tells of other rows, must reach
	// no answer.
	Unmasked(ctx context.Context) (all Counted, rows Bitmap, err error)
}

// Groups are the rows of a batch by their attributes. Do not write.
type Groups struct {
	ByRow []uint32 // the number of the group of each row, in Table.Groups
	Table *AttributeTable
}

// AttributeTable has the attributes of groups. The batches of a source may have the same.
type AttributeTable struct {
	Keys   []string
	Groups [][]GroupAttribute // each key of a group once
}

// GroupAttribute is what a group has.
type GroupAttribute struct {
	Key int32 // place in AttributeTable.Keys
	// Value is the one that all rows have. Of OfSpan it has the type alone.
	Value Value
}

// Roots are the service and the name of the root of each trace of a batch, see Summary, as
// places in Texts; -1: every span names a parent.
type Roots struct {
	Service, Name []int32
	Texts         []string
}

// ValueCount says what is to be counted, and where.
type ValueCount struct {
	Rows   Bitmap  // rows that count
	Cells  []int32 // by row, which cell of its value counts it
	Others Bitmap  // rows that count, in another cell than the first one
	Width  int     // cells of a value
	Spans  *Groups // of OfSpan, as the batch gave them
	Fields []ValueCounter
}

// PlacedAtOnce is how many values are best given to ValueCounter.Places.
const PlacedAtOnce = 256

// ValueCounter counts the values of a field. Those of a value stand in Counts from Width times
// its place on.
type ValueCounter struct {
	Field
	Key    int32    // of an attribute: its place in Spans.Table.Keys
	Rows   []uint32 // by cell, those that count and have a text, number or bool
	Counts *[]uint64
	Column Column // of a field that is no attribute, if the batch has returned it before; may be nil
	// Places sets the places of texts, numbers or bools, which it may have to make. Many at once take a
	// fraction of the time, for the processor waits for all together. False, or nil: these are no longer
	// counted. It and ByRow may take the Counts of any field away.
	Places func(values []Value, places []int32) bool
	// ByRow, if not nil, returns what counts a row that has a value: a status message, or an attribute
	// that is a List to its group.
	ByRow func(v *Value) (func(row int), error)
}
