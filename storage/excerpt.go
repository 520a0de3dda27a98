package storage

import "context"

// Excerpter is a Batch in a file or in another process, of which a few traces take less time and memory than
// all. Answers do not depend on it.
type Excerpter interface {
	Batch
	// Excerpt returns the traces at some places, which ascend, as a batch that is an Identifier if this one
	// is. It reads fields at once, and others when they are asked for. nil: the whole batch is the better one to read.
	Excerpt(ctx context.Context, places []uint32, fields []Field) (Batch, error)
}

// ExcerptOf returns a batch that has the traces at some places of b, which ascend, and their places in it.
// It may be b itself.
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
