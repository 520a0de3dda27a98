package integration

import (
	"net/http"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/testwait"
)

// onS3 are the flags of a process whose blocks go to a bucket.
func onS3(s *s3test.Server) []string {
	c := s.Config()
	return []string{"--set", "storage.backend=s3", "--set", "storage.cluster_id=test", "--set", "storage.s3.endpoint=" + c.Endpoint, "--set", "storage.s3.bucket=" + c.Bucket,
		"--set", "storage.s3.region=" + c.Region, "--set", "storage.s3.access_key_id=" + c.AccessKeyID, "--set", "storage.s3.secret_access_key=" + string(c.SecretAccessKey)}
}

func (p *process) flush(t *testing.T) {
	t.Helper()
	resp, err := http.Post("http://"+p.tempo+"/flush", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("flush: %s", resp.Status)
	}
}

// TestOnS3 keeps spans in a bucket alone: a process with an empty disk finds them.
func TestOnS3(t *testing.T) {
	t.Parallel()
	server := s3test.Start(t)
	dir := t.TempDir()
	p := start(t, dir, onS3(server)...)
	tr := newTraffic()
	for n := range 20 {
		if err := p.send(t.Context(), tr.request(n)); err != nil {
			t.Fatal(err)
		}
		if n == 10 {
			p.flush(t)
		}
	}
	p.flush(t)
	check := func() {
		t.Helper()
		for k := range 20 - parts {
			if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
				t.Fatalf("trace %d: %v", k, v)
			}
		}
	}
	check()
	p.stop(t, syscall.SIGTERM)
	if left, _ := filepath.Glob(filepath.Join(dir, "stage", "*", "blocks", "*")); len(left) > 0 {
		t.Errorf("left on the disk: %v", left)
	}
	p = start(t, t.TempDir(), onS3(server)...)
	p.awaitReady(t)
	began := time.Now()
	check()
	t.Logf("%d look-ups in %v", 20-parts, time.Since(began))
}

// TestOnS3WithoutConditions has a server that ignores the conditions of writes.
func TestOnS3WithoutConditions(t *testing.T) {
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Unconditional: true} })
	dir, tr := t.TempDir(), newTraffic()
	for n := range parts + 1 { // each start finds what came before
		p := start(t, dir, onS3(&proxy.Server)...)
		p.awaitReady(t)
		if err := p.send(t.Context(), tr.request(n)); err != nil {
			t.Fatal(err)
		}
		p.flush(t)
		for k := range n + 1 - (parts - 1) {
			if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
				t.Errorf("start %d: trace %d: %v", n, k, v)
			}
		}
		p.stop(t, syscall.SIGTERM)
	}
}

// TestNoListsInSteadyState writes, merges and queries blocks in a bucket: after what
// the start looks for, nothing is ever listed.
func TestNoListsInSteadyState(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	p := start(t, t.TempDir(), append(onS3(&proxy.Server), "--set", "compactor.interval=1s")...)
	tr := newTraffic()
	push := func(n int) {
		if err := p.send(t.Context(), tr.request(n)); err != nil {
			t.Fatal(err)
		}
		p.flush(t)
	}
	push(0)
	// Those of the start. The search for what crashes left lists the uploads last.
	for uploads, lists := 0, 1; uploads == 0 || lists > 0; time.Sleep(2 * time.Second) {
		n := proxy.Requests()
		uploads, lists = uploads+n["list_uploads"], n["list"]
	}
	for n := range 16 {
		push(n + 1)
	}
	merges := func() float64 { return p.metric(t, "clew_compactor_merges_total") }
	testwait.Until(t, "blocks are merged", func() bool { return merges() > 0 })
	for k := range 16 {
		if v := judge([parts]bool{true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
	n := proxy.Requests()
	t.Logf("16 blocks written, one merge, 16 look-ups: %v", n)
	if n["list"] > 0 || n["get"] == 0 || n["put"] == 0 {
		t.Errorf("requests: %v; want no list", n)
	}
}
