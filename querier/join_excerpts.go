package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// excerpting says how traces are joined from excerpts of their batches. The fields that a query knows it needs are read
// at once, others when they are asked for.
type excerpting struct {
	fields []storage.Field
	// fragments gets each batch with the places of the traces that are joined, several at the same time. It may be nil.
	fragments func(ctx context.Context, b storage.Batch, places []uint32) error
}

// excerpt returns a batch with the traces at some places of batch n, as the reader sees it and whole, and their
// places in it.
func (scan *columnScan) excerpt(ctx context.Context, own *scannedSource, n int, places []uint32, fields []storage.Field) (seen, all storage.Batch, in []uint32, err error) {
	if all, in, err = storage.ExcerptOf(ctx, own.all[n], places, fields); err != nil || all == own.all[n] {
		return own.batches[n], all, in, err
	}
	return scan.plan.reader.Batches([]storage.Batch{all})[0], all, in, nil
}

// excerptedFragments returns the traces with some ordinals, ready to be joined with others.
func (scan *columnScan) excerptedFragments(ctx context.Context, own *scannedSource, ordinals []uint32, how *excerpting) ([]join.Fragment, error) {
	fields, found := slices.Concat(join.Fields, how.fields), make(map[batchTrace]join.Fragment, len(ordinals))
	err := own.eachBatchOf(ctx, ordinals, fields, func(n int, places []uint32) error {
		expectJoin(ctx, own.batches[n])
		seen, all, in, err := scan.excerpt(ctx, own, n, places, fields)
		if err != nil {
			return err
		}
		memory.Of(ctx).AtEnd(func() { storage.UsePrefetched(all)() }) // what the query asks for later, and does not read
		part, err := join.Open(ctx, seen, all)
		if err != nil {
			return err
		}
		for i, at := range places {
			found[batchTrace{n, at}] = join.Fragment{Part: part, Trace: in[i]}
		}
		if how.fragments == nil {
			return nil
		}
		return how.fragments(ctx, seen, in)
	})
	out := make([]join.Fragment, len(ordinals))
	for i := 0; err == nil && i < len(out); i++ {
		var t batchTrace
		var there bool
		if t, there, err = own.traceAt(ctx, ordinals[i]); there {
			out[i] = found[t]
		}
	}
	return out, err
}
