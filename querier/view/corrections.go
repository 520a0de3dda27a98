package view

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// correctionStore is implemented by snapshot.Blocks that have the corrections which the compactor
// has stored. See package corrections.
type correctionStore interface {
	// MayHave reports whether it is worth asking for an object of a kind that is named after a block.
	MayHave(k corrections.Kind, e *manifest.Entry) bool
	// Correction returns the counts of a correction. ok is false if there is no usable one.
	Correction(ctx context.Context, id tenant.ID, n corrections.Name) (counts []byte, ok bool)
}

// storable returns the block of a part if this query's corrections of it are the same as everybody
// else's, and otherwise nil. Deleted traces do not matter, because they are in PartDigest.
func (s *Set) storable(p *snapshot.Part) *manifest.Entry {
	if s.reader != nil || !s.Shard.All() || len(s.Manifests) > 1 {
		return nil
	}
	if e := s.Sources[p.Source].Entry; e != nil && p.OutOfWindow == corrections.IsOutOfWindow(e) {
		return e
	}
	return nil
}

// MayHaveCorrections reports whether the store may have corrections of a part that this query can use.
func (s *Set) MayHaveCorrections(p *snapshot.Part) bool {
	store, ok := s.Blocks.(correctionStore)
	return ok && s.storable(p) != nil && store.MayHave(corrections.Split, s.storable(p)) // all kinds of edge deltas are due together
}

// usesStoredCorrections reports whether the rules of the plan allow them.
func (s *Set) usesStoredCorrections() bool {
	return plan.Build(plan.Needs{Rollups: plan.Edges}, nil, s.Rules).StoredCorrections
}

// Correction reads a correction of a part for which MayHaveCorrections is true. It is safe for
// concurrent use.
func (s *Set) Correction(ctx context.Context, n corrections.Name) (counts []byte, ok bool) {
	return s.Blocks.(correctionStore).Correction(ctx, s.Tenant, n)
}

// Wants asks the compactor whether it wants a correction of a part computed.
func (s *Set) Wants(notes corrections.Sink, p *snapshot.Part, n corrections.Name) bool {
	return s.storable(p) != nil && notes.Wants(s.storable(p), n)
}
