package findings

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// A service is uneven if one of its parts has become worse than the others. Its totals need not show that, so the parts
// of all services are screened, in a fleet of any size. The steps are long and the request is always the same, so the
// querier's cache keeps little for each block, and a round scans only the new spans.

// unevenServices returns the sorted names of the services whose parts are worth examining by the minute in a timeline.
// fl has all services, in steps of any length.
func (f *finder) unevenServices(ctx context.Context, fl *fleet, line *timeline) []string {
	uneven, err := f.screenParts(ctx, fl, line)
	if err != nil {
		f.Lacks.Add(partsFailed(ctx, err))
	}
	for _, known := range f.request.Ongoing {
		if known.Only != "" { // the minutes must tell whether it goes on
			uneven = append(uneven, known.Service)
		}
	}
	slices.Sort(uneven)
	return slices.Compact(uneven)
}

func (f *finder) screenParts(ctx context.Context, fl *fleet, line *timeline) ([]string, error) {
	ctx, cancel := WithShareOfTime(ctx, 0.5) // the cache keeps what has been counted, so the next round gets further
	defer cancel()
	coarse := line.coarser(screeningMinutes)
	first, isCut := f.firstScreened(fl, line)
	from := coarse.stepOf(first)
	series, err := f.minutes(ctx, fl.reader, fl.partsRequest(coarse, from))
	if err != nil {
		return nil, err
	}
	operations := map[*subject][]*rollups.Series{}
	for i := range series {
		if whole := fl.find(fl.operationOf(&series[i].Key), plain); whole != nil && whole.apart == "" {
			operations[whole] = append(operations[whole], &series[i])
		}
	}
	s := &partScreen{
		line:     &timeline{first: coarse.minute(from), step: coarse.step, steps: coarse.steps - from},
		fresh:    coarse.stepOf(line.minute(line.fresh)) - from,
		isCut:    isCut,
		troubled: map[string]bool{},
		found:    map[servicePart]threshold{},
	}
	for _, known := range f.request.Ongoing {
		// A part may outlast the incident of its operation, or be what makes a mild one worth reporting.
		if known.Until != 0 || known.Kind == Slow && known.Severity == Minor {
			s.troubled[known.Service] = true
		}
	}
	for whole, of := range operations {
		s.add(whole, of)
	}
	if isCut && f.newest != nil { // the window of a sighting may be screened only after its end
		return append(s.services(), f.newest.uneven...), ctx.Err()
	}
	return s.services(), ctx.Err()
}

// firstScreened returns the minute from which the parts of a fleet are screened. isCut reports that the spans of some
// earlier minutes were too many, so that a change may have begun before.
func (f *finder) firstScreened(fl *fleet, line *timeline) (first rollups.Minute, isCut bool) {
	wanted := line.minute(max(line.fresh-maxOnsetSteps, 0))
	if followed := f.request.Followed; !followed.IsZero() && line.end.Equal(f.request.End) {
		// Earlier rounds have seen the changes before, and have had most of these spans counted.
		return max(wanted, rollups.Of(followed)-2*screeningMinutes), false
	}
	first = min(fl.firstWithin(screenedSpans), line.minute(max(line.steps-screeningMinutes, 0)))
	if first <= wanted {
		return wanted, false
	}
	if fresh := line.minute(line.fresh); first > fresh {
		f.Lacks.Add(tooManyForParts("that ended before %s were not looked for", fresh, first))
	}
	return first, true
}

// firstWithin returns the earliest minute from which a fleet has at most some spans.
func (fl *fleet) firstWithin(spans float64) rollups.Minute {
	last := fl.line.steps
	return fl.line.minute(last - fl.stepsWith(last, last, spans))
}

// tooManyForParts returns the lack of the minutes [from, to). The format gets their end.
func tooManyForParts(format string, from, to rollups.Minute) Lack {
	lack := NewLack(LackCoarse, "changes in single versions, regions and pods "+format, clockOf(to))
	return lack.Because("there are too many spans").During(Period{from.Time(), to.Time()})
}

type servicePart struct {
	service traffic.Service
	part    part
	inner   string // an operation that is no entry, and so no independent evidence
}

// partScreen collects the evidence that parts have become worse than the rest of their operations.
type partScreen struct {
	line *timeline
	// fresh is the first step in which a change matters.
	fresh int
	// A part may have been bad in all steps if those are cut short, or if its service has a known incident.
	isCut    bool
	troubled map[string]bool
	// found adds up the entry operations of a part, as corroborated does. Its evidence lacks one hintCost.
	found  map[servicePart]threshold
	tested int
}

// add tests the parts of one operation.
func (s *partScreen) add(operation *subject, series []*rollups.Series) {
	if len(series) == 1 {
		return
	}
	whole := &subject{}
	whole.setSpans(series)
	all := s.line.tallies(nil, whole.points)
	sources := map[part][]*rollups.Series{}
	for _, one := range series {
		values := one.AttributeValues()
		for place := range partKeys {
			if p, ok := partOf(&one.Key, values, place); ok {
				sources[p] = append(sources[p], one)
			}
		}
	}
	var steps []tally.Calls
	for p, of := range sources {
		if len(of) == len(series) {
			continue
		}
		one := &subject{}
		one.setSpans(of)
		if len(one.points) == 1 && one.points[0].Calls < hint.bad {
			continue
		}
		steps = s.line.tallies(steps, one.points)
		s.tested++
		best := s.worsening(steps, all, s.isCut || s.troubled[operation.service.Name])
		if best.evidence == 0 {
			continue
		}
		key := servicePart{service: operation.service, part: p}
		if !operation.entry {
			key.inner = operation.operation
		}
		sum := s.found[key]
		s.found[key] = threshold{sum.evidence + best.evidence - hintCost, sum.bad + best.bad}
	}
}

// worsening returns the strongest evidence that a part has become worse than the rest of its operation. The first step
// only shows how it used to be: a region that is always slower must not be examined in every round.
func (s *partScreen) worsening(steps, all []tally.Calls, isTroubled bool) (best threshold) {
	for from := range steps {
		if from == 0 && !isTroubled {
			continue
		}
		e := episode{from: from}
		var past tally.Calls
		if !isTroubled {
			past = tally.Sum(steps[:from])
		}
		e.usual = tally.Sum(all[:from])
		for e.to = from + 1; e.to <= min(from+maxOnsetSteps/screeningMinutes, len(steps)); e.to++ {
			e.during.Merge(&steps[e.to-1], 1)
			e.usual.Merge(&all[e.to-1], 1)
			e.usual.Merge(&steps[e.to-1], -1)
			if e.to > s.fresh {
				best = e.strongestOfPart(best, &past, all)
			}
		}
	}
	return best
}

// strongestOfPart raises best to the evidence and the bad calls of each test by which a part is new and stands out.
// past has its earlier calls, and all has the steps of its operation.
func (e *episode) strongestOfPart(best threshold, past *tally.Calls, all []tally.Calls) threshold {
	for e.test = range tally.Failed + 1 {
		bad := e.during.Bad[e.test]
		if bad < hint.bad || isUsual(bad, e.during.Calls, e.usual.Share(e.test)) || !e.exceedsPast(past) {
			continue
		}
		sure := e.usual.Against(e.test, &e.during.Sample, bad, e.during.Worse(e.test))
		if sure < hint.evidence || !e.standsOut(all) {
			continue
		}
		best.evidence = max(best.evidence, sure)
		best.bad = max(best.bad, e.during.StoredBad(e.test))
	}
	return best
}

// services returns the names of the uneven services. The threshold is far below that of an episode, because long steps
// dilute a short fault. It grows with the number of parts, so that chance causes a further scan in few rounds.
func (s *partScreen) services() []string {
	least := math.Log(float64(s.tested)) + minLikeEvidence
	names := map[string]bool{}
	for p, sum := range s.found {
		if sum.evidence+hintCost >= least && sum.bad >= minBadCalls {
			names[p.service.Name] = true
		}
	}
	return slices.Collect(maps.Keys(names))
}
