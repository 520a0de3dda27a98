// Package deltas keeps the cross-block edge deltas of the service graph, so that queries need not compute them from
// spans.
package deltas

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
)

const (
	// correctTime limits one run for one tenant.
	correctTime = time.Minute
	// correctAgain is how long a tenant waits after an error.
	correctAgain = time.Hour
	// maxCorrections limits how often each kind of edge deltas is computed for one block.
	maxCorrections = 3
	// maxDayAttempts limits the runs that begin the same summary of a day. Each starts it afresh, so one that takes
	// longer than correctTime would keep every run from ending.
	maxDayAttempts = 3
	// If more than 1/backlogShare of the spans are in new blocks, a run does not wait for
	// compactor.corrections_interval.
	backlogShare = 4
)

// Index keeps the edge deltas of one tenant. Update, and the methods of a Recomputation, must be called with
// Env.Working held.
type Index struct {
	*job.Tenant
	policy  *policy.Keeper
	traces  *traces.Index
	known   *correctedBlocks // nil unless this compactor computes all deltas of the tenant
	divided *dividedState    // see UpdateGroups
}

// New returns the Index of a tenant.
func New(k *policy.Keeper, t *traces.Index) *Index {
	return &Index{Tenant: k.Tenant, policy: k, traces: t}
}

// correctedBlocks is the compactor's state for the edge deltas of one tenant.
type correctedBlocks struct {
	stored map[corrections.Name]bool // nil until the store has been listed
	made   map[corrections.Name]int  // number of computations, by name without its digest
	begun  map[corrections.Name]int  // see maxDayAttempts; it may be nil
	done   time.Time                 // when the last complete run ended
	due    []ulid.ULID               // the blocks that were due in that run
	next   time.Time                 // earliest retry after an error
	expiry uint64                    // the lastExpiry after which the outdated days were deleted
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

// Update computes edge deltas if this compactor owns the tenant and its set of due blocks has changed. It leaves a
// tenant with a segmented trace index to UpdateGroups.
func (ix *Index) Update(ctx context.Context) error {
	if ix.Correct == nil || !ix.Owned() || ix.traces.Segments() != nil {
		ix.known = nil
		return nil
	}
	if ix.known == nil {
		ix.known = &correctedBlocks{made: map[corrections.Name]int{}}
	}
	if ix.Now().Before(ix.known.next) {
		return nil
	}
	s, err := ix.Manifest(ctx)
	if err != nil || ix.traces.MayBeSegmented(s) {
		return err
	}
	if err = ix.correct(ctx, s, ix.known); err != nil {
		ix.known.next = ix.Now().Add(correctAgain)
	} else if ix.known.stored == nil { // most tenants never have a large block, and must cost no memory
		ix.known = nil
	}
	return err
}

func (ix *Index) correct(ctx context.Context, s *manifest.State, known *correctedBlocks) (err error) {
	var due []ulid.ULID
	for _, e := range s.Blocks {
		if ix.Config.CorrectionsInterval > 0 && corrections.Due(e, ix.Now()) {
			due = append(due, e.ID)
		}
	}
	expiry := lastExpiry(s)
	if known.stored == nil {
		if len(due) == 0 && expiry == 0 { // the tenant never had edge deltas, or they were deleted long ago
			return nil
		}
		stored, err := corrections.List(ctx, ix.Store, ix.ID)
		if err != nil {
			return err
		}
		known.stored = stored
	}
	maps.DeleteFunc(known.made, func(n corrections.Name, _ int) bool { return s.Block(n.Block) == nil })
	maps.DeleteFunc(known.begun, func(n corrections.Name, _ int) bool { return s.Block(n.Block) == nil })
	err = ix.keepCorrections(ctx, known, func(n corrections.Name) bool { return s.Block(n.Block) != nil })
	if err == nil && expiry > known.expiry {
		err = ix.deleteOutdatedDays(ctx, known)
	}
	if err != nil {
		return err
	}
	known.expiry = expiry
	if len(due) == 0 {
		known.due = nil
	}
	if !known.worthMaking(s, due, ix.Now().Sub(known.done) >= ix.Config.CorrectionsInterval) {
		return nil
	}
	notes, began := &storedNotes{ix, known, map[corrections.Name]bool{}}, time.Now()
	more, err := ix.runCorrector(ctx, notes, correctTime)
	if err != nil || more {
		return err
	}
	if err := ix.keepCorrections(ctx, known, notes.isCurrent); err != nil {
		return err // a purge takes done to mean that no outdated deltas are left
	}
	known.due, known.done = due, ix.Now()
	ix.Logger.Debug("updated the cross-block edge deltas", "tenant", ix.ID, "blocks", len(due), "took", time.Since(began))
	return nil
}

func (ix *Index) runCorrector(ctx context.Context, notes corrections.Sink, most time.Duration) (more bool, err error) {
	cache, budget, err := job.ReadingMemory()
	if err != nil {
		return false, err
	}
	defer cache.Close()
	ctx, cancel := context.WithTimeout(derived.NewContext(ctx, ix.Rules(ix.ID)), most)
	defer cancel()
	return ix.Correct(ctx, ix.Blocklist(cache), budget, ix.ID, notes)
}

// keepCorrections deletes the stored objects for which keep returns false.
func (ix *Index) keepCorrections(ctx context.Context, known *correctedBlocks, keep func(corrections.Name) bool) error {
	var keys []string
	for n := range known.stored {
		if !keep(n) {
			keys = append(keys, n.Key(ix.ID))
		}
	}
	if len(keys) == 0 {
		return nil
	}
	if err := ix.Store.Delete(ctx, keys...); err != nil {
		return err
	}
	maps.DeleteFunc(known.stored, func(n corrections.Name, _ bool) bool { return !keep(n) })
	return nil
}

// storedNotes implements corrections.Sink.
type storedNotes struct {
	ix      *Index
	known   *correctedBlocks
	current map[corrections.Name]bool
}

// isCurrent reports whether an object stays after a complete run. Package summaries looks after the summaries.
func (s *storedNotes) isCurrent(n corrections.Name) bool { return s.current[n] || n.Kind.IsSummary() }

func (s *storedNotes) Blocks() []ulid.ULID { return nil }

func (s *storedNotes) Wants(e *manifest.Entry, n corrections.Name) bool {
	s.current[n] = true
	now, most := s.ix.Now(), maxCorrections
	// Near the end of the retention period, a block's edge deltas change whenever a block expires in which
	// its long-running traces started. Do not recompute them each time.
	if keep := job.OrZero(s.ix.policy.Known().Longest()); keep > 0 && now.Sub(time.Unix(0, e.Committed)) > keep/2 {
		most = 1
	}
	wanted := corrections.Due(e, now) && !s.known.stored[n] && s.known.made[corrections.Name{Block: n.Block, Kind: n.Kind}] < most
	if !wanted || !n.Kind.IsDay() {
		return wanted
	}
	if s.known.begun == nil {
		s.known.begun = map[corrections.Name]int{}
	}
	s.known.begun[n]++
	if s.known.begun[n] == maxDayAttempts+1 {
		s.ix.Logger.Warn("cannot finish the summary of a day: queries read its blocks instead, which is slower", "tenant", s.ix.ID, "object", n.Key(s.ix.ID))
	}
	return s.known.begun[n] <= maxDayAttempts
}

func (s *storedNotes) Put(ctx context.Context, n corrections.Name, counts []byte) error {
	s.known.made[corrections.Name{Block: n.Block, Kind: n.Kind}]++
	if len(counts) > n.Kind.MaxBytes() {
		return nil
	}
	if err := corrections.Put(ctx, s.ix.Store, s.ix.ID, n, counts); err != nil {
		s.known.stored = nil // the write may have succeeded, so list the store again
		return err
	}
	s.known.stored[n] = true
	s.ix.Metrics.Corrections.Inc()
	return nil
}
