package compactor

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/compactor/expire"
	"github.com/clewtrace/clew/compactor/index/compare"
	"github.com/clewtrace/clew/compactor/index/summaries"
	"github.com/clewtrace/clew/compactor/index/traces"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/merge"
	"github.com/clewtrace/clew/compactor/policy"
	"github.com/clewtrace/clew/compactor/purge"
	"github.com/clewtrace/clew/compactor/rewrite"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/compactor/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/tenant"
)

// The types with which other packages configure a compactor.
type (
	Config       = job.Config
	Options      = job.Options
	PurgeOptions = job.PurgeOptions
	Disk         = job.Disk
	Model        = job.Model
)

// DefaultConfig returns the default configuration.
func DefaultConfig() Config { return job.DefaultConfig() }

// Compactor maintains the blocks of all tenants of a store. Several compactors may share a store: if two
// merge the same blocks, the manifest refuses the second commit.
type Compactor struct {
	env      *job.Env
	progress *rewrite.Progress
	upgrades merge.UpgradeRate
	disk     *expire.Disk
	lanes    lanes

	// When discover last searched for new tenants, and the error of that search.
	lastDiscovery time.Time
	undiscovered  error

	mu      sync.Mutex
	tenants map[tenant.ID]*tenantJobs
}

// tenantJobs are the jobs of one tenant. Each owns its state.
type tenantJobs struct {
	*job.Tenant
	policy     *policy.Keeper
	rewriter   *rewrite.Rewriter
	merger     *merge.Merger
	thinner    *thin.Thinner
	sweeper    *sweep.Sweeper
	expirer    *expire.Expirer
	traces     *traces.Index
	duplicates *compare.Index
	summaries  *summaries.Keeper
	checker    *purge.Checker
	purger     *purge.Purger

	merging  bool      // another merge may follow the last one at once; Env.Working guards it
	chosenAt time.Time // when longestUnswept last returned the tenant
}

// New returns a compactor for the manifests of a store. It does nothing until Run is called. On a local
// store, call New before anything is written: the compactor treats older objects that are in no manifest
// as leftovers of a crash.
func New(manifests *manifest.Manifests, store backend.Store, cfg Config, o Options) (*Compactor, error) {
	env, err := job.NewEnv(manifests, store, cfg, o)
	if err != nil {
		return nil, err
	}
	for _, v := range cfg.IgnoredLimits() {
		env.Logger.Warn("a size limit is ignored", "key", "compactor."+v.Key, "problem", v.Problem)
	}
	c := &Compactor{env: env, progress: rewrite.NewProgress(env), tenants: map[tenant.ID]*tenantJobs{}}
	c.disk = expire.NewDisk(env, c.progress)
	c.lanes = c.newLanes()
	c.registerGauges()
	return c, nil
}

// Run works until ctx is done, and returns when all background work has stopped.
func (c *Compactor) Run(ctx context.Context) {
	var wg sync.WaitGroup
	for _, l := range c.lanes.all {
		wg.Go(func() { l.run(ctx) })
	}
	wg.Wait()
}

// ManifestChanged tells the compactor that another process has changed a tenant's manifest, or is about to.
func (c *Compactor) ManifestChanged(id tenant.ID) { c.tenant(id).Notify() }

// AwaitMerge is a deletion.Place. It waits for the merges that may still write or hold the deleted data.
func (c *Compactor) AwaitMerge(ctx context.Context, id tenant.ID, r *deletion.Record) (done bool, waitingFor string, err error) {
	return c.tenant(id).rewriter.AwaitMerge(ctx, r)
}

// LongestRetention returns the longest retention of spans that is configured, or was last set. 0 means forever.
func (c *Compactor) LongestRetention(ctx context.Context) (time.Duration, error) {
	set, err := c.env.LastSet(ctx)
	return job.OrZero(max(set.Longest(), retention.OrForever(c.env.Config.LongestRetention()))), err
}

// tenant returns the jobs of a tenant.
func (c *Compactor) tenant(id tenant.ID) *tenantJobs {
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.tenants[id]; t != nil {
		return t
	}
	t := &tenantJobs{Tenant: job.NewTenant(c.env, id)}
	t.policy = policy.New(t.Tenant)
	t.traces = traces.New(t.Tenant)
	t.rewriter = rewrite.New(t.Tenant, c.progress)
	t.merger = merge.New(t.rewriter, &c.upgrades)
	t.thinner = thin.New(t.rewriter, t.policy, t.traces)
	t.sweeper = sweep.New(t.policy)
	t.expirer = expire.New(t.policy, t.sweeper)
	t.duplicates = compare.New(t.traces)
	t.summaries = summaries.New(t.policy, t.traces)
	t.checker = purge.NewChecker(t.rewriter, t.policy)
	t.purger = purge.New(purge.Jobs{Checker: t.checker, Sweeper: t.sweeper, Traces: t.traces, Duplicates: t.duplicates, Summaries: t.summaries,
		WakeMerges: c.lanes.merge.wake})
	c.tenants[id] = t
	return t
}

// seenTenants returns the tenants that have any state.
func (c *Compactor) seenTenants() []*tenantJobs {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.tenants))
}
