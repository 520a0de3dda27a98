package integration

import (
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestSwitchOfStore follows the remedy of the refusal from a folder to a bucket, to a prefix, and
// back to the folder. At each step some spans are in blocks, and some only in the WAL or staged.
func TestSwitchOfStore(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	dir, tr, sent := t.TempDir(), harness.NewTraffic(), 0
	push := func(p *harness.Process) {
		for range 4 {
			if err := p.Send(t.Context(), tr.Request(sent)); err != nil {
				t.Fatal(err)
			}
			sent++
		}
	}
	ask := func(p *harness.Process, method, path, body string) {
		req, _ := http.NewRequest(method, "http://"+p.Tempo+path, strings.NewReader(body))
		res, err := http.DefaultClient.Do(req)
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: %v %v", method, path, res, err)
		}
		res.Body.Close()
	}
	p := harness.Start(t, dir)
	push(p)
	p.Flush(t)
	ask(p, http.MethodPatch, "/api/overrides", `{"ingest":{"max_trace_bytes":77777777}}`)
	ask(p, http.MethodPut, "/pins/kept", "")
	push(p)

	bucket := append(harness.OnS3(&proxy.Server), "--set", "ingester.block.max_idle=1s")
	// Only the backend changes in the last step, so the credentials are still configured.
	for _, args := range [][]string{bucket, slices.Concat(bucket, []string{"--set", "storage.prefix=a/b"}), slices.Concat(bucket, []string{"--set", "storage.backend=local"})} {
		if out, err := harness.StoreCopy(t, dir, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "stop Clew first") {
			t.Fatalf("copy beside a running process: %v\n%s", err, out)
		}
		p.Stop(t, syscall.SIGKILL)
		proxy.Hook(nil)
		if out := harness.FailedStart(t, dir, args...); !strings.Contains(out, "run `clew store copy` with the same") {
			t.Fatalf("the refusal has no remedy:\n%s", out)
		}

		var reached atomic.Bool
		proxy.Hook(func(_, key string) s3test.Fault {
			hang := strings.HasSuffix(key, "/meta.json")
			reached.CompareAndSwap(false, hang)
			return s3test.Fault{Hang: hang}
		})
		killed := harness.StoreCopy(t, dir, args...)
		if err := killed.Start(); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the copy is under way", reached.Load)
		killed.Process.Kill()
		killed.Wait()
		proxy.Hook(nil)
		if out := harness.FailedStart(t, dir, args...); !strings.Contains(out, "not finished") {
			t.Fatalf("start with half a copy:\n%s", out)
		}
		if out, err := harness.StoreCopy(t, dir, args...).CombinedOutput(); err != nil || !strings.Contains(string(out), "The copy is complete") {
			t.Fatalf("copy: %v\n%s", err, out)
		}

		p = harness.Start(t, dir, args...)
		for k := range sent - harness.Parts + 1 {
			if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
				t.Fatalf("%v: trace %d: %v", args[len(args)-1], k, v)
			}
		}
		_, limits := harness.Get(t, "http://"+p.Tempo+"/api/overrides")
		manifest, err := exec.Command(p.Cmd.Path, slices.Concat([]string{"inspect", "manifest", "--verify", "--tenant", "single-tenant", "--data-dir", dir}, args)...).CombinedOutput()
		if err != nil || !strings.Contains(string(limits), "77777777") || !strings.Contains(string(manifest), "kept") {
			t.Fatalf("the limits or the pin are lost: %v\n%s\n%s", err, limits, manifest)
		}
		p.Flush(t)
		if !slices.Contains(args, "storage.backend=local") {
			proxy.Hook(func(op, key string) s3test.Fault {
				return s3test.Fault{Reset: op == "put" && strings.Contains(key, "/blocks/")}
			})
			push(p)
			testwait.Until(t, "a block is staged", func() bool { return p.Metric(t, "clew_ingester_blocks_staged") > 0 })
		}
	}
}

// TestFailedStartClaimsNothing fails the start at its first, a middle and its last steps. The data
// directory and the bucket stay as they were, so a start with other IDs and names works afterwards.
func TestFailedStartClaimsNothing(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	port := fmt.Sprint(taken.Addr().(*net.TCPAddr).Port)
	proxy := s3test.Start(t).Proxy(t)
	bucket, err := s3.Open(proxy.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer bucket.Close()
	parent, existing := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(existing, "notes.txt"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	listAll := func() (names []string) {
		for _, dir := range []string{parent, existing} {
			_ = filepath.WalkDir(dir, func(name string, _ fs.DirEntry, _ error) error { names = append(names, name); return nil })
		}
		if err := bucket.List(t.Context(), "", func(o backend.Object) error { names = append(names, o.Key); return nil }); err != nil {
			t.Fatal(err)
		}
		return names
	}
	before := listAll()
	proxy.Hook(func(op, key string) s3test.Fault {
		if op == "put" && key == "denied/"+backend.ClaimKey {
			return s3test.Fault{Status: http.StatusForbidden, Code: "AccessDenied"}
		}
		return s3test.Fault{}
	})
	for n, sets := range [][]string{
		{"storage.s3.bucket=no-such-bucket"},
		{"storage.s3.secret_access_key=wrong"},
		{"limits.file=" + filepath.Join(parent, "missing.yaml")},
		{"ring.enabled=true", "ring.name=first", "ring.port=" + port},
		{"ring.enabled=true", "ring.name=first", "ring.port=0", "ports.otlp_grpc=" + port},
		{"ports.tempo=" + port},
		{"storage.backend=local", "ports.tempo=" + port},
		{"storage.prefix=denied"},
	} {
		args := harness.OnS3(&proxy.Server)
		for _, s := range sets {
			args = append(args, "--set", s)
		}
		out := harness.FailedStart(t, []string{filepath.Join(parent, "new", "data"), existing}[n%2], args...)
		if after := listAll(); !slices.Equal(before, after) {
			t.Fatalf("%v has left %v\n%s", sets, after, out)
		}
	}
	harness.Start(t, existing, append(harness.OnS3(&proxy.Server), "--set", "storage.cluster_id=second")...).AwaitReady(t)
}

// TestAbandonedStore starts without the old data, and merges it in later.
func TestAbandonedStore(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	dir, tr, args := t.TempDir(), harness.NewTraffic(), harness.OnS3(s3test.Start(t))
	p := harness.Start(t, dir)
	for n := range 6 {
		harness.SendRange(t, p, tr, n, n+1)
		p.Flush(t)
	}
	p.Stop(t, syscall.SIGTERM)
	out := harness.FailedStart(t, dir, args...)
	args = append(args, "--set", strings.TrimSpace(out[strings.LastIndex(out, "storage.abandon_store="):]))
	p = harness.Start(t, dir, args...)
	if spans := p.SpansOf(t, tr.ID(0)); len(spans) > 0 {
		t.Errorf("%d abandoned spans are found", len(spans))
	}
	harness.SendRange(t, p, tr, 6, 10)
	p.Flush(t)
	p.Stop(t, syscall.SIGTERM)
	if out, err := harness.StoreCopy(t, dir, append(args, "--merge", "--from-set", "storage.backend=local")...).CombinedOutput(); err != nil {
		t.Fatalf("merge: %v\n%s", err, out)
	}
	p = harness.Start(t, dir, args...)
	for k := range 10 - harness.Parts {
		if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
}
