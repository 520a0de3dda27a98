package system

import (
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/cloudtest"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestOnClouds runs Clew on the emulators of Azure Blob Storage and Google Cloud Storage.
func TestOnClouds(t *testing.T) {
	effort.RequireSuite(t, effort.Clouds)
	t.Parallel()
	for _, e := range cloudtest.Emulators {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			server := e.Start(t)
			t.Run("conformance", func(t *testing.T) {
				backendtest.Test(t, openCloud(t, server.NewBucket(t, "conformance"), "team/traces"))
			})
			t.Run("similar tenants", func(t *testing.T) { testSimilarTenants(t, openCloud(t, server.NewBucket(t, "tenants"), "")) })
			t.Run("main job", func(t *testing.T) { testOnStore(t, server.NewBucket(t, "main-job").Flags()) })
			t.Run("deletion", func(t *testing.T) { testDeletionOnCloud(t, server.NewBucket(t, "deletion")) })
			t.Run("copy and cluster", func(t *testing.T) { testMoveToCloud(t, server) })
		})
	}
}

// openCloud opens a bucket, which also probes it.
func openCloud(t *testing.T, b cloudtest.Bucket, prefix string) backend.Store {
	t.Helper()
	b.Config.Prefix = prefix
	s, noConditions, err := stores.OpenToEdit(t.Context(), &b.Config, "")
	if err != nil || noConditions {
		t.Fatalf("%v; no conditional writes: %v", err, noConditions)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func testSimilarTenants(t *testing.T, s backend.Store) {
	tenants := []string{"A", "a", "a.", "a.."}
	for _, id := range tenants {
		if err := s.Put(t.Context(), id+"/state", []byte(id)); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := s.Folders(t.Context(), ""); err != nil || !slices.Equal(got, tenants) {
		t.Errorf("folders %q, %v", got, err)
	}
	for _, id := range tenants {
		var keys []string
		err := s.List(t.Context(), id+"/", func(o backend.Object) error { keys = append(keys, o.Key); return nil })
		got, _, failed := s.Read(t.Context(), id+"/state", "")
		if err := errors.Join(err, failed); err != nil || string(got) != id || !slices.Equal(keys, []string{id + "/state"}) {
			t.Errorf("%s has %q with %q, %v", id, keys, got, err)
		}
	}
}

// testMoveToCloud copies a local store to a bucket and on to a second one, and grows it into a cluster there.
func testMoveToCloud(t *testing.T, server *cloudtest.Server) {
	dirs, tr, join := []string{t.TempDir(), t.TempDir(), t.TempDir()}, harness.NewTraffic(), ""
	alone := harness.Start(t, dirs[0])
	harness.SendRange(t, alone, tr, 0, 4)
	alone.Flush(t)
	alone.Stop(t, syscall.SIGTERM)
	var bucket cloudtest.Bucket
	for _, name := range []string{"first", "second"} {
		bucket = server.NewBucket(t, name)
		if out, _ := harness.StoreCopy(t, dirs[0], bucket.Flags()...).CombinedOutput(); !strings.Contains(string(out), "The copy is complete") {
			t.Fatalf("copy to the %s bucket:\n%s", name, out)
		}
		harness.Start(t, dirs[0], bucket.Flags()...).Stop(t, syscall.SIGTERM)
	}
	var all []*harness.Process
	for n, dir := range dirs {
		all = append(all, harness.StartReplaying(t, dir, append(bucket.Flags(), "--set", "ring.enabled=true", "--set", "ring.port=0", "--set", "ring.join=["+join+"]",
			"--set", fmt.Sprint("ring.zone=z", n), "--set", fmt.Sprint("ring.name=ingester-", n))...))
		join, _ = all[0].RingOf(t)
	}
	for _, p := range all {
		p.AwaitReady(t)
	}
	harness.SendRange(t, all[2], tr, 4, 12+harness.Parts-1)
	for _, p := range all {
		p.Flush(t)
	}
	for k := range 12 {
		testwait.NoError(t, "a trace is whole", func() error {
			spans, said, err := all[k%len(all)].Ask(t.Context(), tr.ID(k))
			if err != nil || said != "" {
				return errors.Join(fmt.Errorf("trace %d: %s", k, said), err)
			}
			if v := harness.Judge([harness.Parts]bool{true, true, true}, spans); v != (harness.Verdict{}) {
				t.Errorf("trace %d: %v", k, v)
			}
			return nil
		})
	}
}

// testDeletionOnCloud deletes a trace of a block by a query. The trace must be hidden within 10 seconds, and then
// be in no object or file.
func testDeletionOnCloud(t *testing.T, b cloudtest.Bucket) {
	const secret = "Quagga7b"
	bin, err := harness.ClewToCrash() // it accepts a short grace period
	if err != nil {
		t.Fatal(err)
	}
	dir, tr, store := t.TempDir(), harness.NewTraffic(), openCloud(t, b, "")
	p, err := harness.Launch(t, bin, nil, dir, append(b.Flags(), "--set", "deletion.enabled=true", "--set", "compactor.interval=1s",
		"--set", "frontend.query_timeout=10s", "--set", "compactor.grace=10s", "--set", "self_tracing.enabled=false")...)
	if err != nil {
		t.Fatal(err)
	}
	p.AwaitReady(t)
	leak := tr.Request(0) // it has only the first trace
	leak.ResourceSpans[0].ScopeSpans[0].Spans[0].Name = secret
	p.MustSend(t, leak)
	harness.SendRange(t, p, tr, 1, 1+harness.Parts)
	if p.Flush(t); len(harness.ReadFiles(t, store).With(secret)) == 0 {
		t.Fatal("the secret is not in the bucket")
	}
	if out, err := exec.Command(bin, "delete", "--url", p.Tempo, "--query", fmt.Sprintf("{ name = %q }", secret), "--yes", "--now").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	matched := time.Now()
	testwait.Until(t, "the trace is hidden", func() bool {
		spans, said, err := p.Ask(t.Context(), tr.ID(0))
		return len(spans) == 0 && said == "" && err == nil
	})
	if took := time.Since(matched); harness.Late(took, 10*time.Second) {
		t.Errorf("the trace was hidden after %v", took)
	}
	testwait.Until(t, "the deletion is finished", func() bool {
		_, body := harness.Get(t, "http://"+p.Tempo+"/api/clew/deletions")
		return strings.Contains(string(body), `"state":"finished"`)
	})
	if left := harness.ReadFiles(t, store, dir).With(secret); len(left) > 0 {
		t.Errorf("the secret is still in %q", left)
	}
	if v := harness.Judge([harness.Parts]bool{true, true, true}, p.SpansOf(t, tr.ID(1))); v != (harness.Verdict{}) {
		t.Errorf("another trace: %v", v)
	}
}
