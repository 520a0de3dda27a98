package releasecheck

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// unseen returns requests of which a share has failed, as only an unknown attribute says.
func unseen(rng *rand.Rand, share float64) func(int) call {
	return func(n int) call {
		c := healthy(n)
		c.attributes = map[string]any{"acme.job.state": "done"}
		if rng.Float64() < share {
			c.attributes["acme.job.state"] = "failed"
		}
		return c
	}
}

func TestHiddenFailuresWithholdAPass(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	dismissed := func(r *Request) {
		r.Rules.Dismissals = (&limits.Metrics{DismissedNotices: []string{"shop | * => hidden-failures"}}).Dismissals()
	}
	for name, c := range map[string]struct {
		before, now float64
		perMinute   int
		request     func(*Request)
		want        Verdict
	}{
		"they begin":            {0, .05, 100, nil, Unknown},
		"they rise":             {.05, .2, 100, nil, Unknown},
		"among too many to see": {.05, .2, 500, nil, Unknown},
		"they fall":             {.2, .05, 100, nil, Pass},
		"all fail, as before":   {1, 1, 500, nil, Pass},
		"they are dismissed":    {0, .2, 100, dismissed, Pass},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.serve("1", 0, 10, c.perMinute, unseen(rng, c.before))
			s.serve("2", 10, 20, c.perMinute, unseen(rng, c.now))
			a := s.ask(s.querier(), 20, c.request)
			r := a.Reasons[0]
			isShown := strings.Contains(r.Text, "count as successful although") && len(r.Examples) > 0 && r.Query != ""
			if a.Verdict != c.want || isShown != (c.want == Unknown) {
				t.Errorf("got %s, want %s: %+v", a.Verdict, c.want, r)
			}
		})
	}
}

// A canary gets most of its requests during an outage that hits both versions.
func TestHiddenFailuresOfBothVersions(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	s := newSite(t)
	s.serve("1", 0, 15, 150, unseen(rng, 0))
	s.serve("2", 5, 15, 20, unseen(rng, 0))
	s.serve("1", 15, 20, 40, unseen(rng, 1))
	s.serve("2", 15, 20, 130, unseen(rng, 1))
	if a := s.ask(s.querier(), 20, nil); a.Verdict != Pass {
		t.Errorf("%+v", a.Reasons)
	}
}

func TestIdenticalVersionsWithHiddenFailures(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rollouts := effort.Rounds(t, 10, 100, 1000)
	got := tally(t, rollouts, func(round int) Verdict {
		s, share, from := newSite(t), .3*rng.Float64()*rng.Float64(), 10*(round%2)
		s.serve("1", 0, 10, 60, unseen(rng, share))
		s.serve("2", from, from+10, 60, unseen(rng, share))
		return s.ask(s.querier(), from+10, nil).Verdict
	})
	if got[Fail] > 0 || got[Unknown] > 1+rollouts/50 {
		t.Error(got)
	}
}
