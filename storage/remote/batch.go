package remote

import (
	"context"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/remote/remotepb"
	"github.com/clewtrace/clew/storage/rpc"
)

// batch is a storage.Batch of another process. What was read of it is kept.
type batch struct {
	*remoteSession
	at     *remotepb.BatchAt
	rows   int
	times  storage.Times
	mark   uint64 // of traces
	traces atomic.Pointer[storage.TraceRows]
	tree   atomic.Pointer[storage.Tree]

	reading chan struct{} // holds a token while columns are fetched
	mu      sync.Mutex
	columns map[storage.Field]storage.Column
}

var _ storage.Evaluator = (*batch)(nil)

func newBatch(o *remoteSession, m *remotepb.Batch) *batch {
	return &batch{
		remoteSession: o, at: &remotepb.BatchAt{Session: o.id, Batch: m.GetNumber()}, rows: int(m.GetRows()), mark: m.GetTraces(),
		times:   storage.Times{MinStart: m.GetMinStart(), MaxStart: m.GetMaxStart(), MinDuration: m.GetMinDuration(), MaxDuration: m.GetMaxDuration()},
		reading: make(chan struct{}, 1), columns: map[storage.Field]storage.Column{},
	}
}

// Rows implements storage.Batch.
func (b *batch) Rows() int { return b.rows }

// Times implements storage.Batch.
func (b *batch) Times() storage.Times { return b.times }

// Bytes implements storage.Batch: this process reads no files for it.
func (b *batch) Bytes(storage.Field) int64 { return 0 }

// Domain implements storage.Batch.
func (b *batch) Domain(storage.Field) (values []storage.Value, null, ok bool) {
	return nil, false, false
}

// Traces implements storage.Batch.
func (b *batch) Traces(ctx context.Context) (*storage.TraceRows, error) {
	if t := b.traces.Load(); t != nil {
		return t, nil
	}
	if t := b.cache.get(b.mark); t != nil {
		b.traces.Store(t)
		return t, nil
	}
	r, err := b.rpc.Traces(ctx, b.at)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	t, err := toTraces(r, b.rows)
	if err != nil {
		return nil, err
	}
	t.Mark = b.mark
	b.cache.put(t)
	b.traces.Store(t)
	return t, nil
}

// toTraces reads the traces of a batch, and checks that they are in its rows.
func toTraces(r *remotepb.TracesResponse, rows int) (t *storage.TraceRows, err error) {
	t = &storage.TraceRows{Ordinal: r.GetOrdinal(), Source: r.GetSource()}
	if t.IDs, err = getTraces(r.GetIds()); err != nil {
		return nil, err
	}
	if t.First, err = get32(r.GetFirst()); err != nil {
		return nil, err
	}
	if t.Start, err = get64[uint64](r.GetStarts()); err != nil {
		return nil, err
	}
	if t.End, err = get64[uint64](r.GetEnds()); err != nil {
		return nil, err
	}
	if len(r.GetOrdinals()) > 0 {
		if t.Ordinals, err = get32(r.GetOrdinals()); err != nil {
			return nil, err
		}
	}
	n := len(t.IDs)
	if len(t.First) != n+1 || len(t.Start) != n || len(t.End) != n || t.Ordinals != nil && len(t.Ordinals) != n || t.First[0] != 0 || int(t.First[n]) != rows {
		return nil, badMessage("%d traces in %d rows with %d first ones, %d starts, %d ends and %d ordinals", n, rows, len(t.First), len(t.Start), len(t.End), len(t.Ordinals))
	}
	for i := range n {
		if t.First[i] >= t.First[i+1] {
			return nil, badMessage("trace %d of a batch has no rows", i)
		}
	}
	return t, nil
}

// Tree implements storage.Batch.
func (b *batch) Tree(ctx context.Context) (*storage.Tree, error) {
	if t := b.tree.Load(); t != nil {
		return t, nil
	}
	r, err := b.rpc.Tree(ctx, b.at)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	t, err := toTree(r, b.rows)
	if err != nil {
		return nil, err
	}
	b.tree.Store(t)
	return t, nil
}

// toTree reads how the spans of a batch hang together, and checks that no link leaves it.
func toTree(r *remotepb.TreeResponse, rows int) (t *storage.Tree, err error) {
	t = &storage.Tree{}
	if t.Parent, err = get32(r.GetParents()); err != nil {
		return nil, err
	}
	if t.Subtree, err = get32(r.GetSubtrees()); err != nil {
		return nil, err
	}
	if len(t.Parent) != rows || len(t.Subtree) != rows {
		return nil, badMessage("%d parents and %d subtrees for %d rows", len(t.Parent), len(t.Subtree), rows)
	}
	for row := range rows {
		if uint64(t.Parent[row]) > uint64(row) || t.Subtree[row] == 0 || uint64(t.Subtree[row]) > uint64(rows-row) {
			return nil, badMessage("row %d of %d: its parent is %d before, its subtree has %d", row, rows, t.Parent[row], t.Subtree[row])
		}
	}
	return t, nil
}

// Keys implements storage.Batch.
func (b *batch) Keys(ctx context.Context, of storage.FieldOf) ([]string, error) {
	return b.keys(ctx, &remotepb.KeysRequest{At: b.at, Of: uint32(of)})
}

// KeysOf implements storage.Batch.
func (b *batch) KeysOf(ctx context.Context, of storage.FieldOf, rows storage.Bitmap) ([]string, error) {
	return b.keys(ctx, &remotepb.KeysRequest{At: b.at, Of: uint32(of), Rows: put64(rows)})
}

func (b *batch) keys(ctx context.Context, m *remotepb.KeysRequest) (keys []string, err error) {
	r, err := b.rpc.Keys(ctx, m)
	for _, key := range r.GetKeys() {
		keys = append(keys, string(key))
	}
	return keys, rpc.Reason(err)
}

// Evaluate implements storage.Evaluator.
func (b *batch) Evaluate(ctx context.Context, ask []byte) ([]byte, error) {
	r, err := b.rpc.Evaluate(ctx, &remotepb.EvaluateRequest{At: b.at, Ask: ask})
	if status.Code(err) == codes.Unimplemented {
		return nil, storage.ErrNotEvaluated
	}
	return r.GetAnswer(), rpc.Reason(err)
}

// Column implements storage.Batch. It fetches the other columns that storage.WithFields
// names with it.
func (b *batch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if c := b.cachedColumns(f); c != nil {
		return c, nil
	}
	select {
	case b.reading <- struct{}{}:
		defer func() { <-b.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := b.cachedColumns(f); c != nil {
		return c, nil
	}
	fields := []storage.Field{f}
	var asked storage.Seen[storage.Field]
	for _, o := range storage.FieldsOf(ctx) {
		if o != f && b.cachedColumns(o) == nil && !asked.Again(o) {
			fields = append(fields, o)
		}
	}
	var begun columnChunk // of the first field
	for {
		r, err := b.rpc.Columns(ctx, &remotepb.ColumnsRequest{At: b.at, Fields: fromFields(fields), From: uint32(len(begun.numbers))})
		if err != nil {
			return nil, rpc.Reason(err)
		}
		if n := len(r.GetColumns()); n == 0 || n > len(fields) {
			return nil, badMessage("%d columns for %d fields", n, len(fields))
		}
		for _, m := range r.Columns {
			c, rest, err := toColumn(m, begun, b.rows)
			if err != nil {
				return nil, err
			}
			if err := b.charge(ctx, m); err != nil {
				return nil, err
			}
			if begun = rest; c == nil {
				break
			}
			b.cacheColumns(fields[0], c)
			fields = fields[1:]
		}
		if c := b.cachedColumns(f); c != nil {
			return c, nil // the others are fetched when they are asked for
		}
	}
}

// usualColumns is how many columns of a batch do not count as memory of the query. Minutes take fewer, but of
// all batches at once: were these to count, a small querier would never get through them.
const usualColumns = 64

// charge counts a column, if it is one of very many, until the query ends.
func (b *batch) charge(ctx context.Context, m *remotepb.Column) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.columns) < usualColumns {
		return nil
	}
	return memory.Of(ctx).Query().Charge(columnBytes(m))
}

func (b *batch) cacheColumns(f storage.Field, c storage.Column) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.columns[f] = c
}

// cachedColumns returns a column that was read, else nil.
func (b *batch) cachedColumns(f storage.Field) storage.Column {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.columns[f]
}
