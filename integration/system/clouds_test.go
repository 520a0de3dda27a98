package system

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/backend/cloudtest"
	"github.com/clewtrace/clew/storage/backend/stores"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestOnClouds runs Clew on the emulators of Azure Blob Storage and Google Cloud Storage.
func TestOnClouds(t *testing.T) {
	t.Parallel()
	for _, e := range cloudtest.Emulators {
		t.Run(e.Name, func(t *testing.T) {
			t.Parallel()
			server := e.Start(t)
			t.Run("conformance", func(t *testing.T) {
				backendtest.Test(t, openCloud(t, server.NewBucket(t, "conformance"), "team/traces"))
			})
			if testing.Short() {
				return
			}
			t.Run("similar tenants", func(t *testing.T) { testSimilarTenants(t, openCloud(t, server.NewBucket(t, "tenants"), "")) })
			t.Run("main job", func(t *testing.T) { testOnStore(t, server.NewBucket(t, "main-job").Flags()) })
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
