package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/trace"
)

var (
	_ storage.Excerpter   = (*batch)(nil)
	_ storage.Identifier  = (*excerpt)(nil)
	_ storage.Prefetcher  = (*excerpt)(nil)
	_ storage.Seeker      = (*excerpt)(nil)
	_ storage.TraceLister = (*excerpt)(nil)
)

// excerpt is a subset of the traces of a batch.
type excerpt struct {
	whole  *batch
	picked *batch // backed by pickedRows; only its columns and tree are valid
	places []uint32
	from   []uint32          // by trace, its first row in whole
	traces storage.TraceRows // without times
}

// Excerpt implements storage.Excerpter.
func (b *batch) Excerpt(ctx context.Context, places []uint32, fields []storage.Field) (storage.Batch, error) {
	if len(b.groups) > 1 || len(places) == 0 {
		return nil, nil
	}
	t, err := b.TraceIDs(ctx)
	if err != nil {
		return nil, err
	}
	e := &excerpt{whole: b, places: places}
	rows := newPickedRows()
	for _, at := range places {
		from, to := t.First[at], t.First[at+1]
		e.from, e.traces.First = append(e.from, from), append(e.traces.First, uint32(rows.rows))
		e.traces.IDs, e.traces.Ordinals = append(e.traces.IDs, t.IDs[at]), append(e.traces.Ordinals, t.Ordinal+at)
		rows.ranges, rows.rows = append(rows.ranges, rowRun{from, to}), rows.rows+int(to-from)
	}
	e.traces.First = append(e.traces.First, uint32(rows.rows))
	g := &rowGroup{RowGroupReader: b.b.Group(b.x, b.groups[0].Number, 0), columns: b.columnReader, only: rows}
	e.picked = &batch{columnReader: b.columnReader, groups: []*rowGroup{g}, rows: rows.rows}
	var cols []int
	for _, f := range fields {
		cols = append(cols, b.columnsOf(g.Group, f)...)
	}
	// attrs_rest is large, so defer it until the shapes show that one of the rows has a field there.
	cols = slices.DeleteFunc(cols, func(col int) bool { return col == b.f.Rest && g.OnDisk(ctx, col) })
	if 2*rows.rows > b.rows {
		return nil, nil
	}
	rows.cached = (b.b.AlwaysRemote() || b.requestedRecently(cols)) && memory.Of(ctx).Plentiful()
	if rows.cached && (b.b.AlwaysRemote() || 2*len(places) > len(g.Group.Pages)) {
		return nil, nil
	}
	if len(cols) > 0 {
		if _, err := g.column(ctx, cols[0], cols[1:]...); err != nil {
			return nil, err
		}
	}
	return e, nil
}

// requestedRecently reports whether an excerpt with the same columns was made recently. If so, the columns,
// or the pages of very few traces, should be cached, by the same rule as for a transient column.
func (b *batch) requestedRecently(cols []int) bool {
	key := b.b.Key(cache.Vector, b.groups[0].Number, 0)
	return b.b.Cache.RequestedRecently(key, cols, 4*int64(len(cols)*b.rows))
}

func (e *excerpt) Rows() int                   { return e.picked.rows }
func (e *excerpt) Times() storage.Times        { return e.whole.Times() }
func (e *excerpt) Bytes(f storage.Field) int64 { return e.whole.Bytes(f) }

func (e *excerpt) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	return e.whole.Domain(f)
}

func (e *excerpt) Keys(ctx context.Context, of storage.FieldOf) ([]string, error) {
	return e.whole.Keys(ctx, of)
}

func (e *excerpt) AttributesWith(ctx context.Context, s *storage.Sought) ([]storage.Field, error) {
	return e.whole.AttributesWith(ctx, s)
}

func (e *excerpt) SeekBytes(s *storage.Sought) int64 { return e.whole.SeekBytes(s) }

func (e *excerpt) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	return e.picked.Column(ctx, f)
}

func (e *excerpt) Prefetch(ctx context.Context, fields []storage.Field, wait bool, claim func() bool) {
	e.picked.Prefetch(ctx, fields, wait, claim)
}

func (e *excerpt) UsePrefetched() (done func()) { return e.whole.UsePrefetched() }

func (e *excerpt) Tree(ctx context.Context) (*storage.Tree, error) { return e.picked.Tree(ctx) }

func (e *excerpt) TraceIDs(context.Context) (*storage.TraceRows, error) { return &e.traces, nil }

func (e *excerpt) Traces(ctx context.Context) (*storage.TraceRows, error) {
	all, err := e.whole.Traces(ctx)
	if err != nil {
		return nil, err
	}
	t := e.traces
	for _, at := range e.places {
		t.Start, t.End = append(t.Start, all.Start[at]), append(t.End, all.End[at])
	}
	return &t, nil
}

// rowInWhole maps a row of the excerpt to its row in the whole batch.
func (e *excerpt) rowInWhole(row uint32) uint32 {
	next, _ := slices.BinarySearch(e.traces.First, row+1)
	return e.from[next-1] + row - e.traces.First[next-1]
}

func (e *excerpt) KeysOf(ctx context.Context, of storage.FieldOf, rows storage.Bitmap) ([]string, error) {
	there := storage.NewBitmap(e.whole.rows)
	for row := range rows.Each {
		there.Set(int(e.rowInWhole(uint32(row))))
	}
	return e.whole.KeysOf(ctx, of, there)
}

func (e *excerpt) Identities(ctx context.Context, by trace.Likeness, rows []uint32) ([][32]byte, error) {
	parents, err := e.picked.parentIDs(ctx)
	if err != nil {
		return nil, err
	}
	there := make([]uint32, len(rows))
	for i, row := range rows {
		there[i] = e.rowInWhole(row)
	}
	inWhole := &storage.TraceRows{IDs: e.traces.IDs, First: append(slices.Clip(e.from), uint32(e.whole.rows))}
	return e.whole.identities(ctx, by, inWhole, there, parents, rows)
}
