package stores

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/diskcache"
	"github.com/clewtrace/clew/storage/backend/local"
)

// StartTimeout bounds how long a step of the start waits for a bucket.
const StartTimeout = 5 * time.Second

// Stores holds the store in which a process builds blocks and the store that keeps them. With the local
// backend, both are the same folder.
type Stores struct {
	Staging, Store backend.Store
	Cluster        string // ID of the cluster that owns the stores
	MergeDir       string // folder for merges, if blocks are kept elsewhere
	// DiskCache caches parts of blocks from a bucket. It is nil if there is no disk cache.
	DiskCache *diskcache.Cache
	// NoConditions is set if Open found that the store ignores the conditions of writes. If the bucket was
	// down, only LacksConditions can tell.
	NoConditions bool

	dir     *dataDir
	binding *binding
	bucket  *checkedBucket // nil: the store is a folder
	down    bool           // the bucket did not answer in Open
	claimed bool
	admit   func(context.Context) error // see Fence; may be nil
	log     *slog.Logger
}

// Open locks the data directory, opens the configured stores, and checks that they belong together.
// It claims nothing: call Claim when nothing else can fail the start, and then Run. A bucket that
// cannot be reached is no error, and is checked before its first use. reg may be nil.
func Open(ctx context.Context, c *Config, dataDir string, reg prometheus.Registerer, log *slog.Logger) (*Stores, error) {
	dir, err := lockDataDir(dataDir)
	if err != nil {
		return nil, err
	}
	s := &Stores{dir: dir, log: log, binding: &binding{c: c, dataDir: dataDir, cluster: c.ClusterID, log: log}}
	if s.binding.previous, err = previousStore(ctx, dataDir, c.Shared()); err == nil && c.Shared() {
		err = s.openBucket(ctx, c, reg)
	} else if err == nil {
		err = s.openFolder(ctx)
	}
	if errors.Is(err, vfs.ErrLocked) {
		dir.absent = nil // where folders cannot be locked, the other process may have created them
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	s.Cluster = s.binding.cluster
	s.binding.wal = s.binding.previous.WAL
	return s, nil
}

func (s *Stores) openFolder(ctx context.Context) error {
	found, err := peek(s.dir.path, storeFolder)
	if err != nil {
		return err
	}
	if err := s.binding.verify(ctx, found); err != nil {
		return err
	}
	disk, err := local.Open(vfs.OS{}, folderIn(s.dir.path, storeFolder))
	if err != nil {
		return err
	}
	s.Staging, s.Store = disk, disk
	return nil
}

func (s *Stores) openBucket(ctx context.Context, c *Config, reg prometheus.Registerer) (err error) {
	if s.bucket, err = openChecked(c, s.binding, reg, s.log); err != nil {
		return err
	}
	s.Store = s.bucket
	if err := s.passUnlessDown(ctx, s.bucket.probed); err != nil {
		return err
	}
	s.NoConditions = s.bucket.noConditions.Load()
	stage, err := local.Open(vfs.OS{}, folderIn(s.dir.path, stagingFolder))
	if err != nil {
		return err
	}
	s.Staging, s.MergeDir = stage, filepath.Join(s.dir.path, mergeFolder)
	if err := errors.Join(os.RemoveAll(s.MergeDir), os.Mkdir(s.MergeDir, vfs.DirMode)); err != nil {
		return err
	}
	s.openDiskCache(c, s.dir.path, reg, s.log)
	return nil
}

// passUnlessDown passes a gate of the bucket, or notes that the bucket is down.
func (s *Stores) passUnlessDown(ctx context.Context, g *backend.Gate) error {
	b := s.binding
	limited, cancel := context.WithTimeout(ctx, StartTimeout)
	defer cancel()
	cause := g.Pass(limited)
	switch {
	case cause == nil || isRefusal(cause):
		return cause
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case !b.c.kind().temporary(cause) && !errors.Is(cause, backend.ErrUnavailable) && limited.Err() == nil:
		return cause
	case b.verdict == nil:
		var err error
		if b.cluster, err = b.withoutAnswer(cause); err != nil {
			return err
		}
	}
	s.down = true
	s.log.Warn("the store cannot be reached: blocks stay on the local disk until it can", "store", s.Store, "err", cause)
	return nil
}

// LacksConditions implements Probed.
func (s *Stores) LacksConditions(ctx context.Context) (bool, error) {
	if s.bucket == nil {
		return false, nil
	}
	return s.bucket.LacksConditions(ctx)
}

// Down reports whether the bucket did not answer in Open.
func (s *Stores) Down() bool { return s.down }

// Fence adds two checks to a bucket; call it before Claim. admit is the last step of Claim, unless the bucket
// is down. verify precedes every change of a manifest, a deletion or the roster, and fails it with its error.
func (s *Stores) Fence(admit, verify func(context.Context) error) {
	s.admit, s.bucket.fence = admit, verify
}

// Claim makes the data directory and the store this cluster's. Without it, and after an error, Close
// removes everything that the start has created in the data directory.
func (s *Stores) Claim(ctx context.Context) error {
	b := s.binding
	before, err := readRecord(s.dir.path)
	if err != nil {
		return err
	}
	b.mu.Lock()
	if b.started = true; before != nil {
		b.saved = *before
	}
	b.mu.Unlock()
	if s.bucket == nil {
		err = s.claimFolder(ctx)
	} else {
		err = s.claimBucket(ctx)
	}
	if err != nil && before != nil {
		err = errors.Join(err, b.update(func(r *record) { *r = *before }))
	}
	s.claimed = err == nil
	if s.claimed {
		s.dir.makePrivate(s.log)
	}
	return err
}

func (s *Stores) claimFolder(ctx context.Context) error {
	if err := s.binding.claim(ctx, s.Store); err != nil {
		return err
	}
	dropDiskCache(s.dir.path, s.log)
	if s.binding.previous.isBucket() {
		// The WAL has the spans of staged blocks, which are built again in the folder.
		if err := os.RemoveAll(filepath.Join(s.dir.path, stagingFolder)); err != nil {
			s.log.Warn("the blocks that were staged for the previous store cannot be deleted: delete the folder", "err", err)
		}
	}
	return nil
}

func (s *Stores) claimBucket(ctx context.Context) error {
	b := s.binding
	if !s.down {
		if err := s.passUnlessDown(ctx, s.bucket.claimed); err != nil {
			return err
		}
	}
	if !s.down && s.admit != nil {
		if err := s.admit(ctx); err != nil {
			return err
		}
	}
	if !s.down {
		s.log.Info("store opened", "store", s.Store, "cluster", s.Cluster)
	} else if err := b.update(func(r *record) {
		// A restart must come back with the same cluster ID, and know as much as this start.
		if *r == (record{}) {
			*r = b.previous
		}
		r.WAL = b.wal
		if !r.Used {
			r.Cluster, r.location = s.Cluster, b.c.location()
		}
	}); err != nil {
		return err
	}
	// If the record is lost, inferStore takes the cluster ID from stage/. The bucket may be claimed by now, so an
	// error must not fail the start.
	id, tag, err := backend.ReadIdentity(ctx, s.Staging)
	if err == nil && (id == nil || id.Cluster != s.Cluster) {
		err = backend.WriteIdentity(ctx, s.Staging, backend.NewIdentity(s.Cluster), tag)
	}
	if err != nil {
		s.log.Warn("cannot keep a second copy of the cluster ID in the data directory", "cluster", s.Cluster, "err", err)
	}
	return nil
}

// Run verifies and claims a bucket that was down at the start, and cleans up probe objects, until
// ctx ends. It returns an error if the bucket turns out to be one that this process must not use.
func (s *Stores) Run(ctx context.Context) error {
	if s.bucket == nil {
		return nil
	}
	if err := await(ctx, s.bucket.claimed, s.log); err != nil {
		return err
	}
	if s.down && ctx.Err() == nil {
		s.log.Info("store opened", "store", s.Store, "cluster", s.Cluster)
	}
	s.bucket.warnOfKeptObjects(ctx, s.log)
	s.bucket.sweepProbes(ctx, s.log)
	return nil
}

// Close closes the stores and unlocks the data directory. Everything else that has files there
// must be closed before.
func (s *Stores) Close() error {
	var errs []error
	if s.Staging != nil && s.Staging != s.Store {
		errs = append(errs, s.Staging.Close())
	}
	if s.Store != nil {
		errs = append(errs, s.Store.Close())
	}
	if s.dir != nil {
		errs = append(errs, s.dir.release(!s.claimed))
		s.dir = nil
	}
	return errors.Join(errs...)
}

// errReading stops read-only commands from changing a bucket. Reading a manifest that needs conversion
// would otherwise write to it.
var errReading = errors.New("the store is open read-only")

// OpenReadOnly opens the store for reading. Other processes may use it at the same time.
func OpenReadOnly(c *Config, dataDir string) (backend.Store, error) {
	if c.Shared() {
		bucket, err := c.kind().open(c, nil)
		if err != nil {
			return nil, err
		}
		return backend.Guard(bucket, func(context.Context) error { return errReading }), nil
	}
	if err := requireFolder(context.Background(), c, dataDir); err != nil {
		return nil, err
	}
	return local.OpenReadOnly(vfs.ReadOnly{}, folderIn(dataDir, storeFolder))
}

// OpenToEdit opens the store to change manifests, and reports whether it lacks conditional writes. Only
// one process at a time can change a local store: the error is vfs.ErrLocked if it is in use.
func OpenToEdit(ctx context.Context, c *Config, dataDir string) (store backend.Store, noConditions bool, err error) {
	if !c.Shared() {
		if err := requireFolder(ctx, c, dataDir); err != nil {
			return nil, false, err
		}
	}
	return openToWrite(ctx, c, dataDir)
}

func openToWrite(ctx context.Context, c *Config, dataDir string) (store backend.Store, noConditions bool, err error) {
	if c.Shared() {
		bucket, err := c.kind().open(c, nil)
		if err != nil {
			return nil, false, err
		}
		if noConditions, err = probe(ctx, bucket); err != nil {
			return nil, false, errors.Join(err, bucket.Close())
		}
		return bucket, noConditions, nil
	}
	folder, err := local.Open(vfs.OS{}, folderIn(dataDir, storeFolder))
	if err != nil {
		return nil, false, err // avoids returning a nil *local.Store in the interface
	}
	return folder, false, nil
}
