package remote

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
)

// A local batch knows which attributes it lacks, so the dialects ask for many that few programs send. A round trip for each
// would cost more than the columns that exist.

// attributesBeforeKeys is how many span attributes are fetched one by one before their keys are.
const attributesBeforeKeys = 2

// lacks reports whether no row is known to have a field that is about to be fetched alone. The caller holds the token of
// reading.
func (b *fetcher) lacks(ctx context.Context, f storage.Field) (bool, error) {
	if f.Of != storage.OfSpan {
		return false, nil
	}
	keys := b.spanKeys.Load()
	if keys == nil {
		b.fetchedAlone++
		if b.fetchedAlone <= attributesBeforeKeys {
			return false, nil
		}
		fetched, err := b.fetchSpanKeys(ctx)
		if err != nil {
			return false, err
		}
		keys = &fetched
		b.spanKeys.Store(keys)
		memory.Of(ctx).AtEnd(func() { b.spanKeys.Store(nil) })
	}
	_, has := slices.BinarySearch(*keys, f.Key)
	return !has, nil
}

// fetchSpanKeys returns the sorted keys of the rows' attributes.
func (b *fetcher) fetchSpanKeys(ctx context.Context) (keys []string, err error) {
	rows := b.at.GetRows()
	if len(rows) == 0 { // the answer would otherwise have the keys of all live spans
		rows = put64(storage.FullBitmap(b.rows))
	}
	whole := &remotepb.BatchAt{Session: b.at.GetSession(), Batch: b.at.GetBatch()}
	r, err := b.rpc.Keys(ctx, &remotepb.KeysRequest{At: whole, Of: uint32(storage.OfSpan), Rows: rows})
	if err != nil {
		return nil, rpc.Reason(err)
	}
	const stringBytes = 16
	var bytes int64
	for _, key := range r.GetKeys() {
		keys = append(keys, string(key))
		bytes += stringBytes + int64(len(key))
	}
	return keys, memory.Of(ctx).Charge(bytes)
}
