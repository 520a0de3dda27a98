package page

import (
	"math/rand/v2"
	"testing"
)

// BenchmarkDecodeDelta decodes a page of durations.
func BenchmarkDecodeDelta(b *testing.B) {
	r, values := rand.New(rand.NewPCG(1, 2)), make([]uint64, 8000)
	for i := range values {
		values[i] = r.Uint64N(1 << (16 + r.IntN(12)))
	}
	body, out := AppendDelta(nil, values), make([]int64, len(values))
	for b.Loop() {
		if !DecodeDelta(out, body) {
			b.Fatal("the page does not decode")
		}
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*len(values)), "ns/value")
}
