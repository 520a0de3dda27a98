// Package ruler evaluates the rules and objectives of tenants, and hands their alerts to package notify.
// Frontends run it.
//
//	files, stored rules ─► rulefile.Set ─► worker of the tenant's frontend ─► state ─► store ─► API of any frontend
//	                            │                                               └───► notify.Feed
//	                            └► recorded series, computed when PromQL reads them
//
// The ruler uses Prometheus's PromQL engine and templates, but not its packages rules and notifier, which import
// the client libraries of all cloud providers.
//
// docs/rules.md describes the behaviour.
//
// # Invariants
//
//   - One frontend evaluates a tenant's rules. The ring chooses that frontend (internal/cluster/duty), and the other frontends
//     answer the API from the stored state.
//   - Alerts are sent after the state is saved with a conditional write. If two frontends both believe that they own a
//     tenant, one write fails, and that frontend has sent nothing new.
//   - Alertmanagers have no queue. Each request has all firing and recently resolved alerts, so nothing piles up during
//     an outage.
//   - A message to a receiver is claimed before it is sent. The claim is a conditional write to the tenant's outbox, so
//     the next owner continues with the same queue.
//   - An alert keeps its ID at a handover, because the ID has only fields that are saved.
//   - An exported rule behaves like the stored rule. The ruler turns each rule from the UI into the text of a rule
//     file, and parses that text (frontend/ruler/stored).
//   - An alert sees a span that arrives within late.Bound of its start. The evaluations that have missed it are repeated
//     beside the regular ones (late.go).
//   - A rule keeps its spans when a new pattern of the tenant renames their operation (renames.go).
//   - A stored rule on a name of an earlier release gets the present name once (migrate.go). A rule in a file on such a
//     name is not reported as healthy (former_names.go), nor is any rule whose calls a release has renamed (silence.go).
//   - An SLO's window may be longer than the retention. The counts are stored in a ledger, and stay when their spans
//     expire (frontend/ruler/objective).
//   - A deletion also reaches alerts. A deletion does not say which label values it removes, so the ruler evaluates all
//     rules again and drops the alerts that it no longer finds.
//
// # When something fails
//
//   - The evaluating frontend dies: another frontend continues from the stored state. One range query computes the
//     recorded samples that remote write has missed.
//   - A frontend dies while it sends a message: another frontend takes the claim over after 45 seconds.
//   - The store is down: Alertmanagers still get the alerts, because Alertmanager deduplicates equal alerts.
//   - The state has lost a firing alert: receivers are told after 2 minutes that the alert is resolved.
//   - A clock is wrong: for shifts by at most two minutes or one interval, because the active time is summed from one
//     evaluation to the next.
//   - The notification of a changed rule is lost: frontends find the change within ruler.stored.poll_interval.
package ruler

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/internal/fairqueue"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Querier runs queries over the spans of a tenant.
//
// If it is an instrumentation.Querier too, rules get a warning when they cannot see failures.
type Querier interface {
	rollups.Source
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
}

// Options are the dependencies of a Ruler.
type Options struct {
	Querier Querier
	PromQL  promeval.Config
	Events  promeval.Events // for PromQL; may be nil
	Memory  *memory.Budget  // for PromQL; may be nil
	Limits  *limits.Source  // may be nil
	// Store must be the store of the duty.Runner that is passed to Run.
	Store backend.Store
	// Clock is the clock of Store. If it is nil, the Ruler has its own.
	Clock *storeclock.Clock
	// Origin returns "" for a key of the configuration that is not set. If it is nil, a key is set unless it has its default.
	Origin func(key string) string
	// Retention returns for how long a tenant keeps all of its spans, or 0 for ever. It may be nil.
	Retention func(tenant.ID) time.Duration
	// RetentionDelay is how long a lower bound of the history waits.
	RetentionDelay time.Duration
	Multitenancy   bool
	// MaxMetricsRange is querier.max_metrics_range, for tenants without their own limit; 0: none.
	MaxMetricsRange time.Duration
	// JaegerUI is set if the links of alerts open Jaeger's UI instead of Clew's.
	JaegerUI bool
	// Record, if not nil, gets the samples of recording rules and objectives, and reports whether the tenant
	// has remote write targets. It must not wait for them.
	Record func(context.Context, tenant.ID, duty.Recorded) bool
	// Notifier gets the alerts. If it is nil, they are not sent.
	Notifier *notify.Notifier
	// Notify, if not nil, makes the other frontends call Changed.
	Notify func(tenant.ID)
	// InEnvironment returns a context that restricts the queries of Querier, and of the querier of WebAPI, to the
	// environment of an alerting rule. If it is nil, such rules fail.
	// The empty name lifts the restriction.
	InEnvironment func(ctx context.Context, name string) (context.Context, error)
	// StoreProblem returns why this process cannot use Store for stored rules. Users see that error. It may be nil if
	// there is a Store.
	StoreProblem func() error
	// MayMigrate reports whether every process can use migrated rules. If it is nil, they can.
	MayMigrate func() bool

	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Ruler is safe for concurrent use.
type Ruler struct {
	cfg      Config
	o        Options
	m        metrics
	own      *evaluator // for rules; client queries use another one
	turns    *fairqueue.Queue
	logLimit loglimit.Limiter
	rules    atomic.Pointer[map[tenant.ID]*tenantRules]

	// rules is merged from these two sources; see update.
	sourcesMu sync.Mutex
	fromFiles map[tenant.ID]*tenantRules
	fromStore map[tenant.ID]storedVersion

	index       *stored.Index
	storedLocks [64]chan struct{} // see withStored
	notice      chan struct{}     // signals that noticed has changed

	mu      sync.Mutex
	workers map[tenant.ID]*worker
	states  map[tenant.ID]*loaded
	orphans map[tenant.ID]time.Time // when findOrphans found them
	noticed map[tenant.ID]bool      // see Changed
	// deletions has the IDs of the deletions that Purge waits for. The value is true for that of a whole tenant.
	deletions map[tenant.ID]map[string]bool
}

// New reads the rule files, and returns all errors in them. cfg must be valid.
func New(cfg Config, o Options) (*Ruler, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Clock == nil {
		o.Clock = storeclock.New(o.Store, storeclock.Options{})
	}
	if o.MayMigrate == nil {
		o.MayMigrate = func() bool { return true }
	}
	if o.Notifier == nil {
		o.Notifier, _ = notify.New(notify.Options{}) // only a file can be invalid
	}
	r := &Ruler{cfg: cfg, o: o, m: newMetrics(o.Registerer), workers: map[tenant.ID]*worker{}, states: map[tenant.ID]*loaded{}, orphans: map[tenant.ID]time.Time{},
		turns: fairqueue.New(func() int { return cfg.Concurrency }, func(string) int { return 0 })}
	r.fromStore, r.index, r.noticed, r.notice = map[tenant.ID]storedVersion{}, stored.NewIndex(o.Store), map[tenant.ID]bool{}, make(chan struct{}, 1)
	r.deletions = map[tenant.ID]map[string]bool{}
	for i := range r.storedLocks {
		r.storedLocks[i] = make(chan struct{}, 1)
	}
	r.own = r.newEvaluator(o.Querier)
	read, err := cfg.read(o.Multitenancy)
	if err != nil {
		return nil, err
	}
	rules, err := cfg.parse(read, nil)
	if err != nil {
		return nil, err
	}
	r.rules.Store(&map[tenant.ID]*tenantRules{})
	r.useFiles(rules)
	return r, nil
}

// Run follows the files and the stored rules, and evaluates the rules of the tenants that this process owns, until ctx ends.
func (r *Ruler) Run(ctx context.Context, duties *duty.Runner) {
	if r.cfg.Path != "" && !r.o.Notifier.Configured() {
		r.o.Logger.Info("alerts are not sent to any Alertmanager or receiver: ruler.alertmanager.urls and ruler.receivers_file are empty")
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.follow(ctx) })
	if r.usesStore() {
		wg.Go(func() { r.followStored(ctx) })
	}
	if r.usesStore() && r.o.Multitenancy {
		wg.Go(func() { r.readAllStored(ctx, duties) })
	}
	if r.o.Record != nil || r.cfg.ReceiversFile != "" {
		wg.Go(func() { r.findOrphans(ctx, duties) })
	}
	duties.Run(ctx, duty.Duty{Name: dutyName, Work: r.work, Tenants: r.tenants})
}
