package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// The targets of the part "growth".
const (
	// maxTimesEvenShare limits the rows and bytes of any ingester or querier of the largest cluster, in every
	// step that takes more than heavyStep CPU-s.
	maxTimesEvenShare, heavyStep = 2.0, 2.0
	// cpuGrowthAim is the aim for the CPU time of the largest cluster divided by that of the smallest.
	cpuGrowthAim = 2.0
)

// printGrowthVerdict compares the clusters with each other and with the targets. It returns an error if they
// gave different answers.
func printGrowthVerdict(out io.Writer, runs []*growthRun) (err error) {
	largest := runs[len(runs)-1]
	fmt.Fprintf(out, "\n### All clusters\n\nCPU times in brackets are without what idle processes use. The shares are those of the busiest process of the largest cluster, as multiples of an even share: rows, and bytes.\n\n| step |")
	for _, r := range runs {
		fmt.Fprintf(out, " CPU-s, %s |", r.size)
	}
	fmt.Fprintf(out, " largest ÷ smallest | ingester's share | querier's share | at most %.0f |\n|%s\n", maxTimesEvenShare, strings.Repeat("---|", 5+len(runs)))
	totals, busy := make([]float64, len(runs)), make([]float64, len(runs))
	for n, step := range largest.steps {
		fmt.Fprintf(out, "| %s |", step.name)
		for k, r := range runs {
			totals[k], busy[k] = totals[k]+r.steps[n].cpu(), busy[k]+r.busyCPU(&r.steps[n])
			fmt.Fprintf(out, " %.1f (%.1f) |", r.steps[n].cpu(), r.busyCPU(&r.steps[n]))
			if r.steps[n].answer != step.answer {
				err = errors.Join(err, fmt.Errorf("%s: the clusters %s and %s answer differently: %s", step.name, r.size, largest.size, firstDifference(r.steps[n].answer, step.answer)))
			}
		}
		fmt.Fprintf(out, " %.2f (%.2f) | %s |\n", step.cpu()/runs[0].steps[n].cpu(), largest.busyCPU(&step)/runs[0].busyCPU(&runs[0].steps[n]),
			strings.Join(step.shares(), " | "))
	}
	fmt.Fprint(out, "| all |")
	for k, cpu := range totals {
		fmt.Fprintf(out, " %.1f (%.1f) |", cpu, busy[k])
	}
	fmt.Fprintf(out, " %.2f (%.2f); the aim is %.1f | | | |\n", totals[len(runs)-1]/totals[0], busy[len(runs)-1]/busy[0], cpuGrowthAim)
	return err
}

// shares returns the cells with the shares of the busiest ingester and querier, and the verdict.
func (s *growthStep) shares() (cells []string) {
	if s.used["compactor"] != nil {
		return []string{"", "", ""}
	}
	worst := 0.0
	for _, role := range []string{"ingester", "querier"} {
		cell := ""
		if list := s.used[role]; len(list) > 0 {
			rows, bytes := timesEvenShare(list, usedRows), timesEvenShare(list, usedBucketBytes, usedPeerBytes)
			cell, worst = fmt.Sprintf("%.2f, %.2f", rows, bytes), max(worst, rows, bytes)
		}
		cells = append(cells, cell)
	}
	switch {
	case worst <= maxTimesEvenShare:
		return append(cells, "met")
	case s.cpu() <= heavyStep:
		return append(cells, fmt.Sprintf("not required below %.0f CPU-s", heavyStep))
	}
	return append(cells, "missed")
}

// firstDifference shows two texts around the first byte in which they differ.
func firstDifference(a, b string) string {
	at := 0
	for at < min(len(a), len(b)) && a[at] == b[at] {
		at++
	}
	from := max(0, at-100)
	return fmt.Sprintf("%.160s and %.160s", a[from:], b[from:])
}
