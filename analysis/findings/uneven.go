package findings

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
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
	from := coarse.stepOf(f.firstScanned(fl, line.minute(max(line.fresh-maxOnsetSteps, 0))))
	series, err := f.minutes(ctx, fl.reader, fl.narrowPartsRequest(coarse, from))
	if err != nil {
		return nil, err
	}
	operations := map[identity][]*rollups.Series{}
	for i := range series {
		if id := fl.operationOf(&series[i].Key); id.apart == "" || id.apart == derived.RoleRepeat {
			operations[id] = append(operations[id], &series[i])
		}
	}
	s := &partScreen{
		line:     &timeline{first: coarse.minute(from), step: coarse.step, steps: coarse.steps - from},
		fresh:    coarse.stepOf(line.minute(line.fresh)) - from,
		troubled: map[string]bool{},
		evidence: map[servicePart]float64{},
	}
	for _, known := range f.request.Ongoing {
		s.troubled[known.Service] = true
	}
	for id, of := range operations {
		s.add(id.service, of)
	}
	return s.services(), ctx.Err()
}

// firstScanned returns the minute from which the spans of a fleet are read. That is the wanted one, unless they would
// exceed maxScannedSpans.
func (f *finder) firstScanned(fl *fleet, wanted rollups.Minute) rollups.Minute {
	last := fl.line.steps
	steps := max(fl.stepsWith(last, last, maxScannedSpans), maxOnsetSteps/int(fl.line.step))
	first := fl.line.minute(max(last-steps, 0))
	if first <= wanted {
		return wanted
	}
	lack := NewLack(LackCoarse, "changes in single versions, regions and pods were not followed back beyond %s", clockOf(first))
	f.Lacks.Add(lack.Because("there are too many spans").During(Period{wanted.Time(), first.Time()}))
	return first
}

type servicePart struct {
	service traffic.Service
	part    part
}

// partScreen collects the evidence that parts have become worse than the rest of their operations.
type partScreen struct {
	line *timeline
	// fresh is the first step in which a change matters.
	fresh int
	// troubled has the services with known incidents. Their parts may have been bad in all steps.
	troubled map[string]bool
	// evidence has what the operations of a part have beyond hintCost, which adds up as in corroborated.
	evidence map[servicePart]float64
	tested   int
}

// add tests the parts of one operation.
func (s *partScreen) add(service traffic.Service, series []*rollups.Series) {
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
		steps = s.line.tallies(steps, one.points)
		s.tested++
		if sure := s.worsening(steps, all, s.troubled[service.Name]); sure >= hint.evidence {
			s.evidence[servicePart{service, p}] += sure - hintCost
		}
	}
}

// worsening returns the strongest evidence that a part has become worse than the rest of its operation. The first step
// only shows how it used to be: a region that is always slower must not be examined in every round.
func (s *partScreen) worsening(steps, all []tally.Calls, isTroubled bool) (most float64) {
	for from := 1; from < len(steps); from++ {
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
				most = max(most, e.evidenceOfPart(&past, all))
			}
		}
	}
	return most
}

// evidenceOfPart returns the strongest evidence of any test by which a part is new and stands out. past has its
// earlier calls, and all has the steps of its operation.
func (e *episode) evidenceOfPart(past *tally.Calls, all []tally.Calls) (most float64) {
	for e.test = range tally.Failed + 1 {
		bad := e.during.Bad[e.test]
		if bad < hint.bad || isUsual(bad, e.during.Calls, e.usual.Share(e.test)) || !e.exceedsPast(past) {
			continue
		}
		sure := e.usual.Against(e.test, &e.during.Sample, bad, e.during.Worse(e.test))
		if sure > max(most, hint.evidence) && e.standsOut(all) {
			most = sure
		}
	}
	return most
}

// services returns the names of the uneven services. The threshold is far below that of an episode, because long steps
// dilute a short fault. It grows with the number of parts, so that chance causes a further scan in few rounds.
func (s *partScreen) services() []string {
	least := math.Log(float64(s.tested)) + minLikeEvidence
	names := map[string]bool{}
	for p, more := range s.evidence {
		if more+hintCost >= least {
			names[p.service.Name] = true
		}
	}
	return slices.Collect(maps.Keys(names))
}
