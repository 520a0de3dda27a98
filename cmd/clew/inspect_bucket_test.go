package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// TestInspectBucketS3 inspects a bucket while a process writes to it.
func TestInspectBucketS3(t *testing.T) {
	t.Run("with conditions", func(t *testing.T) { inspectS3(t, s3test.Start(t), 200) })
	t.Run("without", func(t *testing.T) {
		proxy := s3test.Start(t).Proxy(t)
		proxy.Hook(func(string, string) s3test.Fault { return s3test.Fault{Unconditional: true} })
		inspectS3(t, &proxy.Server, 501)
	})
}

// inspectS3 sets a limit too, which is an object of its own; limited is what that answers.
func inspectS3(t *testing.T, srv *s3test.Server, limited int) {
	c := bucketConfig(t, srv)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	flags := []string{"--set", "storage.backend=s3", "--set", "storage.s3.endpoint=" + srv.Endpoint, "--set", "storage.s3.bucket=" + srv.Bucket,
		"--set", "storage.s3.region=" + srv.Region, "--set", "storage.s3.access_key_id=" + srv.AccessKey, "--set", "storage.s3.secret_access_key=" + srv.SecretKey}
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "acme", 10)
		if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, body)
		}
		if code, body, _ := ask(t, "PATCH", "http://"+addr["ports.tempo"]+"/api/overrides", "acme", "", `{"query":{"max_results":9}}`); code != limited {
			t.Errorf("set a limit: %d %s, want %d", code, body, limited)
		}
		r, err := inspected[inspect.StoreReport](t, append([]string{"bucket", "--verify"}, flags...)...)
		if err != nil || !strings.Contains(r.Store, srv.Bucket) || r.Cluster == "" || len(r.Tenants) != 1 || r.Tenants[0].Live.Blocks != 1 || r.Tenants[0].Spans != 10 ||
			len(r.Unlisted)+len(r.Unknown)+len(r.Damage) != 0 {
			t.Fatalf("%v, %+v", err, r)
		}
		if out, err := clew(t, append([]string{"inspect", "manifest", "--pin", "copy"}, flags...)...); err != nil || !strings.Contains(out, "acme: version ") {
			t.Errorf("pin beside the process: %v\n%s", err, out)
		}
		if m, err := inspected[inspect.ManifestsReport](t, append([]string{"manifest", "--verify"}, flags...)...); err != nil || len(m) != 1 || len(m[0].Pins) != 1 || m[0].RootBytes == 0 {
			t.Errorf("%v, %+v", err, m)
		}
	})
}

// TestInspectBucket damages a store in every way that a listing reveals, and in one way that only reading
// reveals.
func TestInspectBucket(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	runFor(t, c, func(addr map[string]string) {
		for _, tenant := range []string{"acme", "umbrella"} {
			pushSpans(t, addr["ports.otlp_http"], tenant, 10)
		}
		if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, body)
		}
	})
	args := []string{"bucket", "--data-dir", c.DataDir}
	look := func(more ...string) (r inspect.StoreReport, err error) {
		t.Helper()
		return inspected[inspect.StoreReport](t, append(args, more...)...)
	}
	if r, err := look("--verify"); err != nil || len(r.Tenants) != 2 || r.Tenants[0].Live.Blocks != 1 || r.Tenants[0].OldestSpan.IsZero() || len(r.Unlisted)+len(r.Unknown) != 0 {
		t.Fatalf("%v, %+v", err, r)
	}
	store := filepath.Join(c.DataDir, "store")
	blocks, err := filepath.Glob(filepath.Join(store, "acme", "blocks", "*"))
	if err != nil || len(blocks) != 1 {
		t.Fatal(blocks, err)
	}
	flip(t, filepath.Join(blocks[0], "data.parquet"))
	if r, err := look(); err != nil || len(r.Damage) != 0 {
		t.Errorf("%v, %v", err, r.Damage)
	}
	if r, err := look("--verify"); !errors.Is(err, inspect.ErrDamage) || len(r.Damage) == 0 || !strings.HasPrefix(r.Damage[0], "acme: block ") {
		t.Errorf("%v, %v", err, r.Damage)
	}
	if err := os.Remove(filepath.Join(blocks[0], "bloom-0")); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(blocks[0], "index"), 10); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(store, "acme", "blocks", keptID), os.DirFS(keptBlock)); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(store, "notes.txt"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.CopyFS(filepath.Join(store, "acme", "corrections"), fstest.MapFS{keptID + ".own-usage1.00000000000000ff": {}}); err != nil { // no unknown object
		t.Fatal(err)
	}
	r, err := look()
	if err != nil || len(r.Damage) != 1 || !strings.Contains(r.Damage[0], "bloom-0 is missing") || !strings.Contains(r.Damage[0], "index has 10 bytes, not ") {
		t.Errorf("%v, %v", err, r.Damage)
	}
	if len(r.Unlisted) != 1 || r.Unlisted[0].Block.String() != keptID || !r.Unlisted[0].Whole || len(r.Unknown) != 1 || r.Unknown[0] != "notes.txt" {
		t.Errorf("in no list: %+v; unknown: %v", r.Unlisted, r.Unknown)
	}
	if r, err := look("--tenant", "umbrella"); err != nil || len(r.Tenants) != 1 || len(r.Damage) != 0 {
		t.Errorf("%v, %+v", err, r)
	}
	out, err := clew(t, append([]string{"inspect"}, args...)...)
	if err != nil || !strings.Contains(out, "\nNot in manifest ") || !strings.Contains(out, "\nUnknown object\nnotes.txt\n") {
		t.Errorf("%v\n%s", err, out)
	}
}

// bucketConfig is that of a process of its own with a bucket.
func bucketConfig(t *testing.T, s *s3test.Server) *config.Config {
	c := testConfig(t)
	c.Storage.Backend, c.Storage.S3 = "s3", s.Config()
	return c
}
