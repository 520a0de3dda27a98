package rollups

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// A total gets its points in any order, and may outgrow its list.
func TestTotalOfOverlappingParts(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	for _, steps := range []Minute{1, 2, 30, 3 * maxListed} {
		r := &Request{From: 100, To: 100 + steps, Step: 1, By: ByService, Durations: true}
		inRange := func(m Minute) (Minute, bool) { return m, m >= r.From && m < r.To }
		total, want := NewTotal(r), map[Minute]float64{}
		for range 100 {
			part, first := NewTable(r.View()), r.From-20+Minute(rng.IntN(int(steps)+20))
			for range 40 {
				m := first + Minute(rng.IntN(40))
				client := []int64{noDuration, 5, 1e9}[m%3]
				part.row(Key{Service: "web"}).count(call{start: uint64(m) * nanosPerMinute, duration: 5, client: client})
				if _, ok := inRange(m); ok {
					want[m]++
				}
			}
			total.AddMoved(part.Pack(), inRange)
		}
		got, last := map[Minute]float64{}, Minute(0)
		for _, p := range total.Series()[0].Points {
			if p.Minute <= last || p.Durations.Count() != p.Calls {
				t.Fatalf("%d steps: %+v follows minute %d", steps, p, last)
			}
			got[p.Minute], last = p.Calls, p.Minute
		}
		if !maps.Equal(got, want) {
			t.Errorf("%d steps:\ngot  %v\nwant %v", steps, got, want)
		}
	}
}

func TestTotalCountsOutgrownSlabs(t *testing.T) {
	total := NewTotal(&Request{From: 100, To: 101, Step: 1, By: ByService, Durations: true})
	r := total.row(Key{Service: "web"})
	sum := r.point(100)
	empty := total.Bytes()
	for b := range Bucket(3 * maxReserved) {
		r.add(&Point{Minute: 100, Calls: 1, Durations: Histogram{Counts: []BucketCount{{b, 1}}}})
		want := int64(cap(sum.Durations.Counts)) * bucketBytes
		if b > 0 {
			want += bucketBytes
		}
		if got := total.Bytes() - empty; got != want {
			t.Fatalf("%d buckets count as %d bytes, want %d", b+1, got, want)
		}
	}
}
