package exec

import (
	"context"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/cache"
)

// metricsPartials caches what each block contributes to a TraceQL metrics query, so that a
// refreshed dashboard counts only new spans. An entry has points of absolute time, and serves any
// window whose points it covers.
type metricsPartials struct {
	set    *view.Set
	job    *Job[*metrics.Aggregator]
	search *exemplarSearch
	query  cache.Digest // without the step
	gaveUp atomic.Bool
}

// metricsPartial is an entry of the cache.
type metricsPartial struct {
	counts *metrics.Partial
	seen   Seen
}

// MetricsPartials is the kind of the cache's entries for TraceQL metrics.
const MetricsPartials = "traceql_partials"

var (
	cachedMetrics = cache.Kind[metricsPartial]{Name: MetricsPartials, Size: func(p metricsPartial) int64 {
		return p.counts.Bytes() + split.TraceBytes*int64(cap(p.seen.Split))
	}}
	// cachedTooLarge marks the queries whose partial aggregates are too large, so that the next
	// refresh does not try again.
	cachedTooLarge = cache.Kind[bool]{Name: "traceql_too_large", Size: func(bool) int64 { return 0 }}
)

// newMetricsPartials returns nil if the partial aggregates of the query are known to be too large.
func newMetricsPartials(j *Job[*metrics.Aggregator], search *exemplarSearch) *metricsPartials {
	p := &metricsPartials{set: j.Set, job: j, search: search, query: cache.With(cache.With(j.Set.Digest(), j.Empty.PartialKey()), j.Unit)}
	if tooLarge, _ := cachedTooLarge.Get(p.set.Cache, p.queryKey()); tooLarge {
		return nil
	}
	return p
}

func (p *metricsPartials) queryKey() cache.Key { return p.keyWith(cache.Digest{}) }

func (p *metricsPartials) keyWith(inputs cache.Digest) cache.Key {
	return p.key(p.job.Empty.Steps().Step, inputs)
}

func (p *metricsPartials) key(step uint64, inputs cache.Digest) cache.Key {
	return cache.Key{Tenant: p.set.Tenant, Query: cache.With(p.query, step), Inputs: inputs}
}

// keyOf returns the key of a view. empty is what Begin returned for it.
func (p *metricsPartials) keyOf(v view.View, empty *metrics.Aggregator) cache.Key {
	inputs, _ := v.Digest()
	if w := p.job.weightOf(v); w > 1 { // with other steps, the same query may use rollups instead
		inputs = cache.With(inputs, w)
	}
	if p.search.skips(v.Source) {
		inputs = cache.With(inputs, "without exemplars")
	}
	if empty.PartialStep() == 0 { // the entry has no points that say which of the spans were counted
		inputs = cache.With(inputs, snapshot.StartsOf(p.set.Sources[v.Source].BoundsIn(p.job.Empty.Within())))
	}
	return p.key(empty.PartialStep(), inputs)
}

// Begin implements Partials.
func (p *metricsPartials) Begin(v view.View) (*metrics.Aggregator, bool) {
	if _, immutable := v.Digest(); !immutable || p.gaveUp.Load() {
		return nil, false
	}
	return p.job.Empty.ForSource(p.set.Sources[v.Source].BoundsIn(p.job.Empty.Within()), p.set.MaxPartialBytes), true
}

// Lookup implements Partials.
func (p *metricsPartials) Lookup(v view.View) *Partial[*metrics.Aggregator] {
	empty, ok := p.Begin(v)
	if !ok {
		return nil
	}
	e, ok := cachedMetrics.Get(p.set.Cache, p.keyOf(v, empty))
	if !ok || !e.counts.Covers(empty) {
		p.set.Report.PartialMisses.Inc()
		return nil
	}
	p.set.Report.PartialHits.Inc()
	return e.partial(v)
}

// Finish implements Partials.
func (p *metricsPartials) Finish(v view.View, a *metrics.Aggregator, seen Seen) *Partial[*metrics.Aggregator] {
	key := p.keyOf(v, a)
	e := metricsPartial{a.Partial(v.NumberOf), seen}
	cachedMetrics.Put(p.set.Cache, key, e)
	return e.partial(v)
}

func (e metricsPartial) partial(v view.View) *Partial[*metrics.Aggregator] {
	return &Partial[*metrics.Aggregator]{e.seen, func(ctx context.Context, to *metrics.Aggregator) error {
		return to.AddPartial(ctx, e.counts, v.Lazy())
	}}
}

// GiveUp implements Partials.
func (p *metricsPartials) GiveUp() bool {
	p.gaveUp.Store(true)
	cachedTooLarge.Put(p.set.Cache, p.queryKey(), true)
	return true
}
