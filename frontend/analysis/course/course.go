// Package course tells from counts over time when a trouble began, and whether that was with a release. Incidents and
// the release check share it.
//
// A trouble has begun with a release if the bad calls are spread over all its time, or have become steadily more. It has
// begun later if a calm time and a sudden rise describe the counts better. Evidence is that of package significance.
package course

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/significance"
)

// Soon is for how long a release that has run well is still the likely cause of a trouble that nothing else explains.
const Soon = 5 * time.Minute

// Tick is the precision that the start of a trouble needs. In minutes, an outage would often seem to begin with a rollout.
const Tick = 2 * time.Second

// Convincing is the evidence that chance reaches about once in 700 times.
const Convincing = 6.5

// Count counts stored calls, and the bad ones among them.
type Count struct{ Calls, Bad float64 }

// Plus returns the sum of two counts.
func (n Count) Plus(o Count) Count { return Count{n.Calls + o.Calls, n.Bad + o.Bad} }

// Minus returns a count without a part of it.
func (n Count) Minus(o Count) Count { return Count{n.Calls - o.Calls, n.Bad - o.Bad} }

// Share returns the share of bad calls, or 0 if there are no calls.
func (n Count) Share() float64 { return n.Bad / max(n.Calls, 1) }

// Over returns the evidence that n has a larger share of bad calls than o.
func (n Count) Over(o Count) float64 { return significance.Evidence(n.Bad, n.Calls, o.Bad, o.Calls) }

// Doubtful returns the evidence that is enough to doubt the blame for so many bad calls. Little is known about the first
// few, and doubt then only delays a verdict. Chance reaches it once in Bad² times.
func (n Count) Doubtful() float64 { return min(2*math.Log(max(n.Bad, 2)), Convincing) }

// chance returns the probability of a bad call. It is never 0 or 1, which no count can prove.
func (n Count) chance() float64 { return (n.Bad + .5) / (n.Calls + 1) }

func (n Count) likelihood(chance float64) float64 {
	return significance.LogLikelihood(n.Bad, n.Calls, chance)
}

// Course has the counts of consecutive ticks.
type Course []Count

// Sum returns the count of all ticks.
func (c Course) Sum() (all Count) {
	for _, n := range c {
		all = all.Plus(n)
	}
	return all
}

// First returns the first tick that has calls, or else the length.
func (c Course) First() int {
	if at := slices.IndexFunc(c, func(n Count) bool { return n.Calls > 0 }); at >= 0 {
		return at
	}
	return len(c)
}

// Trouble is the ticks [From, To) of a course, with their count.
type Trouble struct {
	From, To int
	Count
}

// Worst returns the ticks that stand out most from the other ticks and from some calm calls. It has no calls if none do.
func (c Course) Worst(calm Count) (worst Trouble) {
	all, most := c.Sum().Plus(calm), 0.0
	// For some level between the two shares, these ticks have the most bad calls above that level.
	for odds := all.chance() / (1 - all.chance()); odds < all.Calls; odds *= 1.5 {
		t := c.mostAbove(odds / (1 + odds))
		if evidence := t.Over(all.Minus(t.Count)); evidence > most {
			worst, most = t, evidence
		}
	}
	return worst
}

// mostAbove returns the ticks that have the most bad calls beyond a share, by Kadane's algorithm.
func (c Course) mostAbove(share float64) (best Trouble) {
	surplus := func(t Trouble) float64 { return t.Bad - share*t.Calls }
	var open Trouble
	for i, n := range c {
		if surplus(open) <= 0 {
			open = Trouble{From: i}
		}
		open.To, open.Count = i+1, open.Plus(n)
		if surplus(open) > surplus(best) {
			best = open
		}
	}
	return best
}

// BeganLater returns the evidence that a trouble began after the first calls of a course. It has not if the share of
// bad calls was as high from the start, or has risen steadily from that of some calm calls.
func (k Clock) BeganLater(c Course, t Trouble, calm Count) float64 {
	earlier, first := c[:t.From].Sum(), min(c.First(), t.To)
	if k.Time(t.To)-k.Time(first) < uint64(Soon) { // it is too early to tell a step from a slope
		return t.Over(earlier)
	}
	// A slope resembles a step far more than a constant share does, so it must be ruled out less strictly.
	step := earlier.likelihood(earlier.Share()) + t.likelihood(t.Share())
	return min(t.Over(earlier), 2*(step-c[first:t.To].likelihoodOfRise(calm.chance())))
}

// likelihoodOfRise returns that of a share of bad calls that rises in a straight line from start.
func (c Course) likelihoodOfRise(start float64) (likelihood float64) {
	all, elapsed := c.Sum(), 0.0
	for i, n := range c {
		elapsed += float64(i+1) * n.Calls
	}
	slope := max(all.Bad-start*all.Calls, 0) / max(elapsed, 1)
	for i, n := range c {
		likelihood += n.likelihood(min(start+slope*float64(i+1), all.Calls/(all.Calls+1)))
	}
	return likelihood
}

// EndingLike returns the last calls of a course if they are more like those of a trouble than like some calm calls, and
// the evidence for that. It does not look back beyond a time that is convincingly calm.
func (c Course) EndingLike(t Trouble, calm Count) (ending Count, evidence float64) {
	var last Count
	for _, n := range slices.Backward(c) {
		last = last.Plus(n)
		found := last.likelihood(max(t.chance(), calm.chance())) - last.likelihood(calm.chance())
		if found < evidence-Convincing {
			break
		}
		if found > evidence {
			ending, evidence = last, found
		}
	}
	return ending, evidence
}
