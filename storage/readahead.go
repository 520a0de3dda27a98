package storage

import "context"

// Prefetcher is a Batch in files that may be far away. What a query will read of it can be asked
// for before that, so that one answer does not wait for the other.
type Prefetcher interface {
	Batch
	// Prefetch asks for the columns of fields that are not in memory, and does not wait for
	// them. If wait is set it waits for room, of which a query has so many bytes; else nothing
	// is asked for without. claim is called when there is room: false means that they are not
	// needed any more.
	Prefetch(ctx context.Context, fields []Field, wait bool, claim func() bool)
}

// These stand for what other methods than Column read. Only Prefetch knows them.
const (
	OfTree       FieldOf = 128 + iota // Batch.Tree
	OfParentless                      // ParentlessOf
	OfSpanKeys                        // Batch.KeysOf of spans
	OfAttributes                      // all attributes of spans, whatever their keys
)

// KeysField stands for what Batch.KeysOf reads.
func KeysField(of FieldOf) Field {
	if of == OfSpan {
		of = OfSpanKeys
	}
	return Field{Of: of}
}

// PrefetchUser is a Prefetcher that can be told when it is looked at.
type PrefetchUser interface {
	// UsePrefetched keeps what Prefetch brings until done is called, and no longer. Else a column is kept
	// until it is read: one that a query can do without would take its room to the end.
	UsePrefetched() (done func())
}

// UsePrefetched is that of a PrefetchUser, and does nothing with other batches.
func UsePrefetched(b Batch) (done func()) {
	if u, ok := b.(PrefetchUser); ok {
		return u.UsePrefetched()
	}
	return func() {}
}
