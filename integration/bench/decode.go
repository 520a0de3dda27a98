package main

import (
	"fmt"
	"syscall"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/internal/loadgen"
)

// decodeAtOnce is how many requests are generated before they are decoded. A busy Collector holds about
// that many.
const decodeAtOnce = 100

// decodeCPU returns the CPU time that the Collector's pdata needs just to decode the requests of a write
// run, including garbage collection.
func (l *lab) decodeCPU() (time.Duration, error) {
	gen, err := loadgen.New(l.Config(&harness.Traffic{Seed: l.Seed, Spans: l.Spans}))
	if err != nil {
		return 0, err
	}
	var total time.Duration
	requests := make([][]byte, decodeAtOnce)
	for n := decodeAtOnce; n == decodeAtOnce && l.Ctx.Err() == nil; {
		for n = 0; n < decodeAtOnce; n++ {
			r, ok := gen.Next(requests[n])
			if !ok {
				break
			}
			requests[n] = r.Body
		}
		before, err := ownCPU()
		if err != nil {
			return 0, err
		}
		for _, r := range requests[:n] {
			if err := ptraceotlp.NewExportRequest().UnmarshalProto(r); err != nil {
				return 0, fmt.Errorf("pdata: %w", err)
			}
		}
		after, err := ownCPU()
		if err != nil {
			return 0, err
		}
		total += after - before
	}
	return total, l.Ctx.Err()
}

// ownCPU is the user and system time of this process.
func ownCPU() (time.Duration, error) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, fmt.Errorf("own CPU time: %w", err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), nil
}

// cpuOverDecoding compares the server's CPU time with that of decoding alone. Both are measured in the
// same run, so that other load on the machine affects both.
func cpuOverDecoding(l *lab) (measured, error) {
	return l.ofWrites(true, "%.2f ×", func(w *writeRun) float64 { return w.allCPU.Seconds() / w.decodeCPU.Seconds() }, func(w *writeRun) string {
		return fmt.Sprintf("decoding takes %.2f CPU-s a million spans", w.perMillion(w.decodeCPU))
	})
}
