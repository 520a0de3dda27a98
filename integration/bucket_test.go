package integration

import (
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/tenant"
)

// fillBucket runs a process that writes 18 traces into a bucket, in three blocks.
func fillBucket(t *testing.T, server *s3test.Server) *harness.Traffic {
	t.Helper()
	p, tr := harness.Start(t, t.TempDir(), harness.OnS3(server)...), harness.NewTraffic()
	for n := range 18 + harness.Parts - 1 {
		if err := p.Send(t.Context(), tr.Request(n)); err != nil {
			t.Fatal(err)
		}
		if n%7 == 6 {
			p.Flush(t)
		}
	}
	p.Flush(t)
	p.Stop(t, syscall.SIGTERM)
	return tr
}

// TestReadsAreReported compares the reads that responses report with the requests that the bucket
// receives.
func TestReadsAreReported(t *testing.T) {
	t.Parallel()
	proxy := s3test.Start(t).Proxy(t)
	tr := fillBucket(t, &proxy.Server)
	var reads atomic.Int64
	proxy.Hook(func(op, key string) s3test.Fault {
		if op == "get" && strings.Contains(key, "/blocks/") {
			reads.Add(1)
		}
		return s3test.Fault{}
	})
	p := harness.Start(t, t.TempDir(), append(harness.OnS3(&proxy.Server), "--set", "storage.s3.hedge_after=0s", "--set", "compactor.interval=1h", "--set", "self_tracing.enabled=false")...)
	p.AwaitReady(t)
	some := 0
	for _, path := range []string{"/api/v2/traces/" + tr.ID(0).String(), "/api/v2/traces/" + tr.ID(17).String(), "/api/v2/traces/" + tr.ID(0).String(),
		"/api/search?limit=100&q=" + url.QueryEscape(harness.Everything), "/api/metrics/query?since=1h&q=" + url.QueryEscape(harness.Everything+" | rate()")} {
		reads.Store(0)
		res, err := http.Get("http://" + p.Tempo + path)
		if err != nil {
			t.Fatal(err)
		}
		res.Body.Close()
		var gets, bytes int64
		said := res.Header.Get("Clew-Reads")
		if _, err := fmt.Sscanf(said, "gets=%d; bytes=%d", &gets, &bytes); err != nil || res.StatusCode != http.StatusOK || gets != reads.Load() || (gets > 0) != (bytes > 0) {
			t.Errorf("%s: %s; it says %q, and the bucket got %d reads", path, res.Status, said, reads.Load())
		}
		if gets > 0 {
			some++
		}
	}
	if some < 2 {
		t.Errorf("%d queries have read something", some)
	}
}

// TestCopiedBucket turns a copy of a bucket into the store of another cluster, as docs/backup.md
// describes.
func TestCopiedBucket(t *testing.T) {
	t.Parallel()
	from, to := s3test.Start(t), s3test.Start(t)
	tr := fillBucket(t, from)
	var stores [2]*s3.Store
	for i, s := range []*s3test.Server{from, to} {
		var err error
		if stores[i], err = s3.Open(s.Config(), "", nil); err != nil {
			t.Fatal(err)
		}
		defer stores[i].Close()
	}
	if err := stores[0].List(t.Context(), "", func(o backend.Object) error {
		if strings.Contains(o.Key, "/manifest/") || o.Key == backend.ClaimKey {
			return nil
		}
		b, _, err := stores[0].Read(t.Context(), o.Key, "")
		if err == nil {
			err = stores[1].Put(t.Context(), o.Key, b)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	flags := append(harness.OnS3(to), "--set", "storage.cluster_id=another")
	out, err := exec.Command(bin, append([]string{"inspect", "manifest", "--tenant", string(tenant.Single), "--rebuild"}, flags...)...).CombinedOutput()
	if err != nil || !strings.Contains(string(out), " blocks") {
		t.Fatalf("rebuild: %v\n%s", err, out)
	}
	p := harness.Start(t, t.TempDir(), flags...)
	p.AwaitReady(t)
	for k := range 18 {
		if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(k))); v != (harness.Verdict{}) {
			t.Errorf("trace %d: %v", k, v)
		}
	}
}
