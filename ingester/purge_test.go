package ingester_test

import (
	"bytes"
	"io"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// filesWithTrace returns the files below a directory that contain the ID of trace k. Random IDs do not
// compress, so they are visible in WAL records and in blocks.
func filesWithTrace(t *testing.T, fs vfs.FS, name string, k uint64) (out []string) {
	t.Helper()
	if info, err := fs.Stat(name); err == nil && info.Dir {
		names, err := fs.ReadDir(name)
		must(t, err)
		for _, n := range names {
			out = append(out, filesWithTrace(t, fs, path.Join(name, n), k)...)
		}
	} else if f, err := fs.Open(name); err == nil {
		defer f.Close()
		data, _ := io.ReadAll(io.NewSectionReader(f, 0, info.Size))
		if id := traceID(k); bytes.Contains(data, id[:8]) {
			out = append(out, name)
		}
	}
	return out
}

// erase returns what EraseTenant still waits for on an ingester after half a minute.
func (c *cluster) erase(k int, request string) (waitingFor string) {
	c.Helper()
	for range 30 {
		var err error
		waitingFor, err = c.nodes[k].EraseTenant(c.Context(), "a", request)
		if must(c.T, err); waitingFor == "" {
			break
		}
		time.Sleep(time.Second)
	}
	return waitingFor
}

// TestEraseTenant asks each replica alone, one of them after it was down. Heads would stay open for minutes.
func TestEraseTenant(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.push(1, 0, 1, 2)
		c.push(2, 1, 2, 0)
		c.push(3, 2, 0, 1)
		left := func(k int) (out []string) {
			for _, trace := range c.acked {
				out = append(out, filesWithTrace(t, c.nodes[k].mem, ".", trace)...)
			}
			return slices.Compact(out)
		}
		if len(left(0)) == 0 || len(left(1)) == 0 || len(left(2)) == 0 {
			t.Fatal("a replica has nothing to erase")
		}
		if waitingFor := c.erase(0, "x"); waitingFor != "" || len(left(0)) > 0 {
			t.Errorf("the first replica waits for %q, and has %v", waitingFor, left(0))
		}
		c.kill(2)
		c.start(2)
		for k := 1; k < 3; k++ {
			if waitingFor := c.erase(k, "x"); waitingFor != "" || len(left(k)) > 0 {
				t.Errorf("replica %d waits for %q, and has %v", k, waitingFor, left(k))
			}
		}
		for _, k := range c.acked {
			if !has(c.T, c.nodes[0].Instance, "a", k) {
				t.Errorf("trace %d is lost", k)
			}
		}
	})
}

func TestEraseTenantWaitsForTheStore(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		store, down := bucket()
		in := openOn(t, vfs.NewMemory(), store)
		defer in.Kill()
		c := &cluster{T: t, nodes: []*node{{Instance: in}}}
		down.Store(true)
		must(t, newClient(in, "a").push(t, in, payload(1, 0, 10), 10))
		if c.erase(0, "x") == "" {
			t.Error("the WAL is erased although no block has its spans")
		}
		down.Store(false)
		time.Sleep(time.Minute)
		if waitingFor := c.erase(0, "x"); waitingFor != "" || !has(t, in, "a", 1) {
			t.Errorf("waiting for %q, or the trace is lost", waitingFor)
		}
	})
}

// TestReturningReplicaErasesItsWAL deletes a trace while a replica is down, and never asks that replica. Its WAL
// segment also has a span that is in no block, so the cleaner alone would keep the segment.
func TestReturningReplicaErasesItsWAL(t *testing.T) {
	withCluster(t, func(c *cluster) {
		c.push(1, 0, 1, 2)
		c.push(2, 2, 1, 0)
		c.kill(2)
		c.nodes[0].FlushTenant(c.Context(), "a", "x")
		time.Sleep(time.Second)
		lists, err := manifest.Open(c.store, manifest.Options{})
		must(t, err)
		_, err = lists.AddTombstone(c.Context(), "a", manifest.AddTombstone{ID: ulid.MustNewDefault(time.Unix(60, int64(now))), Traces: []trace.ID{traceID(1)}})
		if must(t, err); len(filesWithTrace(t, c.nodes[2].mem, ".", 1)) == 0 {
			t.Fatal("the replica has nothing to erase")
		}
		c.start(2)
		<-c.nodes[2].Replayed()
		if left := filesWithTrace(t, c.nodes[2].mem, ".", 1); len(left) > 0 || !has(t, c.nodes[2].Instance, "a", 2) {
			t.Errorf("when the replay has ended, the deleted trace is in %v, or the other trace is lost", left)
		}
	})
}
