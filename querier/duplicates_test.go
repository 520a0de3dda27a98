package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// place is live columns or a block, and the spans that were pushed there.
type place struct {
	set   *columns.Set
	block *manifest.Entry // nil: it is live
	spans map[*oSpan]bool
}

// placement holds spans in several places, some of them duplicated.
type placement struct {
	t      *testing.T
	rng    *rand.Rand
	spans  []*oSpan
	places []*place
	blocks *memoryBlocks
	query  string // the last one
}

// push sends new or repeated spans to one or two places.
func (p *placement) push() {
	chunk := make([]*oSpan, 1+p.rng.IntN(20))
	for i := range chunk {
		chunk[i] = p.spans[p.rng.IntN(len(p.spans))]
	}
	b := encode(p.t, chunk)
	for range 1 + p.rng.IntN(2) {
		live := slices.DeleteFunc(slices.Clone(p.places), func(o *place) bool { return o.block != nil })
		var to *place
		if len(live) == 0 || p.rng.IntN(6) == 0 {
			to = &place{set: columns.New("set", columns.DefaultOptions()), spans: map[*oSpan]bool{}}
			p.places = append(p.places, to)
		} else {
			to = live[p.rng.IntN(len(live))]
		}
		if _, err := to.set.Append(b, base); err != nil {
			p.t.Fatal(err)
		}
		for _, s := range chunk {
			to.spans[s] = true
		}
	}
}

// step flushes a place as a block, or lets it expire.
func (p *placement) step() {
	if len(p.places) == 0 {
		return
	}
	i := p.rng.IntN(len(p.places))
	switch o := p.places[i]; {
	case o.block == nil:
		o.block = p.blocks.write(p.t, p.rng, o.set)
	case p.rng.IntN(2) == 0:
		p.blocks.replace([]*manifest.Entry{o.block})
		p.places = slices.Delete(p.places, i, i+1)
	}
}

func (p *placement) live() (out sets) {
	for _, o := range p.places {
		if o.block == nil {
			out = append(out, o.set)
		}
	}
	return out
}

// count returns the number of spans with a name, leaving out the copies that exist only in an unreadable place. A span
// has the name of the copy that ends last among those that have one.
func (p *placement) count(name string, without *place) (n int) {
	named := map[string]*oSpan{}
	for _, s := range p.spans {
		key := fmt.Sprint(s.trace, s.id, s.service, s.start)
		exists := slices.ContainsFunc(p.places, func(o *place) bool { return o != without && o.spans[s] })
		if exists && s.name != "" && (named[key] == nil || s.end > named[key].end) {
			named[key] = s
		}
	}
	for _, s := range named {
		if s.name == name {
			n++
		}
	}
	return n
}

// ask counts the spans with a name, with a query on single spans or on whole traces.
func (p *placement) ask(q *querier.Querier, name string) (n int, complete bool) {
	p.t.Helper()
	p.query = `{ name = "` + name + `"` + pick(p.rng, "", " && trace:duration >= 0s") + ` } | count_over_time()`
	m, err := q.QueryMetrics(p.t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(p.t, p.query),
		Start: base - 1, End: base + uint64(time.Hour), Instant: true})
	if err != nil {
		p.t.Fatal(err)
	}
	if len(m.Series) > 0 {
		n = int(m.Series[0].Points[0].Value)
	}
	return n, m.Complete()
}

// TestDuplicates pushes spans several times to places that grow, are flushed and expire. It counts them
// after each step with the same querier, whose cache holds earlier comparisons. Each span must count once
// for as long as it exists anywhere, also when a block fails during a read. Every other round has differing copies.
func TestDuplicates(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 2, 12) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		p := &placement{t: t, rng: rng, blocks: newMemoryBlocks(newCache(t, rng))}
		for n := range 60 {
			at := base + uint64(rng.IntN(8))*1e9
			s := &oSpan{trace: [16]byte{1, 15: byte(rng.IntN(12))}, id: [8]byte{7: byte(1 + n/2)}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), start: at, end: at + 1e6 + uint64(n)}
			if rng.IntN(3) == 0 && n > 0 { // a copy, or another span with the same ID and start
				o := p.spans[n-1]
				s.trace, s.id, s.start, s.end = o.trace, o.id, o.start, o.start+1e6+uint64(n)
				s.name = pick(rng, "get", "put", "")
			}
			if round%2 == 0 {
				s.service = fmt.Sprint("service-", n)
			}
			p.spans = append(p.spans, s)
		}
		recent := &changingSets{}
		q := newQuerier(recent, p.blocks)
		for range 40 {
			for range rng.IntN(4) {
				p.push()
			}
			if rng.IntN(3) == 0 {
				p.step()
			}
			recent.sets = p.live()
			name := pick(rng, "get", "put")
			if got, complete := p.ask(q, name); got != p.count(name, nil) || !complete {
				t.Fatalf("round %d: %s: %d spans, complete: %v; want %d", round, p.query, got, complete, p.count(name, nil))
			}
			p.failWhileRead(q, name, round%2 == 1)
		}
	}
}

// failWhileRead makes a block fail after some reads. Spans that also exist elsewhere must still count.
func (p *placement) failWhileRead(q *querier.Querier, name string, hasCopies bool) {
	p.t.Helper()
	i := slices.IndexFunc(p.places, func(o *place) bool { return o.block != nil })
	if i < 0 {
		return
	}
	o := p.blocks.objects(p.places[i].block.ID)
	var reads atomic.Int64 // includes prefetches
	reads.Store(int64(p.rng.IntN(12)))
	o.read = func() {
		if reads.Add(-1) < 0 {
			o.fail.Store(true)
		}
	}
	got, complete := p.ask(q, name)
	o.read = nil
	o.fail.Store(false)
	least, most := p.count(name, p.places[i]), p.count(name, nil)
	// A copy that ends earlier takes the place of one that cannot be read, so the count may also rise.
	if (got < least || got > most) && !hasCopies || complete && got != most {
		p.t.Fatalf("%s: %d spans, complete: %v; want %d to %d while a block fails", p.query, got, complete, least, most)
	}
}

// changingSets is a Recent whose sets come and go.
type changingSets struct{ sets }

func (c *changingSets) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	return c.sets.Recent(ctx, id, version)
}

// TestDuplicatesCost compares what a second query reads from two blocks with the same spans and from two
// blocks with different spans. Only the result cache is warm.
func TestDuplicatesCost(t *testing.T) {
	const each = 4000
	read := func(query string, copied bool) int64 {
		rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
		for n := range 2 {
			var spans []*oSpan
			for i := range each {
				s := &oSpan{trace: [16]byte{1: byte(i >> 10), 2: byte(i >> 2), 3: byte(n)}, id: [8]byte{7: byte(1 + i%4)}, service: "a", name: pick(rng, "get", "put"), start: base + uint64(i), end: base + uint64(2*i)}
				if copied {
					s.trace[3], s.name = 0, "get"
				}
				if i%4 > 0 {
					s.parent = [8]byte{7: byte(i % 4)}
				}
				spans = append(spans, s)
			}
			blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 0, 0)
		}
		q, bytes := newQuerier(sets(nil), blocks), int64(0)
		for range 2 {
			cache, err := block.NewCache(64<<20, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer cache.Close()
			blocks.cache = cache
			m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query), Start: base - 1, End: base + uint64(time.Hour), Instant: true})
			if err != nil || !m.Complete() {
				t.Fatal(m, err)
			}
			bytes = m.Bytes
		}
		return bytes
	}
	for _, query := range []string{`{ } | count_over_time()`, `{ name = "get" } | count_over_time() by (resource.service.name)`, `{ } >> { name = "get" } | count_over_time()`} {
		if with, without := read(query, true), read(query, false); float64(with) > 1.2*float64(without) {
			t.Errorf("%s reads %d bytes of spans that were pushed twice, and %d of others", query, with, without)
		}
	}
}

// TestDuplicatesInShards counts spans that are in two blocks, first shard by shard and then unsharded,
// with the same querier.
func TestDuplicatesInShards(t *testing.T) {
	const count = 200
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	spans := make([]*oSpan, count)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{0: byte(i), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", start: base + uint64(i), end: base + uint64(i)}
	}
	for range 2 {
		blocks.write(t, rng, setOf(t, encode(t, spans)))
	}
	q := newQuerier(sets(nil), blocks)
	ask := func(shard storage.Shard) int {
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time()`), Start: base - 1, End: base + 1e9, Instant: true, Shard: shard})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		return int(m.Series[0].Points[0].Value)
	}
	if a, b, all := ask(storage.Shard{N: 0, Of: 2}), ask(storage.Shard{N: 1, Of: 2}), ask(storage.Shard{}); a+b != count || all != count {
		t.Errorf("%d and %d spans in shards, %d in all; want %d", a, b, all, count)
	}
}
