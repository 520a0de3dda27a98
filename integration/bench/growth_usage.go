package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// quantity is something that a process uses.
type quantity int

const (
	usedCPU quantity = iota
	usedMemory
	usedRows
	usedBucketBytes
	usedBucketRequests
	usedPeerBytes
	usedPeerRequests
	quantities
)

const (
	acceptedSpans = "clew_distributor_spans_total"
	bucketWritten = "clew_storage_s3_written_bytes_total"
)

// usageColumns describes each quantity. It is the sum of its metrics, if it has any. Traffic between
// processes counts for both ends.
var usageColumns = [quantities]struct {
	title   string
	unit    float64
	format  string
	metrics []string
}{
	usedCPU:            {"CPU-s", 1, "%.2f", nil},
	usedMemory:         {"peak memory, MiB", 1 << 20, "%.0f", nil},
	usedRows:           {"rows, thousands", 1e3, "%.0f", []string{acceptedSpans, "clew_ingester_spans_total", harness.MergedSpans, "clew_storage_rpc_server_rows_total", "clew_querier_scanned_rows_total"}},
	usedBucketBytes:    {"bucket, MB", 1e6, "%.1f", []string{harness.BucketBytes, bucketWritten}},
	usedBucketRequests: {"bucket, requests", 1, "%.0f", []string{harness.BucketRequests}},
	usedPeerBytes: {"between processes, MB", 1e6, "%.1f", []string{"clew_storage_rpc_sent_bytes_total", "clew_storage_rpc_received_bytes_total",
		"clew_storage_rpc_server_sent_bytes_total", "clew_storage_rpc_server_received_bytes_total"}},
	usedPeerRequests: {"between processes, requests", 1, "%.0f", []string{"clew_storage_rpc_calls_total", "clew_storage_rpc_server_requests_total"}},
}

// processUsage is what one process has used.
type processUsage [quantities]float64

// usageOf returns what each process has used since its start.
func usageOf(list []*harness.Server) ([]processUsage, error) {
	out := make([]processUsage, len(list))
	for n, s := range list {
		values, failed := s.Metrics()
		cpu, noCPU := host.CPU(s.PID())
		peak, noPeak := host.Peak(s.PID())
		if err := errors.Join(failed, noCPU, noPeak); err != nil {
			return nil, fmt.Errorf("%w: %s", err, s.LogTail())
		}
		out[n] = processUsage{usedCPU: cpu.Seconds(), usedMemory: float64(peak)}
		for q, column := range usageColumns {
			for _, name := range column.metrics {
				out[n][q] += values[name]
			}
		}
	}
	return out, nil
}

// since returns what was used after an earlier reading. The peak memory stays that since the start.
func (u processUsage) since(before processUsage) processUsage {
	for q := range quantities {
		if q != usedMemory {
			u[q] -= before[q]
		}
	}
	return u
}

// sumAndMax returns the sum and the maximum of some quantities together, over some processes.
func sumAndMax(list []processUsage, of ...quantity) (sum, most float64) {
	for _, u := range list {
		own := 0.0
		for _, q := range of {
			own += u[q]
		}
		sum, most = sum+own, max(most, own)
	}
	return sum, most
}

// timesEvenShare returns the use of the busiest process divided by the average. It is 0 if nothing was used.
func timesEvenShare(list []processUsage, of ...quantity) float64 {
	sum, most := sumAndMax(list, of...)
	if sum == 0 {
		return 0
	}
	return most * float64(len(list)) / sum
}

var growthRoles = []string{"distributor", "ingester", "compactor", "querier", "frontend"}

func (s *growthStep) all() (list []processUsage) {
	for _, role := range growthRoles {
		list = append(list, s.used[role]...)
	}
	return list
}

func (s *growthStep) cpu() float64 {
	sum, _ := sumAndMax(s.all(), usedCPU)
	return sum
}

// print writes the table of a cluster.
func (r *growthRun) print(out io.Writer) {
	fmt.Fprintf(out, "\n### Ingesters + queriers: %s\n\n", r.size)
	if r.idle > 0 {
		fmt.Fprintf(out, "An idle process uses %.1f %% of a core.\n\n", 100*r.idle)
	}
	fmt.Fprint(out, "| step | role |")
	for _, column := range usageColumns {
		fmt.Fprintf(out, " %s |", column.title)
	}
	fmt.Fprintf(out, "\n|%s\n", strings.Repeat("---|", 2+len(usageColumns)))
	for _, step := range r.steps {
		row := func(role string, list []processUsage) {
			fmt.Fprintf(out, "| %s | %s |", step.name, role)
			for q, column := range usageColumns {
				sum, most := sumAndMax(list, quantity(q))
				fmt.Fprintf(out, " "+column.format+" ("+column.format+") |", sum/column.unit, most/column.unit)
			}
			fmt.Fprintln(out)
		}
		for _, role := range growthRoles {
			if list := step.used[role]; len(list) > 0 {
				row(role, list)
			}
		}
		row("all", step.all())
	}
}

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

// activeMembersOf returns the number of processes that the server's ring lists as alive and active.
func activeMembersOf(s *harness.Server) (int, error) {
	body, err := s.Get(harness.PortTempo, "/status/ring", http.Header{"Accept": {"application/json"}})
	if err != nil {
		return 0, err
	}
	type member struct{ Condition string }
	var ring struct{ Members []member }
	err = json.Unmarshal(body, &ring)
	return len(slices.DeleteFunc(ring.Members, func(m member) bool { return !strings.EqualFold(m.Condition, "active") })), err
}
