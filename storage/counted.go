package storage

import "context"

// Counted is a Batch that groups rows with the same attributes, and counts values without building a value
// number for each row. Blocks and live columns implement it. It is only an optimization: if a method
// returns nil, the caller reads the batch by column.
type Counted interface {
	Batch
	// Groups groups the rows by their OfSpan, OfResource or OfScope attributes. It reuses buf for ByRow if
	// buf is large enough. ByRow is empty if no resource or scope has an attribute.
	Groups(ctx context.Context, of FieldOf, buf []uint32) (*Groups, error)
	// Roots returns the service and name of each trace's root.
	Roots(ctx context.Context) (*Roots, error)
	// CountValues counts the values of the given fields, which may be OfName, OfKind, OfStatus,
	// OfStatusMessage or OfSpan attributes.
	CountValues(ctx context.Context, c *ValueCount) error
	// EachValue calls yield at least once for each value that a row has in the field. If that would
	// require visiting every row, it returns ok == false without calling yield.
	EachValue(ctx context.Context, f Field, yield func(v *Value) error) (ok bool, err error)
	// EachEventAttribute calls yield for the event attributes of the given rows, in order. If an event
	// repeats a key, only the first value is yielded.
	EachEventAttribute(ctx context.Context, rows Bitmap, yield func(row int, key string, v *Value) error) error
}

// Masked is a Batch that redacts some spans of an underlying batch.
type Masked interface {
	Batch
	// Unmasked returns the underlying batch, if it is Counted, and the rows that are not redacted. Use it
	// only to count those rows. Nothing else from its tables, and nothing about other rows, may reach a
	// response.
	Unmasked(ctx context.Context) (all Counted, rows Bitmap, err error)
}

// Groups assigns the rows of a batch to groups by their attributes. It must not be modified.
type Groups struct {
	ByRow []uint32 // each row's index in Table.Groups
	Table *AttributeTable
}

// AttributeTable holds the attributes of each group. The batches of a source may share one table.
type AttributeTable struct {
	Keys   []string
	Groups [][]GroupAttribute // each key appears once per group
}

// GroupAttribute is one attribute of a group.
type GroupAttribute struct {
	Key int32 // index in AttributeTable.Keys
	// Value is shared by all rows of the group. For OfSpan, only its type is set.
	Value Value
}

// Roots holds the service and name of the root of each trace in a batch (see Summary), as indexes into
// Texts. The index is -1 if every span of the trace has a parent ID.
type Roots struct {
	Service, Name []int32
	Texts         []string
}

// ValueCount tells CountValues what to count and where to put the counts.
type ValueCount struct {
	Rows   Bitmap  // the rows to count
	Cells  []int32 // for each row, the cell of its value to increment
	Others Bitmap  // the counted rows whose cell is not the first
	Width  int     // cells per value
	Spans  *Groups // the OfSpan groups, as returned by the batch
	Fields []ValueCounter
}

// PlacedAtOnce is the best number of values to pass to ValueCounter.Places in one call.
const PlacedAtOnce = 256

// ValueCounter counts the values of one field. Each value has an index, called its place, and its cells
// start at Counts[Width*place].
type ValueCounter struct {
	Field
	Key    int32    // for an attribute, its index in Spans.Table.Keys
	Rows   []uint32 // per cell, the counted rows that have a text, number or bool
	Counts *[]uint64
	Column Column // for a built-in field, its column if the batch returned it earlier; may be nil
	// Places looks up the place of each text, number or bool, and allocates places for new values. Passing
	// many values at once is much faster, because the CPU overlaps the waits for memory. If Places is nil
	// or returns false, such values are no longer counted. Places and ByRow may discard the Counts of any
	// field.
	Places func(values []Value, places []int32) bool
	// ByRow, if not nil, returns a function that counts one row with the value v. It is used for status
	// messages, and for attributes that are a List in the row's group.
	ByRow func(v *Value) (func(row int), error)
}
