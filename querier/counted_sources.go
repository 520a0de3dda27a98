package querier

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// countedSources has a metrics query remember what blocks contribute, and take it from there the next
// time. Blocks never change, so a dashboard that is refreshed counts only what is new.
//
// What a block contributes depends on other sources too. An earlier block counts the spans that it has
// copies of; a query on whole traces leaves out those that others have too (split_counts.go). So an
// entry holds as long as these are the same (others).
type countedSources struct {
	scan  *columnScan
	query *engine.Metrics // has counted nothing
	cache *countsCache
	whole bool        // it counts whole traces
	text  string      // of the query, and who asks
	off   atomic.Bool // what sources contribute is too much to be kept

	mu     sync.Mutex
	keys   map[uint64][32]byte // by step
	paused []pausedSource
}

// newCountedSources returns nil if no series can be remembered of a query.
func newCountedSources(p *plan, scan *columnScan, m *engine.Metrics) *countedSources {
	if !m.HasSourceCounts() {
		return nil
	}
	return rememberSources(p, scan, m)
}

// rememberSources returns nil if nothing can be remembered of a query. That traces were deleted
// ends with the next merges, and is not worth a place in the key.
func rememberSources(p *plan, scan *columnScan, m *engine.Metrics) *countedSources {
	cache := p.querier.counts
	if cache == nil || len(p.list.Tombstones) > 0 {
		return nil
	}
	reader := "all"
	if p.reader != nil {
		reader = "namespaces " + p.reader.String()
	}
	c := &countedSources{scan: scan, query: m, cache: cache, whole: !m.PerSpan(), keys: map[uint64][32]byte{},
		text: fmt.Sprintf("%s\n%t %d/%d\n%s", m.SourceKey(), m.PerSpan(), p.shard.N, max(p.shard.Of, 1), reader)}
	if cache.get(c.tooMuch()) != nil {
		return nil
	}
	return c
}

// tooMuch is the key of the note that what blocks contribute to the query is too much to be kept.
func (c *countedSources) tooMuch() countsKey {
	return countsKey{query: c.queryKey(c.query.Steps().Step)}
}

func (c *countedSources) queryKey(step uint64) [32]byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	k, ok := c.keys[step]
	if !ok {
		k = sha256.Sum256(binary.BigEndian.AppendUint64([]byte(c.text), step))
		c.keys[step] = k
	}
	return k
}

// apart implements sourceMemory.
func (c *countedSources) apart(i int32) (*engine.Metrics, bool) {
	s := &c.scan.plan.sources[i]
	if c.off.Load() || s.entry == nil {
		return nil, false
	}
	return c.query.OfSource(s.boundsIn(c.query.Within()), c.cache.largest()), true
}

func (c *countedSources) key(i int32, apart *engine.Metrics) countsKey {
	s := &c.scan.plan.sources[i]
	key := countsKey{tenant: c.scan.plan.listOf(s.entry).tenant, partKey: partKey{s.entry.ID, s.outOfWindow}, query: c.queryKey(apart.SourceStep())}
	if apart.SourceStep() == 0 { // no points tell which of its spans were counted
		key.piece.depends = maphash.Comparable(digestSeed, startsOf(s.boundsIn(c.query.Within())))
	}
	return key
}

// find implements sourceMemory.
func (c *countedSources) find(i int32) *keptCounts {
	apart, ok := c.apart(i)
	if !ok {
		return nil
	}
	if e := c.cache.get(c.key(i, apart)); e != nil && e.counts.Cover(apart) {
		return e
	}
	return nil
}

// recall implements sourceMemory. It is known what the source has copies of.
func (c *countedSources) recall(ctx context.Context, i int32, total *engine.Metrics) (*keptCounts, error) {
	s := &c.scan.plan.sources[i]
	if s.entry == nil || s.failed {
		return nil, nil
	}
	e := c.find(i)
	if copies, ok := c.others(i); e == nil || !ok || e.copies != copies {
		if known, err := c.fromMinutes(ctx, i, total); known != nil || err != nil {
			return known, err
		}
		c.cache.misses.Inc()
		return nil, nil
	}
	c.cache.hits.Inc()
	c.notePaused(i, e, true)
	return e, c.scan.steps.run(ctx, c.recallStep(), c.scan.plan.name(s), func(ctx context.Context, step *traceql.PlanStep) error {
		step.Spans = e.spans
		copied := c.scan.copied[i]
		if c.whole { // which has no batches for what traces have beside copies
			copied = nil
		}
		return total.AddSourceCounts(ctx, e.counts, c.scan.recall(i, copied))
	})
}

// recallStep is what a plan calls it that a source is recalled.
func (c *countedSources) recallStep() string {
	if c.scan.steps.hideBytes {
		return "count" // that somebody has asked before is not for everybody
	}
	return "count from memory"
}

// add implements sourceMemory.
func (c *countedSources) add(ctx context.Context, i int32, own *scannedSource, apart, total *engine.Metrics, all bool) error {
	e := &keptCounts{key: c.key(i, apart), counts: apart.SourceCounts(own.batches), candidates: slices.Clone(own.candidates)}
	own.candidates = nil
	e.spans, e.traces = own.looked()
	copies, kept := c.others(i)
	if kept = kept && all && int64(candidateBytes*len(e.candidates)) <= c.cache.largest(); kept {
		e.copies = copies
		c.cache.put(e)
	}
	c.notePaused(i, e, kept)
	return total.AddSourceCounts(ctx, e.counts, func(n int) storage.Batch { return own.batches[n] })
}

// giveUp implements sourceMemory. The next query does not try it again.
func (c *countedSources) giveUp() {
	c.off.Store(true)
	c.cache.put(&keptCounts{key: c.tooMuch()})
}

// others names what a block's contribution depends on in other sources. ok is false if that is not sure.
func (c *countedSources) others(i int32) (key string, ok bool) {
	if c.whole {
		p := c.scan.plan
		return fmt.Sprintf("%x %x %x", p.split.mask, p.splitDigest(i), c.scan.copiedDigest(i)), true
	}
	return c.scan.copiesKey(i)
}

// copiesKey names the spans of a block that do not count there, as earlier sources have them too. ok
// is false if some of those failed, as the spans may count after all.
func (scan *columnScan) copiesKey(i int32) (key string, ok bool) {
	list := slices.Clone(scan.copied[i])
	slices.SortFunc(list, func(a, b copiedFrom) int { return a.earlier.Compare(b.earlier.Key) })
	var b strings.Builder
	for _, from := range list {
		if scan.plan.sources[from.earlier.source].failed || from.earlier.live() {
			return "", false
		}
		k := from.earlier.Key
		fmt.Fprintf(&b, "%x %t %d\n", k.Block, k.OutOfWindow, from.copies.Len())
	}
	return b.String(), true
}
