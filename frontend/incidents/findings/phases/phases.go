// Package phases finds the times at which the fault behind some bad calls changes.
//
// Rollups cannot tell one fault that pauses from two in a row, least of all at a caller that both reach. Traces can:
// each sampled call shows where its own trouble arises, and a condition is split where that changes.
package phases

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
)

// trait is a property of the trouble in one call.
type trait int

const (
	Culprit trait = iota // the service or dependency in which it arises
	// The other traits can change while one fault goes on, so they count only after a recovery.
	Site     // the operation there
	Wording  // the error
	Instance // the pod or host
	victims  // the attribute that the bad calls share
	traits
)

// Clue is what one bad call says about its fault.
type Clue struct {
	Start int64 // in nanoseconds
	Step  int
	// Service and Version are those of the span in which the trouble arises. They are empty if the trace does not show that.
	Service      traffic.Service
	Version      string
	InDependency bool
	Values       [traits]string
}

// Cutter finds the times at which the fault behind a condition changes.
type Cutter struct {
	// Added has by step what a call costs more than usual. It has only the steps of the condition.
	Added map[int]float64
}

// Phases returns the clues of each fault.
func (c *Cutter) Phases(clues []Clue) [][]Clue {
	best := 0
	most := float64(tally.ClearEvidence)
	for cut := 1; cut < len(clues); cut++ {
		if evidence := c.evidenceOfCut(clues[:cut], clues[cut:]); evidence > most {
			best = cut
			most = evidence
		}
	}
	if best == 0 {
		return [][]Clue{clues}
	}
	return append(c.Phases(clues[:best]), c.Phases(clues[best:])...)
}

// evidenceOfCut returns the evidence that some clues are about another fault than those before them.
func (c *Cutter) evidenceOfCut(before, after []Clue) (evidence float64) {
	last := before[len(before)-1]
	next := after[0]
	if next.Step-last.Step > changes.MaxSilentSteps { // nothing tells when it changed
		return 0
	}
	compared := traits
	if !c.recoversBetween(last, next) {
		compared = Culprit + 1
		if sparesVersions(before, after) || sparesVersions(after, before) {
			compared = Wording + 1
		}
		if min(last.Start-before[0].Start, after[len(after)-1].Start-next.Start) < int64(minPhase) {
			return 0
		}
	}
	for t := range compared {
		near := changeOf(t, before[max(len(before)-TellingCalls, 0):], after[:min(len(after), TellingCalls)])
		evidence = max(evidence, near, changeOf(t, before, after))
	}
	return evidence
}

// changeOf returns the evidence that one value of a trait has replaced another, right between two lists of clues.
func changeOf(t trait, before, after []Clue) float64 {
	typical := func(value string, here, there []Clue) float64 {
		has := func(c Clue) bool { return c.Values[t] == value }
		own := float64(tally.Count(here, has))
		other := float64(tally.Count(there, has))
		if own < tally.Bulk*float64(len(here)) || other > (1-tally.Bulk)*float64(len(there)) {
			return 0
		}
		return significance.Evidence(own, float64(len(here)), other, float64(len(there)))
	}
	last := before[len(before)-1].Values[t]
	next := after[0].Values[t]
	if last == next {
		return 0
	}
	ends := typical(commonest(t, before), before, after)
	begins := typical(commonest(t, after), after, before)
	if ends == 0 || begins == 0 {
		return 0
	}
	return (ends + begins) / 2
}

// commonest returns the value of a trait that most clues have.
func commonest(t trait, clues []Clue) (value string) {
	counts := map[string]int{}
	for _, c := range clues {
		counts[c.Values[t]]++
		if counts[c.Values[t]] > counts[value] {
			value = c.Values[t]
		}
	}
	return value
}

// recoversBetween reports whether the subject was healthy for a while between two sampled bad calls. A sample has gaps
// anyway, so the steps around them must also lack bad calls, beside the steps next to those.
func (c *Cutter) recoversBetween(last, next Clue) bool {
	if next.Start-last.Start < int64(minPause) {
		return false
	}
	before := max(c.Added[last.Step-1], c.Added[last.Step])
	after := max(c.Added[next.Step], c.Added[next.Step+1])
	var healthy float64 // in steps
	for step := last.Step; step <= next.Step; step++ {
		level := before
		if step == next.Step {
			level = after
		}
		if level > 0 {
			healthy += max(1-c.Added[step]/level, 0)
		}
	}
	return healthy >= minPause.Minutes()
}

// Boundary returns when a phase ends and the next begins. Each has whole minutes, unless they meet in one.
func Boundary(before, after []Clue) (end, start int64) {
	last := CoreOf(before)
	end = last[len(last)-1].Start + 1
	start = CoreOf(after)[0].Start
	const minute = int64(time.Minute)
	if end/minute < start/minute {
		return (end/minute + 1) * minute, start / minute * minute
	}
	return end, start
}

// CoreOf drops the clues of a phase that have another culprit, such as the failures that happen anyway.
func CoreOf(phase []Clue) []Clue {
	value := commonest(Culprit, phase)
	return slices.DeleteFunc(slices.Clone(phase), func(c Clue) bool { return c.Values[Culprit] != value })
}

// sparesVersions reports whether some clues are about the calls of one version to a dependency, while others are about
// more versions. Another error is then another fault, even without a pause. Needed by TestBadVersionBesideAnOutage.
func sparesVersions(some, others []Clue) bool {
	at := some[len(some)/2]
	if at.Version == "" || !at.InDependency {
		return false
	}
	inOther := func(c Clue) bool { return c.Service == at.Service && c.Version != at.Version }
	here := float64(tally.Count(some, inOther))
	there := float64(tally.Count(others, inOther))
	if here > tally.RareShare*float64(len(some)) || there <= tally.RareShare*float64(len(others)) {
		return false
	}
	return significance.Evidence(there, float64(len(others)), here, float64(len(some))) >= parts.MinVersionEvidence
}
