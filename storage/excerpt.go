package storage

import "context"

// Excerpter is a Batch, in a file or in another process, that can read a few traces with less time and
// memory than the whole batch. It is only an optimization.
type Excerpter interface {
	Batch
	// Excerpt returns a batch of the traces with the given ascending indexes. The result is an Identifier
	// if the receiver is. It reads fields immediately, and other fields on demand. It returns nil if
	// reading the whole batch is the better choice.
	Excerpt(ctx context.Context, places []uint32, fields []Field) (Batch, error)
}

// ExcerptOf returns a batch that contains the traces of b with the given ascending indexes, and their
// indexes in that batch. The result may be b itself.
func ExcerptOf(ctx context.Context, b Batch, places []uint32, fields []Field) (Batch, []uint32, error) {
	e, ok := b.(Excerpter)
	if !ok {
		return b, places, nil
	}
	few, err := e.Excerpt(ctx, places, fields)
	if few == nil || err != nil {
		return b, places, err
	}
	all := make([]uint32, len(places))
	for i := range all {
		all[i] = uint32(i)
	}
	return few, all, nil
}
