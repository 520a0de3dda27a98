package replay

import (
	"math"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// A gateway with a request a second sends no span. It pages within five minutes, also the fifth time and after a surge,
// unless its alert is still firing.
func TestDeadGatewayPages(t *testing.T) {
	for _, row := range scoresOf(t, DeadGateways, 1).Rows {
		if row.Must != row.Harmful {
			t.Errorf("%s: only %d of %d outages demand a page", row.Kind, row.Must, row.Harmful)
		}
		if row.InTime < row.Must {
			t.Errorf("%s: %d of %d outages paged within five minutes", row.Kind, row.InTime, row.Must)
		}
	}
}

// Of the hangs that must page, 95 % do so in time, with their severity and the right blame, and nine of ten page only
// once. The bounds are rounded up to whole faults.
func TestHangsPage(t *testing.T) {
	s := scoresOf(t, Hangs, 1).Total
	allowed := func(oneIn float64) int { return int(math.Ceil(float64(s.Must) / oneIn)) }
	if 4*s.Must < 3*s.Harmful {
		t.Fatalf("only %d of %d hangs demand a page", s.Must, s.Harmful)
	}
	if s.Must-min(s.InTime, s.Severe) > allowed(20) || s.Harmful-s.Blamed > allowed(20) || s.Must-s.Once > allowed(10) {
		t.Errorf("%+v", s)
	}
}

// At most 5 % of the harmless events page, apart from the limits of absence. The bound is rounded up to whole events.
func TestHarmlessEventsSeldomPage(t *testing.T) {
	for _, times := range []int{1, 5} {
		score := scoresOf(t, HarmlessOnes, times).Total
		if score.Never == 0 || score.Harmful > 0 {
			t.Fatalf("%d events must not page, and %d are harmful", score.Never, score.Harmful)
		}
		events := score.Never - score.Excused
		if woke := score.Woke + score.CalmPages; float64(woke) > math.Ceil(float64(events)/20) {
			t.Errorf("at %d times the usual traffic, %d of %d harmless events paged", times, woke, events)
		}
	}
}

// Nine of ten faults that must page get exactly one page. The bound is rounded up to whole faults.
func TestFaultsPageOnce(t *testing.T) {
	effort.Require(t, effort.Full)
	score := scoresOf(t, Faults, 1).Total
	if others := score.Must - score.Once; score.Must == 0 || float64(others) > math.Ceil(float64(score.Must)/10) {
		t.Errorf("%d of %d faults got no page, or several", others, score.Must)
	}
}

func scoresOf(t *testing.T, group string, times int) *Scores {
	scores := &Scores{}
	Campaign{Kinds: []string{group}, Seed: testseed.New(t), Seeds: effort.Rounds(t, 1, 2, 100), Times: []int{times}}.Run(t, scores.Add)
	t.Logf("go run ./integration/replay --kinds KIND --seed SEED --times %d shows one replay\n%v", times, scores)
	return scores
}
