//go:build unix

package block

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/write"
)

// BenchmarkStudyWrite times ordering and writing, without a disk.
func BenchmarkStudyWrite(b *testing.B) {
	for _, name := range blocktest.Studied {
		b.Run(name, func(b *testing.B) { studyWrite(b, name) })
	}
}

func studyWrite(b *testing.B, name string) {
	tr := blocktest.TrafficOf(b, name)
	opts := formattest.TestOptions()
	var order, writeCPU float64
	var m *meta.Meta
	for b.Loop() {
		for i := range 5 {
			s := tr.Set(b)
			t0 := blocktest.CPUSeconds(b)
			o := s.Order()
			t1 := blocktest.CPUSeconds(b)
			var err error
			if m, err = write.Write(context.Background(), blocktest.Nowhere{}, s, o, opts); err != nil {
				b.Fatal(err)
			}
			t2 := blocktest.CPUSeconds(b)
			if i == 0 || t2-t0 < order+writeCPU {
				order, writeCPU = t1-t0, t2-t1
			}
		}
	}
	mspans := float64(tr.Spans) / 1e6
	size := uint64(0)
	for _, o := range m.Objects {
		size += o.Size
	}
	b.ReportMetric(order/mspans, "order-s/Mspan")
	b.ReportMetric(writeCPU/mspans, "write-s/Mspan")
	b.ReportMetric((order+writeCPU)/mspans, "cpu-s/Mspan")
	b.ReportMetric(float64(size)/float64(tr.Spans), "B/span")
	b.ReportMetric(0, "ns/op")
}
