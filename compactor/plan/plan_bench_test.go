package plan

import (
	"testing"
	"time"
)

// BenchmarkPlan plans for a manifest of 100,000 blocks, both as it is after months of heavy traffic and as
// it is if nothing was ever merged.
func BenchmarkPlan(b *testing.B) {
	for name, level := range map[string]int{"merged": 2, "never merged": 0} {
		b.Run(name, func(b *testing.B) {
			w := newWorld(0)
			for n := range 100_000 {
				at := w.limits.Now.Add(-time.Duration(n) * 36 * time.Second)
				w.state.Blocks = append(w.state.Blocks, entry(w.id(), at, level, 4_000_000))
			}
			b.ReportAllocs()
			jobs := 0
			for b.Loop() {
				jobs = len(Merges(&w.state, w.limits))
			}
			b.ReportMetric(float64(jobs), "merges")
		})
	}
}
