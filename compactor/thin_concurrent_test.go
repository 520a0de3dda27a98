package compactor

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/thin"
	"github.com/clewtrace/clew/internal/memory"
	judge "github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// interruptedJudge calls a function each time that it has computed the lost edges, before they are committed.
type interruptedJudge struct {
	retention.Judge
	meanwhile func()
	linkBytes int64 // replaces Job.LinkBytes, unless it is 0
	last      retention.Loss
	changed   *int // counts the calls of Rebase that gave other edges
}

func (j *interruptedJudge) Select(ctx context.Context, s *manifest.State, job retention.Job) (*retention.Selection, error) {
	if j.linkBytes > 0 {
		job.LinkBytes = j.linkBytes
	}
	return j.Judge.Select(ctx, s, job)
}

func (j *interruptedJudge) LostEdges(ctx context.Context, before, after *manifest.State) (_ retention.Loss, err error) {
	defer j.meanwhile()
	j.last, err = j.Judge.LostEdges(ctx, before, after)
	return j.last, err
}

func (j *interruptedJudge) Rebase(ctx context.Context, now *manifest.State) (retention.Loss, error) {
	defer j.meanwhile()
	loss, err := j.Judge.Rebase(ctx, now)
	if !bytes.Equal(loss.Edges, j.last.Edges) {
		*j.changed++
	}
	j.last = loss
	return loss, err
}

// thinner returns another compactor, whose only work is the first thinning of one block.
func (l *rulesLab) thinner(e *manifest.Entry, interrupted interruptedJudge) *Compactor {
	owner := l.c
	l.start()
	c := l.c
	l.c, c.env.Clock = owner, owner.env.Clock
	c.env.Owns = func(work string) bool {
		return strings.HasSuffix(work, fmt.Sprint("/thin/", e.Committed+thin.QuarterOf(e)))
	}
	c.env.Judge = func(blocks *blocklist.List, budget *memory.Budget, id tenant.ID) retention.Judge {
		j := interrupted
		j.Judge = judge.New(blocks, budget, id)
		return &j
	}
	return c
}

// withLink adds a link to the first span of trace n.
func withLink(span []byte, n int) []byte {
	td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(span) // spanOf has marshalled it
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	s.SetKind(ptrace.SpanKindConsumer)
	link := s.Links().AppendEmpty()
	link.SetTraceID(pcommon.TraceID(numbered(n)))
	link.SetSpanID(pcommon.SpanID{7: 1})
	span, _ = new(ptrace.ProtoMarshaler).MarshalTraces(td)
	return span
}

// TestConcurrentThinnings thins one block while the thinning of its neighbor is running. Both must commit, and the
// edge of a span link between them must be lost once. Only a thinning whose links do not fit into memory is repeated.
func TestConcurrentThinnings(t *testing.T) {
	for name, c := range map[string]struct {
		linked, commits bool
		linkBytes       int64
		recounts        int
	}{
		"no link":        {commits: true},
		"a link":         {linked: true, commits: true, recounts: 1},
		"too many links": {linked: true, linkBytes: 1},
	} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1d}]", nil)
			l.makeLarge()
			time.Sleep(50 * time.Minute)
			l.push(spanOf(1, 1, "get", unset), spanOf(1, 2, "get", unset), spanOf(3, 1, "get", unset))
			time.Sleep(20 * time.Minute)
			second := spanOf(2, 2, "get", unset)
			if c.linked {
				second = withLink(second, 1)
			}
			l.push(spanOf(2, 1, "get", unset), second, spanOf(3, 2, "get", unset))
			l.hours(6 * time.Hour)
			time.Sleep(21 * time.Hour)

			blocks, recounts := l.blocks(thinned), 0
			inner := l.thinner(blocks[1], interruptedJudge{meanwhile: func() {}})
			outer := l.thinner(blocks[0], interruptedJudge{linkBytes: c.linkBytes, changed: &recounts, meanwhile: func() {
				if _, err := mergeStep(t.Context(), inner.tenant(thinned)); err != nil {
					t.Fatal(err)
				}
			}})
			if committed, err := mergeStep(t.Context(), outer.tenant(thinned)); err != nil || committed != c.commits || recounts != c.recounts {
				t.Fatalf("%s: committed: %v, %d recounts, %v", name, committed, recounts, err)
			}
			l.expect(map[int]int{2: 0, 3: 2}) // the split trace waits
			l.checkAllRollups(l.all())
			l.hours(32 * time.Hour)
			l.expect(map[int]int{1: 0, 3: 0})
			l.checkAllRollups(l.all())
		})
	}
}

// TestConcurrentThinningsOracle stores random traces with links and messages in a few blocks, some of them split
// or twice. The thinnings of the blocks interrupt each other at random, and so do merges. None may be
// repeated, and the rollups must be exact after each commit. The rounds continue until one thinning has changed
// the lost edges of another.
func TestConcurrentThinningsOracle(t *testing.T) {
	rounds, seed, recounts := effort.Rounds(t, 1, 4, 500), testseed.New(t), 0
	for round := 0; round < rounds || recounts == 0 && round < 100 && !t.Failed(); round++ {
		testwait.Bubble(t, func(t *testing.T) {
			l := newRulesLab(t, seed+uint64(round)<<32, "rules: [{query: '{}', share: 30%, retention: 9d}, {query: '{}', retention: 1d}]", nil)
			l.makeLarge()
			var hours [5][][]byte
			hourOf := map[trace.ID]int{}
			for _, span := range rollupstest.RandomSpans(l.rng, time.Now(), 40) {
				id := decodeSpan(span).id
				if _, known := hourOf[id]; !known {
					hourOf[id] = l.rng.IntN(len(hours))
				}
				for _, h := range [][]int{{hourOf[id]}, {l.rng.IntN(len(hours))}, {hourOf[id], l.rng.IntN(len(hours))}}[max(l.rng.IntN(25)-22, 0)] {
					hours[h] = append(hours[h], span)
				}
			}
			for _, spans := range hours {
				if len(spans) > 0 {
					l.push(spans...)
				}
				time.Sleep(time.Hour)
			}
			l.at(6 * time.Hour)
			l.at(7 * time.Hour) // deletes what merges have replaced
			time.Sleep(day)

			all, blocks := l.all(), l.blocks(thinned)
			waiting := slices.Clone(blocks)
			l.rng.Shuffle(len(waiting), func(i, j int) { waiting[i], waiting[j] = waiting[j], waiting[i] })
			var next func()
			meanwhile := func() {
				switch n := l.rng.IntN(6); {
				case n == 0 && len(waiting) >= 2: // a merge removes no trace, but may remove duplicates
					j := plan.JobOf(waiting[:2], manifest.HourLevel, uint64(l.cfg.BlockBytes))
					waiting = waiting[2:]
					s, err := l.manifests.Read(t.Context(), thinned, 0)
					if err == nil {
						_, err = l.c.tenant(thinned).merger.Merge(t.Context(), s, &j, job.NewID(time.Now()))
					}
					if err != nil {
						t.Fatal(err)
					}
				case n < 5 && len(waiting) > 0:
					next()
				}
			}
			next = func() {
				c := l.thinner(waiting[0], interruptedJudge{changed: &recounts, meanwhile: meanwhile})
				waiting = waiting[1:]
				if committed, err := mergeStep(t.Context(), c.tenant(thinned)); !committed || err != nil {
					t.Fatalf("round %d: a thinning is not committed: %v, %+v", round, err, c.Status().Last)
				}
				l.checkAllRollups(all)
			}
			for len(waiting) > 0 {
				next()
			}
			left := l.folders(thinned)
			for _, e := range slices.Concat(blocks, l.blocks(thinned)) {
				delete(left, e.ID)
			}
			if n := len(left); n > 0 {
				t.Errorf("round %d: %d blocks of refused commits are left", round, n)
			}
			l.hours(34 * time.Hour)
			l.checkAllRollups(all)
		})
	}
	t.Log(recounts, "recounts have changed the lost edges")
	if recounts == 0 {
		t.Error("no thinning depended on another")
	}
}
