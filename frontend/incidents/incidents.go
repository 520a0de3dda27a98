// Package incidents says what is broken, keeps that in the store, and hands its alerts to package notify. Frontends run it.
//
//	counts ─► conditions ─► findings ─► incidents ─► alerts
//	                           ▲
//	                         traces
//
// There is one word for each thing:
//
//   - A condition is one signal of one set of calls, from when counts open it until they end it. A minor one is a change in
//     any calls. A paging one is lasting harm at an entry. The packages below conditions have the rules for both.
//   - A finding is what one detection says of some conditions that belong together: their blame, their impact and their words.
//     Package findings makes it with the help of traces, and keeps no state. The API returns it under that name.
//   - An incident is those conditions over their whole life. It has an ID and an alert, and its words are those of its latest
//     finding. machine.go says when it begins, grows, returns, splits, merges and ends. Read that first.
//
// The other files, by their job:
//
//	a round         worker.go detect.go together.go ranges.go observation.go idle.go health.go stall.go downtime.go
//	the machine     machine.go assign.go faults.go revise.go spells.go paging.go id.go limit.go places.go
//	the history     state.go incident.go coverage.go lacks.go retention.go erase.go reduce.go upgrade.go
//	alerts          alerts.go notify.go labels.go owners.go review.go timeline.go
//	readers         read.go list.go count.go team.go suspects.go
//
// The history has what was found, and which spans were examined. Readers run the same detection and the same machine for
// what it does not cover. Each round derives the alert that an incident should have. The ID and the labels of an alert are
// saved before anything is sent, so whichever process owns the tenant sends the same alert. A higher severity needs other
// labels, and so a successor. docs/findings.md describes the behaviour.
//
// The detection runs once for each view of the environments: census.go counts where services run, layout.go and
// links.go find what has moved and what calls across, view.go and joined.go give each view its spans, and across.go
// keeps one finding for each fault. temporary.go tells previews apart.
//
// # Environments
//
//   - A service that is new in an environment, and has taken over calls from another, is judged by the spans of both
//     for 2 to 3 hours, and its open incident continues. If both keep their calls for 10 minutes, they are judged
//     apart. Calls never move into an environment that is listed as temporary from one that is not.
//   - An environment has ended if all its services are silent for 5 minutes, and stopped within 10. Services that stop
//     one after another share an incident for those 10 minutes. In production, one whose callers fail gets its own.
//   - The spans without an environment form one that is never temporary. A renamed environment keeps its age.
//   - A view includes the services elsewhere that it calls, or that make a fifth of a service's calls. Replicas in two
//     environments count as one if the traces of a fault reach both.
//
// # Incident history
//
// An hour is a gap if it has gained many spans since it was examined. With multitenancy, incidents are recorded from a
// minute after a tenant's first block is stored, and less often while it sends no spans. If a round runs out of time,
// an incident keeps the cause that it had, and one without a cause is read up to three more times after its end.
package incidents

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// Config says how often findings are computed in the background. All frontends need the same.
type Config struct {
	// Interval is how often incidents are computed for tenants that have notifications
	// (limits.findings.notify).
	Interval time.Duration `yaml:"interval" min:"1s" max:"5m"`
	// HistoryInterval is how often they are computed for tenants that only keep them.
	HistoryInterval time.Duration `yaml:"history_interval" min:"1s" max:"30m"`
	// ResolveAfter is how long a problem must be over before its incident is resolved. If it returns within this
	// time, it is the same incident.
	ResolveAfter time.Duration `yaml:"resolve_after" min:"0s" max:"1h"`
	// Timeout limits one computation of a tenant's incidents. What it has found by then is kept.
	Timeout time.Duration `yaml:"timeout" min:"1s" max:"5m"`
	// Concurrency is for how many tenants with notifications a process computes incidents at the same time. One
	// more computation may run for the other tenants.
	Concurrency int `yaml:"concurrency" min:"1" max:"64"`
	// MaxBytes limits the stored incidents of a tenant. Above it, ended ones are removed, the least severe and
	// oldest first. One takes about 2 KiB.
	MaxBytes setting.Bytes `yaml:"max_bytes" min:"64KiB" max:"4MiB"`

	backlog time.Duration
}

// SetBacklog says how much time the spans cover that were stored before this process started. Unless it is 0, the
// first round starts at once and examines them.
func (c *Config) SetBacklog(d time.Duration) { c.backlog = d }

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{Interval: time.Minute, HistoryInterval: 5 * time.Minute, ResolveAfter: 5 * time.Minute, Timeout: time.Minute, Concurrency: 2, MaxBytes: 4 << 20}
}

// Options are the dependencies of a Keeper.
type Options struct {
	// Querier must obey frontend.WithEnvironment, and should be exempt from the query limits of tenants.
	Querier frontend.Counter
	// Store must be the store of the duty.Runner that is passed to Run.
	Store backend.Store
	// Clock is the clock of Store. If it is nil, the Keeper has its own.
	Clock *storeclock.Clock
	// RetentionIsSet says that limits.findings.retention is set, even if to its default. RetentionDelay is how long a
	// shorter retention waits.
	RetentionIsSet bool
	RetentionDelay time.Duration
	// Tombstones returns the tombstones of the newest version of a tenant's manifest.
	Tombstones func(context.Context, tenant.ID) ([]Tombstone, error)
	Limits     func(tenant.ID) *limits.Limits
	// Traffic returns the rules for the roles of a tenant's spans. If it is nil, they are the defaults.
	Traffic      func(tenant.ID) traffic.Rules
	Multitenancy bool
	// MaxMetricsRange is querier.max_metrics_range, for tenants without their own limit. 0 means no limit.
	MaxMetricsRange time.Duration
	// QueryOffset delays the computation so that spans have time to arrive.
	QueryOffset time.Duration

	// Notifier gets the alerts.
	Notifier       *notify.Notifier
	ExternalLabels map[string]string
	// Link returns the URL at which a person can see an incident.
	Link func(id tenant.ID, incident string) string

	Logger     *slog.Logger          // may be nil
	Registerer prometheus.Registerer // may be nil
}

// Incident is a problem over its whole life. Times are milliseconds since the Unix epoch.
type Incident struct {
	// ID is new for a problem that returns after it was resolved.
	ID string `json:"id"`
	// Tenant is set in the answer to a multi-tenant query.
	Tenant tenant.ID `json:"tenant,omitempty"`
	// Since and Until limit the problem. Until is 0 until the incident is resolved.
	Since int64 `json:"since"`
	Until int64 `json:"until,omitempty"`
	// Returned is when the problem last came back after a pause. It is only set in answers.
	Returned int64 `json:"returned,omitempty"`
	// Opened is when Clew noticed the problem, and Seen is when it computed Finding.
	Opened int64 `json:"opened"`
	Seen   int64 `json:"seen"`
	// Notified is when its alert was opened, if it has one, and AlertEnd when that was resolved. A successor of a
	// higher severity counts as the same alert.
	Notified int64 `json:"notified,omitempty"`
	AlertEnd int64 `json:"alertEnd,omitempty"`
	// SentTo has the receivers that have accepted one of its alerts. Namespace-restricted users do not get it.
	SentTo []string `json:"sentTo,omitempty"`
	// Events are in the order in which Clew noticed them. Namespace-restricted users get none of receivers or mutes.
	Events []Event `json:"events,omitempty"`
	// Firing is set while its alert fires, and Delivery then says how far that has come, if the user may know. They are
	// only set in answers.
	Firing   bool             `json:"firing,omitempty"`
	Delivery *notify.Delivery `json:"delivery,omitempty"`
	// Outcome is set if the incident or its alert has ended without a recovery.
	Outcome Outcome `json:"outcome,omitempty"`
	// Next is the ID of the incident in which the problem continues, if this one ended because it became worse.
	// Previous is the same link from the other side.
	Next     string `json:"next,omitempty"`
	Previous string `json:"previous,omitempty"`
	// Review is only set in answers.
	Review *Review `json:"review,omitempty"`
	// Finding is the latest form of the incident, unless that was less severe than an earlier form.
	Finding *findings.Finding `json:"finding"`
	// Sidecars has the service for each name under which a sidecar of its services reports.
	Sidecars map[string]string `json:"sidecars,omitempty"`
	// Owner has the labels that limits.findings.label_attributes copies from the blamed service. It is only set in answers.
	Owner map[string]string `json:"owner,omitempty"`
	// Reduced is set if Finding lacks its details, and says why. The size of a stored incident is limited to 16 KiB.
	Reduced Reason `json:"reduced,omitempty"`
	// Retracted is set if the calls that were missing have arrived since. Only its ID then selects the incident.
	Retracted bool `json:"retracted,omitempty"`
	// OnDemand is set if the incident is not stored, and was detected for this answer.
	OnDemand bool `json:"onDemand,omitempty"`
	// CostlyCount is set if the incident was selected by its ID, and goes on among so many spans that a count takes seconds.
	CostlyCount bool `json:"costlyCount,omitempty"`
}

// Reason says why an incident lacks its details.
type Reason string

// The reasons.
const (
	Deleted    Reason = "deletion"   // spans of its time were deleted, and it was not found in those that remain
	Restricted Reason = "namespaces" // it involves namespaces that the user may not see
	TooLarge   Reason = "size"
)

// tracesBytes holds the sampled traces of a few incidents.
const tracesBytes = 32 << 20

// Keeper is safe for concurrent use.
type Keeper struct {
	cfg Config
	o   Options
	// find is findWithinRange, and judge findings.Judge, except in tests.
	find  finder
	judge judge
	// shared has the recent results of detections on demand, by newestKey and incidentKey. running has a channel by
	// newestKey for those that have not ended.
	shared, running sync.Map
	// traces keeps what the rounds have sampled, because the next round of an incident samples much the same.
	traces *cache.Cache
	// Tenants with notifications have their own turns, so that they never wait for the others.
	urgentTurns, otherTurns chan struct{}
	// listTurns bounds the memory of readers, which hold a whole state only while they have a turn.
	listTurns chan struct{}

	// stalls has the time of the last finished round for each tenant of this process whose next one is overdue.
	stalls sync.Map
	// started is when this process could first have run a round.
	started time.Time

	evaluations, posts, limited *prometheus.CounterVec
	open                        prometheus.Gauge
	stalled                     *prometheus.GaugeVec
}

// New returns a Keeper, which computes nothing before Run. cfg must be valid.
func New(cfg Config, o Options) *Keeper {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Traffic == nil {
		o.Traffic = func(tenant.ID) traffic.Rules { return traffic.Rules{} }
	}
	if o.Clock == nil {
		o.Clock = storeclock.New(o.Store, storeclock.Options{})
	}
	f := promauto.With(o.Registerer)
	k := &Keeper{
		cfg: cfg, o: o, urgentTurns: make(chan struct{}, cfg.Concurrency), otherTurns: make(chan struct{}, 1), listTurns: make(chan struct{}, 4),
		evaluations: f.NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_findings_evaluations_total", Help: "Times that the incidents of a tenant were computed and stored in the background, by outcome: ok or failed."}, []string{"outcome"}),
		posts:       f.NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_findings_notifications_total", Help: "Attempts to send the incidents of a tenant to an Alertmanager, by outcome: ok or failed."}, []string{"outcome"}),
		open:        f.NewGauge(prometheus.GaugeOpts{Name: "clew_frontend_findings_open_incidents", Help: "Unresolved incidents of the tenants that this process owns, except for idle tenants without notifications."}),
		limited:     f.NewCounterVec(prometheus.CounterOpts{Name: "clew_frontend_findings_limited_total", Help: "Times that the incidents of a tenant were computed and a limit on incidents was reached, by limit: open_incidents, findings, environments or bytes."}, []string{"limit"}),
		stalled:     f.NewGaugeVec(prometheus.GaugeOpts{Name: "clew_frontend_findings_stalled_tenants", Help: "Tenants of this process whose incidents have not been computed and stored for some minutes, by whether their notifications are on or off."}, []string{"notifications"}),
		started:     time.Now(),
	}
	k.traces = cache.New(int64(memory.Fit(tracesBytes)), nil)
	k.find = k.findWithinRange
	k.judge = findings.Judge
	for limit := range limitEffects {
		k.limited.WithLabelValues(limit)
	}
	k.stalled.WithLabelValues("on")
	k.stalled.WithLabelValues("off")
	for _, outcome := range []string{"ok", "failed"} {
		k.evaluations.WithLabelValues(outcome)
		k.posts.WithLabelValues(outcome)
	}
	return k
}

func outcomeOf(err error) string {
	if err != nil {
		return "failed"
	}
	return "ok"
}

// Run follows the findings of the tenants that this process owns, until ctx ends.
func (k *Keeper) Run(ctx context.Context, duties *duty.Runner) {
	// Without notifications nothing is urgent, and a process that has just started has other work.
	if !k.o.Notifier.Configured() && k.cfg.backlog == 0 && !wait.Sleep(ctx, k.cfg.HistoryInterval) {
		return
	}
	tenants := duties.AllTenants
	if !k.o.Multitenancy {
		tenants = func(context.Context) ([]tenant.ID, error) { return []tenant.ID{tenant.Single}, nil }
	}
	duties.Run(ctx, duty.Duty{Name: dutyName, Work: k.work, Tenants: tenants, MayIdle: true})
}

// take waits for a turn. The caller must receive from turns when it is done.
func take(ctx context.Context, turns chan<- struct{}) error {
	select {
	case turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
