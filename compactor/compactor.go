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

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/archive"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Options are the dependencies of a Compactor.
type Options struct {
	ClusterID string // recorded in the blocks that the compactor writes
	// Scratch is a local directory for the data that merges fetch from remote blocks, at most two row
	// groups per input. If it is empty, that data is kept in memory.
	Scratch string
	// Disk describes the disk of a local store. It is nil for a bucket.
	Disk func() (Disk, error)
	// Clock decides what is due. If it is nil, the compactor has its own, which doubts no jumps.
	Clock *storeclock.Clock
	// Owns reports whether this compactor owns the named work, when several compactors share a store. The
	// result may change at any time. If Owns is nil, the compactor owns everything.
	Owns func(name string) bool
	// AllPeersNotify reports whether every other process that changes manifests notifies this compactor
	// through ManifestChanged. If it is nil, the compactor polls the store for each manifest.
	AllPeersNotify func() bool
	// Busy reports whether the process has more urgent work than merges. It may be nil.
	Busy func() bool
	// Correct computes the cross-block edge deltas of the service graph. If it is nil, none are stored.
	Correct Corrector
	// Judge evaluates retention rules. If it is nil, every block is kept for the longest retention.
	Judge NewJudge
	// Archive gets the late spans of archived traces before retention removes them. It may be nil.
	Archive *archive.Store
	// Writes returns the format versions to write. If it is nil, no other process reads the store, and the
	// compactor writes the newest versions.
	Writes func() versions.Set
	// PinnedFormat is the block format that the operator has chosen, or 0. Blocks of later formats are then
	// outdated.
	PinnedFormat int
	// Rules returns a tenant's rules for operations and weights. If it is nil, the defaults apply.
	Rules func(tenant.ID) *derived.Rules
	// Purge lets the compactor finish deletions. If it is nil, it only rewrites blocks for their tombstones.
	Purge      *PurgeOptions
	Model      Model                 // nil except in simulations
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Compactor maintains the blocks of all tenants of a store. Several compactors may share a store: if two
// merge the same blocks, the manifest refuses the second commit.
type Compactor struct {
	cfg           Config
	store         backend.Store
	manifests     *manifest.Manifests
	reads         backend.Store // store, wrapped for the reads of merges
	opts          Options
	log           *slog.Logger
	logLimit      loglimit.Limiter
	m             *metrics
	clock         *storeclock.Clock
	lastDiscovery time.Time        // of new tenants; used only by the merge loop
	upgradeFrom   time.Time        // when the next upgrade may start; used only by the merge loop
	now           func() time.Time // the machine's clock; tests replace it
	// started is when the compactor was created. No other process was writing to a local store then.
	started time.Time
	// A tenant is large from largeBytes on, and its trace index is segmented above segmentedTraces. Tests lower them.
	largeBytes, segmentedTraces uint64

	turns     turns
	disk      diskState
	rulesFile *retentionfile.Reloader

	// working is held during a merge, and while the duplicate index or edge deltas are computed, so that their
	// memory does not add up. indexing is held while trace indexes are built.
	working, indexing lock
	comparing         lock                       // held while an hourly duplicate index is updated
	mergesDue         chan struct{}              // holds a token when the merge loop should not wait
	tombstones        *cache.Cache               // for large sets of deleted traces
	purges            map[tenant.ID]*tenantPurge // used only by purgeAll

	// Used only by compareAll.
	compared    map[tenant.ID]map[ulid.ULID]bool // blocks known to be in the duplicate index
	nextCompare time.Time

	// Used only by correctAll.
	corrected   map[tenant.ID]*correctedBlocks
	nextCorrect time.Time

	mu             sync.Mutex
	tenants        map[tenant.ID]*tenantState
	allNotify      bool      // the last result of AllPeersNotify
	lastUnnotified time.Time // when AllPeersNotify was last false
	waitedForDisk  time.Time // when a merge last waited for disk space; zero if none waits
	running        *Merge    // nil if no merge is running
	last           []Merge   // newest first
}

// tenantState is the compactor's in-memory state for a tenant.
type tenantState struct {
	version      uint64               // of the manifest when it was last read
	changed      time.Time            // when that version was first read
	blocks       *inventory.Inventory // of a recent version
	debt         Debt
	debtSince    time.Time                   // since when debt has been nonzero; zero if there is no debt
	outdated     int                         // number of blocks that need an upgrade
	excluded     map[ulid.ULID]*exclusion    // blocks that are excluded from merges
	removed      map[ulid.ULID]*removedBlock // blocks that were removed from the manifest
	inputsOfLost map[ulid.ULID]bool          // see noteLostBlocks
	traceIndex   traceIndexState
	segments     segmentsState
	hourly       hourlyState       // guarded by comparing
	large        bool              // see checkLarge
	checks       stall             // see checksHaveStalled
	links        map[ulid.ULID]int // see retention.Job; used only by mergeNext, without mu
	size         sizeState
	policy       policyState
	neverThinned map[ulid.ULID]bool      // see restoreThinning; used only by mergeNext, without mu
	retention    time.Duration           // what results from the size limits; 0 if none applies
	medians      map[ulid.ULID]time.Time // cached median span starts; used only by mergeNext, without mu

	found         map[ulid.ULID]bool // deletions whose data was found in a block since purgeAll last looked
	newestFound   int64              // the latest Entry.Committed of such a block
	checkedOthers time.Time          // see nextOfLarge; used only by mergeNext, without mu
	rewroteLast   bool               // the last job was a rewrite for tombstones
	filters       []*tombstoneFilter // of the running merges

	// These times come from time.Now rather than Compactor.now, as the ages of cached manifests do.
	notified     time.Time // when another process last reported a manifest change
	lastActivity time.Time // the last event that may have left objects to sweep
	lastSweep    time.Time // zero before the first sweep
	sweeps       int       // that are running
	unlisted     int       // blocks missing from the manifest that the last sweep kept
}

// New returns a compactor for the manifests of a store. It does nothing until Run is called. On a local
// store, call New before anything is written: the compactor treats older objects that are in no manifest
// as leftovers of a crash.
func New(manifests *manifest.Manifests, store backend.Store, cfg Config, o Options) (*Compactor, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Writes == nil {
		o.Writes = versions.Newest
	}
	if o.Rules == nil {
		o.Rules = func(tenant.ID) *derived.Rules { return nil }
	}
	c := &Compactor{cfg: cfg, store: store, manifests: manifests, opts: o, log: o.Logger, now: time.Now, started: time.Now(), tenants: map[tenant.ID]*tenantState{}}
	c.largeBytes, c.segmentedTraces = largeBlocks*uint64(cfg.BlockBytes), segmentedTraces
	c.compared, c.corrected = map[tenant.ID]map[ulid.ULID]bool{}, map[tenant.ID]*correctedBlocks{}
	c.working, c.indexing, c.mergesDue = make(lock, 1), make(lock, 1), make(chan struct{}, 1)
	c.comparing = make(lock, 1)
	c.tombstones, c.purges = cache.New(int64(memory.Fit(tombstoneCacheBytes)), nil), map[tenant.ID]*tenantPurge{}
	if cfg.Thins() && manifests.ListMode() && o.Owns != nil {
		return nil, errors.New("retention rules and compactor.rollup_retention need a store with conditional writes in a cluster, because two compactors could otherwise count removed spans twice")
	}
	var err error
	if c.rulesFile, err = retentionfile.Open(cfg.RetentionRulesFile, o.Logger); err != nil {
		return nil, fmt.Errorf("compactor.retention_rules_file: %w", err)
	}
	if c.reads = store; o.Busy != nil {
		c.reads = &yieldingStore{Store: store, busy: o.Busy}
	}
	c.clock = o.Clock
	if c.clock == nil {
		c.clock = storeclock.New(store, storeclock.Options{Now: func() time.Time { return c.now() }, Logger: o.Logger})
	}
	for _, v := range cfg.IgnoredLimits() {
		c.log.Warn("a size limit is ignored", "key", "compactor."+v.Key, "problem", v.Problem)
	}
	c.m = newMetrics(o.Registerer, c)
	return c, nil
}

// Run works until ctx is done, and returns when all background work has stopped.
func (c *Compactor) Run(ctx context.Context) {
	often := func(error) time.Duration { return c.cfg.Interval }
	var wg sync.WaitGroup
	wg.Go(func() { c.repeat(ctx, "searching for unfinished blocks", 0, nextSweep, c.sweep) })
	wg.Go(func() { c.repeat(ctx, "merging", 0, func(error) time.Duration { return 0 }, c.mergeWhenDue) })
	wg.Go(func() {
		c.repeat(ctx, "updating the trace index", c.cfg.Interval, often, func(ctx context.Context) error {
			return c.indexing.do(ctx, func() error { return c.indexAllTraces(ctx) })
		})
	})
	wg.Go(func() {
		c.repeat(ctx, "updating the cross-block edge deltas", c.cfg.Interval, often, c.correctSegmented)
	})
	wg.Go(func() { c.repeat(ctx, "updating the duplicate indexes", c.cfg.Interval, often, c.compareLargeTenants) })
	if c.opts.Purge != nil {
		wg.Go(func() { c.repeat(ctx, "purging deleted data", purgeInterval, nextPurge, c.purgeAll) })
	}
	wg.Go(func() { c.repeat(ctx, "retention", c.cfg.Interval, often, c.retireAll) })
	wg.Go(func() {
		c.repeat(ctx, "sweeping quiet tenants", quietSweepInterval, func(error) time.Duration { return quietSweepInterval }, c.sweepLongestUnswept)
	})
	wg.Wait()
}

// mergeWhenDue waits for the interval or for wakeMerges, and then does the work of the merge loop.
func (c *Compactor) mergeWhenDue(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-c.mergesDue:
	case <-time.After(c.cfg.Interval):
	}
	return c.mergeAndCompare(ctx)
}

func (c *Compactor) wakeMerges() {
	select {
	case c.mergesDue <- struct{}{}:
	default:
	}
}

// repeat calls fn after pause, and then repeatedly with the delay that next returns. It logs the first of
// several consecutive errors, and the recovery.
func (c *Compactor) repeat(ctx context.Context, what string, pause time.Duration, next func(error) time.Duration, fn func(context.Context) error) {
	failing := false
	for wait.Sleep(ctx, pause) {
		err := fn(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil && !failing {
			c.log.Error(what+" failed; retrying", "store", c.store, "err", err)
		}
		if err == nil && failing {
			c.log.Info(what+" recovered", "store", c.store)
		}
		failing, pause = err != nil, next(err)
	}
}

// eachTenant calls fn for each tenant in random order. It continues after an error, but stops after three
// consecutive errors, because the store may then be unavailable.
func eachTenant(ctx context.Context, ids []tenant.ID, fn func(tenant.ID) error) error {
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	var errs []error
	consecutiveFailures := 0
	for _, id := range ids {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err := fn(id); err != nil {
			errs = append(errs, fmt.Errorf("tenant %s: %w", id, err))
			if consecutiveFailures++; consecutiveFailures == 3 {
				break
			}
			continue
		}
		consecutiveFailures = 0
	}
	return errors.Join(errs...)
}

// state returns the state of a tenant. The caller holds mu.
func (c *Compactor) state(id tenant.ID) *tenantState {
	w := c.tenants[id]
	if w == nil {
		w = &tenantState{changed: c.now(), policy: policyState{mu: make(lock, 1)}, excluded: map[ulid.ULID]*exclusion{}, removed: map[ulid.ULID]*removedBlock{}, medians: map[ulid.ULID]time.Time{}}
		c.tenants[id] = w
	}
	return w
}

// readManifest returns the tenant's manifest, cached for at most maxManifestAge. The result always includes the
// changes that this process has made.
func (c *Compactor) readManifest(ctx context.Context, id tenant.ID) (*manifest.State, error) {
	s, err := c.manifests.Read(ctx, id, c.maxManifestAge(id))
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

// inventoryOf returns the inventory of a version of a tenant's manifest.
func (c *Compactor) inventoryOf(id tenant.ID, s *manifest.State) *inventory.Inventory {
	c.mu.Lock()
	w := c.state(id)
	known := w.blocks
	c.mu.Unlock()
	blocks := known.Update(s.Blocks)
	c.mu.Lock()
	defer c.mu.Unlock()
	w.blocks = blocks
	return blocks
}
