package remote

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

// batch is a storage.Batch in another process.
type batch struct {
	*fetcher
	times  storage.Times
	mark   uint64 // cache key of the traces; see storage.TraceRows.Mark
	traces atomic.Pointer[storage.TraceRows]
}

var _ storage.Evaluator = (*batch)(nil)

func newBatch(o *remoteSession, m *remotepb.Batch) *batch {
	return &batch{
		fetcher: newFetcher(o, &remotepb.BatchAt{Session: o.id, Batch: m.GetNumber()}, int(m.GetRows())), mark: m.GetTraces(),
		times: storage.Times{MinStart: m.GetMinStart(), MaxStart: m.GetMaxStart(), MinDuration: m.GetMinDuration(), MaxDuration: m.GetMaxDuration()},
	}
}

// Times implements storage.Batch.
func (b *batch) Times() storage.Times { return b.times }

// Bytes implements storage.Batch. It returns 0, because this process reads no files for the batch.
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
	shared, key := b.tracesCache(ctx)
	if t, ok := cachedTraces.Get(shared, key); ok {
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
	if err := memory.Of(ctx).Query().Charge(tracesBytes(t)); err != nil { // the batch keeps them even if the cache evicts them
		return nil, err
	}
	t.Mark = b.mark
	cachedTraces.Put(shared, key, t)
	b.traces.Store(t)
	return t, nil
}

// toTraces decodes the traces of a batch, and checks that they match its rows.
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

// decodedBytes estimates the memory per byte of a decoded answer: a small count takes one byte on the wire
// and eight in memory.
const decodedBytes = 8

// Evaluate implements storage.Evaluator.
func (b *batch) Evaluate(ctx context.Context, ask []byte, with ...storage.Batch) ([]byte, error) {
	m := &remotepb.EvaluateRequest{At: b.at, Ask: ask}
	for _, o := range with {
		m.With = append(m.With, o.(*batch).at.GetBatch())
	}
	r, err := b.rpc.Evaluate(ctx, m)
	if status.Code(err) == codes.Unimplemented {
		return nil, storage.ErrNotEvaluated
	}
	if err != nil {
		return nil, rpc.Reason(err)
	}
	return r.GetAnswer(), memory.Of(ctx).Charge(decodedBytes * int64(len(r.GetAnswer())))
}
