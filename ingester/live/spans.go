// Package live holds an ingester's spans that are not yet in a block of the manifest. It serves them to
// queries and builds blocks from them.
//
//	Append ─┐
//	Replay ─┴► open head ─cut─► sealed head ─build─► staged block ─add─► block in the manifest
//	                                                                     └► WAL records are dropped
//
// A head is a set of live columns that becomes one block. It holds whole portions in WAL order. A staged
// block is on the local disk but not yet in the manifest. Queries read each stage until the next one
// replaces it, because a tenant's View is replaced atomically.
//
// Package ingester calls this package for pushes, replay and queries. Package standby decides which
// portions of other builders are also decoded here. Their columns are in the View too, so that they can
// become blocks without a query ever seeing them twice or missing them.
//
// Locking: a tenant's lock is held while a portion is appended to the WAL and decoded, so that the WAL and
// the columns have the same order. It is also held while the View is replaced. No code calls the store or
// waits for the disk while holding it. Builds run one at a time, because they need extra memory. Several
// goroutines upload blocks.
package live

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Options configures Spans. All fields except Limits, Active and Registerer are required.
type Options struct {
	MaxBytes int64 // memory budget for all live columns
	Block    BlockConfig

	Log     *portionlog.Log
	Ledger  *ledger.Ledger
	Flushed *flushed.Journal
	Blocks  *blocklist.List
	// Stage is where blocks are built. It is either the store of Blocks, or a local directory from which
	// blocks are uploaded.
	Stage     backend.Store
	ClusterID string // written into blocks
	Limits    *limits.Source
	// Active is called within announceEvery after a tenant has got new spans. It must not block.
	Active     func(tenant.ID)
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

// Spans holds the live spans of all tenants. It is safe for concurrent use.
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
	resumedAt atomic.Pointer[time.Time] // when the process started, or last resumed after a long pause
	replayed  chan struct{}             // closed when replay has finished
	// coverageUnknown is set when a manifest could not be read. Replay then continues without manifests.
	coverageUnknown bool
	// removed counts the flushed spans that replay skipped although no manifest covers them.
	removed        map[tenant.ID]int
	storeDownSince atomic.Pointer[time.Time] // when a manifest read last timed out

	mu      sync.Mutex // guards tenants
	tenants map[tenant.ID]*tenantState

	ofSpans, ofRecords usage
	rows               atomic.Int64 // rows in all heads
	refused            atomic.Int64 // wire size of the last portion of spans, if it was refused for lack of memory
	freed              broadcast    // signaled when a head's memory is freed

	builds      *queue[*sealedHead]
	adds        *queue[*stagedBlock]
	quarantines *queue[*poisonPortion]
	quarantined *quarantinedTenants
	rebuilt     atomic.Int64 // blocks and heads whose portions went into other heads
	copies      localCopies
}

// Open returns the live spans of an ingester whose files are in dir. It loads the staged blocks. Spans in
// the WAL are added later by Replay.
func Open(fs vfs.FS, dir string, o Options) (*Spans, error) {
	s := &Spans{opts: o, log: o.Log, ledger: o.Ledger, blocks: o.Blocks, stage: o.Stage, logger: o.Logger,
		opened: time.Now(), replayed: make(chan struct{}), removed: map[tenant.ID]int{}, tenants: map[tenant.ID]*tenantState{}}
	s.resumedAt.Store(&s.opened)
	s.quarantined = &quarantinedTenants{disk: fs, file: path.Join(dir, "quarantined")}
	err := s.quarantined.read()
	if err != nil {
		return nil, err
	}
	if s.attempts, err = openAttempts(fs, path.Join(dir, "attempt")); err != nil {
		return nil, err
	}
	s.builds = newQueue[*sealedHead](o.Logger, "building blocks recovered",
		"a block cannot be built; its spans stay in memory and in the WAL", func() { s.m.buildFailures.Inc() })
	s.adds = newQueue[*stagedBlock](o.Logger, "adding blocks to the store recovered",
		"a block cannot be added to the store; it stays on the local disk, and its spans stay in the WAL", func() { s.m.addFailures.Inc() })
	s.quarantines = newQueue[*poisonPortion](o.Logger, "putting portions into quarantine recovered",
		"cannot quarantine an undecodable portion; it stays in the WAL", func() { s.m.addFailures.Inc() })
	s.m = newMetrics(o.Registerer, s)
	if err := s.loadStaged(context.Background()); err != nil {
		return nil, errors.Join(err, s.Close())
	}
	return s, nil
}

// Close closes the files. No other method may be called afterwards.
func (s *Spans) Close() error {
	s.discardLocalCopies(0)
	return s.attempts.file.Close()
}

// addWorkers is the number of concurrent block uploads. Uploads are bound by latency, not by CPU.
const addWorkers = 4

// Run cuts heads and builds their blocks until ctx ends.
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

// EndReplay marks the WAL replay as finished.
func (s *Spans) EndReplay() {
	for id, spans := range s.removed {
		s.logger.Info("skipped flushed spans in the WAL that the manifest no longer covers; see ingester.recover_from_wal", "tenant", id, "spans", spans)
	}
	s.removed = nil
	close(s.replayed)
	s.builds.signal()
}

// Replayed returns a channel that is closed when the WAL replay has finished.
func (s *Spans) Replayed() <-chan struct{} { return s.replayed }

// Replaying reports whether the WAL is still being replayed.
func (s *Spans) Replaying() bool {
	return !wait.Closed(s.replayed)
}

// tenant returns the state of a tenant, and creates it if necessary.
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

// allTenants returns the states of all tenants, in no particular order.
func (s *Spans) allTenants() []*tenantState {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Values(s.tenants))
}

// Opened returns when the live spans were opened.
func (s *Spans) Opened() time.Time { return s.opened }
