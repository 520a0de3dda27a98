package compactor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// Corrector computes the cross-block edge deltas that notes asks for, for a tenant's blocks. more is true
// if ctx expired before it had computed all of them.
type Corrector func(ctx context.Context, blocks *blocklist.List, budget *memory.Budget, id tenant.ID, notes corrections.Sink) (more bool, err error)

const (
	// correctTime limits one run for one tenant. The pause between passes is the same as for the duplicate
	// index (compareRest).
	correctTime = time.Minute
	// correctAgain is how long a tenant waits after an error.
	correctAgain = time.Hour
	// maxCorrections limits how often each kind of edge deltas is computed for one block.
	maxCorrections = 3
	// If more than 1/backlogShare of the spans are in new blocks, a run does not wait for
	// compactor.corrections_interval.
	backlogShare = 4
)

// correctedBlocks is the compactor's state for the edge deltas of one tenant.
type correctedBlocks struct {
	stored map[corrections.Name]bool // nil until the store has been listed
	made   map[corrections.Name]int  // number of computations, by name without its digest
	done   time.Time                 // when the last complete run ended
	due    []ulid.ULID               // the blocks that were due in that run
	next   time.Time                 // earliest retry after an error
}

// worthMaking reports whether to start a run for the blocks that are due. A run must first load the
// indexes of all blocks in which their traces started, so it pays to process several blocks together.
func (k *correctedBlocks) worthMaking(s *manifest.State, due []ulid.ULID, waited bool) bool {
	var all, fresh uint64
	for _, b := range due {
		rows := s.Block(b).Normal.Rows
		if _, known := slices.BinarySearchFunc(k.due, b, ulid.ULID.Compare); !known {
			fresh += rows
		}
		all += rows
	}
	return len(due) > 0 && (fresh > all/backlogShare || waited && !slices.Equal(due, k.due))
}

// correctAll computes edge deltas for each tenant that this compactor owns and whose set of due blocks has
// changed. It leaves the tenants with a segmented trace index to correctSegmented.
func (c *Compactor) correctAll(ctx context.Context) error {
	began := c.now()
	if c.opts.Correct == nil || began.Before(c.nextCorrect) {
		return nil
	}
	defer func() { c.nextCorrect = c.now().Add(compareRest * c.now().Sub(began)) }()
	return eachTenant(ctx, c.dueTenants(&c.turns.correct), func(id tenant.ID) error {
		if !c.owns(id) || c.segmentsOf(id) != nil {
			delete(c.corrected, id)
			return nil
		}
		if c.corrected[id] == nil {
			c.corrected[id] = &correctedBlocks{made: map[corrections.Name]int{}}
		}
		known := c.corrected[id]
		if now := c.now(); now.Before(known.next) || now.Sub(began) > compareTime {
			return nil
		}
		s, err := c.readManifest(ctx, id)
		if err != nil || c.mayBeSegmented(id, s) {
			return err
		}
		if err = c.correct(ctx, id, s, known); err != nil {
			known.next = c.now().Add(correctAgain)
		}
		return err
	})
}

func (c *Compactor) correct(ctx context.Context, id tenant.ID, s *manifest.State, known *correctedBlocks) (err error) {
	var due []ulid.ULID
	for _, e := range s.Blocks {
		if c.cfg.CorrectionsInterval > 0 && corrections.Due(e, c.now()) {
			due = append(due, e.ID)
		}
	}
	if known.stored == nil {
		expired := slices.ContainsFunc(s.Removed, func(r manifest.Removed) bool { return r.Why == manifest.Expired })
		if len(due) == 0 && !expired { // the tenant never had edge deltas, or they were deleted long ago
			return nil
		}
		stored, err := corrections.List(ctx, c.store, id)
		if err != nil {
			return err
		}
		known.stored = stored
	}
	maps.DeleteFunc(known.made, func(n corrections.Name, _ int) bool { return s.Block(n.Block) == nil })
	err = c.keepCorrections(ctx, id, known, func(n corrections.Name) bool { return s.Block(n.Block) != nil })
	if len(due) == 0 {
		known.due = nil
	}
	if err != nil || !known.worthMaking(s, due, c.now().Sub(known.done) >= c.cfg.CorrectionsInterval) {
		return err
	}
	notes, began := &storedNotes{c, id, known, map[corrections.Name]bool{}}, time.Now()
	more, err := c.runCorrector(ctx, id, notes, correctTime)
	if err != nil || more {
		return err
	}
	if err := c.keepCorrections(ctx, id, known, func(n corrections.Name) bool { return notes.current[n] }); err != nil {
		return err // a purge takes done to mean that no outdated deltas are left
	}
	known.due, known.done = due, c.now()
	c.log.Debug("updated the cross-block edge deltas", "tenant", id, "blocks", len(due), "took", time.Since(began))
	return nil
}

func (c *Compactor) runCorrector(ctx context.Context, id tenant.ID, notes corrections.Sink, most time.Duration) (more bool, err error) {
	cache, budget, err := readingMemory()
	if err != nil {
		return false, err
	}
	defer cache.Close()
	ctx, cancel := context.WithTimeout(derived.NewContext(ctx, c.opts.Rules(id)), most)
	defer cancel()
	return c.opts.Correct(ctx, blocklist.New(c.reads, c.manifests, blocklist.Options{Cache: cache, Logger: c.log}), budget, id, notes)
}

// keepCorrections deletes the stored edge deltas for which keep returns false.
func (c *Compactor) keepCorrections(ctx context.Context, id tenant.ID, known *correctedBlocks, keep func(corrections.Name) bool) error {
	var keys []string
	for n := range known.stored {
		if !keep(n) {
			keys = append(keys, n.Key(id))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	if err := c.store.Delete(ctx, keys...); err != nil {
		return err
	}
	maps.DeleteFunc(known.stored, func(n corrections.Name, _ bool) bool { return !keep(n) })
	return nil
}

// storedNotes implements corrections.Sink.
type storedNotes struct {
	c       *Compactor
	tenant  tenant.ID
	known   *correctedBlocks
	current map[corrections.Name]bool
}

func (s *storedNotes) Blocks() []ulid.ULID { return nil }

func (s *storedNotes) Wants(e *manifest.Entry, n corrections.Name) bool {
	s.current[n] = true
	now, most := s.c.now(), maxCorrections
	// Near the end of the retention period, a block's edge deltas change whenever a block expires in which
	// its long-running traces started. Do not recompute them each time.
	if keep := orZero(s.c.knownPolicy(s.tenant).Longest()); keep > 0 && now.Sub(time.Unix(0, e.Committed)) > keep/2 {
		most = 1
	}
	return corrections.Due(e, now) && !s.known.stored[n] && s.known.made[corrections.Name{Block: n.Block, Kind: n.Kind}] < most
}

func (s *storedNotes) Put(ctx context.Context, n corrections.Name, counts []byte) error {
	if s.known.made[corrections.Name{Block: n.Block, Kind: n.Kind}]++; len(counts) > corrections.MaxBytes {
		return nil
	}
	if err := corrections.Put(ctx, s.c.store, s.tenant, n, counts); err != nil {
		s.known.stored = nil // the write may have succeeded, so list the store again
		return err
	}
	s.known.stored[n] = true
	s.c.m.corrections.Inc()
	return nil
}
