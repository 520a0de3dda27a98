package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestExemplarSearchIsBounded has a block of 12 row groups. A rare service has its only span in the
// third, and another in the last. The search ends after the first row group unless a series has no
// exemplar, and never goes past the eighth. A refresh reads nothing.
func TestExemplarSearchIsBounded(t *testing.T) {
	const groups, rows = 12, 8 << 10
	spans, blocks := make([]*oSpan, groups*rows), newMemoryBlocks(nil)
	for k := range spans {
		at := base/60e9*60e9 + uint64(1+k%100)*1e9
		spans[k] = &oSpan{trace: [16]byte{0: 1, 1: byte(k >> 16), 2: byte(k >> 8), 3: byte(k)}, id: [8]byte{7: 1}, service: "usual", start: at, end: at}
	}
	spans[2*rows+5].service, spans[len(spans)-1].service = "early", "late"
	blocks.writeGroups(t, rand.New(rand.NewPCG(1, 0)), setOf(t, encode(t, spans)), rows, 0)
	scan, last := newUncached(sets(nil), blocks), int64(0)
	for _, c := range []struct {
		service   string
		exemplars bool
	}{{"usual", true}, {"early", true}, {"late", false}} {
		req := inMinutes(t, `{ resource.service.name = "usual" || resource.service.name = "`+c.service+`" } | rate() by (resource.service.name)`, 0, 100)
		q := newQuerier(sets(nil), blocks)
		var first, again, all block.Usage
		want, err := scan.QueryMetrics(block.WithUsage(t.Context(), &all), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		for _, u := range []*block.Usage{&first, &again} {
			got, err := q.QueryMetrics(block.WithUsage(t.Context(), u), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			if diff := traceqltest.DiffMetrics(got, want); diff != "" {
				t.Errorf("%s: %s", c.service, diff)
			}
			if has := len(got.Series[0].Exemplars) > 0; has != c.exemplars {
				t.Errorf("%s has exemplars: %t", c.service, has)
			}
		}
		if n := first.Gets.Load(); n <= last || n >= all.Gets.Load() || again.Gets.Load() > 0 {
			t.Errorf("%s: %d reads, then %d; the query before made %d and a scan %d", c.service, n, again.Gets.Load(), last, all.Gets.Load())
		}
		last = first.Gets.Load()
	}
}

// TestExemplarsLeaveCountsCached has a block whose counts fit into the cache, but not with the exemplars of eight
// row groups. Each has other services.
func TestExemplarsLeaveCountsCached(t *testing.T) {
	const groups, rows, minutes = 9, 8 << 10, 32
	start := base / 60e9 * 60e9
	spans, blocks := make([]*oSpan, groups*rows), newMemoryBlocks(nil)
	for k := range spans {
		at := start + uint64(k%minutes)*60e9 + 1
		spans[k] = &oSpan{trace: [16]byte{0: 1, 1: byte(k >> 16), 2: byte(k >> 8), 3: byte(k)}, id: [8]byte{7: 1}, service: fmt.Sprint("service-", k/128), start: at, end: at}
	}
	blocks.writeGroups(t, rand.New(rand.NewPCG(1, 0)), setOf(t, encode(t, spans)), rows, 0)
	cfg := querier.DefaultConfig()
	cfg.CountsCacheBytes = 6 << 20
	q := querier.New(cfg, sets(nil), blocks, querier.Options{})
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | rate() by (resource.service.name)`), Start: start + 60e9, End: start + minutes*60e9, Step: 60e9, Exemplars: 100}
	var first, again block.Usage
	for _, u := range []*block.Usage{&first, &again} {
		got, err := q.QueryMetrics(block.WithUsage(t.Context(), u), tenant.Single, req)
		if err != nil || len(got.Series) != len(spans)/128 {
			t.Fatalf("%v, %+v", err, got)
		}
	}
	if first.Gets.Load() == 0 || again.Gets.Load() > 0 {
		t.Errorf("%d reads, and %d for the refresh", first.Gets.Load(), again.Gets.Load())
	}
}
