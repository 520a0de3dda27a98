//go:build unix

package write

import (
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
)

// BenchmarkStudySQL measures the bytes and the CPU time of the chunks that only SQL engines read.
func BenchmarkStudySQL(b *testing.B) {
	for _, name := range blocktest.Studied {
		b.Run(name, func(b *testing.B) {
			set := blocktest.TrafficOf(b, name).Set(b)
			opts := new(Options).WithDefaults()
			var bytes, cpu float64
			for b.Loop() {
				l := newSetLayout(set, &opts.Promotion)
				w, err := NewWriter(blocktest.Nowhere{}, &opts, &l.Layout)
				if err != nil {
					b.Fatal(err)
				}
				for c := (gatherer{l: l, order: set.Order(), opts: &opts}); c.next(); {
					if _, err := w.chunks.rowGroup(b.Context(), &l.Layout, &c.group); err != nil {
						b.Fatal(err)
					}
					size, began := w.data.Size, blocktest.CPUSeconds(b)
					if err := w.sql.rowGroup(b.Context(), &l.Layout, &c.group); err != nil {
						b.Fatal(err)
					}
					bytes, cpu = bytes+float64(w.data.Size-size), cpu+blocktest.CPUSeconds(b)-began
				}
			}
			spans := float64(b.N * len(set.Order().Rows))
			b.ReportMetric(bytes/spans, "B/span")
			b.ReportMetric(cpu/spans*1e6, "cpu-s/Mspan")
			b.ReportMetric(0, "ns/op")
		})
	}
}
