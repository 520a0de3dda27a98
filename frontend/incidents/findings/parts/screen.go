package parts

import (
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

type servicePart struct {
	service traffic.Service
	part    Part
	inner   string // an operation that is no entry, and so no independent evidence
}

// Screen collects the evidence that parts have become worse than the rest of their operations.
type Screen struct {
	// Tallies adds up points by step, and may reuse buf. Longest is how many steps a change may need to show.
	Tallies func(buf []tally.Calls, lists ...[]rollups.Point) []tally.Calls
	Longest int
	// Fresh is the first step in which a change matters.
	Fresh int
	// A part may have been bad in all steps if those are cut short, or if its service has a known incident.
	IsCut    bool
	Troubled map[string]bool
	// found adds up the entry operations of a part. Its evidence lacks one HintCost.
	found  map[servicePart]changes.Threshold
	tested int
}

// Add tests the parts of one operation.
func (s *Screen) Add(service traffic.Service, operation string, isEntry bool, series []*rollups.Series) {
	if len(series) == 1 {
		return
	}
	if s.found == nil {
		s.found = map[servicePart]changes.Threshold{}
	}
	var lists [][]rollups.Point
	sources := map[Part][][]rollups.Point{}
	for _, one := range series {
		lists = append(lists, one.Points)
		values := one.AttributeValues()
		for place := range Keys {
			if p, ok := Of(&one.Key, values, place); ok {
				sources[p] = append(sources[p], one.Points)
			}
		}
	}
	all := s.Tallies(nil, lists...)
	var steps []tally.Calls
	for p, of := range sources {
		if len(of) == len(series) || len(of) == 1 && len(of[0]) == 1 && of[0][0].Calls < changes.Hint.Bad {
			continue
		}
		steps = s.Tallies(steps, of...)
		s.tested++
		best := s.worsening(steps, all, s.IsCut || s.Troubled[service.Name])
		if best.Evidence == 0 {
			continue
		}
		key := servicePart{service: service, part: p}
		if !isEntry {
			key.inner = operation
		}
		sum := s.found[key]
		s.found[key] = changes.Threshold{Evidence: sum.Evidence + best.Evidence - changes.HintCost, Bad: sum.Bad + best.Bad}
	}
}

// worsening returns the strongest evidence that a part has become worse than the rest of its operation. The first step
// only shows how it used to be: a region that is always slower must not be examined in every round.
func (s *Screen) worsening(steps, all []tally.Calls, isTroubled bool) (best changes.Threshold) {
	var past, usual tally.Calls // of the steps before from
	for from := range steps {
		if from == 0 && !isTroubled {
			continue
		}
		if from > 0 {
			usual.Merge(&all[from-1], 1)
		}
		if !isTroubled {
			past.Merge(&steps[from-1], 1)
		}
		e := changes.Change{From: from}
		e.Usual = usual
		for e.To = from + 1; e.To <= min(from+s.Longest, len(steps)); e.To++ {
			e.During.Merge(&steps[e.To-1], 1)
			e.Usual.Merge(&all[e.To-1], 1)
			e.Usual.Merge(&steps[e.To-1], -1)
			if e.To > s.Fresh {
				best = strongestOfPart(&e, best, &past, all)
			}
		}
	}
	return best
}

// strongestOfPart raises best to the evidence and the bad calls of each test by which a part is new and stands out.
// past has its earlier calls, and all has the steps of its operation.
func strongestOfPart(e *changes.Change, best changes.Threshold, past *tally.Calls, all []tally.Calls) changes.Threshold {
	for e.Test = range tally.Failed + 1 {
		bad := e.During.Bad[e.Test]
		if bad < changes.Hint.Bad || changes.IsUsual(bad, e.During.Calls, e.Usual.Share(e.Test)) || !e.ExceedsPast(past) {
			continue
		}
		sure := e.Usual.Against(e.Test, &e.During.Sample, bad, e.During.Worse(e.Test))
		if sure < changes.Hint.Evidence || !e.StandsOut(all) {
			continue
		}
		best.Evidence = max(best.Evidence, sure)
		best.Bad = max(best.Bad, e.During.StoredBad(e.Test))
	}
	return best
}

// Services returns the names of the uneven services. The threshold is far below that of a condition, because long steps
// dilute a short fault. It grows with the number of parts, so that chance causes a further scan in few rounds.
func (s *Screen) Services() []string {
	least := math.Log(float64(s.tested)) + changes.MinLikeEvidence
	names := map[string]bool{}
	for p, sum := range s.found {
		if sum.Evidence+changes.HintCost >= least && sum.Bad >= changes.MinBadCalls {
			names[p.service.Name] = true
		}
	}
	return slices.Collect(maps.Keys(names))
}
