package integration

import (
	"errors"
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

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/testwait"
)

// failedStart starts a process that must not come up, and returns its output.
func failedStart(t *testing.T, dataDir string, args ...string) string {
	t.Helper()
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := launch(t, bin, nil, dataDir, args...)
	if err == nil {
		t.Fatalf("clew has started with %v", args)
	}
	return p.log.String()
}

func storeCopy(t *testing.T, dataDir string, args ...string) *exec.Cmd {
	t.Helper()
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(bin, append([]string{"store", "copy", "--data-dir", dataDir}, args...)...)
}

// TestSwitchOfStore follows the remedy of the refusal from a folder to a bucket, to a prefix, and
// back to the folder. At each step some spans are in blocks, and some only in the WAL or staged.
func TestSwitchOfStore(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	dir, tr, sent := t.TempDir(), newTraffic(), 0
	push := func(p *process) {
		for range 4 {
			if err := p.send(t.Context(), tr.request(sent)); err != nil {
				t.Fatal(err)
			}
			sent++
		}
	}
	ask := func(p *process, method, path, body string) {
		req, _ := http.NewRequest(method, "http://"+p.tempo+path, strings.NewReader(body))
		res, err := http.DefaultClient.Do(req)
		if err != nil || res.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: %v %v", method, path, res, err)
		}
		res.Body.Close()
	}
	p := start(t, dir)
	push(p)
	p.flush(t)
	ask(p, http.MethodPatch, "/api/overrides", `{"ingest":{"max_trace_bytes":77777777}}`)
	ask(p, http.MethodPut, "/pins/kept", "")
	push(p)

	bucket := append(onS3(&proxy.Server), "--set", "ingester.block.max_idle=1s")
	// Only the backend changes in the last step, so the credentials are still configured.
	for _, args := range [][]string{bucket, slices.Concat(bucket, []string{"--set", "storage.prefix=a/b"}), slices.Concat(bucket, []string{"--set", "storage.backend=local"})} {
		if out, err := storeCopy(t, dir, args...).CombinedOutput(); err == nil || !strings.Contains(string(out), "stop Clew first") {
			t.Fatalf("copy beside a running process: %v\n%s", err, out)
		}
		p.stop(t, syscall.SIGKILL)
		proxy.Hook(nil)
		if out := failedStart(t, dir, args...); !strings.Contains(out, "run `clew store copy` with the same") {
			t.Fatalf("the refusal has no remedy:\n%s", out)
		}

		var reached atomic.Bool
		proxy.Hook(func(_, key string) s3test.Fault {
			hang := strings.HasSuffix(key, "/meta.json")
			reached.CompareAndSwap(false, hang)
			return s3test.Fault{Hang: hang}
		})
		killed := storeCopy(t, dir, args...)
		if err := killed.Start(); err != nil {
			t.Fatal(err)
		}
		testwait.Until(t, "the copy is under way", reached.Load)
		killed.Process.Kill()
		killed.Wait()
		proxy.Hook(nil)
		if out := failedStart(t, dir, args...); !strings.Contains(out, "not finished") {
			t.Fatalf("start with half a copy:\n%s", out)
		}
		if out, err := storeCopy(t, dir, args...).CombinedOutput(); err != nil || !strings.Contains(string(out), "The copy is complete") {
			t.Fatalf("copy: %v\n%s", err, out)
		}

		p = start(t, dir, args...)
		for k := range sent - parts + 1 {
			if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
				t.Fatalf("%v: trace %d: %v", args[len(args)-1], k, v)
			}
		}
		_, limits := get(t, "http://"+p.tempo+"/api/overrides")
		manifest, err := exec.Command(p.cmd.Path, slices.Concat([]string{"inspect", "manifest", "--verify", "--tenant", "single-tenant", "--data-dir", dir}, args)...).CombinedOutput()
		if err != nil || !strings.Contains(string(limits), "77777777") || !strings.Contains(string(manifest), "kept") {
			t.Fatalf("the limits or the pin are lost: %v\n%s\n%s", err, limits, manifest)
		}
		p.flush(t)
		if !slices.Contains(args, "storage.backend=local") {
			proxy.Hook(func(op, key string) s3test.Fault {
				return s3test.Fault{Reset: op == "put" && strings.Contains(key, "/blocks/")}
			})
			push(p)
			testwait.Until(t, "a block is staged", func() bool { return p.metric(t, "clew_ingester_blocks_staged") > 0 })
		}
	}
}

// TestFailedStartClaimsNothing fails the start at its first, a middle and its last steps. The data
// directory and the bucket stay as they were, so a start with other IDs and names works afterwards.
func TestFailedStartClaimsNothing(t *testing.T) {
	inOtherProcesses(t)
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
		args := onS3(&proxy.Server)
		for _, s := range sets {
			args = append(args, "--set", s)
		}
		out := failedStart(t, []string{filepath.Join(parent, "new", "data"), existing}[n%2], args...)
		if after := listAll(); !slices.Equal(before, after) {
			t.Fatalf("%v has left %v\n%s", sets, after, out)
		}
	}
	start(t, existing, append(onS3(&proxy.Server), "--set", "storage.cluster_id=second")...).awaitReady(t)
}

// TestSwitchOfStoreInACluster grows one process into a ring, and then moves the ring to another
// bucket with one copy. No step is preceded by a flush of all spans.
func TestSwitchOfStoreInACluster(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	dirs, tr, join := []string{t.TempDir(), t.TempDir(), t.TempDir()}, newTraffic(), ""
	flags := func(s *s3test.Server, n int) []string {
		return append(onS3(s), "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.join=["+join+"]",
			"--set", fmt.Sprint("ring.zone=z", n), "--set", fmt.Sprint("ring.name=ingester-", n))
	}
	startRing := func(s *s3test.Server, traces int) (all []*process) {
		for n, dir := range dirs {
			all = append(all, startReplaying(t, dir, flags(s, n)...))
			join, _ = all[0].ringOf(t)
		}
		for _, p := range all {
			p.awaitReady(t)
		}
		for k := range traces {
			testwait.NoError(t, "a trace is whole", func() error {
				spans, said, err := all[1].ask(t.Context(), tr.id(k))
				if err != nil || said != "" {
					return errors.Join(fmt.Errorf("trace %d: %s", k, said), err)
				}
				if v := judge([parts]bool{true, true, true}, spans); v != (verdict{}) {
					t.Errorf("trace %d: %v", k, v)
				}
				return nil
			})
		}
		return all
	}
	copyTo := func(s *s3test.Server, n int, want string) {
		t.Helper()
		if out, _ := storeCopy(t, dirs[n], flags(s, n)...).CombinedOutput(); !strings.Contains(string(out), want) {
			t.Fatalf("the copy does not say %q:\n%s", want, out)
		}
	}
	first, second := s3test.Start(t), s3test.Start(t)
	alone := start(t, dirs[0])
	sendRange(t, alone, tr, 0, 4)
	alone.flush(t)
	sendRange(t, alone, tr, 4, 8)
	alone.stop(t, syscall.SIGTERM)
	copyTo(first, 0, "The copy is complete")

	ring := startRing(first, 8-parts)
	sendRange(t, ring[1], tr, 8, 12)
	ring[1].flush(t)
	sendRange(t, ring[2], tr, 12, 16)
	ring[2].stop(t, syscall.SIGKILL)
	copyTo(second, 2, "stop the whole cluster")
	ring[1].stop(t, syscall.SIGKILL)
	ring[0].stop(t, syscall.SIGKILL)
	join = ""
	if out := failedStart(t, dirs[1], flags(second, 1)...); !strings.Contains(out, "clew store copy") {
		t.Fatalf("the refusal has no remedy:\n%s", out)
	}
	copyTo(second, 2, "The copy is complete")
	startRing(second, 16-parts)
}

// TestAbandonedStore starts without the old data, and merges it in later.
func TestAbandonedStore(t *testing.T) {
	inOtherProcesses(t)
	t.Parallel()
	dir, tr, args := t.TempDir(), newTraffic(), onS3(s3test.Start(t))
	p := start(t, dir)
	for n := range 6 {
		sendRange(t, p, tr, n, n+1)
		p.flush(t)
	}
	p.stop(t, syscall.SIGTERM)
	out := failedStart(t, dir, args...)
	args = append(args, "--set", strings.TrimSpace(out[strings.LastIndex(out, "storage.abandon_store="):]))
	p = start(t, dir, args...)
	if spans := p.spansOf(t, tr.id(0)); len(spans) > 0 {
		t.Errorf("%d abandoned spans are found", len(spans))
	}
	sendRange(t, p, tr, 6, 10)
	p.flush(t)
	p.stop(t, syscall.SIGTERM)
	if out, err := storeCopy(t, dir, append(args, "--merge", "--from-set", "storage.backend=local")...).CombinedOutput(); err != nil {
		t.Fatalf("merge: %v\n%s", err, out)
	}
	p = start(t, dir, args...)
	for k := range 10 - parts {
		if v := judge([parts]bool{true, true, true}, p.spansOf(t, tr.id(k))); v != (verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
}
