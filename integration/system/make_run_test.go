package system

import (
	"net"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestMakeRunOnS3 runs Clew on a bucket as docs/storage.md describes, stops it with Ctrl-C, and finds its
// spans in the bucket after a restart.
func TestMakeRunOnS3(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	s3test.Start(t) // builds the server, which may take longer than a start
	if _, err := harness.Clew(); err != nil {
		t.Fatal(err)
	}
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	dir, tr := t.TempDir(), harness.NewTraffic()
	for n := range 2 {
		args := append([]string{"--data-dir", dir}, harness.FreePorts()...)
		cmd := exec.Command("make", "--no-print-directory", "-C", root, "run", "S3=1", "RUN="+strings.Join(args, " "))
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // as a shell does
		t.Cleanup(func() {
			if cmd.Process != nil {
				syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
			}
		})
		p, err := harness.LaunchCommand(t, cmd)
		if err != nil {
			t.Fatal(err)
		}
		p.AwaitReady(t)
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		p.Flush(t)
		if v := harness.Judge([harness.Parts]bool{true, n > 0}, p.SpansOf(t, tr.ID(0))); v != (harness.Verdict{}) {
			t.Errorf("start %d: %v", n, v)
		}
		said := regexp.MustCompile(`bucket (\S+) at (\S+), data in (\S+)`).FindStringSubmatch(p.Log())
		if said == nil || !strings.HasPrefix(said[3], dir) {
			t.Fatalf("it says of the bucket %q", said)
		}
		if lists, blocks := objectsIn(t, said[2], said[1]); lists != 1 || blocks <= n {
			t.Errorf("start %d: %d lists and %d blocks in the bucket", n, lists, blocks)
		}
		interrupt(t, p)
		if c, err := net.Dial("tcp", strings.TrimPrefix(said[2], "http://")); err == nil {
			c.Close()
			t.Error("the S3 server runs on")
		}
	}
}

// objectsIn counts the manifests and blocks of the only tenant in the bucket of make run.
func objectsIn(t *testing.T, endpoint, bucket string) (lists, blocks int) {
	t.Helper()
	s := s3test.Server{Endpoint: endpoint, Bucket: bucket, AccessKey: "clew", SecretKey: "clew-secret", Region: "us-east-1"}
	store, err := s3.Open(s.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	if err := store.List(t.Context(), "", func(o backend.Object) error {
		if strings.HasSuffix(o.Key, "/manifest/root") {
			lists++
		}
		if strings.HasSuffix(o.Key, "/"+block.MetaObject) {
			blocks++
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return lists, blocks
}

// interrupt is Ctrl-C.
func interrupt(t *testing.T, p *harness.Process) {
	t.Helper()
	if err := syscall.Kill(-p.Cmd.Process.Pid, syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	select {
	case <-p.Done(): // make calls it an error
	case <-time.After(2 * time.Minute):
		t.Fatal("it runs on after an interrupt")
	}
	if !strings.Contains(p.Log(), "msg=stopped") {
		t.Error("clew has not stopped in order")
	}
}
