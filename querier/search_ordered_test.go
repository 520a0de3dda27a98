package querier_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestOrderOfManyTraces pages through more traces than fit in a query's memory. The longest traces and
// those with the most errors are split over two blocks, and look unremarkable in each.
func TestOrderOfManyTraces(t *testing.T) {
	const blocks, each, split = 3, 5000, 7
	rng, stored := rand.New(rand.NewPCG(testseed.New(t), 0)), newMemoryBlocks(nil)
	type known struct {
		id               trace.ID
		start, end, errs uint64
	}
	all := map[trace.ID]*known{}
	for n := range blocks {
		var spans []*oSpan
		for i := range each {
			s := &oSpan{trace: [16]byte{byte(i >> 8), byte(i), byte(n), 15: 1}, id: [8]byte{7: byte(n + 1)}, service: "a", name: "get",
				start: base + uint64(n*1e9+rng.IntN(1e6)), status: 2 * rng.IntN(2)}
			if s.end = s.start + uint64(rng.IntN(300)); i < split {
				s.trace[2] = byte(min(n, 1))
			}
			k := all[s.trace]
			if k == nil {
				k = &known{id: s.trace, start: s.start}
				all[s.trace] = k
			}
			k.end, k.errs, spans = s.end, k.errs+uint64(s.status/2), append(spans, s)
		}
		stored.writeGroups(t, rng, setOf(t, encode(t, spans)), 0, 0)
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 512 << 10 // for 4,096 traces
	q := querier.New(cfg, sets{}, stored, querier.Options{})
	for order, key := range map[string]func(*known) uint64{
		"duration desc": func(k *known) uint64 { return k.end - k.start },
		"duration asc":  func(k *known) uint64 { return k.end - k.start },
		"errors desc":   func(k *known) uint64 { return k.errs },
	} {
		req := &traceql.SearchRequest{Query: parse(t, "{ } | order by "+order), Limit: 5}
		var keys []traceql.Key
		for _, k := range all {
			keys = append(keys, traceql.Key{By: key(k), Start: k.start, ID: k.id})
		}
		slices.SortFunc(keys, func(a, b traceql.Key) int { return req.Query.Pipeline.Order().Compare(&a, &b) })
		var got, want []trace.ID
		for range 3 {
			a, err := q.SearchTraceQL(t.Context(), tenant.Single, req)
			if err != nil || !a.Complete() || a.Next == nil {
				t.Fatal(order, err, a)
			}
			for i := range a.Traces {
				got, want = append(got, a.Traces[i].ID), append(want, keys[len(want)].ID)
			}
			req.After = a.Next
		}
		if len(got) != 15 || !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\ngot  %v\nwant %v", order, got, want)
		}
	}
}
