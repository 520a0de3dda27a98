// Package live has the spans of an ingester that are in no block of the list yet, finds them
// for queries, and makes blocks of them.
//
//	Append ─┐
//	Replay ─┴► open head ─cut─► sealed head ─build─► staged block ─add─► block in the list
//	                                                                 └► log records are dropped
//
// A head is live columns that become one block: whole portions, in the order of the log. A
// staged block is on the local disk, and not in the list yet. Each of these is searched until
// the next one is: a View of a tenant is replaced as a whole.
//
// Package ingester pushes, replays and queries. Package standby decides which portions that
// other ingesters build are read here all the same; their columns are in the View too, so that
// they become blocks without a moment in which a query finds them twice, or not at all.
//
// Locks: that of a tenant is held while a portion is logged and decoded, so that log and
// columns have one order, and while its View is replaced. Nobody asks the store, or waits for
// the disk, while he holds it. Builds run one at a time, as they take memory of their own;
// blocks are put into the store by several goroutines.
package live

import (
	"context"
	"errors"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
	"github.com/clewtrace/clew/storage/vfs"
)

// Options are what Spans are opened with. All but Limits and Registerer must be set.
type Options struct {
	MaxBytes int64 // of all live columns
	Block    BlockConfig

	Log     *portionlog.Log
	Ledger  *ledger.Ledger
	Flushed *flushed.Journal
	Blocks  *blocklist.List
	// Stage is where blocks are built: the store of Blocks, or a folder of the local disk
	// from which they are uploaded.
	Stage      backend.Store
	ClusterID  string // written into blocks
	Writes     func() versions.Set
	Limits     *limits.Source
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Spans are safe for concurrent use.
type Spans struct {
	opts     Options
	log      *portionlog.Log
	ledger   *ledger.Ledger
	blocks   *blocklist.List
	stage    backend.Store
	logger   *slog.Logger
	m        *metrics
	attempts *attempts
	logLimit loglimit.Limiter

	opened    time.Time
	resumedAt atomic.Pointer[time.Time] // when the process last began to run: at its start, or after a long pause
	replayed  chan struct{}             // closed when the log has been read
	// coverageUnknown makes replay go on without the lists of blocks: one could not be read.
	coverageUnknown bool
	// removed counts the flushed spans that replay skipped although no manifest covers them.
	removed        map[tenant.ID]int
	storeDownSince atomic.Pointer[time.Time] // when the store did not answer for a list of blocks

	mu      sync.Mutex // guards tenants
	tenants map[tenant.ID]*tenantState

	bytes    atomic.Int64 // of all heads, as of their last append
	rows     atomic.Int64 // of all heads
	reserved atomic.Int64 // wire size of portions that are not decoded yet
	refused  atomic.Int64 // wire size of the last portion, if there was no memory for it
	retained atomic.Int64 // of heads that only queries need, see readers
	promoted atomic.Int64 // bytes of portions in heads that others should have built, decompressed
	freed    broadcast    // memory of a head was given back

	builds      *queue[*sealedHead]
	adds        *queue[*stagedBlock]
	quarantines *queue[*poisonPortion]
	rebuilt     atomic.Int64 // staged blocks that had to be built again
	copies      localCopies
}

// Open returns the live spans of an ingester with its files below dir: those of staged blocks.
// Those of the log come by Replay.
func Open(fs vfs.FS, dir string, o Options) (*Spans, error) {
	s := &Spans{opts: o, log: o.Log, ledger: o.Ledger, blocks: o.Blocks, stage: o.Stage, logger: o.Logger,
		opened: time.Now(), replayed: make(chan struct{}), removed: map[tenant.ID]int{}, tenants: map[tenant.ID]*tenantState{}}
	s.resumedAt.Store(&s.opened)
	var err error
	if s.attempts, err = openAttempts(fs, path.Join(dir, "attempt")); err != nil {
		return nil, err
	}
	s.builds = newQueue[*sealedHead](o.Logger, "building blocks recovered",
		"a block cannot be built; its spans stay in memory and in the log", func() { s.m.buildFailures.Inc() })
	s.adds = newQueue[*stagedBlock](o.Logger, "adding blocks to the store recovered",
		"a block cannot be added to the store; it stays on the local disk, and its spans in the log", func() { s.m.addFailures.Inc() })
	s.quarantines = newQueue[*poisonPortion](o.Logger, "putting portions into quarantine recovered",
		"a portion that cannot be decoded cannot be put into quarantine; it stays in the log", func() { s.m.addFailures.Inc() })
	s.m = newMetrics(o.Registerer, s)
	if err := s.loadStaged(context.Background()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close closes files. Nothing else may be called any more.
func (s *Spans) Close() error {
	s.discardLocalCopies(0)
	return s.attempts.file.Close()
}

// addWorkers is how many blocks are put into the store at once: requests take
// time, not processors.
const addWorkers = 4

// Run cuts heads and makes blocks of them until ctx ends.
func (s *Spans) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.cutByTime(ctx) })
	if s.stage != s.blocks.Store() {
		wg.Go(func() { s.expireLocalCopies(ctx) })
	}
	wg.Go(func() { s.builds.work(ctx, s.replayComesFirst, s.build) })
	for range addWorkers {
		wg.Go(func() { s.adds.work(ctx, never, s.add) })
	}
	wg.Go(func() { s.quarantines.work(ctx, never, s.quarantine) })
}

func never() bool { return false }

// EndReplay says that the log has been read.
func (s *Spans) EndReplay() {
	for id, spans := range s.removed {
		s.logger.Info("skipped flushed spans in the WAL that the manifest no longer covers; see ingester.recover_from_wal", "tenant", id, "spans", spans)
	}
	s.removed = nil
	close(s.replayed)
	s.builds.signal()
}

// Replayed is closed when the log has been read.
func (s *Spans) Replayed() <-chan struct{} { return s.replayed }

// Replaying reports whether the log is still being read.
func (s *Spans) Replaying() bool {
	select {
	case <-s.replayed:
		return false
	default:
		return true
	}
}

// tenant returns the state of a tenant, which begins with this call if there is none.
func (s *Spans) tenant(id tenant.ID) *tenantState {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.tenants[id]
	if t == nil {
		t = newTenantState(id)
		s.tenants[id] = t
	}
	return t
}

// allTenants returns their states, in no order.
func (s *Spans) allTenants() []*tenantState {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*tenantState, 0, len(s.tenants))
	for _, t := range s.tenants {
		out = append(out, t)
	}
	return out
}
