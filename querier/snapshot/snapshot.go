// Package snapshot gives a query a consistent set of sources, and reads them within its limits.
//
// A source is a part of a block, or the live spans of an ingester. A snapshot pins one version of
// the tenant's manifest and asks the ingesters for the spans that are in no block of that version,
// so no span is missed while it moves into a block. The manifest says which blocks can matter
// without any of them being read.
//
// A source that cannot be read is marked as failed and named in the answer, and the query goes
// on with the others. This package does not decide which rows count: package view does.
package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/idlecache"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Recent returns the sources of the spans that are in no block of a version of the tenant's
// manifest. They stay valid as long as ctx. If spans have moved into blocks of a later version,
// newer is that version.
type Recent interface {
	Recent(ctx context.Context, id tenant.ID, version uint64) (r storage.Recent, newer uint64)
}

// Blocks gives access to the blocks of a tenant.
type Blocks interface {
	// View returns a version of the tenant's manifest that is at most a few seconds old, and
	// not older than atLeast if that version exists. If the store cannot be read, it returns
	// the error together with the last known version, or nil.
	View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error)
	// Open returns a block of a manifest without reading anything.
	Open(id tenant.ID, e *manifest.Entry) (*block.Block, error)
}

// Env is what all queries of a querier share. It does not change once it is in use.
type Env struct {
	Recent  Recent
	Blocks  Blocks
	Limits  *limits.Source       // nil: tenants have no limits of their own
	Memory  *memory.Budget       // nil: no bound
	Compute *storage.ComputePool // nil: each query may use all processors
	Idle    *idlecache.Evictor   // nil: only a full cache evicts
	Cache   *cache.Cache
	Rules   plan.Rules
	Report  *Reporter
	// Derived returns the rules by which a tenant's spans are read. If it is nil, the context of each query must have them.
	Derived func(tenant.ID) *derived.Rules

	// Interactive means that somebody waits for the answers. See SavesRoundTrips.
	Interactive bool

	Concurrency     int           // querier.concurrency
	MaxReadBytes    setting.Bytes // querier.max_read_bytes
	MaxMemoryBytes  setting.Bytes // querier.max_memory_bytes
	MaxPartialBytes int64         // size of the largest partial aggregate that is cached
	ProgressEvery   time.Duration
}

// Request says what a snapshot is taken for.
type Request struct {
	Tenant  tenant.ID // one, or several
	Kind    string    // label of the query in metrics
	Shard   storage.Shard
	Explain bool
	// IsLong says that the query aggregates more than plan.UsualRange, and that no limit on its range is set. It is
	// refused if a Forecast finds its scan too costly.
	IsLong bool
}

// Snapshot is the sources of one query. One goroutine owns it. The functions that Read calls run
// concurrently, and may use only the methods that say they are safe for that.
type Snapshot struct {
	*Env
	Request
	// Manifests has the pinned manifest of each tenant.
	Manifests []Manifest
	// Sources has the live sources first. Blocks are appended when the query needs them.
	// Everything else refers to a source by its index in this list.
	Sources      []Source
	Completeness storage.Completeness
	liveRecords  bool                     // an ingester may have log records of the tenant
	reader       *redact.Reader           // nil: the user sees everything
	entries      []*manifest.Entry        // of several manifests; nil until Entries is called
	added        map[*manifest.Part]int32 // index in Sources of the parts that Add has added
	began        time.Time
	last         bool // no other snapshot will be tried
	usage        *block.Usage
	logged       int // how many of Completeness.Failed the ingesters have logged already
	failures     int
	tooLarge     int // how often a trace was too large to be handled as a whole

	within   *storage.TimeRange // the first that InRange has got
	forecast *Forecast          // nil unless the query aggregates

	outdated outdated
	share    share
	limiter  batchLimiter
	held     heldBlocks
	steps    stepLog

	overLimit   atomic.Bool               // see reportOnce
	batchesRead atomic.Int64              // see stepContext
	advanced    atomic.Pointer[time.Time] // see noteProgress

	mu     sync.Mutex
	opened map[int32]*Opened
}

// Manifest is the version of one tenant's manifest that a query uses.
type Manifest struct {
	Tenant tenant.ID
	*manifest.State
	newer *manifest.State // read after an object turned out to be gone
}

// ManifestOf returns the index in Manifests of the manifest that lists a block. It is safe for concurrent use.
func (s *Snapshot) ManifestOf(e *manifest.Entry) int {
	for n := 1; n < len(s.Manifests); n++ {
		if s.Manifests[n].Block(e.ID) == e {
			return n
		}
	}
	return 0
}

// Entries returns the blocks of all manifests, sorted by ID. Work on all of them grows with the retention, so
// prefer EntriesIn.
func (s *Snapshot) Entries() []*manifest.Entry {
	if len(s.Manifests) == 1 {
		return s.Manifests[0].Blocks
	}
	if s.entries == nil {
		for _, m := range s.Manifests {
			s.entries = append(s.entries, m.Blocks...)
		}
		slices.SortFunc(s.entries, func(a, b *manifest.Entry) int { return a.ID.Compare(b.ID) })
	}
	return s.entries
}

// errBlockGone reports that a block left the manifest while the query read it.
var errBlockGone = errors.New("a block was merged or has expired")

// maxAttempts is how many snapshots a query tries. The objects of a removed block outlive any
// query, so a second attempt is rare.
const maxAttempts = 3

// maxPinTime is how long reading the manifest and asking the ingesters may take. After that, an
// ingester that held spans of a newer manifest's blocks may be gone (rule R13 in
// internal/cluster/peer/doc.go).
const maxPinTime = 8 * time.Second

// Run takes a snapshot and calls answer with it. If a block of the snapshot is deleted
// meanwhile, it starts again with a new one.
func (e *Env) Run(ctx context.Context, req Request, answer func(context.Context, *Snapshot) error) (storage.Completeness, error) {
	ctx, leave, err := e.admit(ctx, req)
	if err != nil {
		return storage.Completeness{}, err
	}
	defer leave()
	e.Idle.Queried(req.Tenant)
	ctx = cache.NewContext(ctx, e.Cache)
	var u block.Usage
	ctx, leavePool := e.Compute.Enter(ctx, req.Tenant)
	defer leavePool()
	ctx, end := block.WithReadahead(block.WithUsage(ctx, &u), prefetchBytes)
	defer end()
	e.prefetchSmallObjects(ctx, req)
	reader := redact.FromContext(ctx)
	req.Explain = req.Explain && reader == nil // a plan reveals blocks, timings and what other users have cached
	task, report := plan.TaskOf(ctx)
	if !task.Shard.All() && !task.ByBlock() {
		req.Shard = task.Shard
	}
	for try := 1; ; try++ {
		s := &Snapshot{Env: e, Request: req, share: share{task: task}, reader: reader, began: time.Now(), last: try == maxAttempts, usage: &u, opened: map[int32]*Opened{}}
		err := s.pinAll(ctx)
		if err == nil {
			s.beginShare()
			err = answer(ctx, s)
		}
		s.release()
		if errors.Is(err, errBlockGone) {
			continue
		}
		if report != nil {
			*report = s.report()
		}
		c := s.Completeness
		c.Gets, c.Bytes = u.Uncached()
		c.Ahead = s.ahead(time.Now())
		e.Report.queryDone(req.Tenant, req.Kind, &c, c.Failed[s.logged:])
		return reader.Completeness(c), err
	}
}

// ahead returns how far the latest span of the sources is in the future, in whole seconds.
// Spans beyond storage.Ahead are ignored, because no open-ended range includes them.
func (s *Snapshot) ahead(now time.Time) time.Duration {
	at := uint64(max(now.UnixNano(), 0))
	last, furthest := at, at+uint64(storage.Ahead)
	for i := range s.Sources {
		if b := &s.Sources[i].Bounds; b.MinStart <= furthest {
			last = max(last, min(b.MaxStart, furthest))
		}
	}
	return time.Duration(last - at).Truncate(time.Second)
}

// pinAll pins the manifest of each tenant. A query over several tenants treats their spans as
// those of one.
func (s *Snapshot) pinAll(ctx context.Context) error {
	pin := s.pin
	if s.Handover() != nil {
		pin = s.pinHandedOver
	}
	for _, id := range s.Tenant.Each() {
		if err := pin(ctx, id); err != nil {
			return err
		}
	}
	s.Completeness.SourcesPlanned = len(s.Sources) + len(s.Completeness.Failed)
	return nil
}

// pin fixes one version of a tenant's manifest and adds the live sources that go with it.
func (s *Snapshot) pin(ctx context.Context, id tenant.ID) error {
	for atLeast, try := uint64(0), 1; ; try++ {
		began := time.Now()
		read, cancel := memory.WithHalfTheTime(ctx)
		if s.share.task.Refresh && try == 1 {
			s.refresh(read, id)
		}
		state, err := s.Blocks.View(read, id, atLeast)
		cancel()
		if ctx.Err() != nil {
			return fmt.Errorf("plan query: %w", context.Cause(ctx))
		}
		if state == nil {
			state = new(manifest.State)
		}
		version := state.Version
		if err != nil {
			version = math.MaxUint64 // take the live spans, whatever has moved into blocks
		}
		r, newer := s.Recent.Recent(ctx, id, version)
		if took := time.Since(began); newer == 0 && err == nil && took > maxPinTime {
			if try < maxAttempts && ctx.Err() == nil {
				for _, src := range r.Sources {
					src.Release()
				}
				continue
			}
			err = fmt.Errorf("it may be stale: reading it and querying the ingesters took %s", took.Round(time.Second))
		}
		if newer == 0 {
			s.Manifests = append(s.Manifests, Manifest{Tenant: id, State: state})
			s.addLive(&r, err)
			return nil
		}
		atLeast = newer
	}
}

// addLive adds the sources of the ingesters. stale, if not nil, is why the manifest may be outdated.
func (s *Snapshot) addLive(r *storage.Recent, stale error) {
	c := &s.Completeness
	c.Replaying = c.Replaying || r.Replaying
	s.liveRecords = s.liveRecords || !r.NoRecords
	for _, f := range r.Failed {
		f.Kind = storage.FailureOther // ingesters report damage and outages
		c.Failed = slices.Insert(c.Failed, s.logged, f)
		s.logged++
	}
	if stale != nil {
		c.Failed = append(c.Failed, storage.Failure("list of blocks", stale))
	}
	for _, src := range r.Sources {
		if b, ok := src.Bounds(); ok {
			s.Sources = append(s.Sources, Source{Handle: src, Bounds: b})
		} else {
			src.Release()
		}
	}
}

func (s *Snapshot) release() {
	for i := range s.Sources {
		if h := s.Sources[i].Handle; h != nil {
			h.Release()
		}
	}
}
