package paging

import (
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// This file has the one test for calls that move between environments. Counts cannot tell a rename from a death beside a
// new preview, so handover.go also asks the neighbours. Whatever fails pages once, and names where the calls may have gone.

const (
	// Other environments must gain minMovedShare of the lost calls, beginning within MovePause minutes.
	minMovedShare = 0.75
	MovePause     = 2
	// A change is clear beyond clearSigmas standard deviations, and likely beyond likelySigmas.
	clearSigmas  = 3
	likelySigmas = 2
	// lastLookMinutes after its start, a move can be refuted for the last time.
	lastLookMinutes = 20
	// minEarlyShare is how much of its later rate a gain must have had at first, to refute a move.
	minEarlyShare = 0.6
)

// Move compares the calls that one environment has lost with those that others have gained.
type Move struct {
	// Usual is the calls that it should have had, and Lost the missing ones. Gained adds up the clear and prompt gains.
	Usual, Lost, Gained float64
	// To is the environment to which the calls may have moved, or "".
	To string
	// lossChance and gainChance are the variances of Lost and Gained without any change.
	lossChance, gainChance float64
	// gainersCalls is all calls of the environments that Gained counts.
	gainersCalls float64
}

// Holds reports whether the calls have moved. Few calls may fall short by a standard deviation, but not below half.
func (m Move) Holds() bool {
	return m.Lost > 0 && m.Gained >= max(minMovedShare*m.Lost-math.Sqrt(m.Lost), m.Lost/2)
}

// ExplainsFall is Holds for calls of which some go on. Their loss is far less certain than that of a silence, so it is
// enough that half of it has arrived, and that chance can explain the rest. Needed by TestSplitAfterALull.
func (m Move) ExplainsFall() bool {
	isRestClear := m.Lost-m.Gained > clearSigmas*math.Sqrt(m.lossChance+m.gainChance)
	return m.Holds() || m.Lost > 0 && m.Gained >= m.Lost/2 && !isRestClear
}

// IsClear reports whether chance cannot explain the loss.
func (m Move) IsClear() bool { return m.Lost > clearSigmas*math.Sqrt(m.lossChance) }

// IsAdded reports whether the others have calls of their own, as a preview or a load test has, while these go on.
func (m Move) IsAdded() bool {
	return m.Lost < min(m.Usual, m.Gained)/2 && m.Gained-m.Lost > clearSigmas*math.Sqrt(m.lossChance+m.gainChance)
}

// isRefutedBy reports whether another service shows that the gain of a move is a preview or a load test. own and other
// are its calls by the minute in the two environments. The move was judged by the minutes [onset, to).
// Needed by TestBoundsForRefutedMoves.
func (m Move) isRefutedBy(own, other []float64, onset, to int) bool {
	others := map[string][]float64{"": other}
	if to <= len(own) && MoveAt(own[:to], others, onset, comparedMinutes).IsAdded() {
		return true
	}
	// Chance often hides a gain in a few minutes, and a move that is wrongly believed hides a dead service for good.
	for _, minutes := range []int{lastLookMinutes / 2, lastLookMinutes} {
		if onset+minutes > len(own) {
			break
		}
		// The time of day shows in a longer time too. Unlike it, a load test raises all services about as much.
		later := MoveAt(own[:onset+minutes], others, onset, 2*minutes)
		if !later.IsAdded() || later.gainedShare() < m.gainedShare()/2 {
			continue
		}
		// Among many services, one seems to begin with the move by chance, although it has gained its calls later.
		first := comparison{usualFrom: max(onset-1-2*minutes, 0), usualTo: onset - 1, from: onset, to: min(to, onset+minutes)}
		early, _ := first.change(other)
		if early/float64(first.to-onset) >= minEarlyShare*later.Gained/float64(minutes) {
			return true
		}
	}
	return false
}

// gainedShare returns the share of Gained in the calls of the environments that have gained it.
func (m Move) gainedShare() float64 { return m.Gained / max(m.gainersCalls, 1) }

// MoveAt compares the steps of own from an onset on with a number of steps before it. others has at least the same
// steps, by environment. Needed by TestBoundsForMoves.
func MoveAt(own []float64, others map[string][]float64, onset, before int) Move {
	if onset >= len(own) {
		return Move{}
	}
	for onset > 0 && own[onset-1] == 0 { // the move began when its calls stopped, which a rare job shows late
		onset--
	}
	// The first step with calls and the one before the onset may be incomplete.
	first := slices.IndexFunc(own, func(n float64) bool { return n > 0 })
	c := comparison{usualFrom: max(onset-1-before, first+1), usualTo: onset - 1, from: onset, to: len(own)}
	if c.usualFrom >= c.usualTo {
		return Move{}
	}
	m := c.move(own, others)
	if m.Holds() || c.from+1 == c.to {
		return m
	}
	c.from++ // the first step may be a pause
	if later := c.move(own, others); later.Holds() {
		return later
	}
	return m
}

// comparison compares the steps [from, to) with the steps [usualFrom, usualTo).
type comparison struct{ usualFrom, usualTo, from, to int }

func (c comparison) move(own []float64, others map[string][]float64) (m Move) {
	rate := tally.Mean(own[c.usualFrom:c.usualTo])
	m.Usual = rate * float64(c.to-c.from)
	change, chance := c.change(own)
	m.Lost = -change
	m.lossChance = chance
	// Rare calls take longer to show that they have arrived.
	start := c
	start.to = min(c.usualTo+2+MovePause+int(minHarmed/max(rate, 1.0/day)), c.to)
	most := m.Lost * (1 - minMovedShare)
	for _, name := range slices.Sorted(maps.Keys(others)) {
		gain, chance := c.change(others[name])
		if gain > max(most, likelySigmas*math.Sqrt(chance)) {
			most = gain
			m.To = name
		}
		early, earlyChance := start.change(others[name])
		if gain > clearSigmas*math.Sqrt(chance) && early > likelySigmas*math.Sqrt(earlyChance) {
			m.Gained += gain
			m.gainChance += chance
			m.gainersCalls += tally.Mean(others[name][c.from:c.to]) * float64(c.to-c.from)
		}
	}
	return m
}

// change returns how many more calls than usual some steps have, and the variance of that number. Calls in bursts and
// sampled ones vary more than their mean. Differences between neighbours show that, and leave out a trend.
func (c comparison) change(calls []float64) (more, variance float64) {
	usual := calls[c.usualFrom:c.usualTo]
	var swings float64
	for i := 1; i < len(usual); i++ {
		swing := usual[i] - usual[i-1]
		swings += swing * swing / float64(2*(len(usual)-1))
	}
	n := float64(c.to - c.from)
	return n * (tally.Mean(calls[c.from:c.to]) - tally.Mean(usual)), max(tally.Mean(usual), swings) * n * (1 + n/float64(len(usual)))
}
