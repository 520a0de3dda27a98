package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// ingestPart compares the cost of ingest with that of the binary of -against. Rollups cost most where a
// minute has few spans, so it runs at the rate of a busy system and of a quiet one.
func ingestPart(l *lab, out io.Writer) error {
	if l.Against == "" {
		return errors.New("name the binary to compare with: -against BINARY")
	}
	fmt.Fprintf(out, "\nMachine: %s. Medians of %d runs of %d spans, until all are in blocks.\n\n", host.Describe(l.Dir), l.Runs, l.Spans)
	fmt.Fprint(out, "| spans a second | CPU-s for a million spans | bytes a span | peak MiB |\n|---|---|---|---|\n")
	own := l.Binary
	defer func() { l.Binary = own }()
	for _, rate := range []int64{20_000, 1_000} {
		var cpu, bytes, peak [2][]float64
		for run := range 2 * l.Runs {
			i := (run + run/2) % 2 // each binary goes first in turn
			l.Binary = []string{own, l.Against}[i]
			w, err := l.writeRun(harness.Traffic{Window: time.Duration(l.Spans) * time.Second / time.Duration(rate), End: l.Began})
			if err == nil {
				err = w.flushErr
			}
			if err != nil {
				return err
			}
			cpu[i], bytes[i], peak[i] = append(cpu[i], w.perMillion(w.allCPU)), append(bytes[i], w.perSpan(w.blocks)), append(peak[i], float64(w.peak>>20))
		}
		cell := func(v [2][]float64) string {
			return fmt.Sprintf("%.3g = %.2f × %.3g", harness.Median(v[0]), harness.Median(v[0])/harness.Median(v[1]), harness.Median(v[1]))
		}
		fmt.Fprintf(out, "| %d | %s | %s | %s |\n", rate, cell(cpu), cell(bytes), cell(peak))
	}
	return nil
}
