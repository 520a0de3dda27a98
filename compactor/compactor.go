package compactor

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Options are what a Compactor is made with beside its configuration.
type Options struct {
	ClusterID string // of the blocks that it writes
	// Scratch is a folder on the local disk for what merges have fetched of blocks
	// elsewhere, at most two row groups of an input. Without one it takes memory.
	Scratch string
	// DiskSpace returns how many bytes merges may add to the disk of a local store; nil: any
	// number.
	DiskSpace func() (int64, error)
	// Owns reports whether this compactor owns the work of a name, where several work on one
	// store; nil: it owns all. The answer may change at any time.
	Owns func(name string) bool
	// AllPeersNotify reports whether all others that change lists notify this compactor, by
	// ListChanged; nil: they do not, and it polls the store for each list.
	AllPeersNotify func() bool
	// Busy reports that the process has more urgent work than merges; nil: never.
	Busy func() bool
	// Correct makes the corrections of edges; nil: none are stored.
	Correct Corrector
	// Writes are the versions of what it writes; nil: the newest, as nobody else reads it.
	Writes     func() versions.Set
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Compactor looks after the blocks of all tenants of a store. Several may work on
// one store: of two that merge the same blocks one is refused.
type Compactor struct {
	cfg           Config
	store         backend.Store
	lists         *manifest.Manifests
	reads         backend.Store // the same, for merges
	opts          Options
	log           *slog.Logger
	logLimit      loglimit.Limiter
	m             *metrics
	clock         storeClock
	lastDiscovery time.Time        // of tenants; for merges alone
	now           func() time.Time // by our own clock, which is monotonic; tests have another
	// started is when no other process wrote to a local store.
	started time.Time

	// For compareAll alone.
	compared    map[tenant.ID]map[ulid.ULID]bool // blocks in the table of copies, as far as that is known
	nextCompare time.Time

	// For correctAll alone.
	corrected   map[tenant.ID]*correctedBlocks
	nextCorrect time.Time

	mu             sync.Mutex
	tenants        map[tenant.ID]*tenantState
	allNotify      bool      // AllPeersNotify, when it was last asked
	lastUnnotified time.Time // when it was last false
	waitedForDisk  time.Time // when a merge last had to wait for room on the disk; zero: none waits
	running        *Merge    // nil: none
	last           []Merge   // newest first
}

// tenantState is what the compactor keeps of a tenant beside its list.
type tenantState struct {
	version    uint64    // of the list when it was last read
	changed    time.Time // when that version was first read
	debt       Debt
	debtSince  time.Time                   // since when debt has not been zero; zero: it is
	excluded   map[ulid.ULID]*exclusion    // blocks that are not merged now
	removed    map[ulid.ULID]*removedBlock // blocks that left the list
	traceIndex traceIndexState
	medians    map[ulid.ULID]time.Time // of blocks that may be a backlog; for mergeNext alone, without mu

	// In real time, as the ages of lists are.
	notified     time.Time // when another process was last heard to have changed the list
	lastActivity time.Time // when something last happened that may leave objects for a sweep
	lastSweep    time.Time // zero: not yet
	unlisted     int       // blocks that it found then and kept
}

// New returns a compactor of the lists in a store. It does nothing before Run. On a
// local store call it before anything is written: what is older and in no list is
// what a crash has left.
func New(lists *manifest.Manifests, store backend.Store, cfg Config, o Options) (*Compactor, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Writes == nil {
		o.Writes = versions.Newest
	}
	c := &Compactor{cfg: cfg, store: store, lists: lists, opts: o, log: o.Logger, now: time.Now, started: time.Now(), tenants: map[tenant.ID]*tenantState{}}
	c.compared, c.corrected = map[tenant.ID]map[ulid.ULID]bool{}, map[tenant.ID]*correctedBlocks{}
	if c.reads = store; o.Busy != nil {
		c.reads = &yieldingStore{Store: store, busy: o.Busy}
	}
	c.clock = storeClock{store: store, monotonic: func() time.Time { return c.now() }}
	c.m = newMetrics(o.Registerer, c)
	return c, nil
}

// Run works until ctx ends, and returns when all has stopped.
func (c *Compactor) Run(ctx context.Context) {
	often := func(error) time.Duration { return c.cfg.Interval }
	var wg sync.WaitGroup
	wg.Go(func() { c.repeat(ctx, "searching for unfinished blocks", 0, nextSweep, c.sweep) })
	wg.Go(func() { c.repeat(ctx, "merging", c.cfg.Interval, often, c.mergeAndCompare) })
	wg.Go(func() { c.repeat(ctx, "noting traces", c.cfg.Interval, often, c.indexAllTraces) })
	wg.Go(func() { c.repeat(ctx, "retention", c.cfg.Interval, often, c.retireAll) })
	wg.Go(func() {
		c.repeat(ctx, "sweeping quiet tenants", quietSweepInterval, func(error) time.Duration { return quietSweepInterval }, c.sweepLongestUnswept)
	})
	wg.Wait()
}

// repeat calls fn after wait, then again and again, each time after what next says. It logs the
// first of several errors in a row, and the end of them.
func (c *Compactor) repeat(ctx context.Context, what string, wait time.Duration, next func(error) time.Duration, fn func(context.Context) error) {
	failing := false
	for sleep(ctx, wait) {
		err := fn(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			c.log.Error(what+" cannot go on; it is tried again", "store", c.store, "err", err)
		}
		if err == nil && failing {
			c.log.Info(what+" goes on", "store", c.store)
		}
		failing, wait = err != nil, next(err)
	}
}

// sleep returns false if ctx ended before.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// eachTenant calls fn for tenants, in any order, also after errors: but after three in a row it
// stops, for then the store may be away.
func eachTenant(ctx context.Context, ids []tenant.ID, fn func(tenant.ID) error) error {
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	var errs []error
	inRow := 0
	for _, id := range ids {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := fn(id); err != nil {
			errs = append(errs, fmt.Errorf("tenant %s: %w", id, err))
			if inRow++; inRow == 3 {
				break
			}
			continue
		}
		inRow = 0
	}
	return errors.Join(errs...)
}

// state returns the state of a tenant. The caller holds mu.
func (c *Compactor) state(id tenant.ID) *tenantState {
	w := c.tenants[id]
	if w == nil {
		w = &tenantState{changed: c.now(), excluded: map[ulid.ULID]*exclusion{}, removed: map[ulid.ULID]*removedBlock{}, medians: map[ulid.ULID]time.Time{}}
		c.tenants[id] = w
	}
	return w
}

// readList returns the tenant's list, not older than maxListAge. What this process has changed
// is always there.
func (c *Compactor) readList(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	s, err := c.lists.Read(ctx, id, c.maxListAge(id))
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if w := c.state(id); s.Version != w.version {
		if w.version > 0 {
			w.lastActivity = time.Now()
		}
		w.version, w.changed = s.Version, c.now()
	}
	return s, nil
}
