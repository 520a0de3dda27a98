package compactor

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/versions"
)

// oldFormats are the folders of testdata/thinned. Each was pushed an hour after the one before.
var oldFormats = []int{4, 5, 6, 7}

// newOldLab returns a lab with the thinned blocks of some formats, at a time when no merge is due.
func newOldLab(t *testing.T, formats ...int) *rulesLab {
	const rules = `rules: [{query: '{ name = "kept" || span.kept }', retention: 9d}, {query: '{}', retention: 1h}]`
	l := newRulesLab(t, 1, rules, func(c *Config) { c.RollupRetention = 400 * day })
	time.Sleep(9 * time.Hour)
	for _, format := range formats {
		dir := filepath.Join("testdata", "thinned", fmt.Sprint("v", format))
		l.pushed = append(l.pushed, at.Must(os.ReadFile(filepath.Join(dir, "pushed.otlp"))))
		l.addFolder(filepath.Join(dir, "kept"))
		l.addFolder(filepath.Join(dir, "removed"))
	}
	return l
}

// addFolder adds the block in a folder to the manifest.
func (l *rulesLab) addFolder(dir string) {
	m := at.Must(block.ParseMeta(at.Must(os.ReadFile(filepath.Join(dir, block.MetaObject)))))
	e := manifest.NewEntry(m, m.Created)
	for _, name := range e.Objects() {
		noError(l.t, l.store.Put(l.t.Context(), backend.BlockPrefix(thinned, e.ID)+name, at.Must(os.ReadFile(filepath.Join(dir, name)))))
	}
	noError(l.t, l.commit(thinned, manifest.Add{Block: e}))
}

// countOld returns the number of blocks that the present rules have not counted.
func (l *rulesLab) countOld() (n int) {
	for _, e := range l.blocks(thinned) {
		if e.MinReader != 7 || int(e.Dialects) != (*derived.Rules)(nil).Dialects() {
			n++
		}
	}
	return n
}

// ask returns the answer for all time.
func (l *rulesLab) ask(req rollups.Request) *rollups.Answer {
	l.t.Helper()
	req.To, req.Step = 1<<25, 1<<25-uint32(req.From)
	a, err := l.q.Rollups(l.t.Context(), thinned, &req)
	if err != nil {
		l.t.Fatal(err)
	}
	return a
}

// checkOldCounts compares the counts of all oldFormats with what was pushed. An answer must say what it cannot know.
func (l *rulesLab) checkOldCounts(when string) {
	l.t.Helper()
	l.checkRollups(&rollups.Request{To: 1 << 25, Step: 1, By: rollups.ByAll | rollups.ByNamespace, Percentiles: true, Weighted: true}, l.all())

	const probe = derived.HealthPath | derived.ProberAgent
	type calls map[derived.Facts]float64
	for _, c := range []struct {
		subject rollups.Subject
		service string
		want    calls
	}{
		{rollups.Operations, "probed", calls{derived.HealthPath | derived.Guessed: 2, probe | derived.Outdated: 2}},
		{rollups.Edges, "probed", calls{derived.Guessed: 2, probe | derived.Outdated: 2}},
		// The kept spans are counted by the present table, by which they have not failed.
		{rollups.Operations, "cancelled", calls{derived.Cancelled: 4, derived.Guessed: 2, derived.Outdated: 1, derived.Failed | derived.Outdated: 1}},
	} {
		a, got := l.ask(rollups.Request{Subject: c.subject, Services: []string{c.service}, By: rollups.ByFacts | rollups.ByNoParent, HTTPErrors: true}), calls{}
		for _, s := range a.Series {
			got[s.Facts&^derived.Routed] += s.Total().Calls
		}
		if !maps.Equal(got, c.want) || a.Completeness.Estimated || !a.Completeness.Complete() {
			l.t.Errorf("%s, subject %d of %s: %x and %+v, want %x", when, c.subject, c.service, got, a.Completeness, c.want)
		}
	}

	bank := []string{"Bank3"} // three spans of each push, in the environment Env6; one is a stage
	for _, c := range []struct {
		req  rollups.Request
		want string
	}{
		{rollups.Request{Services: bank, By: rollups.ByEnvironment}, "<unknown>=3 Env6=9 left out false, estimated false"},
		{rollups.Request{Environment: new("Env6")}, "=9 left out true, estimated false"},
		{rollups.Request{Environment: new("Env6"), From: rollups.Of(l.began.Add(time.Hour))}, "=9 left out false, estimated false"},
		{rollups.Request{Services: bank, By: rollups.ByStage}, "=9 connect=3 left out false, estimated true"},
		{rollups.Request{Services: bank, By: rollups.ByNoParent}, "=12 left out false, estimated true"},
		{rollups.Request{Services: bank, By: rollups.ByOperation}, "=4 =4 =4 left out false, estimated true"},
		{rollups.Request{Services: bank, HTTPErrors: true}, "=12 left out false, estimated true"},
		{rollups.Request{Services: []string{"shop"}, Subject: rollups.Edges}, "=8 left out false, estimated true"},
	} {
		a, got := l.ask(c.req), ""
		for _, s := range a.Series {
			got += fmt.Sprintf("%s%s=%v ", s.Environment, s.Stage, s.Total().Calls)
		}
		if got += fmt.Sprintf("left out %t, estimated %t", !a.Completeness.Complete(), a.Completeness.Estimated); got != c.want {
			l.t.Errorf("%s, %+v: %s, want %s", when, c.req, got, c.want)
		}
	}
}

// TestMigration follows the blocks of formats 4 to 6, and of another table of dialects, until they are merged.
func TestMigration(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newOldLab(t, oldFormats...)
		l.checkOldCounts("before")
		for old := 7; old >= 0; old-- {
			changed, err := l.c.tenant(thinned).rewriteNext(t.Context())
			if !changed || err != nil || l.countOld() != old {
				t.Fatalf("%d old blocks are left, want %d: %v", l.countOld(), old, err)
			}
			l.checkOldCounts(fmt.Sprint("with ", old, " old blocks"))
		}
		l.at(3 * day)
		l.checkOldCounts("merged")
		if upgraded, left := l.metric("upgraded_blocks_total"), len(l.blocks(thinned)); upgraded != 8 || left >= 8 {
			t.Errorf("%v upgrades, want one for each block; %d blocks are left", upgraded, left)
		}
	})
}

// TestNoMigrationBesideOlderProcess has a process of 0.6.0 in the cluster. Old blocks change only when they are merged.
func TestNoMigrationBesideOlderProcess(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newOldLab(t, oldFormats...)
		older := versions.Newest()
		older.Migrations = 0
		l.c.env.Writes = func() versions.Set { return older }
		if l.at(10 * time.Hour); l.countOld() != 8 || l.c.backlog().Outdated != 8 {
			t.Errorf("%d blocks are old, and %d are reported; want 8", l.countOld(), l.c.backlog().Outdated)
		}
		l.at(3 * day)
		l.checkOldCounts("merged")
		if upgraded, left := l.metric("upgraded_blocks_total"), len(l.blocks(thinned)); upgraded != 0 || left >= 8 {
			t.Errorf("%v upgrades, want none; %d blocks are left", upgraded, left)
		}
		l.c.env.Writes = versions.Newest
		if l.at(3*day + time.Hour); l.countOld() != 0 {
			t.Errorf("%d blocks are old after the process has left", l.countOld())
		}
		l.checkOldCounts("migrated")
	})
}

// TestMigrationSurvivesPowerCuts cuts the power at each change of the disk in turn, until a migration gets through.
func TestMigrationSurvivesPowerCuts(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	req := &rollups.Request{To: 1 << 25, Step: 1, By: rollups.ByAll, Percentiles: true}
	oldAfterCut := map[int]bool{}
	for n, isCut := 1, true; isCut && !t.Failed(); n++ {
		testwait.Bubble(t, func(t *testing.T) {
			l := newOldLab(t, 4)
			l.store.Close()
			isCut = false
			if store, err := local.Open(cutAtChange(l.mem, n, func(string) { isCut = true }), "store"); err == nil {
				l.restart(store)
				l.start()
				_ = l.c.mergeAll(t.Context())
			}
			l.restart(openStore(t, l.mem.Crash(rng)))
			l.start()
			oldAfterCut[l.countOld()] = true
			l.checkRollups(req, l.all())
			l.at(10 * time.Hour)
			l.checkRollups(req, l.all())
			if l.countOld() != 0 || len(l.blocks(thinned)) != 2 {
				t.Errorf("after a cut at change %d, %d of %d blocks stay old", n, l.countOld(), len(l.blocks(thinned)))
			}
		})
	}
	if got := slices.Sorted(maps.Keys(oldAfterCut)); !slices.Equal(got, []int{0, 1, 2}) {
		t.Errorf("the cuts have left %v old blocks, want each number from 0 to 2", got)
	}
}
