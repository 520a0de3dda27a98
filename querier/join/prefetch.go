package join

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// partsAhead is for how many parts a column is under way. Those of all parts may not fit the room of a query.
const partsAhead = 64

// eachPart has fields read of one part after the other, and asks for them ahead where these are far away.
func (j *joined) eachPart(ctx context.Context, fields []storage.Field, read func(i int, b storage.Batch) error) error {
	if len(j.parts) <= partsAhead && fields != nil { // then the other fields of the query come along
		fields = slices.Concat(storage.FieldsOf(ctx), fields)
	}
	asked := 0
	for i, p := range j.parts {
		for ; asked < min(i+partsAhead, len(j.parts)); asked++ {
			if b, ok := j.parts[asked].batch.(storage.Prefetcher); ok {
				b.Prefetch(ctx, fields, false, func() bool { return true })
			}
		}
		if err := read(i, p.batch); err != nil {
			return err
		}
	}
	return nil
}
