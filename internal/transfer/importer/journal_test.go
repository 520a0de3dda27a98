package importer

import (
	"maps"
	"slices"
	"testing"
	"time"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

func (f *fixture) use(store *backendtest.Memory) {
	f.Store, f.Manifests = store, it.Must(manifest.Open(store, manifest.Options{}))
}

// leavePending names the committed blocks as pending, as a run does that is killed just after its commit. The next
// run then tries to delete them, and rewrites the journal.
func (f *fixture) leavePending() {
	var r record
	for _, e := range f.state().Blocks {
		r.Pending = append(r.Pending, e.ID)
	}
	j := it.Must(readJournal(f.Context(), f.Store, acme, 0))
	it.Must(j.write(f.Context(), &r))
}

// TestJournalWithWrongClock has one run with a wrong clock between two others. That may cost work, but no span.
func TestJournalWithWrongClock(t *testing.T) {
	for name, c := range map[string]struct {
		machine, store time.Duration
		reads          []string // of the last run
	}{
		"machine far ahead":  {machine: 30 * day, reads: []string{"a", "b"}},
		"machine ahead":      {machine: 10 * day, reads: []string{"b"}},
		"machine behind":     {machine: -3 * day, reads: []string{"b"}},
		"machine far behind": {machine: -30 * day, reads: []string{"b"}},
		"store ahead":        {store: 30 * day},
		"store behind":       {store: -30 * day},
	} {
		testwait.Bubble(t, func(t *testing.T) {
			f, ahead := newFixture(t), time.Duration(0)
			f.use(&backendtest.Memory{Now: func() time.Time { return now.Add(ahead) }})
			all := [][]byte{ago(1, day), ago(2, 2*day), ago(3, 5*day)}
			a, b := f.unit("a", all[0]), f.unit("b", slices.Concat(all[1:]...))
			f.run(a)
			f.leavePending()
			f.Now, ahead = now.Add(c.machine), c.store
			f.run(a, b)
			f.Now, ahead = now, 0
			f.run(a, b)
			got := slices.SortedFunc(maps.Keys(it.Identities(f.stored())), compareIdentities)
			want := slices.SortedFunc(maps.Keys(it.Identities(slices.Concat(all...))), compareIdentities)
			if !slices.Equal(got, want) || !slices.Equal(f.reads, c.reads) {
				t.Errorf("%s: %d distinct spans are stored, and the last run read %v", name, len(got), f.reads)
			}
		})
	}
}

// TestJournalAfterRestore goes back to the time between two runs. Only the second one is then repeated.
func TestJournalAfterRestore(t *testing.T) {
	for _, rebuilt := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			f, store := newFixture(t), &backendtest.Memory{}
			f.use(store)
			a, b := f.unit("a", ago(1, day)), f.unit("b", ago(2, 2*day))
			f.run(a)
			f.leavePending()
			restore := store.Backup()
			f.run(a, b)

			time.Sleep(day)
			restore()
			f.use(store)
			if rebuilt {
				it.Must(0, store.Delete(t.Context(), f.keys("acme/manifest/")...))
				it.Must(f.Manifests.Rebuild(t.Context(), acme, false))
			}
			f.run(a, b)
			if !slices.Equal(f.reads, []string{"b"}) {
				t.Errorf("rebuilt %t: read %v", rebuilt, f.reads)
			}
			it.SameSpans(t, f.stored(), slices.Concat(ago(1, day), ago(2, 2*day)))
		})
	}
}
