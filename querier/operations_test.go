package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestNamesLookback spreads four days of operations over blocks with random boundaries. By default all must be listed,
// and with a lookback of three days exactly theirs.
func TestNamesLookback(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	const hours = 96
	for range 20 {
		blocks := newMemoryBlocks(nil)
		var own []*oSpan
		for n := range hours {
			s := &oSpan{trace: [16]byte{0: byte(rng.IntN(256)), 15: byte(n + 1)}, id: [8]byte{7: 1}, service: "a", name: fmt.Sprint("op-", n), scope: "lib",
				start: base - uint64(hours-n)*uint64(time.Hour)}
			s.end = s.start + 1
			if own = append(own, s); n == hours-1 || rng.IntN(20) == 0 {
				blocks.write(t, rng, setOf(t, encode(t, own)))
				own = nil
			}
		}
		cfg := querier.DefaultConfig()
		got, _, err := querier.New(cfg, sets(nil), blocks, querier.Options{}).Operations(t.Context(), tenant.Single, "a")
		if err != nil || len(got) != hours {
			t.Fatalf("%d operations by default, want %d: %v", len(got), hours, err)
		}
		cfg.NamesLookback = 72 * time.Hour
		got, c, err := querier.New(cfg, sets(nil), blocks, querier.Options{}).Operations(t.Context(), tenant.Single, "a")
		if err != nil || !c.Complete() {
			t.Fatal(err, c)
		}
		seen := map[string]bool{}
		for _, o := range got {
			seen[o.Name] = true
		}
		if len(got) != 73 || !seen[fmt.Sprint("op-", hours-1)] || !seen[fmt.Sprint("op-", hours-73)] {
			t.Fatalf("%d operations, want those of the last 72 hours: %v", len(got), got)
		}
	}
}

// TestServicesOfAllBlocks has a service in each of ten weeks. The second list comes from the cache.
func TestServicesOfAllBlocks(t *testing.T) {
	blocks, rng := newMemoryBlocks(nil), rand.New(rand.NewPCG(1, 0))
	var want []string
	for week := range uint64(10) {
		start := base - week*uint64(7*24*time.Hour)
		want = append(want, fmt.Sprint("job-", week))
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{{trace: [16]byte{byte(week + 1)}, id: [8]byte{1}, service: want[week], start: start, end: start}})))
	}
	q := newQuerier(sets(nil), blocks)
	for range 2 {
		if got, c, err := q.Services(t.Context(), tenant.Single); err != nil || !c.Complete() || !slices.Equal(got, want) {
			t.Errorf("%v, want %v: %v, %+v", got, want, err, c)
		}
	}
}

// TestCoverageOfTagNames asks for names without a filter while a live source lies outside the range.
// Clients show sources read of sources planned as progress.
func TestCoverageOfTagNames(t *testing.T) {
	live := setOf(t, encode(t, []*oSpan{{trace: [16]byte{9}, id: [8]byte{1}, start: base + 1e12, end: base + 1e12}}))
	a, err := newQuerier(sets{live}, hourlyBlocks(t, 1)).TagNames(t.Context(), tenant.Single, &traceql.TagNamesRequest{Start: base, End: base + 1})
	if err != nil || a.SourcesPlanned != 2 || a.SourcesRead != 2 || a.Oldest != 0 || a.Newest != 0 {
		t.Errorf("%v, %+v; want 2 sources of 2, and no time range", err, a)
	}
}
