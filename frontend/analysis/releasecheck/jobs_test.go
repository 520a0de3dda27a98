package releasecheck

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// schedule has the runs of a job in the minutes [from, to).
type schedule struct {
	version         string
	from, to, every int
	run             layer
}

func TestJobsThatStop(t *testing.T) {
	get := answered("/cart", 200)
	own := newLayer("send reminders", ptrace.SpanKindInternal, nil)
	own.Scope = "shop"
	spring := newLayer("Reminders.send", ptrace.SpanKindInternal, nil)
	spring.Scope = "io.opentelemetry.spring-scheduling-3.1"
	rollout := []timed{{0, 40, of("1", 20, get)}, {40, 60, of("2", 20, get)}}
	canary := []timed{{0, 60, of("1", 20, get)}, {40, 60, of("2", 20, get)}}
	old := func(every int, run layer) schedule { return schedule{"1", 0, 40, every, run} }
	inPod := func(version, pod string, from, to, every int) schedule {
		return schedule{version, from, to, every, spring.with("k8s.pod.name", pod)}
	}
	replicas := func(more ...schedule) []schedule {
		return append(more, inPod("1", "a", 0, 60, 5), inPod("1", "b", 2, 60, 5))
	}
	for name, c := range map[string]struct {
		flows      []timed
		jobs       []schedule
		roles      []string
		want, says string
	}{
		"it goes on":                {want: "pass", flows: rollout, jobs: []schedule{old(5, spring), {"2", 43, 60, 5, spring}}},
		"it never runs":             {want: "fail", says: "“Reminders.send” has not run since 2024-05-06 10:35 UTC. Until then it ran about every 5 minutes", flows: rollout, jobs: []schedule{old(5, spring)}},
		"the program's own span":    {want: "fail", says: "send reminders", flows: rollout, jobs: []schedule{old(1, own)}},
		"it stops after a while":    {want: "fail", says: "10:45", flows: rollout, jobs: []schedule{old(1, spring), {"2", 40, 46, 1, spring}}},
		"it stops long afterwards":  {want: "unknown", says: "no evidence", flows: rollout, jobs: []schedule{old(1, spring), {"2", 40, 50, 1, spring}}},
		"it has missed one run":     {want: "unknown", says: "only be late", flows: rollout, jobs: []schedule{old(10, spring)}},
		"it is not due":             {want: "pass", flows: rollout, jobs: []schedule{{"1", -55, 40, 30, spring}}},
		"its run has not ended":     {want: "pass", flows: rollout, jobs: []schedule{old(1, spring.taking(9*time.Minute)), {"2", 40, 51, 1, spring.taking(9 * time.Minute)}}},
		"it had stopped before":     {want: "pass", flows: rollout, jobs: []schedule{{"1", 0, 20, 1, spring}}},
		"it ran only at the start":  {want: "pass", flows: rollout, jobs: []schedule{{"1", 38, 40, 1, spring}}},
		"it has another name":       {want: "unknown", says: "another name", flows: rollout, jobs: []schedule{old(5, spring), {"2", 40, 60, 5, own}}},
		"it is meant to stop":       {want: "pass", roles: []string{"shop | Reminders.send => none"}, flows: rollout, jobs: []schedule{old(5, spring)}},
		"the baseline has the lock": {want: "pass", flows: canary, jobs: []schedule{{"1", 0, 60, 1, spring}}},
		"the lock has gone back":    {want: "pass", flows: canary, jobs: []schedule{old(1, spring), {"2", 40, 45, 1, spring}, {"1", 45, 60, 1, spring}}},
		"the canary keeps the lock": {want: "fail", flows: canary, jobs: []schedule{old(1, spring), {"2", 40, 45, 1, spring}}},
		"the baseline's job stops":  {want: "unknown", says: "Another version ran it last", flows: canary, jobs: []schedule{{"1", 0, 45, 1, spring}}},
		"each replica runs it":      {want: "pass", flows: canary, jobs: replicas(inPod("2", "c", 44, 60, 5))},
		"each but the canary":       {want: "fail", says: "not in the version since 2024-05-06 10:40", flows: canary, jobs: replicas()},
		"the canary has stopped it": {want: "fail", says: "not in the version since 2024-05-06 10:45", flows: canary,
			jobs: []schedule{inPod("1", "a", 0, 60, 1), inPod("2", "c", 40, 46, 1)}},
		"each but the canary has the program's span": {want: "fail", says: "not in the version", flows: canary,
			jobs: []schedule{{"1", 0, 60, 1, own.with("k8s.pod.name", "a")}, {"1", 0, 60, 1, own.with("k8s.pod.name", "b")}}},
		"requests cause that span": {want: "pass", flows: canary, jobs: []schedule{{"1", 0, 60, 1, own.with("k8s.pod.name", "a")},
			{"1", 0, 60, 3, own.with("k8s.pod.name", "a")}, {"1", 0, 60, 1, own.with("k8s.pod.name", "b")}}},
		"the lock moves between replicas": {want: "pass", flows: canary, jobs: []schedule{inPod("1", "a", 0, 30, 1), inPod("1", "b", 30, 60, 1)}},
		"the lock goes to and fro": {want: "pass", flows: canary,
			jobs: []schedule{inPod("1", "a", 0, 20, 1), inPod("1", "b", 20, 30, 1), inPod("1", "a", 30, 60, 1)}},
		"a worker only has probes": {want: "fail", says: "has not run", flows: []timed{{40, 60, of("2", 6, answered("/healthz", 200))}}, jobs: []schedule{old(1, spring)}},
		"a worker falls silent":    {want: "fail", says: "has not run", jobs: []schedule{old(1, spring), {"2", 40, 45, 1, spring}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			for _, f := range c.flows {
				s.add(f.from, f.to, f.flow)
			}
			for _, j := range c.jobs {
				for m := j.from; m < j.to; m += j.every {
					s.add(m, m+1, of(j.version, 1, j.run))
				}
			}
			a := s.ask(s.querier(), 60, func(r *Request) { r.Rules.Roles = (&limits.Metrics{Roles: c.roles}).RoleRules() })
			if string(a.Verdict) != c.want || !strings.Contains(a.Reasons[0].Text, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
		})
	}
}

// crowded refuses to count by process.
type crowded struct {
	*querier.Querier
	refused []*rollups.Request
}

func (c *crowded) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if slices.Contains(r.Attributes, storage.Field{Of: storage.OfResource, Key: "service.instance.id"}) {
		c.refused = append(c.refused, r)
		return nil, &storage.RequestError{Field: "query", Reason: "has too many series"}
	}
	return c.Querier.Rollups(ctx, id, r)
}

func TestTooManyProcesses(t *testing.T) {
	run := newLayer("Reminders.send", ptrace.SpanKindInternal, nil)
	run.Scope = "io.opentelemetry.spring-scheduling-3.1"
	for want, canary := range map[Verdict]func(int) call{Unknown: healthy, Fail: throwing(2, "Timeout")} {
		s := newSite(t)
		s.serve("1", 0, 20, 50, healthy)
		s.serve("2", 10, 20, 50, canary)
		s.add(0, 20, of("1", 1, run))
		q := &crowded{Querier: s.querier()}
		a := s.ask(q, 20, nil)
		if a.Verdict != want || says(a, "too many processes") != (want == Unknown) {
			t.Errorf("%s, want %s: %+v", a.Verdict, want, a.Reasons)
		}
		if len(q.refused) > 0 && (want == Fail || q.refused[0].Durations) {
			t.Errorf("a needless read for %s: %+v", want, q.refused[0])
		}
	}
}

// The version starts in the minute 120, and is asked every minute for an hour. Its job goes on as before.
func TestChanceRarelyStopsAJob(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 1000, 10_000, 100_000)
	for name, gap := range map[string]func(period float64) float64{
		"with a delay":     func(period float64) float64 { return period + .5*rng.Float64() },
		"on demand":        func(period float64) float64 { return period * rng.ExpFloat64() },
		"half are sampled": func(period float64) float64 { return period * float64(1+int(1.44*rng.ExpFloat64())) },
	} {
		got := tally(t, rollouts, func(int) Verdict {
			every := []float64{.5, 1, 2, 5, 10, 15, 30}[rng.IntN(7)]
			var j job
			next := every * rng.Float64()
			for m := range rollups.Minute(180) {
				for ; next < float64(m+1); next += gap(every) {
					j.runs = slices.Compact(append(j.runs, m))
				}
				if m >= 120 && j.judgePause(period{120, m + 1}, 2) == Fail {
					return Fail
				}
			}
			return Pass
		})
		if got[Fail] >= max(rollouts/300, 6) {
			t.Errorf("%s: %d of %d identical versions fail", name, got[Fail], rollouts)
		}
	}
}

// Any process may win the lock of a run. The canary starts in the minute 120, and is asked every minute for an hour.
func TestALockRarelyFailsACanary(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 1000, 10_000, 100_000)
	got := tally(t, rollouts, func(int) Verdict {
		every := []float64{.1, .25, .5, 1, 2, 5, 10}[rng.IntN(7)]
		names := []string{"a", "b", "c"}[:1+rng.IntN(3)]
		processes := servicemap.Timeline{}
		since := rollups.Minute(120)
		next := 0.0
		for m := range rollups.Minute(180) {
			if m == 120 {
				names = append(names, "canary")
			}
			for ; next < float64(m+1); next += every {
				winner := names[rng.IntN(len(names))]
				addActivity(processes, winner, []rollups.Point{{Minute: m, Calls: 1}})
				if winner == "canary" {
					since = m
				}
			}
			if m <= since {
				continue
			}
			j := job{runs: endingAt(since, sideBySide(processes))}
			if j.judgePause(period{120, m + 1}, 2) == Fail {
				return Fail
			}
		}
		return Pass
	})
	if got[Fail] >= max(rollouts/300, 6) {
		t.Errorf("%d of %d identical versions fail", got[Fail], rollouts)
	}
}
