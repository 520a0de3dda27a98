package segments

import (
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/trace"
)

// BenchmarkCosts measures the CPU time for each entry that integration/atscale charges for a task. Run it with
// -benchtime 1x.
func BenchmarkCosts(b *testing.B) {
	const traces = 2_000_000
	for b.Loop() {
		l, ids := newLab(b, 0), make([]trace.ID, traces+traces/newShare)
		for i := range ids {
			ids[i] = traceOf(i)
		}
		l.add(ids[:traces], nil)
		began := blocktest.CPUSeconds(b)
		l.settle()
		b.ReportMetric((blocktest.CPUSeconds(b)-began)*1e9/float64(l.sorted), "sort-ns/entry")
		l.add(ids[traces:], nil)
		began = blocktest.CPUSeconds(b)
		l.settle()
		b.ReportMetric((blocktest.CPUSeconds(b)-began)*1e9/traces, "scan-ns/entry")
	}
}
