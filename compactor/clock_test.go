package compactor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/compactor/job"
	judge "github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/trace"
)

// skew is how far each clock is ahead of the true time.
type skew struct{ store, machine time.Duration }

// clockLab is a lab whose clocks may be wrong. lab.now is the machine's time.
type clockLab struct {
	*lab
	cfg     Config
	c       *Compactor
	skew    skew
	disk    func() (Disk, error)
	oneDisk bool      // the store has the machine's clock
	upload  time.Time // when an incomplete upload began, by the store's clock; zero if there is none
}

type withUpload struct {
	*backendtest.Memory
	l *clockLab
}

func (s withUpload) DropUploads(_ context.Context, _ string, before time.Time) (int, error) {
	if s.l.upload.Before(before) {
		s.l.upload = time.Time{}
	}
	return 0, nil
}

func newClockLab(t *testing.T) *clockLab {
	l := &clockLab{cfg: DefaultConfig()}
	l.lab = newLab(t, withUpload{&backendtest.Memory{Now: l.storeTime}, l}, 1)
	return l
}

func (l *clockLab) storeTime() time.Time { return l.now.Add(l.skew.store - l.skew.machine) }

func (l *clockLab) setClocks(s skew) {
	l.now, l.skew = l.now.Add(s.machine-l.skew.machine), s
}

func (l *clockLab) start() {
	l.c = l.compactor(l.cfg)
	l.c.env.Judge, l.c.env.Disk = judge.New, l.disk
	l.c.env.Clock = storeclock.New(l.store, storeclock.Options{Now: l.c.env.Now, DoubtJumps: l.oneDisk})
}

// ingest adds a block as an ingester does.
func (l *clockLab) ingest() ulid.ULID {
	l.t.Helper()
	a, _ := l.build("a", 1)
	blocks := blocklist.New(l.store, l.manifests, blocklist.Options{})
	m, err := l.c.tenant("a").ReadMeta(l.t.Context(), a.Block.ID)
	if err == nil {
		_, err = blocks.Add(l.t.Context(), m, a.BegunAt)
	}
	if err != nil {
		l.t.Fatal(err)
	}
	return a.Block.ID
}

// run has the compactor do all its work at the start and at the end of a time, until the clock has settled.
func (l *clockLab) run(d time.Duration) {
	l.t.Helper()
	for _, step := range []time.Duration{0, d - 2*storeclock.Interval, storeclock.Interval, storeclock.Interval} {
		l.now = l.now.Add(step)
		l.c.ManifestChanged("a")
		l.sweep(l.c)
	}
}

func (l *clockLab) state() *manifest.State {
	l.t.Helper()
	s, err := l.manifests.Read(l.t.Context(), "a", 0)
	l.ok(err)
	return s
}

func (l *clockLab) ok(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *clockLab) setRules(text string) {
	l.cfg.RetentionRulesFile = filepath.Join(l.t.TempDir(), "rules.yaml")
	l.ok(os.WriteFile(l.cfg.RetentionRulesFile, []byte(text), 0o600))
}

func (l *clockLab) lacks(key string) bool {
	_, err := l.store.Stat(l.t.Context(), key)
	return errors.Is(err, backend.ErrNotFound)
}

// timedRemoval is something that the compactor removes when it has reached an age.
type timedRemoval struct {
	name string
	age  time.Duration
	// create writes it, and returns the test of whether it is gone.
	create func(l *clockLab) (gone func() bool)
}

func oneBlock(configure func(*clockLab), gone func(l *clockLab, b ulid.ULID) bool) func(*clockLab) func() bool {
	return func(l *clockLab) func() bool {
		configure(l)
		l.start()
		b := l.ingest()
		return func() bool { return gone(l, b) }
	}
}

func isReplaced(l *clockLab, b ulid.ULID) bool { return l.state().Block(b) == nil }

func hasNoBlocks(l *clockLab, _ ulid.ULID) bool { return len(l.state().Blocks) == 0 }

func withTombstone(gone func(l *clockLab, id ulid.ULID) bool) func(*clockLab) func() bool {
	return func(l *clockLab) func() bool {
		l.cfg.Retention = day
		l.start()
		l.ingest()
		id := job.NewID(l.now)
		l.ok(l.commit("a", manifest.AddTombstone{ID: id, Traces: []trace.ID{{1}}}))
		l.ok(l.store.Put(l.t.Context(), manifest.TombstoneBackupKey("a", id), nil))
		return func() bool { return gone(l, id) }
	}
}

var timedRemovals = []timedRemoval{
	{"expiry", 14 * day, oneBlock(func(*clockLab) {}, hasNoBlocks)},
	{"thinning", 2 * day, oneBlock(func(l *clockLab) {
		l.cfg.RetentionRulesDelay = 0
		l.setRules("rules: [{query: '{}', retention: 2d}]")
	}, isReplaced)},
	{"rollups", 9 * day, oneBlock(func(l *clockLab) { l.cfg.Retention, l.cfg.RollupRetention = day, 9*day }, hasNoBlocks)},
	{"byte limit", day, oneBlock(func(l *clockLab) { l.cfg.Retention, l.cfg.RetentionBytes, l.cfg.MinRetention = 0, 1, day }, hasNoBlocks)},
	{"disk limit", day, func(l *clockLab) func() bool {
		l.cfg.Retention, l.cfg.RetentionDiskPercent, l.cfg.MinRetention = 0, 1, day
		l.start()
		b := l.ingest()
		size := int64(l.state().Block(b).Bytes())
		l.disk = func() (Disk, error) { return Disk{Used: size, Free: size}, nil }
		return func() bool { return hasNoBlocks(l, b) }
	}},
	{"replaced rules", day, func(l *clockLab) func() bool {
		l.setRules("rules: [{query: '{}', retention: 2d}]")
		l.cfg.Retention = 0
		l.start()
		l.ingest()
		l.pass(l.c)
		return func() bool {
			h, err := retention.Read(l.t.Context(), l.store, "a")
			l.ok(err)
			return len(h.Earlier) == 0
		}
	}},
	{"tombstone", day + tombstoneGrace, withTombstone(func(l *clockLab, id ulid.ULID) bool { return l.state().Tombstone(id) == nil })},
	{"backup of a tombstone", day + tombstoneGrace, withTombstone(func(l *clockLab, id ulid.ULID) bool { return l.lacks(manifest.TombstoneBackupKey("a", id)) })},
	{"unfinished block", orphanAge, func(l *clockLab) func() bool {
		key := backend.BlockPrefix("a", job.NewID(l.now)) + block.DataObject
		l.ok(errors.Join(l.commit("a"), l.store.Put(l.t.Context(), key, nil)))
		return func() bool { return l.lacks(key) }
	}},
	{"record of a removed block", removedRetention, func(l *clockLab) func() bool {
		l.cfg.Retention = 0
		l.start()
		b := l.ingest()
		clock, err := l.c.env.Clock.Read(l.t.Context())
		l.ok(errors.Join(err, l.commit("a", manifest.Expire{Job: job.NewID(clock.Latest), Blocks: []ulid.ULID{b}})))
		return func() bool { return !l.state().WasRemoved(b) }
	}},
}

const wrongBy = 30 * day

var wrongClocks = map[string]skew{
	"store ahead": {store: wrongBy}, "store behind": {store: -wrongBy}, "machine ahead": {machine: wrongBy}, "machine behind": {machine: -wrongBy},
}

// TestWrongClock has one clock wrong while something is written, afterwards, or all the time. That must never
// bring its removal forward, and may delay it only by the error.
func TestWrongClock(t *testing.T) {
	for _, r := range timedRemovals {
		t.Run(r.name, func(t *testing.T) {
			testRemoval(t, "right clocks", r, skew{}, skew{}, 3*time.Hour)
			for name, wrong := range wrongClocks {
				testRemoval(t, name+" at first", r, wrong, skew{}, wrongBy+3*time.Hour)
				testRemoval(t, name+" later", r, skew{}, wrong, wrongBy+3*time.Hour)
				testRemoval(t, name+" always", r, wrong, wrong, wrongBy+3*time.Hour)
			}
		})
	}
}

func testRemoval(t *testing.T, name string, r timedRemoval, first, later skew, late time.Duration) {
	t.Run(name, func(t *testing.T) {
		l := newClockLab(t)
		l.setClocks(first)
		gone := r.create(l)
		l.setClocks(later)
		l.start()
		if l.run(r.age - time.Minute); gone() {
			t.Fatal("it is gone before its time")
		}
		for left := late; left > 0 && !gone(); left -= 6 * day { // a thinning is due only until the longest retention
			l.run(min(left, 6*day))
		}
		if !gone() {
			t.Errorf("it is still there, %v after its time", late)
		}
	})
}

// TestStoreClockJumps has the store's clock jump under a running compactor.
func TestStoreClockJumps(t *testing.T) {
	l := newClockLab(t)
	l.start()
	l.ingest()
	l.upload = l.storeTime()
	for _, ahead := range []time.Duration{0, 365 * day, -365 * day, 0} {
		l.setClocks(skew{store: ahead})
		l.run(time.Hour)
		if l.upload.IsZero() || len(l.state().Blocks) != 1 || l.c.env.Clock.Offset() != ahead {
			t.Fatalf("%v ahead: the upload began at %v, %d blocks are left, and the offset is %v", ahead, l.upload, len(l.state().Blocks), l.c.env.Clock.Offset())
		}
	}
	if l.run(orphanAge); !l.upload.IsZero() {
		t.Error("the upload is not aborted")
	}
}

// TestGraceWithWrongClock checks that the objects of a removed block outlast the queries that may read them.
func TestGraceWithWrongClock(t *testing.T) {
	for name, wrong := range wrongClocks {
		l := newClockLab(t)
		l.start()
		b := l.ingest()
		l.ok(l.commit("a", manifest.Expire{Job: job.NewID(l.now), Blocks: []ulid.ULID{b}}))
		l.setClocks(wrong)
		l.start()
		for _, c := range []struct {
			after time.Duration
			kept  bool
		}{{0, true}, {l.cfg.Grace - time.Second, true}, {time.Second, false}} {
			l.now = l.now.Add(c.after)
			if l.sweep(l.c); l.folders("a")[b] != c.kept {
				t.Errorf("%s: %+v", name, c)
			}
		}
	}
}

// TestOnlyClockAhead restarts with a store that has the machine's clock, and with that clock wrong for a few hours.
func TestOnlyClockAhead(t *testing.T) {
	l := newClockLab(t)
	l.oneDisk = true
	l.start()
	l.ingest()
	l.run(time.Hour)
	for _, ahead := range []time.Duration{wrongBy, wrongBy, 0} {
		l.setClocks(skew{ahead, ahead})
		l.start()
		if l.run(8 * time.Hour); len(l.state().Blocks) != 1 {
			t.Fatalf("%v ahead: the block is gone", ahead)
		}
	}
	l.now = l.now.Add(wrongBy) // an outage
	l.start()
	l.run(2 * day)
	if len(l.state().Blocks) != 1 || l.c.Status().Tenants[0].UnconfirmedJump != wrongBy.Seconds() || l.c.clockJump() != wrongBy {
		t.Fatalf("a jump that exceeds the retention counts unconfirmed, or is not reported: %+v", l.c.Status().Tenants)
	}
	_, err := l.c.env.Clock.Confirm(t.Context())
	l.ok(err)
	l.run(time.Hour)
	if len(l.state().Blocks) > 0 || l.c.clockJump() > 0 {
		t.Error("the block is still there after the jump was confirmed")
	}
}

// TestOnlyClockKeepsAges moves the only clock between restarts, and checks on which day of running time the blocks from
// before and after each move expire.
func TestOnlyClockKeepsAges(t *testing.T) {
	for name, c := range map[string]struct {
		ahead []time.Duration // on days 0, 1 and 2, when the blocks are stored
		lives []int           // the days for which each block stays
	}{
		"ahead by a year":            {[]time.Duration{0, 365 * day, 365 * day}, []int{14, 14, 14}},
		"off for a weekend":          {[]time.Duration{0, 3 * day, 3 * day}, []int{11, 14, 14}},
		"behind by less than it all": {[]time.Duration{0, -10 * day, 0}, []int{14, 14, 14}},
		"behind by decades":          {[]time.Duration{0, -40 * 365 * day, 0}, []int{14, 14, 14}},
		"behind from the start":      {[]time.Duration{-365 * day, -365 * day, 0}, []int{14, 14, 14}},
	} {
		for _, rules := range []string{"", "rules: [{query: '{}', retention: 14d}]"} {
			t.Run(name, func(t *testing.T) {
				l := newClockLab(t)
				l.oneDisk = true
				if rules != "" {
					l.cfg.RollupRetention = 15 * day
					l.setRules(rules)
				}
				var stored []int64
				lives := make([]int, len(c.ahead))
				for today := range 18 {
					if today < len(c.ahead) {
						l.setClocks(skew{c.ahead[today], c.ahead[today]})
					}
					l.start()
					if today < len(c.ahead) {
						b := l.ingest()
						stored = append(stored, l.state().Block(b).Committed)
					}
					l.run(day / 2)
					for i, at := range stored {
						if slices.ContainsFunc(l.state().Blocks, func(e *manifest.Entry) bool { return e.Committed == at && e.Traces() > 0 }) {
							lives[i]++
						}
					}
					l.run(day / 2)
				}
				want := slices.Clone(c.lives)
				if rules != "" && c.ahead[1] < c.ahead[0] { // a misdated block stays whole for the longest retention
					want[1] = 15
				}
				if !slices.Equal(lives, want) {
					t.Errorf("with rules %q, the blocks stay for %v days, want %v", rules, lives, want)
				}
			})
		}
	}
}

// TestOrphanAfterTenantWasDeleted deletes a tenant while a clock is ahead. A later block that the manifest lacks
// may be the only copy of its spans, although it is older than the deletion by the store's clock.
func TestOrphanAfterTenantWasDeleted(t *testing.T) {
	l := newClockLab(t)
	l.start()
	l.ok(l.commit("a", manifest.AddTombstone{ID: job.NewID(time.Now().Add(-day)), StoredBefore: l.now.Add(wrongBy).UnixNano()}))
	a, _ := l.build("a", 1)
	if l.run(day); !l.folders("a")[a.Block.ID] || l.state().Block(a.Block.ID) != nil {
		t.Error("the block was deleted, or added")
	}
}

// TestOldTombstonesInCopiedStore has old tombstones with new backups, as after a copy of the store. They stay for
// weeks, so a pass must not send a request for each.
func TestOldTombstonesInCopiedStore(t *testing.T) {
	const tombstones = 20
	l, store := newMemoryLab(t, 1)
	c := l.compactor(DefaultConfig())
	s := new(manifest.State)
	for i := range uint64(tombstones) {
		id := job.NewID(l.now.Add(-wrongBy))
		s.Tombstones = append(s.Tombstones, manifest.Tombstone{Seq: i + 1, ID: id})
		if err := store.Put(t.Context(), manifest.TombstoneBackupKey("a", id), nil); err != nil {
			t.Fatal(err)
		}
	}
	requests := 0
	store.Around = func(_, _ string, do func() error) error {
		requests++
		return do()
	}
	if ops := c.tenant("a").sweeper.ExpiredTombstones(t.Context(), s, day, l.now); len(ops) > 0 || requests != 1 {
		t.Errorf("%d tombstones are dropped, after %d requests", len(ops), requests)
	}
}
