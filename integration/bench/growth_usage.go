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
