package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testwait"
)

// splitHour is an hour of traffic with split traces, in blocks that are large and old enough for corrections.
type splitHour struct{ end time.Time }

func newSplitHour() splitHour { return splitHour{time.Now().Add(-5 * time.Hour).Truncate(time.Minute)} }

func (splitHour) flags(compactorInterval string) []string {
	return []string{"--set", "log_level=debug", "--set", "self_tracing.enabled=false", "--set", "compactor.interval=" + compactorInterval,
		"--set", "ingester.block.max_bytes=48MiB", "--set", "compactor.block_bytes=1MiB"}
}

func (h splitHour) load(t *testing.T, p *process) {
	load := exec.CommandContext(t.Context(), p.cmd.Path, "load", "--replay", "--quiet", "--spans=500000", "--window=1h", "--retried=0.01", "--paused-traces=0.01",
		"--at="+h.end.UTC().Format(time.RFC3339), "--endpoint="+p.otlpGRPC)
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.flush(t)
}

// firstGraph asks a process that has just started, and stops it.
func (h splitHour) firstGraph(t *testing.T, p *process) (graph []byte, readBytes float64) {
	defer p.stop(t, syscall.SIGTERM)
	p.awaitReady(t)
	_, graph = get(t, fmt.Sprintf("http://%s/api/dependencies?details=true&endTs=%d&lookback=%d", p.jaeger, h.end.Add(time.Hour).UnixMilli(), (3*time.Hour).Milliseconds()))
	if !bytes.Contains(graph, []byte("callCount")) {
		t.Fatalf("the graph is %s", graph)
	}
	return graph, p.metric(t, "clew_querier_read_bytes_sum")
}

// checkNotesSpare compares the first graph of a querier before and after a compactor has run, and returns it.
func (h splitHour) checkNotesSpare(t *testing.T, querier, compactor func() *process) []byte {
	want, without := h.firstGraph(t, querier())
	p := compactor()
	testwait.Until(t, "the compactor has noted the calls", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return strings.Contains(p.log.String(), "the calls between blocks are noted")
	})
	p.stop(t, syscall.SIGTERM)
	if got, noted := h.firstGraph(t, querier()); !bytes.Equal(got, want) || 2*noted > without {
		t.Errorf("%.0f bytes are read with notes, and %.0f without. The graph is\n%s\nwant\n%s", noted, without, got, want)
	}
	return want
}

// TestCorrectionsInACluster has compactor and queriers in processes of their own, on a bucket.
func TestCorrectionsInACluster(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	hour, bucket, members := newSplitHour(), onS3(s3test.Start(t)), 0
	alone := start(t, t.TempDir(), slices.Concat(bucket, hour.flags("24h"))...) // in a ring it would begin with the oldest format
	hour.load(t, alone)
	alone.stop(t, syscall.SIGTERM)
	member := func(target string, more ...string) *process {
		members++
		return start(t, t.TempDir(), slices.Concat(bucket, hour.flags("1s"), more, []string{"--target", target, "--set", "shutdown_delay=0s",
			"--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.replication_factor=1", "--set", fmt.Sprint("ring.name=member-", members)})...)
	}
	ingester := member("ingester")
	ingester.awaitReady(t)
	address, _ := ingester.ringOf(t)
	join := "--set=ring.join=[" + address + "]"
	hour.checkNotesSpare(t, func() *process { return member("frontend,querier", join) }, func() *process { return member("compactor", join) })
}

// TestCorrectionsReachQueriers: what the compactor of one process has noted of the calls between blocks spares the next
// process reading their spans. The graph is the same with notes that are damaged or lost.
func TestCorrectionsReachQueriers(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	dir, hour := t.TempDir(), newSplitHour()
	idle := func() *process { return start(t, dir, hour.flags("24h")...) }
	p := idle()
	hour.load(t, p)
	p.stop(t, syscall.SIGTERM)
	want := hour.checkNotesSpare(t, idle, func() *process { return start(t, dir, hour.flags("1s")...) })

	files, err := filepath.Glob(filepath.Join(dir, "store", corrections.Prefix(tenant.Single), "*"))
	if err != nil || len(files) < 3 {
		t.Fatalf("notes are %v, %v", files, err)
	}
	for n, file := range files {
		if n%2 == 0 {
			err = os.Truncate(file, 17)
		} else {
			err = os.Remove(file)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if got, _ := hour.firstGraph(t, idle()); !bytes.Equal(got, want) {
		t.Errorf("with damaged notes the graph is\n%s\nwant\n%s", got, want)
	}
}
