package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestLookupCost looks up traces in many blocks on object storage with cold caches. A block costs at most
// two requests. A block without the trace costs one request of at most 100 kB, unless its bloom filter
// gives a false positive. Most blocks have normal and out-of-window traces in the same ID range, and some
// have thousands of processes.
func TestLookupCost(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	shared := trace.ID{0: 0x80}
	blocks := newMemoryBlocks(nil)
	has := map[int]bool{}
	for n := range effort.Size(t, 20, 60) {
		var own []*oSpan
		traces := 200
		if n%10 == 0 {
			traces = 2500
		}
		for k := range traces {
			s := &oSpan{trace: [16]byte{0: byte(rng.IntN(256)), 1: byte(n), 2: byte(k), 3: byte(k >> 8), 15: 1}, id: [8]byte{byte(n), byte(k), 1},
				service: "a", name: "get", scope: "lib", start: base, end: base + 1}
			if k < 4 { // so that every block's ID range covers the IDs that are looked up
				s.trace[0] = byte(k % 2 * 255)
			}
			if k == 4 && n%3 == 0 {
				s.trace, has[n] = shared, true
			}
			if n%4 > 0 && (k/2%2 == 0 || rng.IntN(8) == 0) {
				s.start, s.end = 1, 2
			}
			if n%10 == 0 {
				s.resource = []oAttr{{"process", fmt.Sprintf("%016x%016x%016x", rng.Uint64(), rng.Uint64(), rng.Uint64())}}
			}
			own = append(own, s)
		}
		e := blocks.write(t, rng, setOf(t, encode(t, own)))
		blocks.objects(e.ID).local = false
	}
	q, list := newQuerier(sets(nil), blocks), blocks.list()
	ids := []trace.ID{shared, {0: 0x80, 15: 2}}
	for n := range list {
		if wrong, ok := mistaken(t, rng, blocks, list[n]); ok && len(ids) < 30 {
			ids = append(ids, wrong)
		}
	}
	twice := 0
	for _, id := range ids {
		for _, e := range list {
			blocks.objects(e.ID).gets.Store(0)
			blocks.objects(e.ID).bytes.Store(0)
		}
		found, c, err := q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{})
		if err != nil || !c.Complete() || c.SourcesRead != len(list) {
			t.Fatalf("%+v, %v", c, err)
		}
		if want := id == shared; (found != nil) != want || want && len(found.Spans) != len(has) {
			t.Errorf("trace %s: %v", id, found)
		}
		for n, e := range list {
			o := blocks.objects(e.ID)
			gets, read, may := o.gets.Load(), o.bytes.Load(), mayHold(t, blocks, e, id)
			if gets > 2 || !may && (gets > 1 || read > 100_000) {
				t.Errorf("trace %s, block %d, which may have it: %t: %d reads of %d bytes", id, n, may, gets, read)
			}
			if may && (!has[n] || id != shared) {
				twice++
			}
		}
	}
	if twice < 10 {
		t.Errorf("filters were wrong %d times", twice)
	}
}

// mayHold checks the bloom filters of a block.
func mayHold(t *testing.T, blocks *memoryBlocks, e *manifest.Entry, id trace.ID) bool {
	t.Helper()
	for n := range e.Blooms {
		b := blocks.objects(e.ID).data[block.BloomObject(n)].Bytes()
		h, err := block.ParseBloomHeader(b)
		if err != nil {
			t.Fatal(err)
		}
		if h.MayHold(b, &id, false) || e.Blooms[n].OutOfWindow && h.MayHold(b, &id, true) {
			return true
		}
	}
	return false
}

// mistaken returns an unused trace ID that is a false positive of a block's bloom filter.
func mistaken(t *testing.T, rng *rand.Rand, blocks *memoryBlocks, e *manifest.Entry) (id trace.ID, ok bool) {
	t.Helper()
	for range 20_000 {
		id = trace.ID(slices.Concat([]byte{1 + byte(rng.IntN(254)), 255}, make([]byte, 14)))
		for i := 4; i < len(id); i++ {
			id[i] = byte(rng.Uint32())
		}
		if mayHold(t, blocks, e, id) {
			return id, true
		}
	}
	return id, false
}
