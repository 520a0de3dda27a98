package flushed

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
	"uuid"

	"github.com/clewtrace/clew/ingester/wal"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/statefile"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// positions is a WAL that has the records from oldest to below next.
type positions struct{ oldest, next wal.Position }

func (p *positions) Next() wal.Position   { return p.next }
func (p *positions) Oldest() wal.Position { return p.oldest }

func id(of tenant.ID, seq uint64) portion.ID {
	return portion.ID{Tenant: of, Boot: uuid.UUID{1}, Builder: portion.Identity{Name: "i", Incarnation: uuid.UUID{2}}, Seq: seq}
}

func set(of tenant.ID, seq uint64) portion.Set {
	return portion.Set{Stream: id(of, seq).Stream, Seqs: block.Intervals{{From: seq, To: seq}}}
}

const file = "d/" + fileName

func open(t *testing.T, disk vfs.FS, log WAL) *Journal {
	t.Helper()
	j, err := Open(disk, "d", log, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	return j
}

func newDisk(t *testing.T) *vfs.Memory {
	t.Helper()
	mem := vfs.NewMemory()
	if err := mem.MkdirAll("d"); err != nil {
		t.Fatal(err)
	}
	return mem
}

func add(t *testing.T, j *Journal, of portion.Set, role Role) {
	t.Helper()
	j.Add(of, role)
	if err := j.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestKept reads a line as format 1 has it, and refuses a later format.
func TestKept(t *testing.T) {
	const line = `{"format":1,"tenant":"a","boot":"01000000-0000-0000-0000-000000000000","builder":"i","incarnation":"02000000-0000-0000-0000-000000000000","intervals":[[1,3],[7,7]],"below":90,"built_at":5}`
	mem, log := newDisk(t), &positions{1, 100}
	if err := statefile.Replace(mem, file, backend.Seal([]byte(line))); err != nil {
		t.Fatal(err)
	}
	if j := open(t, mem, log); !j.Has(id("a", 3)) || !j.Has(id("a", 7)) || j.Has(id("a", 4)) || j.Has(id("b", 3)) {
		t.Errorf("the journal has %v", j.index)
	}
	if err := statefile.Replace(mem, file, backend.Seal([]byte(`{"format":2,"intervals":"other"}`))); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(mem, "d", log, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), "format 2") {
		t.Errorf("a later format: %v", err)
	}
}

// TestDamage flips each bit. The journal never claims a portion that was not flushed.
func TestDamage(t *testing.T) {
	mem, log := newDisk(t), &positions{1, 100}
	j := open(t, mem, log)
	for _, seq := range []uint64{2, 4, 6} {
		add(t, j, set("a", seq), Replica)
	}
	raw, err := statefile.Read(mem, file)
	if err != nil {
		t.Fatal(err)
	}
	for bit := range 8 * len(raw) {
		spoilt := bytes.Clone(raw)
		spoilt[bit/8] ^= 1 << (bit % 8)
		if err := statefile.Replace(mem, file, spoilt); err != nil {
			t.Fatal(err)
		}
		j := open(t, mem, log)
		have := j.index[id("a", 0).Stream]
		if len(j.index) != 1 || len(have.Without(block.Intervals{{From: 2, To: 2}, {From: 4, To: 4}, {From: 6, To: 6}})) > 0 || len(have) == 0 {
			t.Fatalf("bit %d: %v", bit, j.index)
		}
	}
}

// TestFaults has writes fail and the power go at random. What a Sync confirmed is never lost.
func TestFaults(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	mem, log := newDisk(t), &positions{1, 100}
	var durable []uint64
	seq := uint64(0)
	for range 100 {
		failing := false
		j := open(t, &vfs.Faulty{FS: mem, Hook: func(string, string) (int, error) {
			if failing && rng.IntN(12) == 0 {
				return rng.IntN(100), syscall.ENOSPC
			}
			return 0, nil
		}}, log)
		for _, n := range durable {
			if !j.Has(id("a", n)) {
				t.Fatalf("portion %d is lost", n)
			}
		}
		failing = true
		var added []uint64
		for range rng.IntN(10) {
			seq += 2
			j.Add(set("a", seq), Builder)
			added = append(added, seq)
			if err := j.Sync(t.Context()); err == nil {
				durable, added = append(durable, added...), nil
			} else if !errors.Is(err, syscall.ENOSPC) {
				t.Fatal(err)
			}
		}
		mem = mem.Crash(rng)
	}
}

// TestExpiry keeps an entry while the WAL may have its records, and a builder's for a week.
func TestExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, log := newDisk(t), &positions{1, 100}
		j := open(t, mem, log)
		add(t, j, set("built", 1), Builder)
		add(t, j, set("kept", 1), Replica)
		want := func(when string, oldest wal.Position, built, kept bool) {
			t.Helper()
			if j := open(t, mem, &positions{oldest, 200}); j.Has(id("built", 1)) != built || j.Has(id("kept", 1)) != kept {
				t.Errorf("%s: the journal has %v", when, j.index)
			}
		}
		want("with the segments", 99, true, true)
		want("without the segments", 100, true, false)
		time.Sleep(keepBuilt + time.Hour)
		want("with the segments after a week", 99, true, true)
		want("without them after a week", 100, false, false)
	})
}

// TestExpiryWithWrongClock sets the clock forward or back between a flush and a start. No clock removes an entry
// whose records could still be replayed.
func TestExpiryWithWrongClock(t *testing.T) {
	const wrong = 30 * 24 * time.Hour
	for _, c := range []struct{ flush, start time.Duration }{{0, wrong}, {wrong, 0}} {
		mem := newDisk(t)
		synctest.Test(t, func(t *testing.T) { // each bubble begins at the same time
			time.Sleep(c.flush)
			j := open(t, mem, &positions{1, 100})
			add(t, j, set("built", 1), Builder)
			add(t, j, set("kept", 1), Replica)
		})
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(c.start)
			j := open(t, mem, &positions{99, 200})
			if !j.Has(id("built", 1)) || !j.Has(id("kept", 1)) {
				t.Errorf("%+v, with the segments: the journal has %v", c, j.index)
			}
			j = open(t, mem, &positions{100, 200})
			if j.Has(id("built", 1)) != (c.start < c.flush) || j.Has(id("kept", 1)) {
				t.Errorf("%+v, without the segments: the journal has %v", c, j.index)
			}
		})
	}
}

// TestFlushJournalAfterRestore puts an older journal beside its WAL, or beside a new one. A later flush is then left
// to the manifest, and the age of an entry does not start again.
func TestFlushJournalAfterRestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := newDisk(t)
		j := open(t, mem, &positions{1, 100})
		add(t, j, set("a", 1), Builder)
		backup, err := statefile.Read(mem, file)
		if err != nil {
			t.Fatal(err)
		}
		add(t, j, set("a", 2), Builder)
		for _, c := range []struct {
			after time.Duration
			log   positions
			kept  bool
		}{{time.Hour, positions{1, 200}, true}, {0, positions{1, 1}, true}, {keepBuilt, positions{1, 200}, true}, {0, positions{1, 1}, false}} {
			time.Sleep(c.after)
			if err := statefile.Replace(mem, file, backup); err != nil {
				t.Fatal(err)
			}
			j = open(t, mem, &c.log)
			if j.Has(id("a", 1)) != c.kept || j.Has(id("a", 2)) {
				t.Errorf("%+v: the journal has %v", c, j.index)
			}
		}
	})
}

// TestSize flushes for long while the WAL moves on. Neither the file nor the memory grows.
func TestSize(t *testing.T) {
	mem, log := newDisk(t), &positions{}
	j := open(t, mem, log)
	for n := range uint64(5000) {
		log.oldest, log.next = wal.Position(n), wal.Position(n+10)
		j.Add(set("built", n), Builder)
		add(t, j, set("kept", 2*n), Replica)
	}
	raw, err := statefile.Read(mem, file)
	if lines := bytes.Count(raw, []byte("\n")); err != nil || lines > 2*compactSlack || len(j.entries) > lines || len(j.index[id("kept", 0).Stream]) > lines {
		t.Errorf("%d lines, %d entries, %v", lines, len(j.entries), err)
	}
	if j = open(t, mem, log); !j.Has(id("built", 0)) || !j.Has(id("kept", 2*4995)) {
		t.Error("compaction has lost entries that are needed")
	}
}
