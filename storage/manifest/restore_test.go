package manifest_test

import (
	"math/rand/v2"
	"testing"
	"time"
	"uuid"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestIdleStreamsAfterRestore restores a backup that is a month old. A distributor then has a day to come back,
// or a week if the manifest is rebuilt.
func TestIdleStreamsAfterRestore(t *testing.T) {
	for _, c := range []struct {
		rebuilt bool
		hours   int
	}{{false, 23}, {true, 7 * 24}} {
		testwait.Bubble(t, func(t *testing.T) {
			l, idle := newTimesLab(t), covers(1)
			begunAt := l.commit().Version
			l.commit(manifest.Add{Block: manifest.NewEntry(writeBlock(t, l.store, 1, 1), time.Now()), Coverage: idle, BegunAt: begunAt})
			restore := l.store.Backup()
			time.Sleep(30 * 24 * time.Hour)
			restore()
			if c.rebuilt {
				l.must(l.store.Delete(t.Context(), l.keys("x/manifest/")...))
				_, err := open(t, l.store).Rebuild(t.Context(), "x", false)
				l.must(err)
			}
			s, rng := l.commit(), rand.New(rand.NewPCG(1, 2))
			for hour := range c.hours + 1 {
				seq := uint64(hour) + 1
				s = l.commit(manifest.Add{Block: manifest.NewEntry(manifesttest.Meta(rng, time.Now()), time.Now()), BegunAt: s.Version,
					Coverage: []block.Coverage{{Boot: uuid.UUID{2}, Builder: "i", Intervals: block.Intervals{{From: seq, To: seq}}}}})
				covered := s.Covered(&idle[0], 1)
				if covered != (hour < c.hours) {
					t.Fatalf("%+v, hour %d: covered: %t", c, hour, covered)
				}
				time.Sleep(time.Hour)
			}
		})
	}
}

// TestSweepAfterRestore has restored chunks that are as old as an unused one. Only that one may be deleted.
func TestSweepAfterRestore(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newTimesLab(t)
		m := open(t, l.store)
		m.Shrink()
		before, err := manifesttest.Fill(t.Context(), m, "x", 50)
		l.must(err)
		restore := l.store.Backup()
		time.Sleep(30 * 24 * time.Hour)
		restore()
		l.must(l.store.Put(t.Context(), "x/manifest/unused", nil))
		time.Sleep(30 * 24 * time.Hour)
		l.add(0)
		_, err = open(t, l.store).Sweep(t.Context(), "x")
		l.must(err)
		after, left := l.commit(), l.keys("x/manifest/")
		if len(after.Blocks) != len(before.Blocks)+1 || len(l.keys("x/manifest/unused")) > 0 {
			t.Errorf("%d of %d blocks are left, and the objects are %v", len(after.Blocks), len(before.Blocks)+1, left)
		}
	})
}
