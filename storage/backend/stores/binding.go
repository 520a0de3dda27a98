package stores

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/storage/backend"
)

// errStarting keeps a start that may still fail from claiming the bucket.
var errStarting = errors.New("the store cannot be written to until the process has started")

// binding ties a data directory to its store. It implements owner.
type binding struct {
	check
	log  *slog.Logger
	used atomic.Bool // the record says so
	wal  string      // see record.WAL; it does not change after Claim has begun

	mu      sync.Mutex
	cluster string   // of this process; empty until it is chosen
	verdict *verdict // nil until the store is verified
	started bool     // the record may be written
	saved   record   // as it is on disk, once started
	// foundData is set if data was read before the record could say so.
	foundData bool
}

func (b *binding) verify(ctx context.Context, s backend.Store) error {
	b.mu.Lock()
	cluster := b.cluster
	b.mu.Unlock()
	v, err := b.run(ctx, s, cluster)
	if err != nil {
		return err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cluster, b.verdict = v.cluster, &v
	return nil
}

// claim writes the record, and then the store's identity if it has none. In this order a crash
// never leaves a store that is claimed under a random cluster ID which nobody knows.
func (b *binding) claim(ctx context.Context, s backend.Store) error {
	b.mu.Lock()
	started, v := b.started, b.verdict
	b.mu.Unlock()
	if !started {
		return errStarting
	}
	id := v.found
	if id == nil {
		id = backend.NewIdentity(v.cluster)
		if v.holdsData && b.previous.Store != unrecorded {
			id.ID = b.previous.Store
		}
	}
	bind := func(r *record) {
		*r = record{Cluster: v.cluster, Store: id.StoreID(), location: b.c.location(), Copies: id.Copies, Used: v.holdsData || b.foundData || s.Local(), WAL: b.wal}
	}
	err := b.update(bind)
	if err != nil && v.holdsData && v.found != nil && b.previous.Backend == b.c.Backend && len(id.CopiedFrom) == 0 {
		// The next start finds the same store without the record. On a full disk, only a running
		// process can free space.
		b.log.Warn("the store cannot be recorded in the data directory; the next start tries again", "err", err)
		b.mu.Lock()
		bind(&b.saved)
		b.saved.Format, err = recordFormat, nil
		b.mu.Unlock()
	}
	if err == nil && v.found == nil {
		if id, err = backend.Claim(ctx, s, id); err == nil {
			err = b.update(bind) // another member may have been first
		}
	}
	if p := &b.previous; err == nil && p.Used && !p.sameAddress(b.c.location()) && p.Store != unrecorded {
		b.log.Info("the data directory now uses another store or address", "before", p.describe(b.dataDir), "now", s, "data_was_kept", v.holdsData)
	}
	return err
}

// update changes the record on disk, unless that makes no difference.
func (b *binding) update(change func(*record)) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	next := b.saved
	change(&next)
	if next.Format = recordFormat; next != b.saved {
		if err := next.write(b.dataDir); err != nil {
			return err
		}
	}
	b.saved = next
	b.used.Store(next.Used)
	return nil
}

func (b *binding) markUsed() error {
	if b.used.Load() {
		return nil
	}
	b.mu.Lock()
	b.foundData = true
	bound := b.started && b.saved.Store != ""
	b.mu.Unlock()
	if !bound {
		return nil
	}
	return b.update(func(r *record) { r.Used = true })
}

// beforeCommit records that this directory writes to the bucket after a copy of it was started, so
// that it will refuse that copy. clew store copy cannot see processes on other machines.
func (b *binding) beforeCommit(ctx context.Context, s backend.Store) error {
	id, _, err := backend.ReadIdentity(ctx, s)
	if id == nil {
		if errors.Is(err, backend.ErrUnavailable) || b.c.kind().temporary(err) {
			return err
		}
		return nil // a missing or damaged identity is reported at the next start
	}
	return b.update(func(r *record) { r.Copies = max(r.Copies, id.Copies) })
}
