package job

import (
	"slices"
	"strconv"
	"time"

	"github.com/clewtrace/clew/storage/manifest"
)

// All compactors share the work for a large tenant. The ring assigns each piece by a name that does not change
// while other pieces are done, so they need no locks and rarely do anything twice:
//
//	a merge                    by the time of its first input
//	a thinning                 by the time of its blocks, which the outputs of one merge have in common, and their trace IDs
//	a check for deleted data   by the block, or with the merge that needs it
//	the trace index            by task (index/traces)
//	the duplicate index        by hour (index/compare)
//
// The owner of the tenant keeps what reads no spans: the rules in effect, expiry, sweeps and the rounds of a
// deletion. A small tenant is one whose pieces all belong to its owner.

// OverdueAfter is the age of blocks from which an idle owner runs their merge itself. Only the compactor that has
// found a block damaged knows that, and the others would wait for it forever.
const OverdueAfter = 3 * time.Hour

// Owned reports whether this compactor owns the tenant.
func (t *Tenant) Owned() bool { return t.Owns == nil || t.Owns(string(t.ID)) }

// CheckShared records and reports whether the tenant is large, so that several compactors share its work.
func (t *Tenant) CheckShared(s *manifest.State) (shared bool) {
	if t.Owns != nil && !t.Manifests.ListMode() {
		bytes := uint64(0)
		shared = slices.ContainsFunc(s.Blocks, func(e *manifest.Entry) bool {
			bytes += e.Bytes()
			return bytes >= t.LargeBytes
		})
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shared = shared
	return shared
}

// Shared returns the last result of CheckShared.
func (t *Tenant) Shared() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.shared
}

// OwnerOf returns a function that reports whether this compactor has the piece of some work with a number. The
// function caches its results, so use it for one decision only.
func (t *Tenant) OwnerOf(work string) func(n int64) bool {
	if !t.Shared() {
		owned := t.Owned()
		return func(int64) bool { return owned }
	}
	known := map[int64]bool{}
	return func(n int64) bool {
		owns, ok := known[n]
		if !ok {
			owns = t.Owns(string(t.ID) + "/" + work + "/" + strconv.FormatInt(n, 10))
			known[n] = owns
		}
		return owns
	}
}
