package dedup

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Redactions says which attributes are redacted. Spans are compared without those, because a duplicate may
// arrive with an attribute that a merge has already removed from its original.
type Redactions interface {
	// Of returns the rules that may change spans of a source.
	Of(source int32) redaction.List
	// Digest identifies all rules. It is zero if there are none.
	Digest() cache.Digest
}

// asStored reports whether the spans of two sources can be compared as they are stored, which is how the
// compactor compares them.
func (f *Finder) asStored(a, b int32) bool {
	return len(f.redactions.Of(a)) == 0 && len(f.redactions.Of(b)) == 0
}

// redacted returns batches of a source without their redacted attributes.
func (f *Finder) redacted(source int32, batches []storage.Batch) []storage.Batch {
	rules, out := f.redactions.Of(source), make([]storage.Batch, len(batches))
	for n, b := range batches {
		out[n] = redact.Attributes(b, rules)
	}
	return out
}
