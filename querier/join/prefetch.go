package join

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// prefetchParts is the number of parts for which a column is prefetched at once. The columns of all parts
// might exceed the query's prefetch budget.
const prefetchParts = 64

// eachPart calls read for each part in order, and prefetches the fields of remote parts.
func (j *joined) eachPart(ctx context.Context, fields []storage.Field, read func(i int, b storage.Batch) error) error {
	if len(j.parts) <= prefetchParts && fields != nil { // few parts: prefetch the query's other fields too
		fields = slices.Concat(j.newHint(ctx), fields)
	}
	prefetched := 0
	for i, p := range j.parts {
		for ; prefetched < min(i+prefetchParts, len(j.parts)); prefetched++ {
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

// newHint returns storage.FieldsOf, unless the previous call has returned the same. Prefetching all of them again
// for each one would take quadratic time.
func (j *joined) newHint(ctx context.Context) []storage.Field {
	hint := storage.FieldsOf(ctx)
	if last := j.hint.Swap(&hint); last != nil && slices.Equal(*last, hint) {
		return nil
	}
	return hint
}
