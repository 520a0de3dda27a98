package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/owner"
	"github.com/clewtrace/clew/internal/vfs"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

// dataDirWith returns a data directory whose store has some objects, each with the directory's name.
func dataDirWith(t *testing.T, keys ...string) string {
	t.Helper()
	dir := t.TempDir()
	s, err := local.Open(vfs.OS{}, filepath.Join(dir, "store"))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if _, err := backend.Claim(t.Context(), s, backend.NewIdentity("one")); err != nil {
		t.Fatal(err)
	}
	for _, key := range keys {
		if err := s.Put(t.Context(), key, []byte(dir)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestStoreCopyRefusesSlips(t *testing.T) {
	const key = "acme/state/queries"
	from, to, link := dataDirWith(t, key), dataDirWith(t, key), t.TempDir()
	if err := os.Symlink(filepath.Join(to, "store"), filepath.Join(link, "store")); err != nil {
		t.Fatal(err)
	}
	for says, lists := range map[string][][]string{
		"is empty: give a path": {{"--from-data-dir", ""}, {"--from-config", ""}, {"--config", " "}, {"--data-dir", ""}},
		"--from-set":            {{"--from-set", ""}, {"--from-set", "storage.backend"}},
		"storage.backend":       {{"--from-set", "storage.backend=0"}},
		"--concurrency":         {{"--concurrency", "0"}, {"--concurrency", ""}, {"--concurrency", "-1"}},
		"--progress":            {{"--progress", "5"}, {"--progress", ""}},
		"--merge":               {{"--merge="}, {"--distinct"}, {"--progress", "0"}, {"--from-data-dir", dataDirWith(t)}},
		"are both":              {{"--from-data-dir", to}, {"--from-data-dir", to + "/.", "--merge"}, {"--from-data-dir", link, "--from-set", "storage.backend=local"}},
		"does not record":       {{"--from-data-dir", t.TempDir(), "--merge"}, {"--from-data-dir", filepath.Join(from, "store"), "--merge"}},
	} {
		for _, more := range lists {
			out, err := clew(t, append([]string{"store", "copy", "--data-dir", to, "--from-data-dir", from}, more...)...)
			kept, _ := os.ReadFile(filepath.Join(to, "store", key))
			if err == nil || !strings.Contains(err.Error(), says) || strings.Contains(out, "complete") || string(kept) != to {
				t.Errorf("%q: %v, want %q\n%s", more, err, says, out)
			}
		}
	}
}

func TestMergeNamesUnflushedSpans(t *testing.T) {
	from, to := testConfig(t), testConfig(t)
	from.SelfTracing.Enabled = false
	runFor(t, to, func(map[string]string) {})
	runFor(t, from, func(addr map[string]string) {
		body, err := marked("late").MarshalProto()
		if err != nil {
			t.Fatal(err)
		}
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(body), "Content-Type", "application/x-protobuf"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
	})
	merge := []string{"store", "copy", "--merge", "--data-dir", to.DataDir, "--from-data-dir", from.DataDir}
	if out, err := clew(t, merge...); err == nil || !strings.Contains(err.Error(), "in the WAL in "+from.DataDir) {
		t.Errorf("before a flush: %v\n%s", err, out)
	}
	runFor(t, from, func(addr map[string]string) { send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", "") })
	if out, err := clew(t, merge...); err != nil {
		t.Errorf("after a flush: %v\n%s", err, out)
	}
}

func TestStoreCopyAdvisesDeletingOnlyWhatItCopied(t *testing.T) {
	for _, c := range []struct {
		key, says     string
		fails, advice bool
	}{
		{"acme/overrides.json", "The copy is complete", false, true},
		{"acme/state/queries", "tenant acme: the saved queries (acme/state/queries)", true, false},
		{"photos/cat.jpg", `"photos/cat.jpg"`, false, false},
	} {
		out, err := clew(t, "store", "copy", "--merge", "--data-dir", dataDirWith(t, "acme/state/queries"), "--from-data-dir", dataDirWith(t, c.key))
		if err != nil {
			out += err.Error()
		}
		if (err != nil) != c.fails || !strings.Contains(out, c.says) || strings.Contains(out, "you can delete the source") != c.advice {
			t.Errorf("%s: %v\n%s", c.key, err, out)
		}
	}
}

func TestStoreCopyBesideTheOwnerOfABucket(t *testing.T) {
	server := s3test.Start(t)
	c, toBucket := bucketConfig(t, server), bucketFlags(server)
	c.SelfTracing.Enabled = false
	var fromBucket []string
	for _, arg := range toBucket {
		fromBucket = append(fromBucket, strings.Replace(arg, "--set", "--from-set", 1))
	}
	want := func(fails bool, says string, flags []string, more ...string) {
		t.Helper()
		out, err := clew(t, slices.Concat([]string{"store", "copy"}, flags, more)...)
		out += fmt.Sprint(err)
		if (err != nil) != fails || !strings.Contains(out, says) || !strings.Contains(out, c.DataDir) || strings.Contains(out, "you can delete") {
			t.Errorf("%q, want %q:\n%s", more, says, out)
		}
	}
	first := t.TempDir()
	var running []byte
	bucket, err := s3.Open(server.Config(), "", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer bucket.Close()
	runFor(t, c, func(addr map[string]string) {
		pushOTLP(t, addr, at.Span{Trace: 1, N: 1, Service: "cart", Start: time.Now()})
		want(true, "the spans in another WAL", fromBucket, "--data-dir", first)
		want(true, "the spans in another WAL", fromBucket, "--data-dir", dataDirWith(t, "acme/state/queries"), "--merge")
		want(true, "nothing was copied: a process", toBucket, "--data-dir", t.TempDir(), "--from-data-dir", dataDirWith(t), "--merge")
		running, _, err = bucket.Read(t.Context(), owner.Key, "")
	})
	want(false, "spans that it never flushed", fromBucket, "--data-dir", t.TempDir())

	next := bucketConfig(t, server)
	next.Deletion.Enabled, next.SelfTracing.Enabled = true, false
	identity, _, _ := backend.ReadIdentity(t.Context(), bucket)
	next.Storage.ClusterID = identity.Cluster
	runFor(t, next, func(addr map[string]string) {
		out, _, err := clewDelete(t, "", "--all", "--dry-run", "--url", addr["ports.jaeger"])
		if err != nil || !strings.Contains(out, "data directory "+c.DataDir) {
			t.Errorf("the preview does not name the earlier owner: %v\n%s", err, out)
		}
	})

	// After a crash, the copy takes the owner's WAL along.
	if err := errors.Join(err, bucket.Put(t.Context(), owner.Key, running)); err != nil {
		t.Fatal(err)
	}
	out, err := clew(t, append([]string{"store", "copy", "--data-dir", t.TempDir(), "--from-data-dir", c.DataDir}, fromBucket...)...)
	if err != nil || !strings.Contains(out, "you can delete the source") {
		t.Errorf("with the owner's data directory: %v\n%s", err, out)
	}
}
