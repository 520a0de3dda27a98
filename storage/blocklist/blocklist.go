// Package blocklist makes, adds and opens the blocks of a store: it joins the
// objects of storage/backend, the format of storage/block and the list of
// storage/manifest. A tenant's list has versions: a query pins one, and the
// ingester can say whether it has dropped anything newer.
package blocklist

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/loglimit"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/traceindex"
)

// Options are what a List is built from beside its store.
type Options struct {
	Cache      *block.Cache     // of decoded parts of blocks; nil keeps nothing
	Now        func() time.Time // dates blocks, which no rule goes by; nil: time.Now
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// List is safe for concurrent use.
type List struct {
	store        backend.Store
	lists        *manifest.Manifests
	opts         Options
	m            *metrics
	traceIndexes *traceindex.Tables
	copiesTables *copies.Tables
	logLimit     loglimit.Limiter
}

// New returns the list of the blocks in a store.
func New(store backend.Store, lists *manifest.Manifests, opts Options) *List {
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Now == nil {
		opts.Now = time.Now
	}
	l := &List{store: store, lists: lists, opts: opts, traceIndexes: traceindex.New(store, opts.Logger), copiesTables: copies.NewTables(store, opts.Logger)}
	l.m = newMetrics(opts.Registerer, l)
	return l
}

// Store is where the blocks are.
func (l *List) Store() backend.Store { return l.store }

// Cache is what decoded parts of blocks are kept in; it may be nil.
func (l *List) Cache() *block.Cache { return l.opts.Cache }

// maxAge is how old a version may be that queries plan with. What this process
// has added itself is always in it.
const maxAge = 5 * time.Second

// View returns a version of the tenant's list, at most 5 s old and not before
// atLeast. Where the store cannot be read the last known version comes with the
// error; nil if there is none.
func (l *List) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	s, err := l.lists.Read(ctx, id, max(maxAge, MaxAge(ctx)))
	if err == nil && s.Version < atLeast {
		s, err = l.lists.Read(ctx, id, 0)
	}
	if err == nil && s.Version < atLeast {
		err = fmt.Errorf("manifest of tenant %s: %s has version %d, and an ingester has seen version %d: check that all processes have the same bucket and storage.prefix; after a restore, restart the ingesters", id, l.store, s.Version, atLeast)
	}
	return s, err
}

// Open returns a block of the list. It reads nothing.
func (l *List) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	if int(e.MinReader) > block.FormatVersion() {
		return nil, fmt.Errorf("open block %s: it needs a reader of version %d: %w", e.ID, e.MinReader, block.ErrNewer)
	}
	return block.Open(context.Background(), backend.BlockObjects(l.store, id, e.ID), e.Meta(id), l.opts.Cache)
}

// TraceIndex says which blocks have which traces; nil if that is not known. Some blocks of
// the list may be missing there.
func (l *List) TraceIndex(ctx context.Context, id tenant.ID) *traceindex.Table {
	return l.traceIndexes.Of(ctx, id)
}

// CopiesTable says which spans several blocks of a list have; nil if that is not known. Some blocks may be
// missing there.
func (l *List) CopiesTable(ctx context.Context, id tenant.ID, list []*manifest.Entry) *copies.Table {
	return l.copiesTables.Of(ctx, id, list)
}

// MayHaveCorrections reports whether the compactor makes those of a block.
func (l *List) MayHaveCorrections(e *manifest.Entry) bool { return corrections.Due(e, l.opts.Now()) }

// Correction returns its counts; ok is false if there is none that can be used.
func (l *List) Correction(ctx context.Context, id tenant.ID, n corrections.Name) (counts []byte, ok bool) {
	counts, err := corrections.Read(ctx, l.store, id, n)
	block.Count(ctx, len(counts))
	if err != nil && !errors.Is(err, backend.ErrNotFound) && ctx.Err() == nil && l.logLimit.Allow("correction") {
		l.opts.Logger.Warn("a note of the calls between blocks cannot be read: queries find them in the blocks, which takes longer. If it is damaged, delete it", "tenant", id, "object", n.Key(id), "err", err)
	}
	return counts, err == nil
}

// Since returns a version of the tenant's list that was the newest at some time after t.
// Nothing is read if this process has read the list since. With an error comes the last
// version that is known.
func (l *List) Since(ctx context.Context, id tenant.ID, t time.Time) (*manifest.State, error) {
	return l.lists.Read(ctx, id, time.Since(t))
}

// Build writes a block of a sealed Set into to, which may be another store than
// the list's. What a failed one leaves is removed.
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

// Discard removes what there is of a block in a store from which the list does not
// have it.
func (l *List) Discard(from backend.Store, id tenant.ID, b ulid.ULID) error {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	var keys []string
	err := from.List(ctx, backend.BlockPrefix(id, b), func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	})
	if err == nil && len(keys) > 0 {
		err = from.Delete(ctx, keys...)
	}
	if err != nil {
		return fmt.Errorf("remove unfinished block: %w", err)
	}
	return nil
}

// BeginBlock returns the version that Add wants: read it before the first object of a
// block is written to the store. It also makes the list of a new tenant.
func (l *List) BeginBlock(ctx context.Context, id tenant.ID) (uint64, error) {
	s, err := l.lists.Commit(ctx, id)
	if err != nil {
		return 0, err
	}
	return s.Version, nil
}

// Add puts a block whose objects are all in the store into the list, and returns
// the first known version with it. Its coverage is in force from then on, and only
// then. ErrAborted (manifest) means that it must be built anew under another ID;
// after any other error it may be in the list or not, and Add can be called again.
func (l *List) Add(ctx context.Context, m *block.Meta, opened uint64) (uint64, error) {
	// Retention goes by the clock of the store.
	o, err := l.store.Stat(ctx, backend.BlockPrefix(m.Tenant, m.Block)+block.MetaObject)
	if err != nil {
		return 0, err
	}
	s, err := l.lists.Commit(ctx, m.Tenant, manifest.Add{Block: manifest.NewEntry(m, o.Modified), Coverage: block.MergeCoverage(m.Coverage, m.Quarantined), BegunAt: opened})
	if errors.Is(err, manifest.ErrCovered) {
		l.opts.Logger.Info("block is not needed: others cover its portions", "tenant", m.Tenant, "block", m.Block)
		return s.Version, nil
	}
	if err != nil {
		return 0, fmt.Errorf("add block %s: %w", m.Block, err)
	}
	return s.Version, nil
}

// Cover says that portions need no block, and returns the first known version with that.
func (l *List) Cover(ctx context.Context, id tenant.ID, of []block.Coverage) (uint64, error) {
	s, err := l.lists.Commit(ctx, id, manifest.Cover{Coverage: of})
	if err != nil {
		return 0, err
	}
	return s.Version, nil
}

// Load reads the lists of all tenants in the store, so that Stats has them, and
// whoever looks after them. It tries until it succeeds or ctx ends. A list that
// cannot be read is logged; whoever asks for it will be told.
func (l *List) Load(ctx context.Context) {
	for pause := time.Second; ; pause = min(2*pause, time.Minute) {
		ids, err := l.lists.Tenants(ctx)
		for _, id := range ids {
			if _, err := l.lists.Read(ctx, id, maxAge); err != nil && ctx.Err() == nil {
				l.opts.Logger.Error("blocks of a tenant cannot be listed; answers will say so", "tenant", id, "err", err)
			}
		}
		if err == nil || ctx.Err() != nil {
			return
		}
		if pause == time.Second {
			l.opts.Logger.Warn("tenants cannot be listed; until then metrics and status pages miss those that nobody asks for", "store", l.store, "err", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
	}
}

// TenantStats is what a List holds of one tenant.
type TenantStats struct {
	Tenant tenant.ID `json:"tenant"`
	Blocks int       `json:"blocks"`
	Spans  uint64    `json:"spans"`
	Bytes  uint64    `json:"bytes"`
}

// Stats describes the tenants whose lists this process has read, in no order.
func (l *List) Stats() []TenantStats {
	var out []TenantStats
	l.lists.Each(func(id tenant.ID, s *manifest.State) {
		t := TenantStats{Tenant: id, Blocks: len(s.Blocks)}
		for _, e := range s.Blocks {
			t.Spans += e.Rows()
			t.Bytes += e.Bytes()
		}
		out = append(out, t)
	})
	return out
}
