package redact

import "github.com/clewtrace/clew/storage"

// Stored returns the batch from which Reader.Batches or Attributes made b. It is for finding out which batch that
// is. Its contents must reach no answer.
func Stored(b storage.Batch) storage.Batch {
	if r, ok := b.(interface{ stored() storage.Batch }); ok {
		return Stored(r.stored())
	}
	return b
}

func (b *batch) stored() storage.Batch { return b.all }
