package compactor

import (
	"context"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/sweep"
	"github.com/clewtrace/clew/internal/memory"
	judge "github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// steppingJudge announces the steps of a thinning before they begin.
type steppingJudge struct {
	retention.Judge
	before func(step string)
}

func (j steppingJudge) Select(ctx context.Context, s *manifest.State, order retention.Job) (*retention.Selection, error) {
	j.before("judging")
	defer j.before("writing")
	return j.Judge.Select(ctx, s, order)
}

func (j steppingJudge) LostEdges(ctx context.Context, before, after *manifest.State) (retention.Loss, error) {
	j.before("comparing")
	defer j.before("committing")
	return j.Judge.LostEdges(ctx, before, after)
}

// loseRace runs the next thinning in another compactor, and calls win before one of its steps.
func (l *rulesLab) loseRace(step string, win func()) {
	l.t.Helper()
	winner := l.c
	l.start()
	loser := l.c
	l.c, loser.env.Clock = winner, winner.env.Clock
	loser.env.Judge = func(blocks *blocklist.List, budget *memory.Budget, id tenant.ID) retention.Judge {
		return steppingJudge{judge.New(blocks, budget, id), func(next string) {
			if next == step {
				win()
			}
		}}
	}
	_, err := mergeStep(l.t.Context(), loser.tenant(thinned))
	noError(l.t, err)
	refused := testutil.ToFloat64(loser.env.Metrics.Failures.WithLabelValues("refused"))
	if refused != 1 || l.metric("merge_failures_total") != 1 || strings.Contains(l.logged.String(), "level=ERROR") {
		l.t.Errorf("overtaken before %s: %v refusals, and the log has:\n%s", step, refused, &l.logged)
	}
}

// dueLab has one block, whose thinning is due and has three outputs.
func dueLab(t *testing.T) *rulesLab {
	l := newRulesLab(t, 1, exampleRules, nil)
	l.pushMany(1, 100)
	l.at(2 * day)
	l.at(2*day + time.Hour)
	time.Sleep(day + time.Hour)
	return l
}

func TestThinningLosesRace(t *testing.T) {
	for _, step := range []string{"judging", "writing", "comparing", "committing"} {
		for _, swept := range []bool{false, true} {
			testwait.Bubble(t, func(t *testing.T) {
				l := dueLab(t)
				inputs := job.IDsOf(l.blocks(thinned))
				l.loseRace(step, func() {
					noError(t, l.work())
					if swept {
						noError(t, l.c.tenant(thinned).DeleteObjects(t.Context(), inputs))
					}
				})
				l.checkAllRollups(l.all())
			})
		}
	}
}

func TestThinningLosesBlockTakenAlong(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1d}]", nil)
		time.Sleep(50 * time.Minute)
		l.push(spanOf(1, 1, "get", unset), spanOf(2, 1, "get", unset))
		time.Sleep(20 * time.Minute)
		l.push(spanOf(2, 2, "get", unset))
		l.hours(25 * time.Hour)
		time.Sleep(time.Hour)
		l.loseRace("committing", func() {
			s, err := l.newest(t.Context(), thinned)
			noError(t, err)
			i := slices.IndexFunc(s.Blocks, func(e *manifest.Entry) bool { return e.Thinning != nil && e.Thinning.Waiting })
			j := plan.JobOf(s.Blocks[i:i+1], manifest.HourLevel, uint64(l.cfg.BlockBytes))
			_, err = l.c.tenant(thinned).merger.Merge(t.Context(), s, &j, job.NewID(time.Now()))
			noError(t, err)
		})
	})
}

// rebuiltWith adds some blocks of a rival to a backup without a manifest, and returns a lab on the rebuilt store.
func (l *rulesLab) rebuiltWith(left backup, rival *rulesLab, outputs ...*manifest.Entry) *rulesLab {
	for key, data := range rival.backup() {
		if slices.ContainsFunc(outputs, func(e *manifest.Entry) bool { return strings.Contains(key, "/blocks/"+e.ID.String()) }) {
			left[key] = data
		}
	}
	store := new(backendtest.Memory)
	left.unpack(l.t, store)
	rebuild(l.t, store)
	return l.on(store)
}

// TestRebuildAfterRivalDied leaves the first outputs of a newer job beside those of the committed one.
func TestRebuildAfterRivalDied(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := dueLab(t)
		rival := l.on(unpack(t, true, l.store))
		l.at(3*day + 2*time.Hour)
		l.at(3*day + 3*time.Hour) // deletes the input
		rival.at(3*day + 3*time.Hour)
		var ids []trace.ID
		for n := range 100 {
			ids = append(ids, numbered(n+1))
		}
		const byRows = "{ duration > 1ns } | count_over_time()"
		kept, estimate := l.spansOf(ids...), totalOf(l.metrics(t.Context(), thinned, byRows, day))
		left := l.backup().withoutManifest()
		for _, e := range rival.blocks(thinned) {
			rebuilt := l.rebuiltWith(left, rival, e)
			if got := rebuilt.spansOf(ids...); !slices.Equal(got, kept) {
				t.Fatalf("the traces have %v spans, want %v", got, kept)
			}
			if got := totalOf(rebuilt.metrics(t.Context(), thinned, byRows, day)); got != estimate {
				t.Errorf("the rows stand for %v spans, want %v", got, estimate)
			}
			rebuilt.checkAllRollups(l.all())
		}
	})
}

// TestRebuildAfterWinnerWasMerged leaves all outputs of a rival that died before its commit. Those of the committed
// job have been merged and deleted.
func TestRebuildAfterWinnerWasMerged(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 40)
		l.at(5 * time.Hour)
		l.pushMany(41, 40)
		l.at(2 * day)
		l.at(2*day + time.Hour)
		rival := l.on(unpack(t, true, l.store))
		rival.at(3*day + 2*time.Hour)
		l.at(3*day + 2*time.Hour)
		for _, d := range []time.Duration{3*day + 8*time.Hour, 5 * day, 5*day + time.Hour} {
			l.at(d)
		}
		if rollups := slices.DeleteFunc(slices.Clone(l.blocks(thinned)), func(e *manifest.Entry) bool { return !e.RollupsOnly() }); len(rollups) != 1 {
			t.Fatalf("the rollups of both hours are in %d blocks", len(rollups))
		}
		left := l.backup().withoutManifest()
		if doubts := undecidedIn(t, left); len(doubts) > 0 {
			t.Errorf("without a rival: %v", doubts)
		}
		outputs := slices.DeleteFunc(slices.Clone(rival.blocks(thinned)), func(e *manifest.Entry) bool { return e.Thinning == nil })
		l.rebuiltWith(left, rival, outputs...).checkAllRollups(l.all())
	})
}

// TestRebuildNamesUnrecordedThinning loses the record of a commit, after the input has been deleted.
func TestRebuildNamesUnrecordedThinning(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := dueLab(t)
		l.at(3*day + 2*time.Hour)
		l.at(3*day + 3*time.Hour)
		left := l.backup().withoutManifest()
		if doubts := undecidedIn(t, left); len(doubts) > 0 {
			t.Errorf("with the record: %v", doubts)
		}
		maps.DeleteFunc(left, func(key string, _ []byte) bool { return strings.Contains(key, "/block_times/") })
		doubts := undecidedIn(t, left)
		if len(doubts) != len(l.blocks(thinned)) {
			t.Errorf("without the record: %v", doubts)
		}
		for _, u := range doubts {
			if !u.Kept || u.First.Sub(l.began).Abs() > time.Hour || u.Last.Sub(l.began).Abs() > time.Hour {
				t.Errorf("the spans were sent at %v: %v", l.began, u)
			}
		}
	})
}

func undecidedIn(t *testing.T, b backup) []manifest.Undecided {
	store := new(backendtest.Memory)
	b.unpack(t, store)
	lists, err := manifest.Open(store, manifest.Options{})
	noError(t, err)
	s, err := lists.Rebuild(t.Context(), thinned, false)
	noError(t, err)
	return s.Undecided
}

// TestRebuildWhileOutputsAreDeleted interrupts the cleanup after a thinning that was not committed.
func TestRebuildWhileOutputsAreDeleted(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := dueLab(t)
		noError(t, l.work())
		store := new(backendtest.Memory)
		l.backup().unpack(t, store)
		watched := store.Client(func(op, _ string, do func() error) error {
			err := do()
			if op == "Delete" {
				copied := unpack(t, false, store)
				rebuild(t, copied)
				l.on(copied).checkAllRollups(l.all())
			}
			return err
		})
		noError(t, l.on(watched).c.tenant(thinned).DeleteObjects(t.Context(), job.IDsOf(l.blocks(thinned))))
	})
}

// TestSweepAbortsWholeThinning sweeps when only the first output of an uncommitted thinning is old enough.
func TestSweepAbortsWholeThinning(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := dueLab(t)
		left := l.backup()
		noError(t, l.work())
		outputs := job.IDsOf(l.blocks(thinned))
		written := l.backup()
		maps.DeleteFunc(written, func(key string, _ []byte) bool { return !strings.Contains(key, "/blocks/") })
		maps.Copy(left, written)
		store := new(backendtest.Memory)
		left.unpack(t, store)
		// A recent block that this release cannot read must not stop the sweep.
		newer := backend.BlockPrefix(thinned, job.NewID(time.Now())) + block.MetaObject
		noError(t, store.Put(t.Context(), newer, []byte(`{"min_reader": 99}`)))

		sweeper := l.on(store).c.tenant(thinned).sweeper
		_, err := sweeper.SweepBlocks(t.Context(), func(f *sweep.Folder) bool { return f.Block == outputs[0] })
		noError(t, err)
		s, err := sweeper.Manifests.Read(t.Context(), thinned, 0)
		noError(t, err)
		if len(s.Aborted) != len(outputs) {
			t.Errorf("%d of %d outputs are aborted", len(s.Aborted), len(outputs))
		}
		_, err = sweeper.DeleteDue(t.Context(), s)
		noError(t, err)
		noError(t, store.Delete(t.Context(), newer))
		copied := unpack(t, false, store)
		rebuild(t, copied)
		l.on(copied).checkAllRollups(l.all())
	})
}

// TestRebuildWithOnlyLastOutput has what is left if a purge deletes the first outputs of a job that then dies.
func TestRebuildWithOnlyLastOutput(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := dueLab(t)
		var ids []trace.ID
		for n := range 100 {
			ids = append(ids, numbered(n+1))
		}
		want := l.spansOf(ids...)
		left := l.backup().withoutManifest()
		noError(t, l.work())
		outputs := l.blocks(thinned)
		last := outputs[slices.IndexFunc(outputs, (*manifest.Entry).RollupsOnly)]
		written := l.backup()
		maps.DeleteFunc(written, func(key string, _ []byte) bool { return !strings.Contains(key, "/blocks/"+last.ID.String()) })
		maps.Copy(left, written)
		store := new(backendtest.Memory)
		left.unpack(t, store)
		rebuild(t, store)
		rebuilt := l.on(store)
		if got := rebuilt.spansOf(ids...); !slices.Equal(got, want) {
			t.Fatalf("the traces have %v spans, want %v", got, want)
		}
		rebuilt.checkAllRollups(l.all())
	})
}
