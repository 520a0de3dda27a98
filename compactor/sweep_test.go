package compactor

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storeclock"
)

// sweep looks for orphans, and deletes what it has found.
func (l *lab) sweep(c *Compactor) {
	l.t.Helper()
	if err := c.sweep(l.t.Context()); err != nil {
		l.t.Fatal(err)
	}
	l.pass(c)
}

// TestOrphans leaves blocks unfinished at several stages, and resumes them before and after they are
// aborted.
func TestOrphans(t *testing.T) {
	l, store := newMemoryLab(t, 2)
	c := l.compactor(DefaultConfig())
	half, _ := l.build("a", 1)
	last := func(b ulid.ULID) string { return backend.BlockPrefix("a", b) + block.MetaObject }
	if err := store.Delete(t.Context(), last(half.Block.ID)); err != nil {
		t.Fatal(err)
	}
	slow, _ := l.build("a", 1)
	only, _ := l.build("a", 1)
	lost, _ := l.build("a", 1)
	again, _ := l.build("a", 1)
	again.Coverage = lost.Coverage // built from the log again
	if err := l.commit("a", again); err != nil {
		t.Fatal(err)
	}

	l.now = l.now.Add(orphanAge - time.Second)
	l.sweep(c)
	got := l.folders("a")
	for _, a := range []manifest.Add{half, slow, only, lost} {
		if !got[a.Block.ID] {
			t.Errorf("block %s is gone before its time", a.Block.ID)
		}
	}
	raw, _, err := store.Read(t.Context(), last(slow.Block.ID), "")
	if err == nil {
		err = store.Put(t.Context(), last(slow.Block.ID), raw) // its builder goes on
	}
	if err != nil {
		t.Fatal(err)
	}
	l.now = l.now.Add(2 * time.Second)
	l.sweep(c)
	got = l.folders("a")
	for _, b := range []struct {
		name  string
		block ulid.ULID
		want  bool
	}{
		{"half of a block", half.Block.ID, false},
		{"a block whose builder is slow", slow.Block.ID, true},
		{"the only block with its portions", only.Block.ID, true},
		{"a block whose portions are in another", lost.Block.ID, false},
	} {
		if got[b.block] != b.want {
			t.Errorf("%s is there: %v", b.name, got[b.block])
		}
	}
	if s, err := l.manifests.Read(t.Context(), "a", 0); err != nil || !s.CoversAll(only.Coverage) {
		t.Errorf("the only block with its portions was not added: %v", err)
	}
	if err := l.commit("a", half); !errors.Is(err, manifest.ErrAborted) {
		t.Errorf("what was deleted is added: %v", err)
	}
	if err := errors.Join(l.commit("a", slow), l.commit("a", only)); err != nil {
		t.Errorf("what was kept is not added: %v", err)
	}
}

// TestLostList sweeps a store whose manifest is lost, and one whose manifest was then rebuilt. No block
// that was live may be touched.
func TestLostList(t *testing.T) {
	l, store := newMemoryLab(t, 3)
	c := l.compactor(DefaultConfig())
	for n := range youngInputs + 3 {
		l.add("a", 1)
		if n == youngInputs {
			l.pass(c)
		}
	}
	before, err := l.manifests.Read(t.Context(), "a", 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := store.Delete(t.Context(), "a/manifest/root"); err != nil {
		t.Fatal(err)
	}
	l.now = l.now.Add(30 * 24 * time.Hour)
	for _, rebuilt := range []bool{false, true} {
		l.restart(store)
		if rebuilt {
			if _, err := l.manifests.Rebuild(t.Context(), "a", false); err != nil {
				t.Fatal(err)
			}
		}
		c := l.compactor(DefaultConfig())
		for range 2 {
			if err := c.sweep(t.Context()); (err == nil) != rebuilt {
				t.Errorf("rebuilt: %v: swept with error %v", rebuilt, err)
			}
			l.now = l.now.Add(time.Hour)
		}
		got := l.folders("a")
		for _, e := range before.Blocks {
			if !got[e.ID] {
				t.Errorf("rebuilt: %v: block %s of level %d is gone", rebuilt, e.ID, e.Level)
			}
		}
	}
}

// onDisk is a store in memory that counts as a local one.
type onDisk struct{ *backendtest.Memory }

func (onDisk) Local() bool { return true }

// TestOrphansOnDisk checks that leftovers of an earlier process are deleted immediately, and that this
// process's unfinished blocks are kept, whatever the files' timestamps are.
func TestOrphansOnDisk(t *testing.T) {
	for _, c := range []struct {
		name         string
		first, later time.Duration // by which files are ahead
	}{
		{"one clock", 0, 0},
		{"a file server that is behind", -2 * time.Hour, -2 * time.Hour},
		{"a clock that is set back", 0, -2 * time.Hour},
	} {
		run := func(t *testing.T) {
			ahead := c.first
			l := newLab(t, onDisk{&backendtest.Memory{Now: func() time.Time { return time.Now().Add(ahead) }}}, 2)
			unfinished := func() ulid.ULID {
				b := ulid.Make()
				if err := errors.Join(l.commit("a"), l.store.Put(t.Context(), backend.BlockPrefix("a", b)+block.DataObject, nil)); err != nil {
					t.Fatal(err)
				}
				return b
			}
			left := unfinished()
			time.Sleep(time.Millisecond)
			compactor := l.compactor(DefaultConfig())
			compactor.env.Now = time.Now
			if l.sweep(compactor); l.folders("a")[left] {
				t.Error("what a crash has left stays")
			}
			ahead = c.later
			time.Sleep(storeclock.Interval)
			running := unfinished()
			time.Sleep(quietSweepInterval)
			compactor.ManifestChanged("a")
			if l.sweep(compactor); !l.folders("a")[running] {
				t.Error("the output of a merge that runs is deleted")
			}
		}
		t.Run(c.name, func(t *testing.T) { synctest.Test(t, run) })
	}
}
