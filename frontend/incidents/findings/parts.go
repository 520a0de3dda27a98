package findings

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// withParts adds the conditions of the versions, regions and pods of the uneven services.
func (f *finder) withParts(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	if len(fl.uneven) == 0 {
		return conditions
	}
	more, err := f.partConditions(ctx, fl, conditions)
	f.noteFailure(ctx, err, LackCheckFailed, partsUnjudged)
	return append(conditions, more...)
}

const partsUnjudged = "versions, regions and pods were not judged one by one"

// partConditions returns the conditions of parts whose whole operation has no matching condition.
func (f *finder) partConditions(ctx context.Context, fl *fleet, whole []*condition) ([]*condition, error) {
	ctx, cancel := WithShareOfTime(ctx, 0.5)
	defer cancel()
	line := fl.line
	wanted := line.minute(max(line.screened-changes.MaxOnsetSteps, 0))
	first := max(wanted, min(fl.firstWithin(maxScannedSpans), line.minute(max(line.steps-changes.MaxOnsetSteps, 0))))
	if first > wanted {
		f.Lacks.Add(tooManyForParts("were not followed back beyond %s", wanted, first))
	}
	// Where a longer past costs little, it shows better whether a part with few calls was always different.
	from := min(line.stepOf(first), line.steps-fl.stepsWith(line.steps, examinedSteps, examinedSpans))
	read, err := f.readParts(ctx, fl, from, fl.uneven)
	if err != nil {
		return nil, err
	}
	for _, known := range f.request.Ongoing {
		if known.Only != "" && known.Until == 0 && first > wanted {
			read.goOn = append(read.goOn, known.Only)
		}
	}
	return read.conditions(ctx, fl, whole, changes.ThresholdFor(read.count))
}

func (fl *fleet) stepsToExamine() int {
	return max(examinedSteps, fl.line.steps-fl.line.screened+changes.MaxOnsetSteps)
}

// stepsWith returns how many steps before end hold no more than the given number of spans in total, up to
// a limit.
func (fl *fleet) stepsWith(end, most int, spans float64) (n int) {
	for ; n < min(most, end); n++ {
		if spans -= fl.spans[end-1-n]; spans < 0 {
			break
		}
	}
	return n
}

// partSet holds the parts of each operation, with data from step from on.
type partSet struct {
	from  int
	of    map[identity][]*subject // broadest first
	count int
	// goOn has the conditions of the parts whose known incidents may have begun before from.
	goOn []string
}

// partsRequest returns a request for the parts of all operations, from a step of a timeline on. Counts that could serve
// other requests too would have each minute of each pod, and would not fit in the querier's cache.
func (fl *fleet) partsRequest(line *timeline, from int) *rollups.Request {
	r := line.request(rollups.Operations, byOperation, from)
	for _, key := range parts.Keys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: key})
	}
	r.Narrow = true
	r.NoOutgoing = !slices.ContainsFunc(fl.subjects, (*subject).isSentAsCall)
	return r
}

// isSentAsCall reports whether a subject is an operation with client spans.
func (s *subject) isSentAsCall() bool {
	return s.dependency.Name == "" && slices.Contains(s.sentKinds, kindClient)
}

func (f *finder) readParts(ctx context.Context, fl *fleet, from int, services []string) (*partSet, error) {
	r := fl.partsRequest(fl.line, from)
	r.Services = services
	series, err := f.minutes(ctx, fl.reader, r)
	if err != nil {
		return nil, err
	}
	all := &partSet{from: from, of: map[identity][]*subject{}}
	known := map[identity]*subject{}
	values := make([][]string, len(series))
	for i := range series {
		values[i] = series[i].AttributeValues()
	}
	sources := map[*subject][]*rollups.Series{}
	for place := range parts.Keys {
		for i := range series {
			s := &series[i]
			p, ok := parts.Of(&s.Key, values[i], place)
			if !ok {
				continue
			}
			operation := fl.operationOf(&s.Key)
			whole := fl.find(operation, plain)
			if whole == nil || whole.apart != "" || whole.wrapper && p.Key != parts.RevisionKey {
				continue
			}
			id := operation
			if id.part = p; known[id] == nil {
				known[id] = whole.alike(from)
				known[id].part = p
				all.of[operation] = append(all.of[operation], known[id])
			}
			sources[known[id]] = append(sources[known[id]], s)
		}
	}
	for one, of := range sources {
		one.addPoints(of)
	}
	all.count = len(known)
	return all, nil
}

// conditions returns the strongest condition of any part for each operation and kind. The part must have been better
// before the condition.
func (p *partSet) conditions(ctx context.Context, fl *fleet, whole []*condition, least changes.Threshold) ([]*condition, error) {
	ofWhole := map[*subject][]*condition{}
	for _, e := range whole {
		if !e.suspect {
			ofWhole[e.subject] = append(ofWhole[e.subject], e)
		}
	}
	var sure, hints []*condition
	var steps, partSteps []tally.Calls
	kinds := []Kind{Slow, Errors}
	both := []*changes.Detector{{}, {}}
	for _, s := range fl.subjects {
		parts := p.of[s.identity]
		if len(parts) == 0 || s.role != plain {
			continue
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		detectors := both
		if !slices.ContainsFunc(parts, (*subject).hasErrors) {
			detectors = both[:1]
		}
		steps = fl.line.tallies(steps, s.points)
		for i, d := range detectors {
			s.conditions(d, kinds[i], steps, changes.ThresholdFor(fl.size))
		}
		for _, one := range parts {
			if len(one.points) == 1 && one.points[0].Calls < changes.Hint.Bad {
				continue
			}
			partSteps = fl.line.tallies(partSteps, one.points)
			known := func(e *condition) bool {
				for _, w := range ofWhole[s] {
					if w.what() == e.what() && w.overlaps(e) && !e.outlasts(w, steps) {
						if e.evidence >= least.Evidence {
							w.partFactor = max(w.partFactor, e.factor())
						}
						return true
					}
				}
				return !e.isNew(partSteps, steps, p.from) && !slices.Contains(p.goOn, one.part.Condition())
			}
			for _, d := range detectors {
				if found := conditionsOf(one, d.Part(partSteps, p.from, least)...); len(found) > 0 {
					sure = append(sure, ownOrWhole(slices.DeleteFunc(found, known), s, steps)...)
				} else if s.entry { // inner operations are not independent evidence
					weak := slices.DeleteFunc(conditionsOf(one, d.Part(partSteps, p.from, changes.Hint)...), known)
					hints = append(hints, slices.DeleteFunc(weak, func(e *condition) bool { return !e.change().StandsOut(steps) })...)
				}
			}
		}
	}
	return strongestOfEach(append(sure, corroborated(hints, least)...)), nil
}

// outlasts reports whether the condition of a part goes on after that of its whole operation, whose steps are given. A
// rare part that was no worse than the rest has recovered with it, even if it has had no call since.
// Needed by TestBadPodOutlastsTheFaultOfAll.
func (e *condition) outlasts(whole *condition, steps []tally.Calls) bool {
	return e.ongoing && !whole.ongoing && (e.to > whole.to+1 || e.change().StandsOut(steps))
}

// ownOrWhole gives the conditions that their parts do not explain to the whole operation, whose steps are given. It
// drops those that are too small there. Needed by TestPartMustExplainItsFinding.
func ownOrWhole(conditions []*condition, operation *subject, steps []tally.Calls) []*condition {
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		if e.change().StandsOut(steps) {
			return false
		}
		e.subject = operation
		e.during = tally.Sum(steps[e.from:e.to])
		return !changes.Matters(e.test, &e.usual, &e.during)
	})
}

// corroborated returns the hints that reach a threshold when they are combined with other hints of the
// same service, part and time. Needed by TestBadPodShowsInItsRoutesTogether.
func corroborated(hints []*condition, least changes.Threshold) (sure []*condition) {
	type key struct {
		service traffic.Service
		part    parts.Part
		kind    Kind
	}
	alike := map[key][]*condition{}
	for _, e := range hints {
		k := key{e.service, e.part, e.what()}
		alike[k] = append(alike[k], e)
	}
	for _, e := range hints {
		all := changes.Threshold{Evidence: e.evidence, Bad: e.during.StoredBad(e.test)}
		for _, o := range alike[key{e.service, e.part, e.what()}] {
			if o != e && o.from < e.to && e.from < o.to {
				// The longer two hints are, the more often they overlap by chance.
				chances := float64(max(e.to-e.from, o.to-o.from, changes.LastingSteps)) / changes.LastingSteps
				all.Evidence += max(o.evidence-changes.HintCost-math.Log(chances), 0)
				all.Bad += o.during.StoredBad(o.test)
			}
		}
		if all.Evidence >= least.Evidence && all.Bad >= least.Bad {
			sure = append(sure, e)
		}
	}
	return sure
}

// strongestOfEach keeps the condition with the strongest evidence for each operation, kind and time. Ties go to the
// first.
func strongestOfEach(conditions []*condition) []*condition {
	slices.SortStableFunc(conditions, byEvidence)
	kept := map[effect][]*condition{}
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		k := effect{identity{service: e.service, operation: e.operation, kind: e.kind}, e.what()}
		if slices.ContainsFunc(kept[k], e.overlaps) {
			return true
		}
		kept[k] = append(kept[k], e)
		return false
	})
}

// isNew reports whether a part was better, or absent, before its condition. The check is needed because one
// region may always be slower than the others. whole has the steps of its operation, and known is the first that has data.
func (e *condition) isNew(steps, whole []tally.Calls, known int) bool {
	end := e.from - changes.MaxGapSteps
	if end <= known {
		return false
	}
	// In a past that is too short for a few of its calls, a part is often absent or better by chance.
	share := e.during.Calls / tally.Sum(whole[e.from:e.to]).Calls
	if share*tally.Sum(whole[known:end]).StoredCalls < changes.MinBadCalls {
		return false
	}
	past := tally.Sum(steps[known:end])
	return e.change().ExceedsPast(&past)
}

// change returns the calls of a condition and of its baseline, for the tests of a part.
func (e *condition) change() *changes.Change {
	return &changes.Change{From: e.from, To: e.to, Test: e.test, Usual: e.usual, During: e.during}
}
