// Package ingester makes spans durable and findable. A portion goes to the log
// and, while the disk syncs it, into the live columns of its tenant; the push
// is answered when both are done. Live columns are cut into blocks of whole
// portions in the order of the log; what a block of the list covers is dropped
// from the log. After a start the rest of the log is replayed into the columns
// while pushes and queries are served.
//
// An Ingester is a peer.Peer, and joins what the packages beneath it do:
//
//	           membership    who the others are: entering the roster, leaving, declaring lost
//	ingester ─ standby       what others build: asking for it, reading it, taking it over
//	           live          what is built here: columns, staged blocks, adding them to the list
//	           ledger        what each portion is for
//	           flushed       which portions are flushed, whatever becomes of the manifest
//	           portionlog    portions and roles in the log ─ wal
//
// Each imports only what is below it; membership and standby do not know each other.
package ingester

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"sync"
	"sync/atomic"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/cluster/portion"
	"github.com/clewtrace/clew/cluster/roster"
	"github.com/clewtrace/clew/ingester/flushed"
	"github.com/clewtrace/clew/ingester/ledger"
	"github.com/clewtrace/clew/ingester/live"
	"github.com/clewtrace/clew/ingester/membership"
	"github.com/clewtrace/clew/ingester/portionlog"
	"github.com/clewtrace/clew/ingester/standby"
	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/versions"
	"github.com/clewtrace/clew/storage/vfs"
)

// Options are what an Ingester is built from beside its Config.
type Options struct {
	Name      string // of this ingester, unless its data has one: see StoredName
	ClusterID string
	// Roster is read once, to recognise an outdated copy of the data. nil: there is no cluster.
	Roster *roster.Roster
	// Stage is where blocks are built that go to a store elsewhere, a folder of the
	// local disk. nil: they are built where they stay.
	Stage backend.Store
	// Writes are the versions of what it writes; nil: the newest, as nobody else reads it.
	Writes     func() versions.Set
	Limits     *limits.Source // of the tenants; nil: there are none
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
	dir     string // of the ingester on disk
	self    portion.Identity
	renewed newIncarnation
	report  wal.Report             // valid once the log has been read
	damage  []storage.FailedSource // of report, as answers name it

	closing sync.RWMutex   // held to close, and by pushes as they begin
	pushes  sync.WaitGroup // those under way; grows only while closing is held
	closed  atomic.Bool    // Close was called
}

// Open opens the ingester's data below dir; its blocks go to blocks. Run must be
// called to read the log and to build.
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
	i.log = &portionlog.Log{WAL: log, MaxTenantBytes: int64(cfg.Log.MaxTenantBytes), MaxPortionBytes: int64(cfg.MaxPortionBytes)}
	i.ledger = ledger.New(i.self)
	i.spans, err = live.Open(fs, dir, live.Options{
		MaxBytes: int64(cfg.MaxLiveBytes), Block: cfg.Block,
		Log: i.log, Ledger: i.ledger, Flushed: i.flushed, Blocks: blocks, Stage: opts.Stage, ClusterID: opts.ClusterID,
		Writes: opts.Writes, Limits: opts.Limits, Logger: opts.Logger, Registerer: opts.Registerer,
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
		minFree = -1 // none; in wal.Options, 0 is the default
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

// Cluster is what an ingester needs to know of the others.
type Cluster = membership.Cluster

// Join makes the ingester one of several. Call it before Run, and before the first push;
// without it the ingester is alone. Pushes are refused until Run has put it into the
// roster, and no query goes by an older one.
func (i *Ingester) Join(c Cluster) {
	i.member.Join(c)
	i.follower.Join(c.Ring, c.Roster, c.Quorum())
}

// Ready returns why pushes are refused, nil if they are not.
func (i *Ingester) Ready() error { return i.member.Ready() }

// Run replays the log and builds blocks until ctx ends. It returns early if the
// log fails, or proves to be an outdated copy: the process must then stop.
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

// Leave takes no more spans, and returns when nobody needs this ingester any more: it can be
// stopped for good. If ctx ends before, or the process, the next start takes it back.
func (i *Ingester) Leave(ctx context.Context) error { return i.member.Leave(ctx) }

// Close refuses further pushes, waits for those under way, and closes the log.
// What was acknowledged is in a block, or in the log and comes back at the next
// start.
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
