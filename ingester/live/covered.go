package live

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// DropCovered drops kept portions that the given manifest version covers. From then on, the ingester does
// not answer queries that were planned with an older version (R15).
func (s *Spans) DropCovered(of portion.Set, version uint64) {
	s.tenant(of.Tenant).raiseDropped(version)
	s.dropFromLedger(of)
	s.recordFlushed(of, version, flushed.Replica)
}

// DropListed calls DropCovered for every kept portion that a manifest covers.
func (s *Spans) DropListed(id tenant.ID, list *manifest.State) {
	for _, kept := range s.ledger.Kept(id) {
		c := kept.Coverage()
		if of := list.Stream(&c); of != nil {
			if done := kept.Seqs.Intersect(of.Intervals); len(done) > 0 {
				s.DropCovered(portion.Set{Stream: kept.Stream, Seqs: done}, of.Version)
			}
		}
	}
}

// dropBuilt drops portions that this ingester had to build, now that the given manifest version covers
// them.
func (s *Spans) dropBuilt(id tenant.ID, of []block.Coverage, records []wal.Position, version uint64) {
	s.log.Drop(id, records...)
	for k := range of {
		set := portion.Covered(id, &of[k])
		s.recordFlushed(set, version, flushed.Builder) // first, because Holds must find them in the journal or the ledger
		s.dropFromLedger(set)
	}
}

func (s *Spans) dropFromLedger(of portion.Set) {
	for _, k := range s.ledger.Drop(of.Stream, of.Seqs) {
		s.log.Drop(of.Tenant, k.At)
	}
}

const (
	// MaxManifestAge is the maximum age of a manifest that a query may use.
	MaxManifestAge = 5 * time.Second
	// manifestTimeout is how long queries and builds wait for a manifest.
	manifestTimeout = 500 * time.Millisecond
	// manifestRetryAfter is how long they go without a manifest after the store has timed out.
	manifestRetryAfter = 10 * time.Second
)

// List returns a tenant's manifest as of some time after t. It is for callers that can proceed without the
// manifest. An unresponsive store delays them only once per manifestRetryAfter.
func (s *Spans) List(ctx context.Context, id tenant.ID, t time.Time) (*manifest.State, error) {
	if down := s.storeDownSince.Load(); down != nil && time.Since(*down) < manifestRetryAfter {
		return nil, fmt.Errorf("read the manifest: %s did not respond %s ago", s.blocks.Store(), time.Since(*down).Round(time.Millisecond))
	}
	short, cancel := context.WithTimeout(ctx, manifestTimeout)
	defer cancel()
	list, err := s.blocks.Since(short, id, t)
	if err != nil && short.Err() != nil && ctx.Err() == nil {
		now := time.Now()
		s.storeDownSince.Store(&now)
	}
	return list, err
}

// ManifestSinceStart returns a manifest that includes every block that this ingester added before its last
// start. The portions of those blocks are no longer in the WAL.
func (s *Spans) ManifestSinceStart(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	return s.blocks.Since(ctx, id, s.opened)
}

// LearnDropped ensures that no query uses a manifest that predates portions dropped before the last start.
// The version that covered them is unknown, but a manifest that is read after the start is at least as
// new.
func (s *Spans) LearnDropped(ctx context.Context, id tenant.ID) error {
	t := s.tenant(id)
	if t.droppedKnown.Load() {
		return nil
	}
	list, err := s.List(ctx, id, s.opened)
	if err == nil {
		t.learnDropped(list.Version)
	}
	return err
}
