package paging

import (
	"math/rand/v2"
	"testing"
)

// rollout is the calls a minute in two environments. The first loses some from a random second on.
type rollout struct {
	own, other   float64
	lost, gained float64
	// delay is the minutes from the loss to the gain, and spread those over which both grow.
	delay, spread float64
	// burst is how many calls come together, as with a sampler that writes weights.
	burst float64
}

// move compares five minutes with the ten before, as the refutation of a silence does.
func (r rollout) move(rng *rand.Rand) Move {
	const onset = 2 * comparedMinutes
	own, other := r.calls(rng, onset, thinMinutes)
	return MoveAt(own, map[string][]float64{"other": other}, onset, comparedMinutes)
}

// calls returns the counts of both environments up to some minutes after an onset.
func (r rollout) calls(rng *rand.Rand, onset, minutes int) (own, other []float64) {
	start := float64(onset) - rng.Float64()
	burst := max(r.burst, 1)
	counts := func(usual, change, from float64) []float64 {
		calls := make([]float64, onset+minutes)
		most := max(usual, usual+change)
		for at := 0.0; ; {
			at += rng.ExpFloat64() * burst / most
			if at >= float64(len(calls)) {
				return calls
			}
			rate := usual
			if at >= from+r.spread*rng.Float64() {
				rate += change
			}
			if rng.Float64() < rate/most {
				calls[int(at)] += burst
			}
		}
	}
	other = counts(r.other, r.gained, start+r.delay)
	return counts(r.own, -r.lost, start), other
}

func TestBoundsForMoves(t *testing.T) {
	const trials = 10 * seeds
	holds := Move.Holds
	names := func(m Move) bool { return m.To == "other" }
	inherits := func(m Move) bool { return m.Holds() && m.IsClear() && !m.IsAdded() }
	for name, c := range map[string]struct {
		rollout
		test        func(Move) bool
		least, most float64
	}{
		"a rename":                   {rollout{own: 16, lost: 16, gained: 16}, holds, 0.98, 1},
		"a rename, thin":             {rollout{own: 4, lost: 4, gained: 4}, holds, 0.94, 1},
		"a rename with a pause":      {rollout{own: 60, lost: 60, gained: 60, delay: 1.5}, holds, 0.99, 1},
		"a rolling update":           {rollout{own: 60, lost: 60, gained: 60, spread: 4}, inherits, 0.98, 1},
		"a canary with a third":      {rollout{own: 300, lost: 100, gained: 100}, inherits, 0.97, 1},
		"into one as large":          {rollout{own: 60, other: 60, lost: 60, gained: 60}, holds, 0.97, 1},
		"a death beside a peer":      {rollout{own: 16, other: 16, lost: 16}, holds, 0, 0.01},
		"a death beside a giant":     {rollout{own: 16, other: 500, lost: 16}, holds, 0, 0.01},
		"a death beside bursts":      {rollout{own: 100, other: 500, lost: 100, burst: 10}, holds, 0, 0.04},
		"half arrive":                {rollout{own: 100, lost: 100, gained: 50}, holds, 0, 0.01},
		"half arrive, named":         {rollout{own: 100, lost: 100, gained: 50}, names, 0.99, 1},
		"a late start":               {rollout{own: 16, lost: 16, gained: 16, delay: 4}, holds, 0, 0.01},
		"a late load test":           {rollout{own: 16, other: 24, lost: 16, gained: 40, delay: 4}, holds, 0, 0.05},
		"a peer is seldom named":     {rollout{own: 16, other: 16, lost: 16}, names, 0, 0.05},
		"a fall by a split":          {rollout{own: 32, lost: 16, gained: 16}, Move.ExplainsFall, 0.99, 1},
		"a fall beside a peer":       {rollout{own: 32, other: 32, lost: 16}, Move.ExplainsFall, 0, 0.02},
		"a fall, a third arrives":    {rollout{own: 200, lost: 120, gained: 40}, Move.ExplainsFall, 0, 0.01},
		"a preview inherits nothing": {rollout{own: 16, gained: 4}, inherits, 0, 0.01},
		"a preview has added calls":  {rollout{own: 16, gained: 16}, Move.IsAdded, 0.97, 1},
		"a move has no added calls":  {rollout{own: 16, other: 16, lost: 8, gained: 8}, Move.IsAdded, 0, 0.01},
	} {
		share := float64(eachSeed(t, trials, func(rng *rand.Rand, _ float64) bool { return c.test(c.move(rng)) })) / trials
		t.Logf("%s: %.3f", name, share)
		if share < c.least || share > c.most {
			t.Errorf("%s: the share is %.3f, want %g to %g", name, share, c.least, c.most)
		}
	}
}

// One service falls silent while another environment gains its calls. A second service tells whether that is a move.
func TestBoundsForRefutedMoves(t *testing.T) {
	const trials = 10 * seeds
	const onset = 3 * lastLookMinutes
	moved := rollout{own: 60, other: 60, lost: 60, gained: 60}
	dead := rollout{own: 16, other: 60, lost: 16, gained: 24}
	loaded := rollout{own: 16, other: 60, gained: 24}
	for name, c := range map[string]struct {
		silent, second rollout
		minutes        int
		// least and most bound the share in which the move is believed.
		least, most float64
	}{
		"a load test, at first":   {dead, loaded, thinMinutes, 0, 0.13},
		"a load test, later":      {dead, loaded, lastLookMinutes / 2, 0, 0.02},
		"a load test, in the end": {dead, loaded, lastLookMinutes, 0, 0.012},
		"a move":                  {moved, rollout{own: 60, other: 60}, lastLookMinutes, 0.985, 1},
		"a move of both":          {moved, moved, lastLookMinutes, 0.985, 1},
		"a move as traffic grows": {moved, rollout{own: 300, other: 300, gained: 60, spread: lastLookMinutes}, lastLookMinutes, 0.98, 1},
	} {
		believed := eachSeed(t, trials, func(rng *rand.Rand, _ float64) bool {
			m := c.silent.move(rng)
			own, other := c.second.calls(rng, onset, c.minutes)
			return m.Holds() && !m.isRefutedBy(own, other, onset, onset+thinMinutes)
		})
		share := float64(believed) / trials
		t.Logf("%s: %.3f", name, share)
		if share < c.least || share > c.most {
			t.Errorf("%s: the share is %.3f, want %g to %g", name, share, c.least, c.most)
		}
	}
}

// Each of many services has its own chance to refute a true move.
func TestLaterLoadTestSeldomRefutesAMove(t *testing.T) {
	const trials = 3 * seeds
	const onset = 3 * lastLookMinutes
	moved := rollout{own: 60, other: 60, lost: 60, gained: 60}
	for name, c := range map[string]struct {
		second   rollout
		services int
	}{
		"ten services":           {rollout{own: 60, other: 60, gained: 60, delay: 8}, 10},
		"a service of few calls": {rollout{own: 0.5, other: 60, gained: 60, delay: 8}, 1},
	} {
		refuted := eachSeed(t, trials, func(rng *rand.Rand, _ float64) bool {
			m := moved.move(rng)
			for range c.services {
				own, other := c.second.calls(rng, onset, lastLookMinutes)
				if m.isRefutedBy(own, other, onset, onset+thinMinutes) {
					return true
				}
			}
			return false
		})
		if share := float64(refuted) / trials; share > 0.1 {
			t.Errorf("%s: %.3f of the moves are refuted", name, share)
		}
	}
}

func TestTwoEnvironmentsShareTheCalls(t *testing.T) {
	own := []float64{100, 100, 100, 100, 100, 0, 0, 0}
	others := map[string][]float64{"eu": {0, 0, 0, 0, 0, 45, 45, 45}, "us": {0, 0, 0, 0, 0, 35, 35, 35}}
	if m := MoveAt(own, others, 5, comparedMinutes); !m.Holds() || m.To != "eu" {
		t.Errorf("got %+v", m)
	}
	delete(others, "us")
	if m := MoveAt(own, others, 5, comparedMinutes); m.Holds() || m.To != "eu" {
		t.Errorf("one of them gives %+v", m)
	}
}
