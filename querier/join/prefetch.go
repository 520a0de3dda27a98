package join

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// Columns are prefetched for prefetchParts at once, and for more as long as they have less than prefetchBytes. The
// columns of all parts might exceed the query's prefetch budget.
const prefetchParts, prefetchBytes = 64, 8 << 20

// eachPart calls read for each part in order, and prefetches the fields of remote parts.
func (j *joined) eachPart(ctx context.Context, fields []storage.Field, read func(i int, b storage.Batch) error) error {
	if fields != nil { // if there is room, prefetch the query's other fields too
		if all := slices.Concat(j.newHint(ctx), fields); j.partsAhead(all) == len(j.parts) {
			fields = all
		}
	}
	prefetched, ahead := 0, j.partsAhead(fields)
	for i, p := range j.parts {
		for ; prefetched < min(i+ahead, len(j.parts)); prefetched++ {
			if b, ok := j.parts[prefetched].batch.(storage.Prefetcher); ok {
				b.Prefetch(ctx, fields, false, func() bool { return true })
			}
		}
		if err := read(i, p.batch); err != nil {
			return err
		}
	}
	return nil
}

// partsAhead returns for how many parts some fields are prefetched at once.
func (j *joined) partsAhead(fields []storage.Field) int {
	if len(j.parts) <= prefetchParts {
		return len(j.parts)
	}
	var bytes int64
	for i, p := range j.parts {
		for _, f := range fields {
			bytes += p.batch.Bytes(f)
		}
		if bytes > prefetchBytes {
			return max(i, prefetchParts)
		}
	}
	return len(j.parts)
}

// newHint returns storage.FieldsOf, unless the previous call has returned the same. Prefetching all of them again
// for each one would take quadratic time.
func (j *joined) newHint(ctx context.Context) []storage.Field {
	hint := storage.FieldsOf(ctx)
	if last := j.hint.Swap(&hint); last != nil && slices.Equal(*last, hint) {
		return nil
	}
	return hint
}
