package integration

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/corrections"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/testwait"
)

// TestCorrectionsReachQueriers: what the compactor of one process has noted of the calls between blocks spares the next
// process reading their spans. The graph is the same with notes that are damaged or lost.
func TestCorrectionsReachQueriers(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	dir, end := t.TempDir(), time.Now().Add(-5*time.Hour).Truncate(time.Minute)
	run := func(interval string) *process {
		return start(t, dir, "--set", "log_level=debug", "--set", "self_tracing.enabled=false", "--set", "compactor.interval="+interval,
			"--set", "ingester.block.max_bytes=48MiB", "--set", "compactor.block_bytes=1MiB")
	}
	p := run("24h")
	load := exec.CommandContext(t.Context(), p.cmd.Path, "load", "--replay", "--quiet", "--spans=500000", "--window=1h", "--retried=0.01", "--paused-traces=0.01",
		"--at="+end.UTC().Format(time.RFC3339), "--endpoint="+p.otlpGRPC)
	if out, err := load.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.flush(t)
	p.stop(t, syscall.SIGTERM)

	firstGraph := func() (graph []byte, readBytes float64) {
		p := run("24h")
		defer p.stop(t, syscall.SIGTERM)
		_, graph = get(t, fmt.Sprintf("http://%s/api/dependencies?details=true&endTs=%d&lookback=%d", p.jaeger, end.Add(time.Hour).UnixMilli(), (3*time.Hour).Milliseconds()))
		return graph, p.metric(t, "clew_querier_read_bytes_sum")
	}
	want, without := firstGraph()
	if !bytes.Contains(want, []byte("callCount")) {
		t.Fatalf("the graph is %s", want)
	}

	p = run("1s")
	testwait.Until(t, "the compactor has noted the calls", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		return strings.Contains(p.log.String(), "the calls between blocks are noted")
	})
	p.stop(t, syscall.SIGTERM)
	if got, noted := firstGraph(); !bytes.Equal(got, want) || 2*noted > without {
		t.Errorf("%.0f bytes are read with notes, and %.0f without. The graph is\n%s\nwant\n%s", noted, without, got, want)
	}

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
	if got, _ := firstGraph(); !bytes.Equal(got, want) {
		t.Errorf("with damaged notes the graph is\n%s\nwant\n%s", got, want)
	}
}
