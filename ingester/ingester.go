package ingester

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"
	"uuid"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/membership"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/standby"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/cluster/roster"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/record"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/versions"
)

// Options holds the dependencies and settings of an Ingester that are not in its Config.
type Options struct {
	Name      string // used unless the data directory has a name; see StoredName
	ClusterID string
	// Roster is read once, to detect an outdated copy of the data directory. It is nil outside a cluster.
	Roster *roster.Roster
	// Stage is a local directory in which blocks are built before they are uploaded to a remote store. If
	// it is nil, blocks are built directly in the store.
	Stage backend.Store
	// Writes returns the format versions to write. If it is nil, no other process reads the data and the
	// newest versions are written.
	Writes func() versions.Set
	// Active, if not nil, is called within a minute after a tenant has got new spans. It must not block.
	Active     func(tenant.ID)
	Limits     *limits.Source // per-tenant limits; nil means none
	Logger     *slog.Logger
	Registerer prometheus.Registerer // may be nil
}

// Ingester is safe for concurrent use.
type Ingester struct {
	logger  *slog.Logger
	log     *portionlog.Log
	ledger  *ledger.Ledger
	flushed *flushed.Journal
	recover []string // Config.RecoverFromWAL
	m       *metrics

	member   *membership.Member
	follower *standby.Follower
	spans    *live.Spans

	disk    vfs.FS
	dir     string // the ingester's directory on disk
	self    portion.Identity
	renewed newIncarnation
	report  wal.Report             // valid after replay
	damage  []storage.FailedSource // the damage in report, as query results show it

	purges purges

	closing sync.RWMutex   // held by Close, and by each push while it begins
	pushes  sync.WaitGroup // pushes in flight; incremented only while closing is held
	closed  atomic.Bool    // Close was called
}

// Open opens the ingester's data in dir. The ingester adds its blocks to blocks. Call Run to replay the
// WAL and to build blocks.
func Open(fs vfs.FS, dir string, cfg Config, blocks *blocklist.List, opts Options) (*Ingester, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("ingester.%w", err)
	}
	if opts.Logger == nil {
		opts.Logger = slog.New(slog.DiscardHandler)
	}
	if opts.Writes == nil {
		opts.Writes = versions.Newest
	}
	if opts.Stage == nil {
		opts.Stage = blocks.Store()
	}
	log, err := openLog(fs, path.Join(dir, logFolder), &cfg, &opts)
	if err != nil {
		return nil, err
	}
	i := &Ingester{logger: opts.Logger, disk: fs, dir: dir, recover: cfg.RecoverFromWAL}
	if err := i.loadIdentity(log, opts.Roster); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	if err := i.openJournal(log); err != nil {
		return nil, errors.Join(err, log.Close())
	}
	i.log = &portionlog.Log{WAL: log, MaxTenantBytes: int64(cfg.Log.MaxTenantBytes), MaxPortionBytes: int64(cfg.MaxPortionBytes),
		MaxCompanionBytes: int64(cfg.Log.MaxBytes) / record.Share}
	i.ledger = ledger.New(i.self)
	i.spans, err = live.Open(fs, dir, live.Options{
		MaxBytes: int64(cfg.MaxLiveBytes), Block: cfg.Block,
		Log: i.log, Ledger: i.ledger, Flushed: i.flushed, Blocks: blocks, Stage: opts.Stage, ClusterID: opts.ClusterID,
		Limits: opts.Limits, Active: opts.Active, Logger: opts.Logger, Registerer: opts.Registerer,
	})
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	i.member = membership.New(membership.Options{
		Self: i.self, Log: log, Ledger: i.ledger, Replayed: i.spans.Replayed(), CutAll: i.spans.CutAll, Logger: opts.Logger,
	})
	i.follower = standby.New(standby.Options{
		BuildAfter: cfg.BuildAfter, MaxBytes: int64(cfg.MaxLiveBytes), MaxHeadBytes: int64(cfg.Block.MaxBytes),
		Self: i.self, Log: i.log, Ledger: i.ledger, Flushed: i.flushed, Spans: i.spans, Blocks: blocks, Logger: opts.Logger, Registerer: opts.Registerer,
	})
	alone := membership.Alone(i.self)
	i.follower.Join(alone.Ring, alone.Roster, alone.Quorum())
	i.m = newMetrics(opts.Registerer, i)
	return i, nil
}

func openLog(fs vfs.FS, dir string, cfg *Config, opts *Options) (*wal.Log, error) {
	minFree := int64(cfg.Log.MinFreeBytes)
	if minFree == 0 {
		minFree = -1 // no minimum; in wal.Options, 0 selects the default
	}
	return wal.Open(fs, dir, wal.Options{
		SegmentBytes: int64(cfg.Log.SegmentBytes), MaxBytes: int64(cfg.Log.MaxBytes), MinFree: minFree,
		Header:  wal.Header{ClusterID: opts.ClusterID, Name: opts.Name, Incarnation: uuid.New()},
		Version: func() int { return opts.Writes().Log },
		Logger:  opts.Logger, Registerer: opts.Registerer,
	})
}

// Identity is the ingester's name and the incarnation of its data directory.
func (i *Ingester) Identity() portion.Identity { return i.self }

// Cluster describes the other ingesters and how to reach them.
type Cluster = membership.Cluster

// Join makes the ingester part of a cluster. Call it before Run and before the first push. Without it the
// ingester runs alone. Pushes are refused until Run has added the ingester to the roster and no query can
// still use an older roster.
func (i *Ingester) Join(c Cluster) {
	i.member.Join(c)
	i.follower.Join(c.Ring, c.Roster, c.Quorum())
}

// Ready returns why pushes are refused, or nil if they are accepted.
func (i *Ingester) Ready() error { return i.member.Ready() }

// Run replays the WAL and builds blocks until ctx ends. It returns early if the WAL fails or turns out to
// be an outdated copy. The process must then stop.
func (i *Ingester) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	expelled := make(chan error, 1)
	wg.Go(func() { expelled <- i.member.Run(ctx) })
	wg.Go(func() { i.flushed.Run(ctx) })
	wg.Go(func() { i.spans.Run(ctx) })
	wg.Go(func() { i.follower.Run(ctx) })
	if err := i.replay(ctx); err != nil {
		if ctx.Err() != nil {
			return nil
		}
		return err
	}
	select {
	case <-ctx.Done():
		return nil
	case err := <-expelled:
		return err
	case <-i.log.WAL.Failed():
		return i.log.WAL.Err()
	}
}

// Leave stops accepting spans, and returns when the ingester is no longer needed and can be removed
// permanently. If ctx or the process ends first, the ingester rejoins at its next start.
func (i *Ingester) Leave(ctx context.Context) error { return i.member.Leave(ctx) }

// Close refuses new pushes, waits for those in flight, and closes the WAL. Every acknowledged span is then
// either in a block, or in the WAL to be replayed at the next start.
func (i *Ingester) Close() error {
	i.closing.Lock()
	i.member.Stop()
	i.closing.Unlock()
	i.pushes.Wait()
	if i.closed.Swap(true) {
		return nil
	}
	if err := i.flushed.Sync(context.Background()); err != nil {
		i.logger.Warn("the flush journal is incomplete; the manifests decide about the rest at the next start", "err", err)
	}
	return errors.Join(i.spans.Close(), i.log.WAL.Close())
}
