// Package deleter finds the traces of deletion requests, and hides them with a tombstone. It runs in
// queriers, which divide the tenants among themselves. Frontends create the requests, and compactors remove
// the bytes: see package deletion.
//
//	deleter.go       finds the requests that wait, and starts a job for each
//	job.go           takes one request from the state Matching to the next
//	match.go         finds its traces, and saves the progress
//	tenant.go        deletes all blocks of a tenant
//	records.go       does the same for its log records
//	preview.go       tells a dry run what else would go
//	rollups.go       finds its rows in the rollups of spans that retention rules have removed
//	rollup_query.go  evaluates a query on those rows
package deleter

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// pollInterval is how often the requests of a tenant are listed while some wait. It lets a querier take
	// over from one that has died. Other queriers read the manifest each time, so it must be at least a second
	// below ClusterPropagation.
	pollInterval = 3 * time.Second
	// scanInterval is how often the tenants with recent requests are checked, in case a notification was lost.
	scanInterval = 10 * time.Minute
	// dryRunLifetime is how long the result of a dry run is kept.
	dryRunLifetime = 24 * time.Hour
	// jobsPerLane limits the requests of one lane that are matched at a time. Each takes up to 25 MiB.
	jobsPerLane = 2
)

// ClusterPropagation is Options.Propagation in a cluster: the age up to which queriers use a cached manifest.
const ClusterPropagation = 5 * time.Second

// Querier is the part of querier.Querier that a Deleter uses.
type Querier interface {
	Enumerate(context.Context, tenant.ID, *traceql.Query, *search.Enumeration) (*search.Round, error)
}

// Options are the dependencies of a Deleter.
type Options struct {
	Store     backend.Store
	Manifests *manifest.Manifests
	Querier   Querier
	// Search, if not nil, finds out when the traces of a request took place; see deletion.Record.Extent.
	Search func(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	// Limits say which attributes name environments. They may be nil.
	Limits *limits.Source
	// Clock is the clock of Store. If it is nil, the Deleter has its own.
	Clock *storeclock.Clock
	// Owns reports whether this process matches a tenant's requests. nil means all tenants. It is safe if two
	// processes believe so for a while.
	Owns func(tenant.ID) bool
	// Propagation is how long other processes may use a manifest without a new tombstone.
	Propagation time.Duration
	// Also, if not nil, returns further traces that a query matches, from places that queriers do not search.
	Also func(ctx context.Context, id tenant.ID, query string, start, end uint64) ([]trace.ID, error)
	// Archived, if not nil, lists the traces of those places.
	Archived func(context.Context, tenant.ID) ([]trace.ID, error)
	// Previews describe, for a dry run, the places that other components keep.
	Previews []deletion.Preview
	// Retention, if not nil, returns the retention rules of a tenant, for the dry run of a redaction.
	Retention func(context.Context, tenant.ID) (*retention.Policy, error)
	// DeleteDocuments, if not nil, deletes the saved queries and the stored rules of a tenant, as soon as its
	// blocks are gone. It is called again after an error or a crash.
	DeleteDocuments func(context.Context, *deletion.Record) error
	// BeforeHide, if not nil, is called after the tombstone of a deletion by query was added, and before the
	// query is erased from the record. It is called again after an error or a crash.
	BeforeHide func(context.Context, *deletion.Record) error
	// Announce, if not nil, runs the step deletion.Hiding in every process, and returns what has failed.
	Announce   func(context.Context, *deletion.Record) (waitingFor []string)
	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Deleter matches the deletion requests of a process's tenants. It is safe for concurrent use.
type Deleter struct {
	cfg   deletion.Config
	o     Options
	wake  chan struct{}
	lanes map[lane]chan struct{}
	// roundTime is the interval between checkpoints. After turnTime, a query lets others of its lane go first.
	roundTime, turnTime time.Duration
	// recentTraces is how many traces of a deleted tenant's blocks its tombstone names.
	recentTraces int

	waiting  prometheus.Gauge
	traces   prometheus.Counter
	retries  prometheus.Counter
	outcomes *prometheus.CounterVec
	logLimit loglimit.Limiter

	mu      sync.Mutex
	due     map[tenant.ID]time.Time // when the tenant's requests are listed next
	running map[jobKey]context.CancelFunc
}

// lane is a class of requests. Long searches and dry runs never delay the requests of another class.
type lane struct{ byQuery, dryRun bool }

type jobKey struct {
	tenant tenant.ID
	id     ulid.ULID
}

// New returns a Deleter, which does nothing before Run.
func New(cfg deletion.Config, o Options) *Deleter {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Owns == nil {
		o.Owns = func(tenant.ID) bool { return true }
	}
	if o.Clock == nil {
		o.Clock = storeclock.New(o.Store, storeclock.Options{})
	}
	f := promauto.With(o.Registerer)
	d := &Deleter{cfg: cfg, o: o, wake: make(chan struct{}, 1), roundTime: 3 * time.Second, turnTime: 30 * time.Second, recentTraces: 1 << 20,
		lanes: map[lane]chan struct{}{}, due: map[tenant.ID]time.Time{}, running: map[jobKey]context.CancelFunc{},
		waiting:  f.NewGauge(prometheus.GaugeOpts{Name: "clew_querier_deletions_matching", Help: "Deletions and dry runs whose traces this querier is searching for."}),
		traces:   f.NewCounter(prometheus.CounterOpts{Name: "clew_querier_deletion_traces_total", Help: "Traces that deletions have matched and hidden."}),
		retries:  f.NewCounter(prometheus.CounterOpts{Name: "clew_querier_deletion_retries_total", Help: "Times that the matching of a deletion had to wait, because a block, an ingester or the store could not be read."}),
		outcomes: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_querier_deletions_total", Help: "Deletions whose matching has ended, by outcome: hidden, dry_run or failed."}, []string{"outcome"}),
	}
	for _, l := range []lane{{false, false}, {false, true}, {true, false}, {true, true}} {
		d.lanes[l] = make(chan struct{}, jobsPerLane)
	}
	for _, outcome := range []string{"hidden", "dry_run", "failed"} {
		d.outcomes.WithLabelValues(outcome)
	}
	return d
}

// Notify says that a tenant may have a new request. It does not block.
func (d *Deleter) Notify(id tenant.ID) {
	d.mu.Lock()
	d.due[id] = time.Time{}
	d.mu.Unlock()
	wait.Wake(d.wake)
}

// Run matches requests until ctx ends. While deletion is disabled it sends no request to the store unless it
// is notified.
func (d *Deleter) Run(ctx context.Context) {
	var jobs sync.WaitGroup
	defer jobs.Wait()
	if d.cfg.Enabled {
		jobs.Go(func() { d.scanRegularly(ctx) })
	}
	for {
		var tick <-chan time.Time
		if d.poll(ctx, &jobs) {
			tick = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-d.wake:
		case <-tick:
		}
	}
}

// poll starts and stops jobs. It reports whether any tenant has requests.
func (d *Deleter) poll(ctx context.Context, jobs *sync.WaitGroup) (busy bool) {
	var due []tenant.ID
	d.mu.Lock()
	for key, cancel := range d.running {
		if !d.o.Owns(key.tenant) {
			cancel()
		}
	}
	for id, at := range d.due {
		if !time.Now().Before(at) {
			due, d.due[id] = append(due, id), time.Now().Add(pollInterval)
		}
	}
	d.mu.Unlock()
	for _, id := range due {
		ids, err := d.unmatched(ctx, id)
		d.mu.Lock()
		if err == nil && len(ids) == 0 && !d.due[id].IsZero() { // zero: it was notified meanwhile
			delete(d.due, id)
		}
		for _, request := range ids {
			if key := (jobKey{id, request}); d.running[key] == nil && d.o.Owns(id) {
				d.start(ctx, key, jobs)
			}
		}
		d.mu.Unlock()
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.due) > 0 || len(d.running) > 0
}

// start runs a job in the background. The caller holds mu.
func (d *Deleter) start(ctx context.Context, key jobKey, jobs *sync.WaitGroup) {
	ctx, cancel := context.WithCancel(ctx)
	d.running[key] = cancel
	d.waiting.Inc()
	jobs.Go(func() {
		defer cancel()
		(&job{Deleter: d, jobKey: key, log: d.o.Logger.With("tenant", key.tenant, "deletion", key.id)}).run(ctx)
		d.waiting.Dec()
		d.mu.Lock()
		defer d.mu.Unlock()
		delete(d.running, key)
	})
}

const listTimeout = 30 * time.Second

func (d *Deleter) unmatched(ctx context.Context, id tenant.ID) ([]ulid.ULID, error) {
	listing, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	ids, err := deletion.Unmatched(listing, d.o.Store, id)
	if err == nil && !d.o.Owns(id) {
		// Rules and remote write accept a much older manifest than other queries. They must see the tombstone too.
		_, err = d.o.Manifests.Read(listing, id, 0)
	}
	if err != nil && ctx.Err() == nil && d.logLimit.Allow("list") {
		d.o.Logger.Warn("cannot list the deletion requests; retrying", "tenant", id, "err", err)
	}
	return ids, err
}

// scanRegularly finds the requests whose notification this process has missed, and deletes old dry runs. Only the
// first scan visits all tenants.
func (d *Deleter) scanRegularly(ctx context.Context) {
	for scan := d.scan; ; {
		pause := scanInterval
		if err := scan(ctx); err == nil {
			scan = d.scanRecent
		} else if pause = 2 * pollInterval; ctx.Err() == nil && d.logLimit.Allow("scan") {
			d.o.Logger.Warn("cannot look for unfinished deletions; retrying", "err", err)
		}
		if !wait.Sleep(ctx, pause) {
			return
		}
	}
}

func (d *Deleter) scan(ctx context.Context) error {
	tenants, err := d.o.Manifests.Tenants(ctx)
	for i := 0; i < len(tenants) && err == nil; i++ {
		_, err = d.scanTenant(ctx, tenants[i])
	}
	return err
}

// scanRecent scans the tenants that have marked requests, and removes the marks that are no longer needed.
func (d *Deleter) scanRecent(ctx context.Context) error {
	recent, err := deletion.Recent(ctx, d.o.Store)
	if err != nil {
		return err
	}
	for id, requests := range recent {
		// A mark must outlive its dry run, so the marks are chosen first.
		requests = slices.DeleteFunc(requests, func(r ulid.ULID) bool { return !d.isOld(ctx, r) })
		cleaned, err := d.scanTenant(ctx, id)
		for i := 0; cleaned && err == nil && i < len(requests); i++ {
			err = deletion.UnmarkRecent(ctx, d.o.Store, id, requests[i])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scanTenant schedules a tenant's unmatched requests. If there are none, its owner deletes the old dry runs,
// and cleaned is true.
func (d *Deleter) scanTenant(ctx context.Context, id tenant.ID) (cleaned bool, err error) {
	ids, err := deletion.Unmatched(ctx, d.o.Store, id)
	if len(ids) > 0 {
		d.Notify(id)
	} else if err == nil && d.o.Owns(id) {
		return true, deletion.DeleteDryRuns(ctx, d.o.Store, id, func(r ulid.ULID) bool { return d.isOld(ctx, r) })
	}
	return false, err
}

// isOld reports whether a request has outlived dryRunLifetime.
func (d *Deleter) isOld(ctx context.Context, request ulid.ULID) bool {
	return d.o.Clock.Passed(ctx, request.Timestamp(), dryRunLifetime)
}
