// Package scan presents the row groups of a block as storage.Batch, which TraceQL, metrics and rollups read by
// column. It also counts values, seeks them, and makes excerpts of a few traces.
package scan

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

// Batches returns the batches of the normal or the out-of-window traces of a block. A batch is one row group,
// or several if a trace continues from one row group into the next.
func Batches(ctx context.Context, b *load.Block, outOfWindow bool) ([]storage.Batch, error) {
	b.PlanScan()
	x, err := b.Index(ctx)
	if err != nil {
		return nil, err
	}
	r := &columnReader{b: b, x: x}
	if r.f, err = x.Fixed(); err != nil {
		return nil, b.IndexError(err)
	}
	cuts, err := cutsOf(ctx, b, x)
	if err != nil {
		return nil, err
	}
	var out []storage.Batch
	var last *batch
	for g := range x.RowGroups {
		rg := &x.RowGroups[g]
		if rg.Wild != outOfWindow || rg.Rows == 0 {
			continue
		}
		if _, cut := slices.BinarySearch(cuts, uint32(g)); !cut || last == nil {
			last = &batch{columnReader: r, first: rg.FirstRow}
			out = append(out, last)
		}
		group := &rowGroup{mu: load.NewReadLock(), RowGroupReader: b.PooledGroup(x, g), columns: r}
		group.holder.Group = group
		last.groups = append(last.groups, group)
		last.rows += int(rg.Rows)
	}
	return out, nil
}

// cutsOf returns the row groups that begin in the middle of a trace. If the block lacks SectionCuts, it
// derives them from the trace table.
func cutsOf(ctx context.Context, b *load.Block, x *index.Index) ([]uint32, error) {
	if x.Cuts != nil {
		return x.Cuts, nil
	}
	t, err := b.TraceTable(ctx)
	if err != nil {
		return nil, err
	}
	var out []uint32
	for g := range x.RowGroups {
		if _, begins := slices.BinarySearch(t.Table.FirstRow, x.RowGroups[g].FirstRow); !begins {
			out = append(out, uint32(g))
		}
	}
	return out, nil
}

// columnReader holds the state that the batches of one part share.
type columnReader struct {
	b *load.Block
	x *index.Index
	f index.FixedColumns

	tables  storage.Memo[storage.Field, table]
	attrs   storage.Memo[string, []attrPlace]
	matches sync.Map // *valuefilter.Groups by *valuefilter.Wanted; see Lacks

	mu        sync.Mutex
	keys      map[storage.FieldOf][]string
	lastList  weak.Pointer[load.TraceList] // see traceList
	lastTable weak.Pointer[load.Traces]    // see traceTable
	lastTimes weak.Pointer[load.TraceTimes]
	groups    attributeTables
}

// batch implements storage.Batch for consecutive row groups.
type batch struct {
	*columnReader
	groups []*rowGroup
	first  uint32 // first row, relative to the block
	rows   int
	traces atomic.Pointer[storage.TraceRows] // set on first use
	facts  weak.Pointer[keptFacts]

	hasPages atomic.Bool // PrefetchPages has sent requests
}

// Rows implements storage.Batch.
func (b *batch) Rows() int { return b.rows }

// Mark returns an ID by which other processes can refer to the batch, as storage.TraceRows.Mark does for
// live batches. It reads nothing.
func (b *batch) Mark() uint64 {
	return xxhash.Sum64(binary.BigEndian.AppendUint32(b.b.ID.Bytes(), b.first)) | 1
}

// Times implements storage.Batch.
func (b *batch) Times() storage.Times {
	rg := b.groups[0].Group
	t := storage.Times{MinStart: rg.MinStart, MaxStart: rg.MaxStart, MinDuration: rg.MinDuration, MaxDuration: rg.MaxDuration}
	for _, g := range b.groups[1:] {
		t.MinStart, t.MaxStart = min(t.MinStart, g.Group.MinStart), max(t.MaxStart, g.Group.MaxStart)
		t.MinDuration, t.MaxDuration = min(t.MinDuration, g.Group.MinDuration), max(t.MaxDuration, g.Group.MaxDuration)
	}
	t.MinDuration, t.MaxDuration = max(t.MinDuration, 0), max(t.MaxDuration, 0) // the index has end - start as sent, which may be negative
	return t
}

// Traces implements storage.Batch.
func (b *batch) Traces(ctx context.Context) (*storage.TraceRows, error) {
	if t := b.traces.Load(); t != nil {
		return t, nil
	}
	if b.byTimesAlone() {
		return b.tracesByTimes(ctx)
	}
	t, err := b.traceTable(ctx)
	if err != nil {
		return nil, err
	}
	h := &t.Table
	from, to, err := b.tracesIn(h.FirstRow)
	if err != nil {
		return nil, err
	}
	over, err := b.b.TraceEnds(ctx, b.x, h, b.groups[0].Number, b.groups[0].Number+len(b.groups))
	if err != nil {
		return nil, err
	}
	out := &storage.TraceRows{IDs: h.IDs[from:to:to], First: t.Firsts.Of(b.first, h.FirstRow[from:to+1]), Start: h.Start[from:to:to], End: over, Ordinal: uint32(from)}
	b.traces.Store(out)
	return out, nil
}

// Tree implements storage.Batch.
func (b *batch) Tree(ctx context.Context) (*storage.Tree, error) {
	if len(b.groups) == 1 {
		return b.groups[0].tree(ctx, &b.f, true)
	}
	all := &storage.Tree{}
	for _, g := range b.groups {
		t, err := g.tree(ctx, &b.f, false)
		if err != nil {
			return nil, err
		}
		all.Parent, all.Subtree = append(all.Parent, t.Parent...), append(all.Subtree, t.Subtree...)
	}
	if !isTree(all) {
		return nil, b.groups[0].ColumnError(b.f.Subtree, errNoTree)
	}
	return all, nil
}

// KeepFacts caches the facts of the rows for package derived.
func (b *batch) KeepFacts(ctx context.Context, slot int, compute func() (facts any, bytes int64, err error)) (any, error) {
	g := b.groups[0]
	if last := b.lastFacts(); last != nil && last.slot == slot {
		return last.facts, nil
	}
	facts, err := cache.Load(ctx, g.cache(), g.Block.Key(cache.Facts, g.Number, slot), compute)
	if err == nil {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.facts = weak.Make(&keptFacts{slot, facts})
	}
	return facts, err
}

// keptFacts serves the readers of a batch that follow each other, even if the cache is full. See whileInMemory.
type keptFacts struct {
	slot  int
	facts any
}

func (b *batch) lastFacts() *keptFacts {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.facts.Value()
}

var errNoTree = object.Corruptf("parents or subtrees lie outside the rows")

func isTree(t *storage.Tree) bool {
	for i, n := range t.Subtree {
		if n == 0 || int(n) > len(t.Subtree)-i || int(t.Parent[i]) > i {
			return false
		}
	}
	return true
}

// tree returns the tree of a row group. whole must be set if the row group has only whole traces.
func (g *rowGroup) tree(ctx context.Context, f *index.FixedColumns, whole bool) (*storage.Tree, error) {
	return cache.Load(ctx, g.cache(), g.Block.Key(cache.Tree, g.Number, 0), func() (*storage.Tree, int64, error) {
		t := &storage.Tree{Parent: make([]uint32, g.rows()), Subtree: make([]uint32, g.rows())}
		for col, dst := range map[int][]uint32{f.ParentDelta: t.Parent, f.Subtree: t.Subtree} {
			v, err := g.column(ctx, col, f.ParentDelta, f.Subtree)
			if err != nil {
				return nil, 0, err
			}
			if v.Present != nil {
				return nil, 0, g.ColumnError(col, object.Corruptf("rows without a number"))
			}
			v.Int32s(dst)
		}
		if whole && !isTree(t) {
			return nil, 0, g.ColumnError(f.Subtree, errNoTree)
		}
		return t, 8 * int64(g.rows()), nil
	})
}

// Column implements storage.Batch.
func (b *batch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	ctx = withField(ctx, f)
	if f.Of == storage.OfParentID {
		return b.parentIDs(ctx)
	}
	if len(b.groups) == 1 {
		return b.column(ctx, b.groups[0], f)
	}
	j := &concatColumn{}
	for _, g := range b.groups {
		c, err := b.column(ctx, g, f)
		if err != nil {
			return nil, err
		}
		j.add(c, int(g.Group.Rows))
	}
	j.ints = j.allInts()
	return j, nil
}

// withField lets the columns of a field share a read, if the query has not named its fields.
func withField(ctx context.Context, f storage.Field) context.Context {
	if storage.FieldsOf(ctx) != nil {
		return ctx
	}
	return storage.WithFields(ctx, []storage.Field{f})
}

// plainColumn returns the column of the file that has a field as queries see it, or -1.
func (r *columnReader) plainColumn(of storage.FieldOf) (col int, typ columns.ValueType) {
	switch of {
	case storage.OfStart:
		return r.f.Start, columns.Int
	case storage.OfName:
		return r.f.Name, columns.String
	case storage.OfService:
		return r.f.Service, columns.String
	case storage.OfKind:
		return r.f.Kind, columns.Int
	case storage.OfStatus:
		return r.f.Status, columns.Int
	case storage.OfFlags:
		return r.f.Flags, columns.Int
	case storage.OfStatusMessage:
		return r.f.StatusMessage, columns.String
	case storage.OfSpanID:
		return r.f.SpanID, columns.Bytes
	}
	return -1, 0
}

// column returns a field of one row group.
func (r *columnReader) column(ctx context.Context, g *rowGroup, f storage.Field) (storage.Column, error) {
	if col, typ := r.plainColumn(f.Of); col >= 0 {
		return r.whole(ctx, g, col, typ)
	}
	if r.listColumn(f.Of) >= 0 {
		return r.listField(ctx, g, f, nil, nil)
	}
	switch f.Of {
	case storage.OfDuration:
		return r.durations(ctx, g)
	case storage.OfResource:
		return r.tableField(ctx, g, r.f.Resource, f)
	case storage.OfScope, storage.OfScopeName, storage.OfScopeVersion:
		return r.tableField(ctx, g, r.f.Scope, f)
	case storage.OfSpan:
		return r.attribute(ctx, g, f.Key)
	case storage.OfWeight:
		return r.weights(ctx, g)
	}
	return nil, fmt.Errorf("block %s: no field %d", r.b.ID, f.Of)
}

// durations returns the span durations. The file stores end - start, which is negative if a span ends
// before it starts.
func (r *columnReader) durations(ctx context.Context, g *rowGroup) (storage.Column, error) {
	c, err := r.whole(ctx, g, r.f.Duration, columns.Int)
	if err != nil || g.Group.Chunks[r.f.Duration].Min >= 0 {
		return c, err
	}
	out := slices.Clone(c.Ints())
	for i, d := range out {
		out[i] = trace.Duration(0, uint64(d))
	}
	return column.NewIntegers(out), nil
}

// whole returns a column of the file without converting its values.
func (r *columnReader) whole(ctx context.Context, g *rowGroup, col int, typ columns.ValueType) (storage.Column, error) {
	if g.Group.Chunks[col].Nulls == g.Group.Rows {
		return nullColumn{}, nil
	}
	v, err := g.column(ctx, col)
	if err != nil {
		return nil, err
	}
	return columnOf(v, typ), nil
}
