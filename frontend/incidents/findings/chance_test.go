package findings

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// batchRun is one trace of a job that calls a service many times.
func batchRun(service, callee string, calls int) *step {
	return job(service, repeated(calls, func() *step { return client(0.01, server(callee, 0.1)) })...)
}

// The earlier runs of a job look like surges themselves, so they are not in the baseline. The later ones are too
// many to be dismissed as a few large traces.
func TestRunsOfJobAreNoSurge(t *testing.T) {
	for want, steady := range map[string]int{"": 18, "traffic orders -20..": 400} {
		newWorld(t).run(60, steady+1, func(m, i int) *step {
			if i > 0 {
				return pick(i <= 10 || m >= -20, server("orders", 0.1), nil)
			}
			earlier := m >= -50 && m < -20 && (m+50)%10 < 2
			return pick(earlier || m >= -20 && m%2 == 0, batchRun("billing", "orders", 150), nil)
		}).expect(true, want)
	}
}

// The baseline has only small runs of a job, and so understates how much the count varies.
func TestLullOfJobIsNoBaseline(t *testing.T) {
	for want, perRequest := range map[string]int{"": 0, "calls search catalog -6..": 30} {
		newWorld(t).run(90, 12, func(m, i int) *step {
			switch {
			case i >= 2:
				return server("search", 50, batchRun("", "catalog", pick(m >= -6, perRequest, 0)).children...)
			case m < -40:
				return pick(i == 0 && m%2 == 0, batchRun("search", "catalog", 80), nil)
			case m < -6:
				return pick(i == 0 && m%3 == 0, batchRun("search", "catalog", 10), nil)
			}
			return batchRun("search", "catalog", 40)
		}).expect(true, want)
	}
}

func TestEarlierSpikeHidesNoSurge(t *testing.T) {
	newWorld(t).run(90, 1000, func(m, i int) *step {
		return pick(i < 20 || m == -70 || m >= -5 && i < 80, server("web", 5), nil)
	}).expect(true, "traffic web -5..")
}

// This is the traffic of clew load --replay --seed 7 --spans 90000 --window 2h, which has dips by chance.
func TestThinGeneratedTrafficPagesNobody(t *testing.T) {
	const window = 2 * time.Hour
	cfg := loadgen.DefaultConfig()
	cfg.Seed = 7
	cfg.Spans = 90_000
	cfg.SpansPerSecond = float64(cfg.Spans) / window.Seconds()
	cfg.Origin = now.Add(10*time.Second - window) // a pause of one service then covers two whole minutes
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	w := newWorld(t)
	for r, ok := g.Next(nil); ok; r, ok = g.Next(r.Body) {
		if _, err := w.live.Append(r.Body, uint64(r.Clock)); err != nil {
			t.Fatal(err)
		}
	}
	a, err := Find(t.Context(), w.querier, tenant.Single, Request{Start: cfg.Origin, End: cfg.Origin.Add(window), Causes: true})
	if err != nil {
		t.Fatal(err)
	}
	expectPages(t, a.Findings, "")
}

// Among thousands of services with a few random calls a minute, some have pauses at regular times.
func TestRandomCallsAreNoJob(t *testing.T) {
	const services, timelines = 2000, 10
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	fl := &fleet{line: timelineOf(1000, rollups.Minute(1060).Time(), 1, changes.MaxBaselineSteps)}
	for range fl.line.steps {
		fl.covered = append(fl.covered, 1)
	}
	missed := 0
	for range services * timelines {
		perMinute := 0.05 * math.Pow(100, rng.Float64())
		c := changes.Counts{Calls: make([]float64, fl.line.steps), Weight: 1}
		for at := rng.ExpFloat64() / perMinute; at < float64(len(c.Calls)); at += rng.ExpFloat64() / perMinute {
			c.Calls[int(at)]++
		}
		found := fl.silences(&subject{}, c, false, changes.ThresholdFor(services).Evidence)
		missed += tally.Count(found, func(e *condition) bool { return e.period > 1 })
	}
	if missed > 2 { // chance gives about 0.1
		t.Errorf("%d jobs have missed a run", missed)
	}
}

// In a minute that has just begun, a consumer that is behind has taken no message yet. It has not stopped for that, so
// its lag must not take in the silence of another service.
func TestLagIsNoPartOfAnEnd(t *testing.T) {
	w := newWorld(t).run(30, 40, func(m, i int) *step {
		switch {
		case i < 10:
			return pick(m < -7, server("audit", 5), nil)
		case m < -9:
			return server("web", 5, publish("scans", consumer("worker", 0)))
		}
		return server("web", 5, publish("scans", consumer("worker", 3*time.Minute)))
	})
	r := Request{Start: now.Add(-time.Hour), End: now.Add(3 * time.Second), Environment: Environment{Name: "production"}}
	a, err := Find(t.Context(), w.querier, tenant.Single, r)
	if err != nil || len(a.Findings) != 2 {
		t.Errorf("%+v, %v", a, err)
	}
}

// Rare calls can alternate with empty minutes by chance. Eight busy minutes in a row outweigh eight such runs.
func TestBrokenPatternIsNoJob(t *testing.T) {
	least := changes.ThresholdFor(1).Evidence - periodDiscount
	for lastRun, isJob := range map[int]bool{1: true, 8: false} {
		c := changes.Counts{Calls: slices.Concat(slices.Repeat([]float64{1, 0}, 8), slices.Repeat([]float64{1}, lastRun), make([]float64, 5))}
		gaps := c.Gaps()
		if _, missed := c.MissedRun(gaps[:8], gaps[8], 5, least, new(changes.RateShift)); missed != isJob {
			t.Errorf("after a run of %d minutes: missed is %t", lastRun, missed)
		}
	}
}
