package harness

import (
	"context"
	"net/http"
	"os/exec"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/s3test"
)

// FlushOn flushes pushed spans into blocks repeatedly until ctx ends.
func (p *Process) FlushOn(ctx context.Context, pause time.Duration) {
	for ctx.Err() == nil {
		req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+p.Tempo+"/flush", nil)
		if err != nil {
			return
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return
		}
		resp.Body.Close()
		time.Sleep(pause)
	}
}

// OnS3 returns the flags of a process that stores its blocks in the server's bucket.
func OnS3(s *s3test.Server) []string {
	c := s.Config()
	return []string{"--set", "storage.backend=s3", "--set", "storage.cluster_id=test", "--set", "storage.s3.endpoint=" + c.Endpoint, "--set", "storage.s3.bucket=" + c.Bucket,
		"--set", "storage.s3.region=" + c.Region, "--set", "storage.s3.access_key_id=" + c.AccessKeyID, "--set", "storage.s3.secret_access_key=" + string(c.SecretAccessKey)}
}

func (p *Process) Flush(t *testing.T) {
	t.Helper()
	resp, err := http.Post("http://"+p.Tempo+"/flush", "", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("flush: %s", resp.Status)
	}
}

// FailedStart starts a process that must not come up, and returns its output.
func FailedStart(t *testing.T, dataDir string, args ...string) string {
	t.Helper()
	bin, err := Clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := Launch(t, bin, nil, dataDir, args...)
	if err == nil {
		t.Fatalf("clew has started with %v", args)
	}
	return p.Log()
}

func StoreCopy(t *testing.T, dataDir string, args ...string) *exec.Cmd {
	t.Helper()
	bin, err := Clew()
	if err != nil {
		t.Fatal(err)
	}
	return exec.Command(bin, append([]string{"store", "copy", "--data-dir", dataDir}, args...)...)
}
