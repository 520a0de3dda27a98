package stores

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/breaker"
	"github.com/clewtrace/clew/storage/backend/bucket"
)

// owner decides whether a process may use a bucket, and keeps track of that use.
type owner interface {
	// verify returns an error unless the bucket may be used. It writes nothing.
	verify(ctx context.Context, bucket backend.Store) error
	// claim makes the bucket the cluster's.
	claim(ctx context.Context, bucket backend.Store) error
	// markUsed is called before tenants' data is written, and after some was found.
	markUsed() error
	// beforeCommit is called before a manifest changes.
	beforeCommit(ctx context.Context, bucket backend.Store) error
}

// checkedBucket is a bucket behind a circuit breaker that is not read before it is verified, and not
// written before it is probed and claimed. So a process can start while its bucket is down, and
// never takes an empty bucket of a wrong name for "no data".
type checkedBucket struct {
	*breaker.Breaker
	client                    Bucket
	owner                     owner
	verified, probed, claimed *backend.Gate
	noConditions              atomic.Bool                 // the probe found that conditional writes do not work
	fence                     func(context.Context) error // see Stores.Fence; may be nil
}

// openChecked opens the configured bucket, and sends nothing.
func openChecked(c *Config, o owner, reg prometheus.Registerer, log *slog.Logger) (*checkedBucket, error) {
	client, err := c.kind().open(c, reg)
	if err != nil {
		return nil, err
	}
	checker, err := c.kind().open(c.kind().forHealthChecks(*c), nil)
	if err != nil {
		return nil, errors.Join(err, client.Close())
	}
	b := &checkedBucket{client: client, owner: o}
	// Idle connections may have died silently during an outage.
	b.Breaker = breaker.New(client, c.Breaker, breaker.Options{Checker: checker, Temporary: c.kind().temporary, Recovered: client.CloseIdleConnections, Logger: log, Registerer: reg})
	b.verified = backend.NewGate(func(ctx context.Context) error { return o.verify(ctx, b.Breaker) })
	b.probed = backend.NewGate(func(ctx context.Context) error {
		if err := b.verified.Pass(ctx); err != nil {
			return err
		}
		return b.Do(ctx, func(ctx context.Context) error {
			noConditions, err := probe(ctx, client)
			b.noConditions.Store(noConditions)
			return err
		})
	})
	b.claimed = backend.NewGate(func(ctx context.Context) error {
		if err := b.probed.Pass(ctx); err != nil {
			return err
		}
		return o.claim(ctx, b.Breaker)
	})
	return b, nil
}

// probe tests what Clew needs of a bucket, and tells whether it ignores the conditions of writes,
// which Clew can do without.
func probe(ctx context.Context, bucket Bucket) (noConditions bool, err error) {
	err = bucket.Probe(ctx)
	if errors.Is(err, backend.ErrNoConditions) {
		return true, nil
	}
	return false, err
}

// Probed is a store that learns what its bucket can do when it first reaches it.
type Probed interface {
	// LacksConditions reports whether conditional writes do not work. It probes the bucket until that has
	// succeeded once.
	LacksConditions(context.Context) (bool, error)
}

// LacksConditions implements Probed.
func (b *checkedBucket) LacksConditions(ctx context.Context) (bool, error) {
	if err := b.probed.Pass(ctx); err != nil {
		return false, err
	}
	return b.noConditions.Load(), nil
}

// ReadRange implements backend.Store.
func (b *checkedBucket) ReadRange(ctx context.Context, key string, off, length int64) ([]byte, error) {
	if err := b.verified.Pass(ctx); err != nil {
		return nil, err
	}
	return b.Breaker.ReadRange(ctx, key, off, length)
}

// Read implements backend.Store.
func (b *checkedBucket) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	if err := b.verified.Pass(ctx); err != nil {
		return nil, "", err
	}
	data, tag, err := b.Breaker.Read(ctx, key, known)
	if class, _ := backend.Classify(key); err == nil && class.IsTenantData() {
		_ = b.owner.markUsed() // a full disk must not fail queries; the next read tries again
	}
	return data, tag, err
}

// Stat implements backend.Store.
func (b *checkedBucket) Stat(ctx context.Context, key string) (backend.Object, error) {
	if err := b.verified.Pass(ctx); err != nil {
		return backend.Object{}, err
	}
	return b.Breaker.Stat(ctx, key)
}

// List implements backend.Store.
func (b *checkedBucket) List(ctx context.Context, prefix string, fn func(backend.Object) error) error {
	if err := b.verified.Pass(ctx); err != nil {
		return err
	}
	return b.Breaker.List(ctx, prefix, fn)
}

// Folders implements backend.Store.
func (b *checkedBucket) Folders(ctx context.Context, prefix string) ([]string, error) {
	if err := b.verified.Pass(ctx); err != nil {
		return nil, err
	}
	return b.Breaker.Folders(ctx, prefix)
}

func (b *checkedBucket) beforeWrite(ctx context.Context, key string) error {
	if err := b.claimed.Pass(ctx); err != nil {
		return err
	}
	class, _ := backend.Classify(key)
	commit := class == backend.Manifest && strings.Contains(key, "/manifest/root")
	if commit {
		if err := b.owner.beforeCommit(ctx, b.Breaker); err != nil {
			return err
		}
	}
	if b.fence != nil && (commit || class == backend.Roster || class == backend.State && strings.Contains(key, "/deletions/")) {
		if err := b.fence(ctx); err != nil {
			return err
		}
	}
	// Other members rely on an ingester as soon as it is in the roster.
	if class.IsTenantData() || class == backend.Roster {
		return b.owner.markUsed()
	}
	return nil
}

// Create implements backend.Store.
func (b *checkedBucket) Create(ctx context.Context, key string) (backend.Writer, error) {
	if err := b.beforeWrite(ctx, key); err != nil {
		return nil, err
	}
	return b.Breaker.Create(ctx, key)
}

// Put implements backend.Store.
func (b *checkedBucket) Put(ctx context.Context, key string, data []byte) error {
	if err := b.beforeWrite(ctx, key); err != nil {
		return err
	}
	return b.Breaker.Put(ctx, key, data)
}

// Swap implements backend.Store.
func (b *checkedBucket) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	if err := b.beforeWrite(ctx, key); err != nil {
		return "", err
	}
	return b.Breaker.Swap(ctx, key, data, old)
}

// Delete implements backend.Store.
func (b *checkedBucket) Delete(ctx context.Context, keys ...string) error {
	if err := b.claimed.Pass(ctx); err != nil {
		return err
	}
	return b.Breaker.Delete(ctx, keys...)
}

// DropUploads implements backend.Uploads.
func (b *checkedBucket) DropUploads(ctx context.Context, prefix string, before time.Time) (int, error) {
	u, ok := b.client.(backend.Uploads)
	if !ok {
		return 0, nil
	}
	if err := b.claimed.Pass(ctx); err != nil {
		return 0, err
	}
	return u.DropUploads(ctx, prefix, before)
}

// KeepsDeleted implements backend.Retaining.
func (b *checkedBucket) KeepsDeleted(ctx context.Context) (string, error) {
	if r, ok := b.client.(backend.Retaining); ok {
		return r.KeepsDeleted(ctx)
	}
	return "", nil
}

// warnOfKeptObjects logs a warning if the bucket keeps what Clew deletes. Reading the bucket's settings takes
// a permission that Clew does not otherwise need, so a failure is no warning.
func (b *checkedBucket) warnOfKeptObjects(ctx context.Context, log *slog.Logger) {
	switch how, err := b.KeepsDeleted(ctx); {
	case how != "":
		log.Warn("the bucket keeps the objects that Clew deletes: they are billed, and deleted traces stay in them; turn the setting off", "store", b, "setting", how)
	case err != nil && ctx.Err() == nil:
		log.Info("cannot tell whether the bucket keeps the objects that Clew deletes: check that soft delete is off", "err", err)
	}
}

// retryInterval is the pause between attempts to verify or claim a bucket that was down.
const retryInterval = 2 * time.Second

// await passes a gate as soon as the bucket answers. It returns a refusal, or nil when it has
// passed or ctx has ended. An error that would have stopped the start is only logged, because the process
// holds spans by now, and the bucket's settings can be corrected while it runs.
func await(ctx context.Context, g *backend.Gate, log *slog.Logger) error {
	for logged := false; ; {
		err := g.Pass(ctx)
		if err == nil || isRefusal(err) {
			return err
		}
		if !logged && !bucket.IsTemporary(err) && !errors.Is(err, backend.ErrUnavailable) && ctx.Err() == nil {
			logged = true
			log.Error("the store answers, but cannot be used: blocks stay on the local disk until it can", "err", err)
		}
		if !wait.Sleep(ctx, retryInterval) {
			return nil
		}
	}
}

const (
	// probeLifetime is how long an unchanged probe object may still be in use by another process.
	probeLifetime = 30 * time.Second
	// sweepInterval is how often probe objects are looked for after the start.
	sweepInterval = 6 * time.Hour
)

// sweepProbes deletes the objects that probes have left, until ctx ends.
func (b *checkedBucket) sweepProbes(ctx context.Context, log *slog.Logger) {
	for ctx.Err() == nil {
		var deleted, young int
		err := b.Do(ctx, func(ctx context.Context) (err error) {
			deleted, young, err = b.client.SweepProbes(ctx, probeLifetime)
			return err
		})
		if deleted > 0 {
			log.Info("deleted probe objects that a start left in the bucket", "objects", deleted)
		}
		pause := sweepInterval
		if errors.Is(err, bucket.ErrProbesLeft) && !bucket.IsTemporary(err) && ctx.Err() == nil {
			log.Warn("the bucket refuses deletes: compaction, retention and deletion requests cannot remove data", "err", err)
		} else if young > 0 || err != nil {
			pause = probeLifetime + 2*time.Second // the server's times have whole seconds
		}
		wait.Sleep(ctx, pause)
	}
}

// diskless is the owner in a process that has no data directory: it checks only the cluster ID.
type diskless struct{ cluster string }

func (d diskless) verify(ctx context.Context, bucket backend.Store) error {
	id, _, err := backend.ReadIdentity(ctx, bucket)
	if id == nil {
		return err
	}
	return id.Allows(bucket, d.cluster)
}

func (d diskless) claim(ctx context.Context, bucket backend.Store) error {
	_, err := backend.Claim(ctx, bucket, backend.NewIdentity(d.cluster))
	return err
}

func (diskless) markUsed() error                                   { return nil }
func (diskless) beforeCommit(context.Context, backend.Store) error { return nil }

// OpenBucket opens the bucket for a process that builds no blocks; c is Shared. It sends nothing.
// Every request fails if the bucket belongs to another cluster.
func OpenBucket(c *Config, reg prometheus.Registerer, log *slog.Logger) (backend.Store, error) {
	b, err := openChecked(c, diskless{c.ClusterID}, reg, log)
	if err != nil {
		return nil, err
	}
	return b, nil
}
