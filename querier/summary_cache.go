package querier

import (
	"hash/maphash"
	"slices"
	"sync"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// summaryCache keeps summaries of traces that are spread over several blocks: to sum one
// up takes columns of each of them. Blocks never change, so a summary holds as long
// as the trace has the same fragments.
type summaryCache struct {
	seed maphash.Seed
	mu   sync.Mutex
	sums map[summaryKey]*storage.Summary // do not write
}

type summaryKey struct {
	tenant tenant.ID
	id     trace.ID
	where  uint64 // hash of the fragments
}

type blockFragment struct {
	block   ulid.ULID
	ordinal uint32
}

// maxSummaries bounds the memory: about 400 bytes each. When it is full, it is
// emptied.
const maxSummaries = 64 << 10

// summaryKey names a split trace; ok is false if it lies in what may still change.
func (p *plan) summaryKey(c *candidate) (k summaryKey, ok bool) {
	k = summaryKey{tenant: p.tenant, id: c.id}
	for _, f := range c.fragments() {
		s := &p.sources[f.source]
		if s.entry == nil {
			return k, false
		}
		// Fragments come in no certain order.
		k.where += maphash.Comparable(p.querier.summaries.seed, blockFragment{s.entry.ID, f.ordinal})
	}
	return k, true
}

func (m *summaryCache) get(k summaryKey) (s storage.Summary, ok bool) {
	m.mu.Lock()
	sum := m.sums[k]
	m.mu.Unlock()
	if sum == nil {
		return s, false
	}
	s = *sum
	s.Services = slices.Clone(sum.Services)
	return s, true
}

func (m *summaryCache) put(k summaryKey, s storage.Summary) {
	s.Services = slices.Clone(s.Services)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sums == nil || len(m.sums) >= memory.Fit(maxSummaries) {
		m.sums = map[summaryKey]*storage.Summary{}
	}
	m.sums[k] = &s
}
