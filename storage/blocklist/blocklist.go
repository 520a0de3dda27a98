// Package blocklist builds, commits and opens the blocks in a store. It combines the objects of
// storage/backend, the format of storage/block and the manifests of storage/manifest. A query uses one
// manifest version throughout, and an ingester can report that it has dropped live spans which only a
// newer version contains.
package blocklist

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/versions"
)

// Options configure a List.
type Options struct {
	Cache      *block.Cache     // for decoded parts of blocks; nil disables caching
	Now        func() time.Time // timestamps new blocks; nil means time.Now
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
	// Writes returns what the cluster writes, and so which summaries it has. nil means versions.Newest.
	Writes func() versions.Set
}

// List gives access to the blocks of all tenants in a store. It is safe for concurrent use.
type List struct {
	store            backend.Store
	manifests        *manifest.Manifests
	opts             Options
	m                *metrics
	traceIndexes     *traceindex.Tables
	duplicateIndexes *duplicates.Tables
	reads            backend.SharedReads
	logLimit         loglimit.Limiter
}

// New returns a List for a store and its manifests.
func New(store backend.Store, manifests *manifest.Manifests, opts Options) *List {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	if opts.Writes == nil {
		opts.Writes = versions.Newest
	}
	l := &List{store: store, manifests: manifests, opts: opts, traceIndexes: traceindex.New(store, opts.Logger), duplicateIndexes: duplicates.NewTables(store, opts.Logger)}
	l.m = newMetrics(opts.Registerer, l)
	return l
}

// Store returns the store that holds the blocks.
func (l *List) Store() backend.Store { return l.store }

// Cache returns the cache of decoded parts of blocks, which may be nil.
func (l *List) Cache() *block.Cache { return l.opts.Cache }

// maxAge is the maximum age of the cached manifest that queries use. The cached manifest always includes
// this process's own changes.
const maxAge = 5 * time.Second

// View returns the tenant's manifest at version atLeast or later. It is at most 5 s old, unless WithMaxAge
// allows more. If the store cannot be read, View returns the last known version together with the error.
func (l *List) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	s, err := l.manifests.Read(ctx, id, max(maxAge, MaxAge(ctx)))
	if err == nil && s.Version < atLeast {
		s, err = l.manifests.Read(ctx, id, 0)
	}
	if err == nil && s.Version < atLeast {
		err = fmt.Errorf("manifest of tenant %s: %s has version %d, and an ingester has seen version %d: check that all processes have the same bucket and storage.prefix; after a restore, restart the ingesters", id, l.store, s.Version, atLeast)
	}
	return s, err
}

// Prefetch starts to read the manifests that View will need for one or several tenants, until ctx ends.
func (l *List) Prefetch(ctx context.Context, id tenant.ID) {
	for _, one := range id.Each() {
		l.manifests.Prefetch(ctx, one, max(maxAge, MaxAge(ctx)))
	}
}

// Open opens the block of a manifest entry. It reads nothing from the store.
func (l *List) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	if int(e.MinReader) > block.FormatVersion() {
		return nil, fmt.Errorf("open block %s: it needs a reader of version %d: %w", e.ID, e.MinReader, block.ErrNewer)
	}
	return block.Open(context.Background(), l.reads.BlockObjects(l.store, id, e.ID), e.Meta(id), l.opts.Cache)
}

// TraceIndex returns the tenant's trace index, or nil if none is available. The index may lack some blocks
// of the manifest.
func (l *List) TraceIndex(ctx context.Context, id tenant.ID) *traceindex.Table {
	return l.traceIndexes.Of(ctx, id)
}

// DuplicateIndex returns the tenant's duplicate index, or nil if none is available. The index may lack some
// of the given blocks.
func (l *List) DuplicateIndex(ctx context.Context, id tenant.ID, list []*manifest.Entry) *duplicates.Table {
	return l.duplicateIndexes.Of(ctx, id, list)
}

// HourlyDuplicateIndex is DuplicateIndex for one hour of a very large tenant.
func (l *List) HourlyDuplicateIndex(ctx context.Context, id tenant.ID, h duplicates.Hour, list []*manifest.Entry) *duplicates.Table {
	return l.duplicateIndexes.OfHour(ctx, id, h, list)
}

// MayHave reports whether the compactor computes edge deltas or summaries of a kind for the block.
func (l *List) MayHave(k corrections.Kind, e *manifest.Entry) bool {
	return k.Due(e, l.opts.Now()) && (!k.IsSummary() || corrections.MaySummarize(e, l.opts.Writes().MayMigrate()))
}

// Correction returns the encoded edge deltas, or the summary, with the given name. ok is false if the object is
// missing or unreadable.
func (l *List) Correction(ctx context.Context, id tenant.ID, n corrections.Name) (counts []byte, ok bool) {
	counts, err := corrections.Read(ctx, l.store, id, n)
	block.Count(ctx, len(counts))
	if err != nil && !errors.Is(err, backend.ErrNotFound) && ctx.Err() == nil && l.logLimit.Allow("correction") {
		l.opts.Logger.Warn("cannot read edge deltas or summaries: queries compute them from the blocks instead, which is slower. If the object is damaged, delete it", "tenant", id, "object", n.Key(id), "err", err)
	}
	return counts, err == nil
}

// Since returns a version of the tenant's manifest that was the newest at some time after t. It sends no
// request if this process has read the manifest since t. On error, it also returns the last known version.
func (l *List) Since(ctx context.Context, id tenant.ID, t time.Time) (*manifest.State, error) {
	return l.manifests.Read(ctx, id, time.Since(t))
}

// Build writes a sealed Set as a block to the store to, which may differ from the List's store. If it
// fails, it deletes the objects that it has written.
func (l *List) Build(ctx context.Context, to backend.Store, set *columns.Set, opts block.WriteOptions) (*block.Meta, error) {
	began := time.Now()
	if opts.ID == (ulid.ULID{}) {
		opts.ID = ulid.MustNewDefault(l.opts.Now())
	}
	if opts.Created.IsZero() {
		opts.Created = l.opts.Now()
	}
	m, err := block.Write(ctx, backend.BlockOutput(ctx, to, opts.Tenant, opts.ID), set, set.Order(), opts)
	if err != nil {
		return nil, errors.Join(err, l.Discard(to, opts.Tenant, opts.ID))
	}
	l.m.written(m, time.Since(began))
	return m, nil
}

// Discard deletes a block's objects from a store. The manifest must not reference the block in that store.
func (l *List) Discard(from backend.Store, id tenant.ID, b ulid.ULID) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	err := backend.DeleteBlock(ctx, from, id, b)
	if err != nil {
		return fmt.Errorf("remove unfinished block: %w", err)
	}
	return nil
}

// BeginBlock returns the manifest version to pass to Add. Call it before writing the block's first object
// to the store. It also creates the manifest of a new tenant.
func (l *List) BeginBlock(ctx context.Context, id tenant.ID) (uint64, error) {
	s, err := l.manifests.Commit(ctx, id)
	if err != nil {
		return 0, err
	}
	return s.Version, nil
}

// Add commits a fully stored block to the manifest, and returns the first version known to contain it. The
// block's coverage takes effect only with this commit.
//
// After manifest.ErrAborted, the block must be built again under a new ID. After any other error the
// outcome is unknown, and Add may be called again.
func (l *List) Add(ctx context.Context, m *block.Meta, begunAt uint64) (uint64, error) {
	o, err := l.store.Stat(ctx, backend.BlockPrefix(m.Tenant, m.Block)+block.MetaObject)
	if err != nil {
		return 0, err
	}
	stored := storeclock.Stamp(o.Modified, m.Created)
	s, err := l.manifests.Commit(ctx, m.Tenant, manifest.Add{Block: manifest.NewEntry(m, stored), Coverage: block.MergeCoverage(m.Coverage, m.Quarantined), BegunAt: begunAt})
	if errors.Is(err, manifest.ErrCovered) {
		l.opts.Logger.Info("block is not needed: others cover its portions", "tenant", m.Tenant, "block", m.Block)
		return s.Version, nil
	}
	if err != nil {
		return 0, fmt.Errorf("add block %s: %w", m.Block, err)
	}
	return s.Version, nil
}

// Cover records portions as covered without a block, and returns the first version known to contain the
// change.
func (l *List) Cover(ctx context.Context, id tenant.ID, of []block.Coverage) (uint64, error) {
	s, err := l.manifests.Commit(ctx, id, manifest.Cover{Coverage: of})
	if err != nil {
		return 0, err
	}
	return s.Version, nil
}

// Load reads the manifests of all tenants in the store, so that Stats and background jobs know them. It
// retries listing the tenants until that succeeds or ctx ends. An unreadable manifest is only logged, and
// a later request for it gets the error.
func (l *List) Load(ctx context.Context) {
	backoff := wait.Backoff{First: time.Second, Max: time.Minute}
	for first := true; ; first = false {
		ids, err := l.manifests.TenantsAndCompanions(ctx)
		for _, id := range ids {
			if _, err := l.manifests.Read(ctx, id, maxAge); err != nil && ctx.Err() == nil {
				l.opts.Logger.Error("cannot read a tenant's manifest; query results will report this", "tenant", id, "err", err)
			}
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if first {
			l.opts.Logger.Warn("cannot list tenants; until a retry succeeds, metrics and status pages omit tenants that receive no requests", "store", l.store, "err", err)
		}
		if !backoff.Sleep(ctx) {
			return
		}
	}
}

// TenantStats summarizes the blocks of one tenant.
type TenantStats struct {
	Tenant tenant.ID `json:"tenant"`
	Blocks int       `json:"blocks"`
	Spans  uint64    `json:"spans"`
	Bytes  uint64    `json:"bytes"`
}

// Stats returns the statistics of the tenants whose manifests this process has read, in no particular
// order.
func (l *List) Stats() []TenantStats {
	var out []TenantStats
	l.manifests.Each(func(id tenant.ID, s *manifest.State) {
		t := TenantStats{Tenant: id, Blocks: len(s.Blocks)}
		for _, e := range s.Blocks {
			t.Spans += e.Rows()
			t.Bytes += e.Bytes()
		}
		out = append(out, t)
	})
	return out
}
