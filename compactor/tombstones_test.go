package compactor

import (
	"errors"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/trace"
)

// ids returns the traces of a live block, or of all.
func (l *lab) ids(e ...*manifest.Entry) map[trace.ID]bool {
	l.t.Helper()
	if e == nil {
		e = l.blocks("a")
	}
	out := map[trace.ID]bool{}
	for _, e := range e {
		l.each("a", e, func(_ storage.Source, id trace.ID) { out[id] = true })
	}
	return out
}

// TestDeletedTraces deletes traces in blocks that are not due to be merged. Only the blocks that contain
// them must be rewritten, and the tombstone must be dropped when it is no longer needed.
func TestDeletedTraces(t *testing.T) {
	l, _ := newMemoryLab(t, 8)
	cfg := DefaultConfig()
	cfg.Retention = 20 * time.Hour
	c := l.compactor(cfg)
	for range 6 {
		l.anHour("a", 3)
		l.pass(c)
	}
	before := l.blocks("a")
	var gone trace.ID
	for id := range l.ids(before[1]) {
		gone = id
		break
	}
	with := 0
	for _, e := range before {
		if l.ids(e)[gone] {
			with++
		}
	}
	if with == 0 || with == len(before) {
		t.Fatalf("%d of %d blocks have the trace: no test", with, len(before))
	}
	if err := l.commit("a", manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{gone}}); err != nil {
		t.Fatal(err)
	}
	for range 4 {
		l.now = l.now.Add(time.Hour)
		l.pass(c)
	}
	after, same := l.blocks("a"), 0
	for _, e := range after {
		if e.AppliedTombstones != 1 {
			t.Errorf("block %s of level %d has applied mark %d", e.ID, e.Level, e.AppliedTombstones)
		}
		for _, b := range before {
			if b.ID == e.ID {
				same++
			}
		}
	}
	if len(after) != len(before) || same != len(before)-with || l.ids()[gone] {
		t.Errorf("%d blocks of %d are as they were; %d had the trace; it is there: %v", same, len(before), with, l.ids()[gone])
	}
	for days := range 9 {
		s, err := l.manifests.Read(t.Context(), "a", 0)
		if err != nil || len(s.Tombstones) != min(1, max(0, 8-days)) {
			t.Errorf("day %d: %d marks, %v", days, len(s.Tombstones), err)
		}
		l.add("a", 1)
		l.now = l.now.Add(24 * time.Hour)
		l.pass(c)
	}
}

// TestPins checks that a pin keeps the objects of a merged block, but not those of blocks that were
// removed before the pin.
func TestPins(t *testing.T) {
	l, _ := newMemoryLab(t, 9)
	c := l.compactor(DefaultConfig())
	early := l.anHour("a", 2)
	l.pass(c)
	if err := l.commit("a", manifest.AddPin{Name: "copy"}); err != nil {
		t.Fatal(err)
	}
	held := l.anHour("a", 2)
	for range 30 {
		l.pass(c)
		l.now = l.now.Add(time.Hour)
	}
	all := func(blocks []ulid.ULID) bool { return l.folders("a")[blocks[0]] && l.folders("a")[blocks[1]] }
	if all(early) || !all(held) {
		t.Errorf("objects of blocks removed before the pin: %v, after it: %v", all(early), all(held))
	}
	if err := l.commit("a", manifest.DropPin{Name: "copy"}); err != nil {
		t.Fatal(err)
	}
	l.pass(c)
	if all(held) {
		t.Error("objects are kept although the pin is released")
	}
}

// TestUnreadableBlock deletes a trace while a block is unreadable. The block must not be recorded as free
// of the trace.
func TestUnreadableBlock(t *testing.T) {
	l, store := newMemoryLab(t, 14)
	c := l.compactor(DefaultConfig())
	l.anHour("a", 1)
	e := l.blocks("a")[0]
	var gone trace.ID
	for id := range l.ids(e) {
		gone = id
	}
	if err := l.commit("a", manifest.AddTombstone{ID: job.NewID(l.now), Traces: []trace.ID{gone}}); err != nil {
		t.Fatal(err)
	}
	down := true
	store.Around = func(op, key string, do func() error) error {
		if down && op == "ReadRange" {
			return errors.New("connection refused")
		}
		return do()
	}
	l.pass(c)
	if e := l.blocks("a")[0]; e.AppliedTombstones != 0 {
		t.Error("a block that cannot be read is noted as free of a trace")
	}
	down = false
	l.now = l.now.Add(time.Hour)
	l.pass(c)
	if e := l.blocks("a")[0]; e.AppliedTombstones != 1 || l.ids(e)[gone] {
		t.Errorf("mark %d, still there: %v", e.AppliedTombstones, l.ids(e)[gone])
	}
}
