package peergrpc

import (
	"context"
	"math/rand/v2"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/internal/cluster/portion"
)

// cpu is the time that this process has computed, in nanoseconds.
func cpu(b *testing.B) float64 {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano() + u.Stime.Nano())
}

// BenchmarkPush sends portions of ordinary size to an ingester that does nothing with
// them. Both sides count.
func BenchmarkPush(b *testing.B) {
	n := newNet()
	c := dial(b, n, serve(b, n, anyIdentity("ingester-0"), "", &scripted{push: func(context.Context, *portion.Portion) (portion.Receipt, error) {
		return portion.Receipt{Builds: true}, nil
	}}))
	p := anyPortion(rand.New(rand.NewPCG(1, 2)), 1, 45_000)
	for _, v := range []struct {
		name string
		many int
	}{{"one at a time", 1}, {"16 at a time", 16}, {"64 at a time", 64}} {
		b.Run(v.name, func(b *testing.B) {
			b.ReportAllocs()
			b.SetParallelism(v.many)
			began := cpu(b)
			push := func() {
				if _, err := c.Push(b.Context(), p); err != nil {
					b.Fatal(err)
				}
			}
			if v.many == 1 {
				for range b.N {
					push()
				}
			} else {
				b.RunParallel(func(pb *testing.PB) {
					for pb.Next() {
						push()
					}
				})
			}
			b.ReportMetric((cpu(b)-began)/float64(b.N)/1000, "cpu-µs/op")
		})
	}
}
