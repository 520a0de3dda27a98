package ruler

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/ruler/propose"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// subjectLab has three hours of a random service, from one call in a minute to 20. A third of them fail in the last 45
// minutes, if it has an incident.
type subjectLab struct {
	*lab
	api      *WebAPI
	incident *propose.Period
	// firstCall is the end of the minute with the first call.
	firstCall time.Time
}

func forRandomSubjects(t *testing.T, test func(l *subjectLab)) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for round := range effort.Rounds(t, 16, 100, 2000) {
		testwait.Bubble(t, func(t *testing.T) {
			l := &subjectLab{lab: newLab(t)}
			l.cfg.Path = ""
			rate := math.Pow(20, rng.Float64())
			usual := .03 * rng.Float64()
			if round%2 == 1 {
				l.incident = &propose.Period{Since: l.began.Add(-45 * time.Minute).UnixMilli()}
			}
			l.firstCall = l.began.Add(-179 * time.Minute)
			for at := -180.0; at < 0; at += rng.ExpFloat64() / rate {
				s := good
				s.took = time.Duration(2e7 * math.Exp(rng.NormFloat64()))
				isHit := l.incident != nil && at >= -45 && rng.IntN(3) == 0
				if isHit || rng.Float64() < usual {
					s.status = ptrace.StatusCodeError
				}
				l.calls(tenant.Single, int(math.Floor(at)), int(math.Floor(at))+1, 1, s)
			}
			r, _ := l.start(ownsNothing)
			l.until(0)
			l.api = r.WebAPI(l.spans)
			test(l)
		})
	}
}

func (l *subjectLab) propose(rule string, isWatched bool) proposalJSON {
	more := ""
	if l.incident != nil {
		more = fmt.Sprintf(`, "incidents": [{"since": %d}]`, l.incident.Since)
	}
	if l.incident != nil && isWatched {
		more = fmt.Sprintf(`, "watched": {"since": %d}`, l.incident.Since)
	}
	p, err := l.api.Propose(l.Context(), tenant.Single, []byte(`{"rule": `+rule+more+"}"))
	must(l, err)
	return p.(proposalJSON)
}

// firings returns how often the preview of a rule fires before the incident, and how often each alert does during it.
func (l *subjectLab) firings(rule string) (calm int, during map[string]int) {
	return l.firingsAfter(time.Time{}, rule)
}

func (l *subjectLab) firingsAfter(start time.Time, rule string) (calm int, during map[string]int) {
	p, err := l.api.Preview(l.Context(), tenant.Single, []byte(rule))
	must(l, err)
	during = map[string]int{}
	for _, f := range p.(*previewJSON).Firings {
		if f.ResolvedAt != 0 && f.ResolvedAt <= start.UnixMilli() {
			continue
		}
		if l.incident == nil || f.FiredAt < l.incident.Since-2*60e3 {
			calm++
		} else {
			during[f.Labels["alertname"]]++
		}
	}
	return calm, during
}

func TestProposedAlertsAreQuietAndSteady(t *testing.T) {
	const calls = `sum(rate(traces_spanmetrics_calls_total{service="shop"}[%[1]s]))`
	const failures = `sum(rate(traces_spanmetrics_calls_total{service="shop", status_code="STATUS_CODE_ERROR"}[%[1]s]))`
	const p99 = `histogram_quantile(0.99, sum by (le) (rate(traces_spanmetrics_latency_bucket{service="shop"}[%[1]s])))`
	noisyGuesses := 0
	forRandomSubjects(t, func(l *subjectLab) {
		ratio := .05
		if l.incident != nil {
			ratio = .17 // halfway, as on a card
		}
		for _, m := range []struct {
			query, op, unit string
			guess           float64
		}{
			{"(" + failures + " or vector(0)) / " + calls, ">", "ratio", ratio},
			{p99, ">", "seconds", .1},
			{calls + " or vector(0)", "<", "rate", .05},
		} {
			isWatched := m.unit == "ratio" && l.incident != nil
			ruleOf := func(window string, threshold float64) string {
				const text = `{"alert": {"query": %q, "op": %q, "unit": %q, "threshold": %v, "for": "5m"}}`
				return fmt.Sprintf(text, fmt.Sprintf(m.query, window), m.op, m.unit, threshold)
			}
			if calm, during := l.firings(ruleOf("5m", m.guess)); calm > 0 || during[""] > 1 {
				noisyGuesses++
			}
			var rule string
			var p proposalJSON
			var start time.Time
			for _, window := range []string{"5m", "15m", "30m", "1h"} { // as the form does
				p = l.propose(ruleOf(window, m.guess), isWatched)
				rule = ruleOf(window, *p.Threshold)
				if m.op == "<" { // the rate is rightly low until the first calls have filled a window
					length, err := time.ParseDuration(window)
					must(l, err)
					start = l.firstCall.Add(length + 5*time.Minute)
				}
				if p.Noise == 0 {
					break
				}
			}
			calm, during := l.firingsAfter(start, rule)
			if calm > 0 || isWatched && p.Noise == 0 && during[""] != 1 {
				l.Errorf("%s has the noise %d, and fires %d times in calm times and %v in the incident", rule, p.Noise, calm, during)
			}
		}
	})
	if noisyGuesses == 0 {
		t.Error("no first guess was noisy")
	}
}

func TestProposedObjectivesAreQuietAndSteady(t *testing.T) {
	forRandomSubjects(t, func(l *subjectLab) {
		const text = `{"objective": {"service": "shop", "target": %v, "minCalls": %d}}`
		p := l.propose(fmt.Sprintf(text, .99, 0), false)
		calm, during := l.firings(fmt.Sprintf(text, p.Target, p.MinCalls))
		if calm > 0 || max(during["ErrorBudgetBurningFast"], during["ErrorBudgetBurningSlowly"]) > 1 {
			l.Errorf("%+v fires %d times in calm times, and %v in the incident", p, calm, during)
		}
		// A target far below the calls would be quiet too.
		if bad := p.BadCalls / p.Calls; 1-p.Target < bad || 1-p.Target > 5*bad+50/p.Calls+.03 {
			l.Errorf("%+v is far from the calls", p)
		}
	})
}

func TestTargetComesFromCalmTimes(t *testing.T) {
	for _, c := range []struct {
		from, to int // the minutes of an outage
		want     proposalJSON
	}{
		{-20, 0, proposalJSON{Target: .999, Calls: 157 * 10}},
		{-120, -100, proposalJSON{Target: .999, Calls: 151 * 10}},
		{-180, 0, proposalJSON{}},
	} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newLab(t)
			l.calls(tenant.Single, -180, c.from, 10, good)
			l.calls(tenant.Single, c.from, c.to, 10, failed)
			l.calls(tenant.Single, c.to, 0, 10, good)
			r, _ := l.start(ownsNothing)
			l.until(0)
			millis := func(minute int) int64 { return l.began.Add(time.Duration(minute) * time.Minute).UnixMilli() }
			const text = `{"rule": {"objective": {"service": "shop", "target": 0.99}}, "incidents": [{"since": %d, "until": %d}]}`
			got, err := r.WebAPI(l.spans).Propose(l.Context(), tenant.Single, fmt.Appendf(nil, text, millis(c.from), millis(c.to)))
			if err != nil || got != c.want {
				t.Errorf("%+v: got %+v, %v", c, got, err)
			}
		})
	}
}
