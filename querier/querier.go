package querier

import (
	"cmp"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/idlecache"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// The sources of a Querier.
type (
	Recent = snapshot.Recent
	Blocks = snapshot.Blocks
)

// Options are what a Querier needs besides its sources. All may be left out.
type Options struct {
	Logger     *slog.Logger
	Registerer prometheus.Registerer
	Limits     *limits.Source       // of the tenants; nil: only those of Config apply
	Memory     *memory.Budget       // of all queries together; nil: no bound
	Compute    *storage.ComputePool // nil: each query may use all processors
	Idle       *idlecache.Evictor   // hears of all queries; nil: only a full cache evicts
	// Derived returns the rules by which a tenant's spans are read. Nil selects those of Limits. A context has no say.
	Derived func(tenant.ID) *derived.Rules
	// ProgressEvery is the interval between intermediate answers, by default half a second.
	ProgressEvery time.Duration
	// WithoutRules names rules of the planner that are turned off. Answers do not depend on it.
	WithoutRules []string
}

// Querier is safe for concurrent use.
type Querier struct {
	cfg   Config
	env   *snapshot.Env
	turns *memory.Turns // for lookups that must wait for memory
}

// indexCacheBytes is the size of the cache in addition to querier.counts_cache_bytes. Split traces,
// duplicates and their indexes must be cached even if partial aggregates are not.
const indexCacheBytes = 128 << 20

// New returns a Querier over blocks and live spans. cfg must be valid.
func New(cfg Config, recent Recent, blocks Blocks, o Options) *Querier {
	rules := plan.DefaultRules().Without(o.WithoutRules...)
	if cfg.CountsCacheBytes == 0 {
		rules = rules.Without(plan.CacheRule)
	}
	if o.Derived == nil {
		o.Derived = o.Limits.Derived
	}
	env := &snapshot.Env{
		Recent: recent, Blocks: blocks, Limits: o.Limits, Derived: o.Derived, Memory: o.Memory, Compute: o.Compute, Idle: o.Idle, Rules: rules,
		Cache:       cache.New(int64(cfg.CountsCacheBytes)+int64(memory.Fit(indexCacheBytes)), o.Registerer),
		Report:      snapshot.NewReporter(o.Logger, o.Registerer),
		Interactive: true,
		Concurrency: cfg.Concurrency, MaxReadBytes: cfg.MaxReadBytes, MaxMemoryBytes: cfg.MaxMemoryBytes,
		// A query with very many series must not evict what other queries need.
		MaxPartialBytes: int64(cfg.CountsCacheBytes) / 4,
		ProgressEvery:   cmp.Or(o.ProgressEvery, 500*time.Millisecond),
	}
	promauto.With(o.Registerer).NewGaugeFunc(prometheus.GaugeOpts{
		Name: "clew_querier_counts_cache_bytes",
		Help: "Memory for the partial aggregates of metrics queries (querier.counts_cache_bytes).",
	}, func() float64 {
		return float64(env.Cache.Bytes(exec.MetricsPartials, exec.ErrorPartials, rollup.Partials))
	})
	return &Querier{cfg, env, memory.NewTurns()}
}

// Results returns the cache of results, for Options.Idle.
func (q *Querier) Results() idlecache.Cache { return q.env.Cache }
