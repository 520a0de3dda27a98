package harness

import (
	"bytes"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// SplitHour is an hour of traffic with split traces, in blocks that are large and old enough for corrections.
type SplitHour struct{ end time.Time }

func NewSplitHour() SplitHour { return SplitHour{time.Now().Add(-5 * time.Hour).Truncate(time.Minute)} }

func (SplitHour) Flags(compactorInterval string) []string {
	return []string{"--set", "log_level=debug", "--set", "self_tracing.enabled=false", "--set", "compactor.interval=" + compactorInterval,
		"--set", "ingester.block.max_bytes=48MiB", "--set", "compactor.block_bytes=1MiB"}
}

func (h SplitHour) Load(t *testing.T, p *Process) {
	load := exec.CommandContext(t.Context(), p.Cmd.Path, "load", "--replay", "--quiet", "--spans=500000", "--window=1h", "--retried=0.01", "--paused-traces=0.01",
		"--at="+h.end.UTC().Format(time.RFC3339), "--url="+p.OTLPGRPC)
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.Flush(t)
}

// FirstGraph queries the service graph of a process that has just started, and then stops the process.
func (h SplitHour) FirstGraph(t *testing.T, p *Process) (graph []byte, readBytes float64) {
	defer p.Stop(t, syscall.SIGTERM)
	p.AwaitReady(t)
	_, graph = Get(t, fmt.Sprintf("http://%s/api/dependencies?details=true&endTs=%d&lookback=%d", p.Jaeger, h.end.Add(time.Hour).UnixMilli(), (3*time.Hour).Milliseconds()))
	if !bytes.Contains(graph, []byte("callCount")) {
		t.Fatalf("the graph is %s", graph)
	}
	return graph, p.Metric(t, "clew_querier_read_bytes_sum")
}

// CheckNotesSpare compares the first graph of a querier before and after a compactor has run, and returns it.
func (h SplitHour) CheckNotesSpare(t *testing.T, querier, compactor func() *Process) []byte {
	want, without := h.FirstGraph(t, querier())
	p := compactor()
	testwait.Until(t, "the compactor has noted the calls", func() bool {
		return strings.Contains(p.Log(), "updated the cross-block edge deltas")
	})
	p.Stop(t, syscall.SIGTERM)
	if got, noted := h.FirstGraph(t, querier()); !bytes.Equal(got, want) || 2*noted > without {
		t.Errorf("%.0f bytes are read with notes, and %.0f without. The graph is\n%s\nwant\n%s", noted, without, got, want)
	}
	return want
}
