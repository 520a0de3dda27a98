package querier

import (
	"math/rand/v2"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage/tenant"
)

// countsCache remembers what parts of blocks contribute to metrics queries, within a budget of
// bytes. A nil *countsCache remembers nothing. It is safe for concurrent use.
type countsCache struct {
	most         int64
	hits, misses prometheus.Counter
	held         prometheus.Gauge

	growing [16]sync.Mutex // by source: queries at the same time count what is new once

	mu      sync.Mutex
	entries map[countsKey]*keptCounts
	list    []*keptCounts // the same
	bytes   int64
	clock   uint64
}

// countsKey names a part of a block, and a query as far as it matters there.
type countsKey struct {
	tenant tenant.ID
	partKey
	query [32]byte
	piece piece // of minutes, in place of the part
}

// keptCounts is what a part of a block contributes. It does not change while it is in use.
type keptCounts struct {
	key           countsKey
	copies        string // of other blocks that do not count here, see countedSources.others
	counts        *engine.SourceCounts
	candidates    []candidate            // split traces that may matter, which counts leave out
	compared      *engine.ComparedSource // in place of counts, see comparedSources
	packed        minutes.Packed         // or of a piece
	grown         []grownTo              // the steps of packed, for live columns
	links         *minutes.Links         // or those of a block
	spans, traces int64                  // that were looked at

	bytes int64 // when it was used last
	used  uint64
	at    int // in the list
}

// keptCountsBytes is what an entry takes without its counts.
const keptCountsBytes = 400

// candidateBytes is the size of a candidate.
const candidateBytes = 56

func newCountsCache(most int64, r prometheus.Registerer) *countsCache {
	f := promauto.With(r)
	requests := f.NewCounterVec(prometheus.CounterOpts{
		Name: "clew_querier_counts_cache_requests_total",
		Help: "Parts of blocks that metrics queries had to count, by result: hit if what they contribute was remembered, else miss.",
	}, []string{"result"})
	c := &countsCache{most: most, entries: map[countsKey]*keptCounts{}, hits: requests.WithLabelValues("hit"), misses: requests.WithLabelValues("miss"),
		held: f.NewGauge(prometheus.GaugeOpts{Name: "clew_querier_counts_cache_bytes", Help: "Memory for what blocks contribute to metrics queries (querier.counts_cache_bytes)."})}
	if most == 0 {
		return nil
	}
	return c
}

// largest is how much one entry may take, so that a query with very many series does not drive out
// what others need.
func (c *countsCache) largest() int64 { return c.most / 4 }

func (c *countsCache) get(k countsKey) *keptCounts {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[k]
	if e != nil {
		c.clock++
		e.used = c.clock
		c.resize(e)
		c.makeRoom(e)
	}
	return e
}

func (c *countsCache) put(e *keptCounts) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if old := c.entries[e.key]; old != nil {
		c.remove(old)
	}
	c.clock++
	e.used, e.at = c.clock, len(c.list)
	c.entries[e.key], c.list = e, append(c.list, e)
	c.resize(e)
	c.makeRoom(e)
}

func (c *countsCache) forget(k countsKey) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[k]; e != nil {
		c.remove(e)
	}
}

// resize counts what an entry takes now: it grows as its exemplars are read.
func (c *countsCache) resize(e *keptCounts) {
	n := int64(keptCountsBytes + len(e.copies) + cap(e.packed) + candidateBytes*cap(e.candidates))
	if e.counts != nil {
		n += e.counts.Bytes()
	}
	if e.compared != nil {
		n += e.compared.Bytes()
	}
	if e.links != nil {
		n += e.links.Bytes()
	}
	c.bytes += n - e.bytes
	e.bytes = n
	c.held.Set(float64(c.bytes))
}

// makeRoom forgets entries, but not the one that is needed now. Of two that it comes upon it takes
// the one that was not used for longer: if the least recently used one went each time, queries that
// go through more than there is room for would never find anything.
func (c *countsCache) makeRoom(needed *keptCounts) {
	for c.bytes > c.most && len(c.list) > 1 {
		a, b := c.list[rand.IntN(len(c.list))], c.list[rand.IntN(len(c.list))]
		if a == needed || b != needed && b.used < a.used {
			a = b
		}
		if a != needed {
			c.remove(a)
		}
	}
}

func (c *countsCache) remove(e *keptCounts) {
	last := len(c.list) - 1
	c.list[last].at, c.list[e.at] = e.at, c.list[last]
	c.list[last] = nil
	c.list = c.list[:last]
	delete(c.entries, e.key)
	c.bytes -= e.bytes
	c.held.Set(float64(c.bytes))
}
