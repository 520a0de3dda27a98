package live

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// DropCovered forgets portions that were only kept, and that blocks of a version of the list
// cover. From now on no query that is planned with an older one is answered (R15).
func (s *Spans) DropCovered(of portion.Set, version uint64) {
	s.tenant(of.Tenant).raiseDropped(version)
	s.dropFromLedger(of)
	s.noteFlushed(of, version, flushed.Replica)
}

// DropListed is DropCovered for all that a list of blocks covers.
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

// dropBuilt forgets what this ingester was to build, now that a version of the list covers it.
func (s *Spans) dropBuilt(id tenant.ID, of []block.Coverage, records []wal.Position, version uint64) {
	s.log.Drop(id, records...)
	for k := range of {
		set := portion.Covered(id, &of[k])
		s.noteFlushed(set, version, flushed.Builder) // first: Holds must find them here or in the ledger
		s.dropFromLedger(set)
	}
}

func (s *Spans) dropFromLedger(of portion.Set) {
	for _, k := range s.ledger.Drop(of.Stream, of.Seqs) {
		s.log.Drop(of.Tenant, k.At)
	}
}

const (
	// MaxListAge is how old a list of blocks may be that a query goes by.
	MaxListAge = 5 * time.Second
	// listTimeout is how long queries and builds wait for a list of blocks.
	listTimeout = 500 * time.Millisecond
	// listRetryAfter is for how long they do without one after the store did not answer.
	listRetryAfter = 10 * time.Second
)

// List returns a tenant's list of blocks as it was at some time after t, for what can do
// without it: a store that does not answer holds it up once in a while.
func (s *Spans) List(ctx context.Context, id tenant.ID, t time.Time) (*manifest.State, error) {
	if down := s.storeDownSince.Load(); down != nil && time.Since(*down) < listRetryAfter {
		return nil, fmt.Errorf("read the list of blocks: %s has not answered %s ago", s.blocks.Store(), time.Since(*down).Round(time.Millisecond))
	}
	short, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	list, err := s.blocks.Since(short, id, t)
	if err != nil && short.Err() != nil && ctx.Err() == nil {
		now := time.Now()
		s.storeDownSince.Store(&now)
	}
	return list, err
}

// ListSinceStart returns a list of blocks that has all that this ingester has added to it: what
// it dropped before its last start is in no log record.
func (s *Spans) ListSinceStart(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	return s.blocks.Since(ctx, id, s.opened)
}

// LearnDropped makes sure that no query goes by a version of the list that is older than what
// was dropped before the last start. Whatever it was, the list is no older when it is read
// after the start.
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
