package storage

import "context"

// Prefetcher is a Batch whose files may be in remote storage. A query can request its columns in advance,
// so that the reads overlap.
type Prefetcher interface {
	Batch
	// Prefetch starts fetching the columns of fields that are not in memory, and does not wait for the
	// data. Each query has a budget of bytes for prefetching. When the budget is used up, Prefetch blocks
	// if wait is set, and otherwise fetches nothing. Once budget is available it calls claim, which
	// returns false if the columns are no longer needed.
	Prefetch(ctx context.Context, fields []Field, wait bool, claim func() bool)
}

// These pseudo-fields stand for the data that methods other than Column read. Only Prefetch accepts them.
const (
	OfTree       FieldOf = 128 + iota // Batch.Tree
	OfParentless                      // ParentlessOf
	OfSpanKeys                        // Batch.KeysOf of spans
	OfAttributes                      // all attributes of spans, whatever their keys
)

// KeysField returns the field to prefetch for Batch.KeysOf.
func KeysField(of FieldOf) Field {
	if of == OfSpan {
		of = OfSpanKeys
	}
	return Field{Of: of}
}

// PrefetchUser is a Prefetcher that can be told when a query is using it.
type PrefetchUser interface {
	// UsePrefetched keeps prefetched columns until done is called, and then drops them. Without it a
	// column is kept until it is read, so a column that the query skips would hold budget until the query
	// ends.
	UsePrefetched() (done func())
}

// UsePrefetched calls b.UsePrefetched if b is a PrefetchUser, and otherwise does nothing.
func UsePrefetched(b Batch) (done func()) {
	if u, ok := b.(PrefetchUser); ok {
		return u.UsePrefetched()
	}
	return func() {}
}
