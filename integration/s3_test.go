package integration

import (
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestOnS3 stores spans only in a bucket, and checks that a process with an empty disk finds them.
func TestOnS3(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	dir := t.TempDir()
	p := harness.Start(t, dir, harness.OnS3(server)...)
	tr := harness.NewTraffic()
	for n := range 20 {
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		if n == 10 {
			p.Flush(t)
		}
	}
	p.Flush(t)
	check := func() {
		t.Helper()
		for k := range 20 - harness.Parts {
			if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
				t.Fatalf("trace %d: %v", k, v)
			}
		}
	}
	check()
	p.Stop(t, syscall.SIGTERM)
	if left, _ := filepath.Glob(filepath.Join(dir, "stage", "*", "blocks", "*")); len(left) > 0 {
		t.Errorf("left on the disk: %v", left)
	}
	p = harness.Start(t, t.TempDir(), harness.OnS3(server)...)
	p.AwaitReady(t)
	began := time.Now()
	check()
	t.Logf("%d look-ups in %v", 20-harness.Parts, time.Since(began))
}

// TestOnS3WithoutConditions uses a server that ignores the conditions of conditional writes.
func TestOnS3WithoutConditions(t *testing.T) {
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Unconditional: true} })
	dir, tr := t.TempDir(), harness.NewTraffic()
	for n := range harness.Parts + 1 { // each start finds what came before
		p := harness.Start(t, dir, harness.OnS3(&proxy.Server)...)
		p.AwaitReady(t)
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		p.Flush(t)
		for k := range n + 1 - (harness.Parts - 1) {
			if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
				t.Errorf("start %d: trace %d: %v", n, k, v)
			}
		}
		p.Stop(t, syscall.SIGTERM)
	}
}

// TestNoListsInSteadyState writes, merges and queries blocks in a bucket, and checks that there are no
// LIST requests after startup.
func TestNoListsInSteadyState(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	p := harness.Start(t, t.TempDir(), append(harness.OnS3(&proxy.Server), "--set", "compactor.interval=1s")...)
	tr := harness.NewTraffic()
	push := func(n int) {
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		p.Flush(t)
	}
	push(0)
	p.SpansOf(t, tr.ID(0)) // the first read of a missing manifest lists its folder, here that of the log records
	// These are the LIST requests of startup. The sweep for leftovers of crashes lists the uploads last.
	for uploads, lists := 0, 1; uploads == 0 || lists > 0; time.Sleep(2 * time.Second) {
		n := proxy.Requests()
		uploads, lists = uploads+n["list_uploads"], n["list"]
	}
	for n := range 16 {
		push(n + 1)
	}
	merges := func() float64 { return p.Metric(t, "clew_compactor_merges_total") }
	testwait.Until(t, "blocks are merged", func() bool { return merges() > 0 })
	for k := range 16 {
		if v := harness.Judge([harness.Parts]bool{true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
	n := proxy.Requests()
	t.Logf("16 blocks written, one merge, 16 look-ups: %v", n)
	if n["list"] > 0 || n["get"] == 0 || n["put"] == 0 {
		t.Errorf("requests: %v; want no list", n)
	}
}
