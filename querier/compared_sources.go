package querier

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
)

// comparedSources is countedSources for a compare() that counts single spans. It remembers blocks whose
// spans count at one point. An entry holds for the same copies, the same roots of split traces, and
// the same part of the block's time: a window that has moved counts the blocks at its ends.
type comparedSources struct {
	*countedSources
	roots *rootFinder
	anew  bool // nothing is recalled
}

// key returns what a block is remembered by, and from when on its spans count.
func (c *comparedSources) key(i int32) (key countsKey, from uint64, ok bool) {
	p := c.scan.plan
	s := &p.sources[i]
	from, to, ok := c.query.ComparedIn(s.boundsIn(c.query.Within()))
	if !ok || s.entry == nil || c.off.Load() {
		return key, 0, false
	}
	return countsKey{tenant: p.listOf(s.entry).tenant, partKey: partKey{s.entry.ID, s.outOfWindow}, query: sha256.Sum256(fmt.Appendf(nil, "%s\n%d %d", c.text, from, to))}, from, true
}

// others names what a block's contribution depends on in other sources.
func (c *comparedSources) others(i int32) (key string, ok bool) {
	key, ok = c.scan.copiesKey(i)
	roots, known := c.roots.keys[i]
	return key + string(roots[:]), ok && known
}

// apart implements sourceMemory. A fork costs more than a block that has fewer spans than the query
// has values.
func (c *comparedSources) apart(i int32) (*engine.Metrics, bool) {
	_, _, ok := c.key(i)
	return c.query, ok && c.scan.plan.sources[i].bounds.Spans >= c.query.ComparedValues()
}

// find implements sourceMemory.
func (c *comparedSources) find(i int32) *keptCounts {
	key, _, ok := c.key(i)
	if !ok || c.anew {
		return nil
	}
	return c.cache.get(key)
}

// recall implements sourceMemory.
func (c *comparedSources) recall(ctx context.Context, i int32, total *engine.Metrics) (*keptCounts, error) {
	s := &c.scan.plan.sources[i]
	_, from, ok := c.key(i)
	if !ok || s.failed {
		return nil, nil
	}
	e := c.find(i)
	if others, ok := c.others(i); e == nil || !ok || e.copies != others {
		c.cache.misses.Inc()
		return nil, nil
	}
	c.cache.hits.Inc()
	return e, c.scan.steps.run(ctx, c.recallStep(), c.scan.plan.name(s), func(ctx context.Context, step *traceql.PlanStep) error {
		step.Spans = e.spans
		c.scan.recall(i, c.scan.copied[i])
		return total.AddComparedSource(ctx, e.compared, from)
	})
}

// add implements sourceMemory.
func (c *comparedSources) add(ctx context.Context, i int32, own *scannedSource, apart, total *engine.Metrics, all bool) error {
	key, from, ok := c.key(i)
	if others, known := c.others(i); ok && known && all {
		e := &keptCounts{key: key, copies: others, compared: apart.ComparedSource(from)}
		if e.spans, e.traces = own.looked(); e.compared.Bytes() <= c.cache.largest() {
			c.cache.put(e)
		}
	}
	return total.Merge(ctx, apart)
}

// countCompared runs a compare() that counts single spans. m has counted nothing. If what was remembered
// does not do, another aggregation counts all again. It returns the one that has the answer.
func countCompared(ctx context.Context, counts *metricsAggregation, m *engine.Metrics, roots *engine.SplitRoots) (*metricsAggregation, error) {
	p := counts.plan
	run := func(a *metricsAggregation, anew bool) error {
		finder := &rootFinder{scan: a.scan, roots: roots, keys: map[int32][32]byte{}, charged: roots.MemoryUsed()}
		a.beforeWave = finder.find
		if c := rememberSources(p, a.scan, m); c != nil {
			m.KeepValues()
			a.memory = &comparedSources{c, finder, anew}
		}
		return a.run(ctx, m.Within())
	}
	read := p.completeness.SourcesRead
	if err := run(counts, false); err != nil || !counts.total.LacksValues() {
		return counts, err
	}
	p.completeness.SourcesRead = read // the sources are the same, and count once in the answer
	again := &metricsAggregation{plan: p, scan: newColumnScan(p, counts.scan.steps.wanted), unit: distinctSpans, total: m.Fork(), order: counts.order}
	again.scan.steps.list = counts.scan.steps.list
	return again, run(again, true)
}
