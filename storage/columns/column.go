package columns

import (
	"context"
	"iter"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/trace"
)

// Column implements storage.Batch. It scans the rows of the batch, at a few nanoseconds per row.
func (b *batch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	switch f.Of {
	case storage.OfStart:
		return column.NewIntegers(b.r.starts), nil
	case storage.OfDuration:
		return column.NewIntegers(b.r.durations), nil
	case storage.OfName:
		return b.names(f), nil
	case storage.OfKind:
		return b.kinds(), nil
	case storage.OfService, storage.OfResource:
		return b.tableColumn(f, b.r.resources, b.r.resourcesIn), nil
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		t := b.s.table(f)
		return b.narrowed(b.r.scopes, func(r *Row) uint32 { return r.Scope },
			func(scope uint32) (storage.Value, bool) { return t.values[scope], t.has[scope] }), nil
	case storage.OfSpan:
		if storage.RowByRow(ctx) {
			return b.lazyAttribute(f.Key), nil
		}
		return b.attribute(f.Key), nil
	case storage.OfSpanID:
		return b.ids(0, func(r *Row) *trace.SpanID { return &r.SpanID }), nil
	case storage.OfParentID:
		return b.ids(hasParentID, func(r *Row) *trace.SpanID { return &r.Parent }), nil
	case storage.OfStatus:
		return b.statuses(), nil
	case storage.OfFlags:
		return b.narrowed(b.r.spanFlags, func(r *Row) uint32 { return r.Flags },
			func(flags uint32) (storage.Value, bool) { return intValue(uint64(int32(flags))), true }), nil
	case storage.OfWeight:
		return b.weights(ctx)
	case storage.OfStatusMessage, storage.OfEventName:
		if storage.RowByRow(ctx) {
			return &lazyListed{batch: b, field: f}, nil
		}
	}
	return b.listed(f), nil
}

// tableColumn reads a field of the spans' operations or resources. rows holds each row's operation or
// resource, and in holds the distinct elements of rows.
func (b *batch) tableColumn(f storage.Field, rows, in []uint32) storage.Column {
	t := b.s.table(f)
	if len(t.values) <= 4*len(rows) { // otherwise numbering the table would cost more than scanning the rows
		return newTabled(rows, in, t)
	}
	byRow, values := make([]int32, len(rows)), make([]storage.Value, 0, len(in))
	var m memo
	for i, entry := range rows {
		if byRow[i] = -1; !t.has[entry] {
			continue
		}
		n, known := m.number(uint64(entry), len(values))
		if !known {
			values = append(values, t.values[entry])
		}
		byRow[i] = n
	}
	return column.NewColumn(byRow, values)
}

// ids reads span IDs or parent IDs. A row has a value if all the given flags are set.
func (b *batch) ids(flags uint8, of func(r *Row) *trace.SpanID) storage.Column {
	return column.NewSpanIDs(len(b.r.rows), func(row int) []byte {
		if b.r.flags[row]&flags != flags {
			return nil
		}
		return of(b.s.Row(b.r.rows[row]))[:]
	}, func() storage.Bitmap {
		has := storage.NewBitmap(len(b.r.rows))
		for i, own := range b.r.flags {
			if own&flags == flags {
				has.Set(i)
			}
		}
		return has
	})
}

// Parentless implements storage.ParentlessLister.
func (b *batch) Parentless(context.Context) (*storage.Parentless, error) {
	out := storage.NewParentless(b.Rows())
	for row, flags := range b.r.flags {
		if flags&hasParentID == 0 {
			out.Add(row, b.r.tree.Parent[row] == 0)
		}
	}
	return out, nil
}

// numbered reads a field whose values are identified by integer keys. value returns the value of a key.
func (b *batch) numbered(key func(r *Row) (k uint64, ok bool), value func(k uint64) storage.Value) storage.Column {
	byRow := make([]int32, len(b.r.rows))
	var values []storage.Value
	var m memo
	for i, r := range b.r.rows {
		k, ok := key(b.s.Row(r))
		if !ok {
			byRow[i] = -1
			continue
		}
		n, known := m.number(k, len(values))
		if !known {
			values = append(values, value(k))
		}
		byRow[i] = n
	}
	return column.NewColumn(byRow, values)
}

// placesIn is like snapshot.places, but returns nil if no row of the batch has the key.
func (b *batch) placesIn(key string) []place {
	places := b.s.places(key)
	if places != nil && !slices.ContainsFunc(b.r.shapesIn, func(shape uint32) bool { return places[shape].slot != 0 }) {
		return nil
	}
	return places
}

// attribute reads a span attribute.
func (b *batch) attribute(key string) storage.Column {
	places := b.placesIn(key)
	if places == nil {
		return column.NewSparse(len(b.r.rows))
	}
	rows := 0
	for _, shape := range b.r.shapes {
		rows += int(min(places[shape].slot, 1))
		if rows > len(b.r.rows)/rareAttribute {
			return b.denseAttribute(places)
		}
	}
	return b.sparseAttribute(places)
}

func (b *batch) denseAttribute(places []place) storage.Column {
	byRow := slices.Repeat([]int32{-1}, len(b.r.rows))
	var values []storage.Value
	memos := map[uint32]*memo{} // by attribute column
	var m *memo
	last := none
	width := 0 // the slots of a value of last
	for i := range b.prefetchedRows(places) {
		p := places[b.r.shapes[i]]
		if p.attr != last {
			width = b.s.attrs[p.attr].Type.slots()
			if m, last = memos[p.attr], p.attr; m == nil {
				m = new(memo)
				memos[p.attr] = m
			}
		}
		k := uint64(0)
		if width > 0 {
			slots := b.s.slots.get(b.r.slots[i], int(p.slot)-1+width)
			k = uint64(slots[p.slot-1])
			if width == 2 {
				k |= uint64(slots[p.slot]) << 32
			}
		}
		n, known := m.number(k, len(values))
		if !known {
			values = append(values, b.valueAt(i, p))
		}
		byRow[i] = n
	}
	return column.NewColumn(byRow, values)
}

// An attribute gets a sparse column if at most one in rareAttribute rows has it. If keys contain IDs,
// there are as many keys as spans, and dense columns would take quadratic memory.
const rareAttribute = 32

func (b *batch) sparseAttribute(places []place) storage.Column {
	c := column.NewSparse(len(b.r.rows))
	for i := range b.prefetchedRows(places) {
		c.Add(i, b.valueAt(i, places[b.r.shapes[i]]))
	}
	return c
}

// slotsOf is Set.SlotsOf for a row of the batch.
func (b *batch) slotsOf(row int) []uint32 { return b.s.slotsAt(b.r.shapes[row], b.r.slots[row]) }

// valueAt returns the value that a row has at place p.
func (b *batch) valueAt(row int, p place) storage.Value {
	a := b.s.attrs[p.attr]
	bits, val := a.Value(b.slotsOf(row), int(p.slot-1))
	return ValueOf(a.Type, bits, val)
}

// prefetchRows is the number of rows whose slots are loaded into the CPU cache together.
const prefetchRows = 256

// rowsWith stores in dst those of len(dst) rows, starting at from, that have an attribute. It has no branch, which the
// CPU could not predict.
func (b *batch) rowsWith(places []place, from int, dst []int32) []int32 {
	n := uint64(0)
	for i, shape := range b.r.shapes[from:][:len(dst)] {
		dst[n] = int32(from + i)
		n += -uint64(places[shape].slot) >> 63
	}
	return dst[:n]
}

// prefetchedRows yields the rows that have an attribute.
func (b *batch) prefetchedRows(places []place) iter.Seq[int] {
	return func(yield func(int) bool) {
		var prefetcher slotPrefetcher
		for from := 0; from < len(b.r.rows); from += prefetchRows {
			for _, row := range prefetcher.touch(b, places, from) {
				if !yield(int(row)) {
					return
				}
			}
		}
	}
}

// slotPrefetcher loads an attribute's slots for many rows together, so that their cache misses overlap.
type slotPrefetcher struct {
	rows [prefetchRows]int32
	sum  uint32
}

// touch loads the slots of up to prefetchRows rows, starting at from, and returns the rows that have one.
func (a *slotPrefetcher) touch(b *batch, places []place, from int) []int32 {
	rows := b.rowsWith(places, from, a.rows[:min(prefetchRows, len(b.r.rows)-from)])
	for _, row := range rows {
		a.sum += b.s.slots.peek(b.r.slots[row], places[b.r.shapes[row]].slot-1)
	}
	return rows
}

// listed reads a field from the spans' extra bytes: the status message, or a field of events or links.
func (b *batch) listed(f storage.Field) storage.Column {
	needs := hasExtra
	if f.Of == storage.OfLink || f.Of == storage.OfLinkTrace || f.Of == storage.OfLinkSpan {
		needs = hasLinks
	}
	c := column.NewSparse(len(b.r.rows))
	var lists Lists
	for i, flags := range b.r.flags {
		if flags&needs == 0 {
			continue
		}
		if v, ok := b.listedAt(i, f, &lists); ok {
			c.Add(i, v)
		}
	}
	return c
}

// listedAt is listed for one row that has extra bytes.
func (b *batch) listedAt(i int, f storage.Field, lists *Lists) (v storage.Value, ok bool) {
	row := b.s.Row(b.r.rows[i])
	events, links, _, message := SplitExtra(b.s.ExtraOf(row))
	switch f.Of {
	case storage.OfStatusMessage:
		return storage.Value{Type: storage.Text, Text: aliasOf(message)}, len(message) > 0
	case storage.OfEvent, storage.OfEventName, storage.OfEventTime:
		return lists.Of(f, events, row.Start)
	}
	return lists.Of(f, links, row.Start)
}

// memo assigns value numbers to keys, with a direct-mapped cache of recent keys. Equal keys usually get
// equal numbers, and the cache costs almost nothing if keys do not repeat.
type memo [1024]struct {
	key    uint64
	number int32 // 1 + the value number; 0 if unused
}

// number returns the value number of a key. On a cache miss it assigns next, and known is false.
func (m *memo) number(key uint64, next int) (n int32, known bool) {
	e := &m[(key^key>>10^key>>20^key>>42^key>>52)%uint64(len(m))]
	if e.key == key && e.number != 0 {
		return e.number - 1, true
	}
	e.key, e.number = key, int32(next)+1
	return int32(next), false
}
