package indexer

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/internal/grow"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// batch presents a row group that is being written as a storage.Batch, so that the code of queries can
// count its rollups. It has the fields that rollups need, and is not safe for concurrent use.
type batch struct {
	l *Layout
	g *RowGroup

	// lacking says how many of the block's first resources lack each key. Most keys are in none.
	lacking map[string]int

	columns map[storage.Field]storage.Column
	shapes  []uint32        // the distinct shapes of the rows
	keys    map[string]bool // of these shapes; nil until they are needed
	// resources has the distinct resources of the rows, and resourceOf each row's index into it.
	resources         []uint32
	resourceOf        []int32
	parentless        *storage.Parentless // nil until it is needed
	tree              *storage.Tree       // the same
	starts, durations []int64
	spare             [][]int32
	used              [][]int32
	codes             []uint32 // scratch
	dense             []int32  // scratch of addPromoted
	local             []int32  // all zeros between calls; see compact
}

var errNotWhileWriting = errors.New("a row group that is being written does not have this data")

// reset makes the batch present another row group. Earlier columns become invalid.
func (b *batch) reset(g *RowGroup) {
	b.g, b.columns = g, map[storage.Field]storage.Column{}
	b.parentless = nil
	b.keys = nil
	b.tree = nil
	b.spare, b.used = append(b.spare, b.used...), b.used[:0]
	_, b.shapes = b.renumber(g.Fields.Shapes)
	b.resourceOf, b.resources = b.renumber(g.Fields.Resources)
}

// numbers returns a slice with an element for each row. Its contents are undefined.
func (b *batch) numbers() (list []int32) {
	if last := len(b.spare) - 1; last >= 0 {
		list, b.spare = b.spare[last], b.spare[:last]
	}
	list = resized(list, b.Rows())
	b.used = append(b.used, list)
	return list
}

// renumber is compact for a code that every row has.
func (b *batch) renumber(codes []uint32) (byRow []int32, distinct []uint32) {
	byRow = b.numbers()
	return byRow, b.compact(byRow, codes)
}

// compact numbers the codes of the block's dictionaries, which may be millions, from 0. It stores the number of
// each code in dst, and returns the code of each number.
func (b *batch) compact(dst []int32, codes []uint32) (distinct []uint32) {
	local := b.local
	for i, code := range codes {
		if int(code) >= len(local) {
			local = append(local, make([]int32, int(code)+1)...)
		}
		if local[code] == 0 {
			distinct = append(grow.Doubling(distinct, 1), code)
			local[code] = int32(len(distinct))
		}
		dst[i] = local[code] - 1
	}
	for _, code := range distinct {
		local[code] = 0
	}
	b.local = local
	return distinct
}

func (b *batch) Rows() int { return len(b.g.Rows) }

func (b *batch) Times() storage.Times {
	return storage.Times{MaxStart: 1<<64 - 1, MaxDuration: 1<<63 - 1}
}

func (b *batch) Bytes(storage.Field) int64 { return 0 }

func (b *batch) Keys(context.Context, storage.FieldOf) ([]string, error) {
	return nil, errNotWhileWriting
}

func (b *batch) KeysOf(context.Context, storage.FieldOf, storage.Bitmap) ([]string, error) {
	return nil, errNotWhileWriting
}

// Domain knows only of attributes that no row has.
func (b *batch) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	if f.Of == storage.OfResource {
		c, err := b.Column(context.Background(), f)
		return nil, true, err == nil && c.Values() == 0
	}
	return nil, true, f.Of == storage.OfSpan && !b.hasKey(f.Key)
}

// hasKey reports whether any span has an attribute. Facts ask for about a hundred that are mostly absent.
func (b *batch) hasKey(key string) bool {
	if b.keys == nil {
		b.keys = map[string]bool{}
		for _, shape := range b.shapes {
			for _, a := range b.attributesOf(shape) {
				b.keys[a.Key] = true
			}
		}
	}
	return b.keys[key]
}

// Traces returns the traces without their times.
func (b *batch) Traces(context.Context) (*storage.TraceRows, error) {
	t := &storage.TraceRows{IDs: make([]trace.ID, 0, len(b.g.Traces)), First: make([]uint32, 1, len(b.g.Traces)+1)}
	for i, part := range b.g.Traces {
		t.IDs, t.First = append(t.IDs, part.ID), append(t.First, t.First[i]+uint32(part.Rows))
	}
	return t, nil
}

// Tree treats a span whose parent is in an earlier row group as a root.
func (b *batch) Tree(context.Context) (*storage.Tree, error) {
	if b.tree != nil {
		return b.tree, nil
	}
	t, first := &storage.Tree{Parent: make([]uint32, b.Rows()), Subtree: b.g.Subtree}, uint32(b.g.First)
	b.tree = t
	for i, p := range b.g.Parents {
		if p > first {
			t.Parent[i] = first + uint32(i) - (p - 1)
		}
	}
	return t, nil
}

// Parentless implements storage.ParentlessLister. Its roots are those of Tree.
func (b *batch) Parentless(context.Context) (*storage.Parentless, error) {
	if b.parentless != nil {
		return b.parentless, nil
	}
	b.parentless = storage.NewParentless(b.Rows())
	for row := range b.g.Rows {
		if b.g.Rows[row].Parent.IsZero() {
			b.parentless.Add(row, b.g.Parents[row] <= uint32(b.g.First))
		}
	}
	return b.parentless, nil
}

func (b *batch) Column(ctx context.Context, f storage.Field) (c storage.Column, err error) {
	if c = b.columns[f]; c == nil {
		if c, err = b.column(ctx, f); err == nil {
			b.columns[f] = c
		}
	}
	return c, err
}

func text(s string) storage.Value { return storage.Value{Type: storage.Text, Text: s} }

func (b *batch) column(ctx context.Context, f storage.Field) (storage.Column, error) {
	l, rows, fields := b.l, b.g.Rows, &b.g.Fields
	switch f.Of {
	case storage.OfStart:
		b.starts = resized(b.starts, len(rows))
		for i, start := range fields.Starts {
			b.starts[i] = int64(start)
		}
		return column.NewIntegers(b.starts), nil
	case storage.OfDuration:
		b.durations = resized(b.durations, len(rows))
		for i, start := range fields.Starts {
			b.durations[i] = trace.Duration(start, start+fields.Durations[i])
		}
		return column.NewIntegers(b.durations), nil
	case storage.OfService:
		return b.ofOperation(l.OpService, func(n uint32) storage.Value { return text(l.Services[n]) }), nil
	case storage.OfName:
		return b.ofOperation(l.OpName, func(n uint32) storage.Value { return text(index.UnsafeString(l.Names[n])) }), nil
	case storage.OfKind:
		return b.enum(func(row int) int32 { return l.OpKind[fields.Ops[row]] }), nil
	case storage.OfStatus:
		return b.enum(func(row int) int32 { return int32(fields.Statuses[row]) }), nil
	case storage.OfFlags:
		return b.flags(), nil
	case storage.OfSpanID:
		return b.sparse(func(row int) bool { return true }, func(row int) []byte { return rows[row].SpanID[:] }), nil
	case storage.OfParentID:
		return b.sparse(func(row int) bool { return !rows[row].Parent.IsZero() }, func(row int) []byte { return rows[row].Parent[:] }), nil
	case storage.OfResource:
		return b.resourceAttribute(f.Key), nil
	case storage.OfScopeName:
		return b.scopeField(f), nil
	case storage.OfSpan:
		return b.spanAttribute(f.Key)
	case storage.OfStatusMessage:
		return b.ofBlobs(&b.g.Messages, func(message []byte) storage.Value { return text(index.UnsafeString(message)) }), nil
	case storage.OfEventName, storage.OfEvent:
		var lists columns.Lists
		return b.ofBlobs(&b.g.Events, func(events []byte) storage.Value {
			values, _ := lists.Of(f, events, 0) // no test finds anything in what it returns for none
			return values
		}), nil
	case storage.OfLinkTrace:
		return b.links(f), nil
	case storage.OfWeight:
		return b.weights(ctx)
	}
	return nil, errNotWhileWriting
}

// ofOperation returns a column of values that rows have through their operation.
func (b *batch) ofOperation(codeOf []uint32, value func(code uint32) storage.Value) storage.Column {
	b.codes = resized(b.codes, b.Rows())
	for i, op := range b.g.Fields.Ops {
		b.codes[i] = codeOf[op]
	}
	byRow, codes := b.renumber(b.codes)
	return column.NewColumnOf(byRow, len(codes), func(i int) storage.Value { return value(codes[i]) })
}

// enum returns a column of an OTLP enum. Its usual values are their own numbers.
func (b *batch) enum(of func(row int) int32) storage.Column {
	byRow, values := b.numbers(), []int32{0, 1, 2, 3, 4, 5}
	usual := uint32(len(values))
	for i := range byRow {
		if byRow[i] = of(i); uint32(byRow[i]) >= usual {
			values, byRow[i] = append(values, byRow[i]), int32(len(values))
		}
	}
	return column.NewColumnOf(byRow, len(values), func(i int) storage.Value { return storage.Value{Type: storage.Int, Num: uint64(values[i])} })
}

// flags returns the column of the spans' flags. Those with only the ten bits that OTLP defines are their own numbers.
func (b *batch) flags() storage.Column {
	const usual = 1 << 10
	byRow := b.numbers()
	var others []int32
	for i, flags := range b.g.Fields.Flags {
		byRow[i] = int32(flags)
		if flags >= usual {
			byRow[i] = int32(usual + len(others))
			others = append(others, int32(flags))
		}
	}
	return column.NewColumnOf(byRow, usual+len(others), func(i int) storage.Value {
		if i >= usual {
			i = int(others[i-usual])
		}
		return storage.Value{Type: storage.Int, Num: uint64(i)}
	})
}

// sparse returns a column of Bytes that numbers its values by row.
func (b *batch) sparse(has func(row int) bool, value func(row int) []byte) storage.Column {
	byRow := b.numbers()
	for i := range byRow {
		if byRow[i] = -1; has(i) {
			byRow[i] = int32(i)
		}
	}
	return column.NewColumnOf(byRow, len(byRow), func(row int) storage.Value {
		return storage.Value{Type: storage.Bytes, Text: index.UnsafeString(value(row))}
	})
}

// nulls returns a column without values.
func (b *batch) nulls() storage.Column {
	none := storage.Field{Of: storage.OfLink} // which no caller asks for
	if b.columns[none] == nil {
		b.columns[none] = column.NewColumn(b.noNumbers(), nil)
	}
	return b.columns[none]
}

func (b *batch) noNumbers() []int32 {
	byRow := b.numbers()
	byRow[0] = -1 // a row group is never empty
	for n := 1; n < len(byRow); n *= 2 {
		copy(byRow[n:], byRow[:n]) // many times as fast as a loop of stores
	}
	return byRow
}

// ofBlobs returns a column that decodes its values on demand, because dialects need those of few rows.
func (b *batch) ofBlobs(blobs *Blobs, decode func([]byte) storage.Value) storage.Column {
	byRow := b.noNumbers()
	for i, row := range blobs.Rows {
		byRow[row] = int32(i)
	}
	return column.NewColumnOf(byRow, len(blobs.Rows), func(i int) storage.Value { return decode(blobs.Vals[i]) })
}

// links returns a field of the links.
func (b *batch) links(f storage.Field) storage.Column {
	links := &b.g.Links
	if len(links.Rows) == 0 {
		return b.nulls()
	}
	byRow := b.noNumbers()
	var values []storage.Value
	var lists columns.Lists
	for i, row := range links.Rows {
		if v, ok := lists.Of(f, links.Vals[i], 0); ok {
			byRow[row], values = int32(len(values)), append(values, v)
		}
	}
	return column.NewColumn(byRow, values)
}

func (b *batch) weights(ctx context.Context) (storage.Column, error) {
	rest, next := &b.g.SpanRest, 0
	if len(rest.Rows) == 0 {
		return b.nulls(), nil
	}
	return column.NewWeights(ctx, b.Rows(), func(row int) []byte { // it asks for the rows in order
		if next == len(rest.Rows) || int(rest.Rows[next]) != row {
			return nil
		}
		next++
		return rest.Vals[next-1]
	})
}
