// Package job has what all jobs of the compactor share: the configuration, the store, and a tenant's manifest and
// owner. Each job is a package that keeps its own state for one tenant, in a type that embeds a *Tenant.
package job

import (
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/retentionfile"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

const (
	// PurgeInterval is how often the compactor looks for new tombstones in the manifests that it has. A job that
	// must notice a deletion accepts a manifest of this age.
	PurgeInterval = time.Second
	// largeBlocks is the size, in full blocks, from which a tenant is large.
	largeBlocks = 128
	// segmentedTraces is the number of traces at which a rebuild of the trace index would take over four hours.
	segmentedTraces = 1 << 30
	// tombstoneCacheBytes is the memory for the filters of large sets of deleted traces, which every new block
	// is checked against.
	tombstoneCacheBytes = 64 << 20
	// The memory budget and the size of the block cache for reading blocks as a query does.
	readingBytes, readingCacheBytes = 192 << 20, 64 << 20
)

// Env is what the jobs of all tenants share. Its Clock, Logger, Rules and Writes are never nil.
type Env struct {
	Options
	Config     Config
	Store      backend.Store
	Reads      backend.Store // Store, wrapped for the reads of merges
	Manifests  *manifest.Manifests
	RulesFile  *retentionfile.Reloader
	Tombstones *cache.Cache // for large sets of deleted traces
	Metrics    *Metrics
	LogLimit   loglimit.Limiter
	Now        func() time.Time // the machine's clock; tests replace it
	// Started is when the compactor was created. No other process was writing to a local store then.
	Started time.Time
	// A tenant is large from LargeBytes on, and its trace index is segmented above SegmentedTraces. Tests lower them.
	LargeBytes, SegmentedTraces uint64
	// DiskLimit is how many bytes of the disk of a local store may be in use, or 0 if there is no limit.
	DiskLimit atomic.Int64

	// Working is held during a merge, and while the duplicate index or edge deltas are computed, so that their
	// memory does not add up. Indexing is held while a trace index is built.
	Working, Indexing Lock
	// Decoding is held while a purge searches a quarantined portion, which it holds in memory.
	Decoding Lock

	peers   peers
	lastSet atomic.Pointer[retention.LastSet]
	history atomic.Pointer[retention.History] // see Intern
}

// CheckThinning returns an error if blocks must not be thinned. A process that has started before its bucket
// knows that only after it has read a manifest.
func (c *Config) CheckThinning(manifests *manifest.Manifests, inCluster bool) error {
	if c.Thins() && inCluster && manifests.ListMode() {
		return errors.New("retention rules and compactor.rollup_retention need a store with conditional writes in a cluster, because two compactors could otherwise count removed spans twice")
	}
	return nil
}

// NewEnv checks a configuration, and fills in the options that are nil.
func NewEnv(manifests *manifest.Manifests, store backend.Store, cfg Config, o Options) (*Env, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if err := cfg.CheckThinning(manifests, o.Owns != nil); err != nil {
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
	rules, err := retentionfile.Open(cfg.RetentionRulesFile, o.Logger)
	if err != nil {
		return nil, fmt.Errorf("compactor.retention_rules_file: %w", err)
	}
	e := &Env{
		Options: o, Config: cfg, Store: store, Reads: store, Manifests: manifests, RulesFile: rules,
		Tombstones: cache.New(int64(memory.Fit(tombstoneCacheBytes)), nil), Metrics: newMetrics(o.Registerer),
		Now: time.Now, Started: time.Now(), LargeBytes: largeBlocks * uint64(cfg.BlockBytes), SegmentedTraces: segmentedTraces,
		Working: make(Lock, 1), Indexing: make(Lock, 1), Decoding: make(Lock, 1),
	}
	if o.Busy != nil {
		e.Reads = &yieldingStore{Store: store, busy: o.Busy}
	}
	if e.Clock == nil {
		e.Clock = storeclock.New(store, storeclock.Options{Now: func() time.Time { return e.Now() }, Logger: o.Logger})
	}
	return e, nil
}

// PeersNotify reports whether every other process that changes manifests notifies this compactor.
func (e *Env) PeersNotify() bool { return e.AllPeersNotify != nil && e.AllPeersNotify() }

// ReadingMemory returns the cache and the memory budget with which the compactor reads blocks as a query does.
func ReadingMemory() (*block.Cache, *memory.Budget, error) {
	cache, err := block.NewCache(int64(memory.Fit(readingCacheBytes)), nil)
	return cache, memory.NewForRequests(setting.Bytes(memory.Fit(readingBytes)), "memory_limit_bytes", nil, nil), err
}

// NewID returns an ID that records the time of a manifest change.
func NewID(now time.Time) ulid.ULID {
	return ulid.MustNew(ulid.Timestamp(now), ulid.DefaultEntropy())
}

// OrZero converts a retention to the form of the configuration, where 0 means forever.
func OrZero(d time.Duration) time.Duration {
	if d == retention.Forever {
		return 0
	}
	return d
}
