package manifest_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
)

const timesFolder = "x/state/block_times/"

// timesLab is a store whose blocks have no Origin.
type timesLab struct {
	t        *testing.T
	store    *backendtest.Memory
	portions byte
}

func newTimesLab(t *testing.T) *timesLab { return &timesLab{t: t, store: &backendtest.Memory{}} }

func (l *timesLab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *timesLab) commit(ops ...manifest.Op) *manifest.State {
	l.t.Helper()
	s, err := open(l.t, l.store).Commit(l.t.Context(), "x", ops...)
	l.must(err)
	return s
}

// add writes a block now, and enters it with an earlier time.
func (l *timesLab) add(age time.Duration) *manifest.Entry {
	l.t.Helper()
	begunAt := l.commit().Version
	l.portions++
	e := manifest.NewEntry(writeBlock(l.t, l.store, l.portions, 1), time.Now().Add(-age))
	l.commit(manifest.Add{Block: e, BegunAt: begunAt})
	return e
}

func (l *timesLab) backUp(withObjects ...*manifest.Entry) {
	l.t.Helper()
	l.must(open(l.t, l.store).BackUpTimes(l.t.Context(), "x", l.commit(), func(b ulid.ULID) bool {
		return slices.ContainsFunc(withObjects, func(e *manifest.Entry) bool { return e.ID == b })
	}))
}

func (l *timesLab) keys(prefix string) (keys []string) {
	l.must(l.store.List(l.t.Context(), prefix, func(o backend.Object) error {
		keys = append(keys, o.Key)
		return nil
	}))
	return keys
}

// restored copies some stores without their manifests into one, with a modification time, and rebuilds it.
func restored(modified time.Time, backups ...*timesLab) *manifest.State {
	t := backups[0].t
	to := &backendtest.Memory{Now: func() time.Time { return modified }}
	for _, l := range backups {
		for _, key := range l.keys("") {
			data, _, err := l.store.Read(t.Context(), key, "")
			l.must(err)
			if !strings.Contains(key, "/manifest/") {
				l.must(to.Put(t.Context(), key, data))
			}
		}
	}
	s, err := open(t, to).Rebuild(t.Context(), "x", false)
	backups[0].must(err)
	return s
}

func wantTimes(t *testing.T, s *manifest.State, want ...*manifest.Entry) {
	t.Helper()
	for _, e := range want {
		if got := s.Block(e.ID).Committed; got != e.Committed {
			t.Errorf("block %s was stored at %v, want %v", e.ID, time.Unix(0, got), time.Unix(0, e.Committed))
		}
	}
}

func TestTimesSurviveARestore(t *testing.T) {
	l, other := newTimesLab(t), newTimesLab(t)
	old, rewritten, fresh, ofOther := l.add(100*time.Hour), l.add(time.Minute), l.add(0), other.add(50*time.Hour)
	l.backUp()
	other.backUp()
	later := time.Now().Add(time.Hour)
	s := restored(later, l, other)
	wantTimes(t, s, old, rewritten, ofOther)
	if s.Block(fresh.ID).Committed != later.UnixNano() {
		t.Error("a block whose time is not saved does not have the time of its file")
	}
	s = restored(time.Unix(0, 0), l)
	if s.Block(fresh.ID).Committed < fresh.Committed {
		t.Error("a backup without file times has made a block older")
	}

	l.commit(manifest.AddPin{Name: "backup"})
	before := l.keys(timesFolder)
	l.backUp()
	if after := l.keys(timesFolder); len(after) != 2 || after[0] != before[0] {
		t.Errorf("during a backup, the objects changed from %v to %v", before, after)
	}
	for _, modified := range []time.Time{later, later.Add(-1000 * time.Hour)} { // the restoring machine's clock may be wrong
		wantTimes(t, restored(modified, l), old, rewritten, fresh)
	}
}

func TestSavedTimesLastAsLongAsTheirBlocks(t *testing.T) {
	l := newTimesLab(t)
	e := l.add(100 * time.Hour)
	l.backUp(e)
	first := l.keys(timesFolder)
	l.commit(manifest.Expire{Blocks: []ulid.ULID{e.ID}})
	l.backUp(e)
	if got := l.keys(timesFolder); !slices.Equal(got, first) {
		t.Errorf("without a change, the objects changed from %v to %v", first, got)
	}
	wantTimes(t, restored(time.Now(), l), e) // so it expires again
	l.backUp()
	if got := l.keys(timesFolder); len(got) > 0 {
		t.Errorf("%v outlive the last block", got)
	}
}

// An earlier release may have rebuilt the manifest from the files.
func TestSavedTimeIsNeverBeforeTheManifests(t *testing.T) {
	for _, hasOrigin := range []bool{false, true} {
		l := newTimesLab(t)
		e := l.add(100 * time.Hour)
		if hasOrigin {
			l.recordOrigin(e)
		}
		s := l.commit()
		l.backUp()
		younger := *e
		younger.Committed += int64(50 * time.Hour)
		l.must(open(t, l.store).BackUpTimes(t.Context(), "x", &manifest.State{Version: s.Version, Blocks: []*manifest.Entry{&younger}}, nil))
		wantTimes(t, restored(time.Now(), l), &younger)
	}
}

// recordOrigin writes the time of a block into its meta.json.
func (l *timesLab) recordOrigin(e *manifest.Entry) {
	key := backend.BlockPrefix("x", e.ID) + block.MetaObject
	raw, _, err := l.store.Read(l.t.Context(), key, "")
	l.must(err)
	m, err := block.ParseMeta(raw)
	l.must(err)
	m.Origin = &block.Origin{Stored: e.Committed}
	raw, err = m.Encode()
	l.must(err)
	l.must(l.store.Put(l.t.Context(), key, raw))
}

func TestDamagedTimesAreSavedAgain(t *testing.T) {
	l := newTimesLab(t)
	e := l.add(100 * time.Hour)
	l.backUp()
	key := l.keys(timesFolder)[0]
	data, _, err := l.store.Read(t.Context(), key, "")
	l.must(err)
	data[len(data)-1] ^= 8
	l.must(l.store.Put(t.Context(), key, data))
	now := time.Now()
	if restored(now, l).Block(e.ID).Committed != now.UnixNano() {
		t.Error("a damaged time was used")
	}
	l.backUp()
	wantTimes(t, restored(now, l), e)
	if keys := l.keys(timesFolder); len(keys) != 1 {
		t.Errorf("the objects are %v", keys)
	}
}

func TestReplacedManifestPassesOnItsTimes(t *testing.T) {
	l := newTimesLab(t)
	e := l.add(100 * time.Hour)
	s, err := open(t, l.store).Rebuild(t.Context(), "x", true)
	l.must(err)
	wantTimes(t, s, e)
}

func TestRebuildOfBucketThatWasBehind(t *testing.T) {
	l := newTimesLab(t)
	l.store.Now = func() time.Time { return time.Now().AddDate(0, 0, -30) }
	e := l.add(0)
	if got := restored(l.store.Now(), l).Block(e.ID).Committed; got != e.ID.Timestamp().UnixNano() {
		t.Errorf("without the manifest, the block was stored at %v, want %v", time.Unix(0, got), e.ID.Timestamp())
	}
	s, err := open(t, l.store).Rebuild(t.Context(), "x", true)
	l.must(err)
	wantTimes(t, s, e)
}
