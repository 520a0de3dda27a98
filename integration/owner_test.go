package integration

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

const waitsForOwner = "waiting for its answer"

func TestSecondProcessOnBucketIsRefused(t *testing.T) {
	t.Parallel()
	dir, copied, args := t.TempDir(), t.TempDir(), append(harness.OnS3(s3test.Start(t)), "--set", "self_tracing.enabled=false")
	harness.Start(t, dir, args...).Stop(t, syscall.SIGKILL)
	if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	first := harness.Start(t, dir, args...)
	if strings.Contains(first.Log(), waitsForOwner) {
		t.Error("a restart on the same data directory has waited")
	}
	empty := filepath.Join(t.TempDir(), "data")
	for name, more := range map[string][]string{
		"empty directory":  {"--data-dir", empty},
		"copied directory": {"--data-dir", copied},
		"member of a ring": {"--set", "ring.enabled=true", "--set", "ring.port=0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			out := harness.FailedStart(t, t.TempDir(), append(more, args...)...)
			if !strings.Contains(out, "another Clew process is running") || !strings.Contains(out, dir) {
				t.Errorf("the refusal does not name the first process:\n%s", out)
			}
		})
	}
	t.Cleanup(func() {
		if _, err := os.Stat(empty); err == nil {
			t.Error("the refused process has left its data directory")
		}
		first.Stop(t, syscall.SIGTERM)
	})
	harness.SendRange(t, first, harness.NewTraffic(), 0, 1)
	first.Flush(t)
	for _, command := range []string{"inspect bucket", "export --out " + filepath.Join(t.TempDir(), "spans")} {
		if out, err := exec.Command(first.Cmd.Path, append(strings.Fields(command), args...)...).CombinedOutput(); err != nil {
			t.Errorf("clew %s beside the running process: %v\n%s", command, err, out)
		}
	}
}

// TestPausedProcessIsReplaced resumes a process after another has taken its bucket, and then moves the bucket
// back after a clean stop.
func TestPausedProcessIsReplaced(t *testing.T) {
	t.Parallel()
	dir, tr, args := t.TempDir(), harness.NewTraffic(), append(harness.OnS3(s3test.Start(t)), "--set", "self_tracing.enabled=false")
	first := harness.Start(t, dir, args...)
	harness.SendRange(t, first, tr, 0, 1)
	signal := func(s syscall.Signal) {
		if err := first.Cmd.Process.Signal(s); err != nil {
			t.Fatal(err)
		}
	}
	signal(syscall.SIGSTOP)
	second := harness.Start(t, t.TempDir(), args...)
	signal(syscall.SIGCONT)
	if resp, err := http.Post("http://"+first.Tempo+"/flush", "", nil); err == nil {
		resp.Body.Close()
		if resp.StatusCode == http.StatusOK {
			t.Fatal("the replaced process has committed a block")
		}
	}
	if err := first.Wait(); err == nil || !strings.Contains(first.Log(), "has taken over") {
		t.Fatalf("the replaced process ended with %v", err)
	}
	second.Stop(t, syscall.SIGTERM)

	first = harness.Start(t, dir, args...)
	first.Flush(t)
	if spans := first.SpansOf(t, tr.ID(0)); len(spans) == 0 || strings.Contains(first.Log(), waitsForOwner) {
		t.Errorf("after a clean stop of the second process, the first has waited, or has lost its spans: %d", len(spans))
	}
}
