package findings

import (
	"context"
	"slices"
	"strconv"

	"github.com/clewtrace/clew/analysis/differences"
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// If one pod in ten is four times slower, that hardly shows in the whole operation but is obvious in the
// pod's own calls. Versions, regions and pods are therefore analyzed separately too. Rollups do not have
// these attributes, so the analysis reads spans. uneven.go chooses the services.

// part selects the calls whose attribute key has the given value. The zero value selects all
// calls.
type part struct{ key, value string }

// revisionKey is the span attribute that has the version in a mesh.
var revisionKey = derived.RevisionKey()

func (p part) attribute() string {
	if p.key == revisionKey {
		return "span." + p.key
	}
	return "resource." + p.key
}

func (p part) condition() string { return p.attribute() + " = " + strconv.Quote(p.value) }

// partKeys are the attributes that define parts, broadest first. The host name is used only if there is no
// pod name.
var partKeys = []string{semconv.ServiceVersion, semconv.CloudRegion, semconv.K8sPod, semconv.HostName}

// withParts adds the episodes of the versions, regions and pods of the uneven services.
func (f *finder) withParts(ctx context.Context, fl *fleet, episodes []*episode) []*episode {
	if len(fl.uneven) == 0 {
		return episodes
	}
	more, err := f.partEpisodes(ctx, fl, episodes)
	if err != nil {
		f.Lacks.Add(partsFailed(ctx, err))
	}
	return append(episodes, more...)
}

func partsFailed(ctx context.Context, err error) Lack {
	return NewLack(LackCheckFailed, "versions, regions and pods were not judged one by one").Because(Reason(ctx, err))
}

// partEpisodes returns the episodes of parts whose whole operation has no matching episode.
func (f *finder) partEpisodes(ctx context.Context, fl *fleet, whole []*episode) ([]*episode, error) {
	ctx, cancel := WithShareOfTime(ctx, 0.5)
	defer cancel()
	line := fl.line
	wanted := line.minute(max(line.screened-maxOnsetSteps, 0))
	first := max(wanted, min(fl.firstWithin(maxScannedSpans), line.minute(max(line.steps-maxOnsetSteps, 0))))
	if first > wanted {
		f.Lacks.Add(tooManyForParts("were not followed back beyond %s", wanted, first))
	}
	// Where a longer past costs little, it shows better whether a part with few calls was always different.
	from := min(line.stepOf(first), line.steps-fl.stepsWith(line.steps, examinedSteps, examinedSpans))
	parts, err := f.readParts(ctx, fl, from, fl.uneven)
	if err != nil {
		return nil, err
	}
	for _, known := range f.request.Ongoing {
		if known.Only != "" && known.Until == 0 && first > wanted {
			parts.goOn = append(parts.goOn, known.Only)
		}
	}
	return parts.episodes(ctx, fl, whole, thresholdFor(parts.count))
}

func (fl *fleet) stepsToExamine() int {
	return max(examinedSteps, fl.line.steps-fl.line.screened+maxOnsetSteps)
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

// parts holds the parts of each operation, with data from step from on.
type parts struct {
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
	for _, key := range partKeys {
		r.Attributes = append(r.Attributes, storage.Field{Of: storage.OfResource, Key: key})
	}
	r.Narrow = true
	r.NoOutgoing = !slices.ContainsFunc(fl.subjects, (*subject).isSentAsCall)
	return r
}

// partOf returns the part for partKeys[place] of a series with some attribute values. ok is false if it has none.
func partOf(k *rollups.Key, values []string, place int) (p part, ok bool) {
	if len(values) != len(partKeys) || values[place] == "" || partKeys[place] == semconv.HostName && values[place-1] != "" {
		return p, false
	}
	if partKeys[place] == semconv.ServiceVersion && values[place] == k.Revision {
		return part{revisionKey, k.Revision}, true
	}
	return part{partKeys[place], values[place]}, true
}

// isSentAsCall reports whether a subject is an operation with client spans.
func (s *subject) isSentAsCall() bool {
	return s.dependency.Name == "" && slices.Contains(s.sentKinds, kindClient)
}

func (f *finder) readParts(ctx context.Context, fl *fleet, from int, services []string) (*parts, error) {
	r := fl.partsRequest(fl.line, from)
	r.Services = services
	series, err := f.minutes(ctx, fl.reader, r)
	if err != nil {
		return nil, err
	}
	all, known := &parts{from: from, of: map[identity][]*subject{}}, map[identity]*subject{}
	values := make([][]string, len(series))
	for i := range series {
		values[i] = series[i].AttributeValues()
	}
	sources := map[*subject][]*rollups.Series{}
	for place := range partKeys {
		for i := range series {
			s := &series[i]
			p, ok := partOf(&s.Key, values[i], place)
			if !ok {
				continue
			}
			operation := fl.operationOf(&s.Key)
			whole := fl.find(operation, plain)
			if whole == nil || whole.apart != "" || whole.wrapper && p.key != revisionKey {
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
		one.setSpans(of)
	}
	all.count = len(known)
	return all, nil
}

// episodes returns the strongest episode of any part for each operation and kind. The part must have been better
// before the episode.
func (p *parts) episodes(ctx context.Context, fl *fleet, whole []*episode, least threshold) ([]*episode, error) {
	ofWhole := map[*subject][]*episode{}
	for _, e := range whole {
		if !e.suspect {
			ofWhole[e.subject] = append(ofWhole[e.subject], e)
		}
	}
	var sure, hints []*episode
	var steps, partSteps []tally.Calls
	both := []*detector{{kind: Slow}, {kind: Errors}}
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
		for _, d := range detectors {
			d.whole(s, d.kind, steps, thresholdFor(fl.size))
		}
		for _, one := range parts {
			if len(one.points) == 1 && one.points[0].Calls < hint.bad {
				continue
			}
			partSteps = fl.line.tallies(partSteps, one.points)
			known := func(e *episode) bool {
				for _, w := range ofWhole[s] {
					if w.what() == e.what() && w.overlaps(e) && !e.outlasts(w, steps) {
						if e.evidence >= least.evidence {
							w.partFactor = max(w.partFactor, e.factor())
						}
						return true
					}
				}
				return !e.isNew(partSteps, p.from) && !slices.Contains(p.goOn, one.part.condition())
			}
			for _, d := range detectors {
				if found := d.part(one, partSteps, p.from, least); len(found) > 0 {
					sure = append(sure, ownOrWhole(slices.DeleteFunc(found, known), s, steps)...)
				} else if s.entry { // inner operations are not independent evidence
					weak := slices.DeleteFunc(d.part(one, partSteps, p.from, hint), known)
					hints = append(hints, slices.DeleteFunc(weak, func(e *episode) bool { return !e.standsOut(steps) })...)
				}
			}
		}
	}
	return strongestOfEach(append(sure, corroborated(hints, least)...)), nil
}

// outlasts reports whether the episode of a part goes on after that of its whole operation, whose steps are given. A
// rare part that was no worse than the rest has recovered with it, even if it has had no call since.
func (e *episode) outlasts(whole *episode, steps []tally.Calls) bool {
	return e.ongoing && !whole.ongoing && (e.to > whole.to+1 || e.standsOut(steps))
}

// standsOut reports whether the part of an episode explains it: the rest of its operation has calls at the same
// time, and they are clearly better. steps are those of the whole operation.
func (e *episode) standsOut(steps []tally.Calls) bool {
	others := tally.Sum(steps[e.from:e.to])
	others.Merge(&e.during, -1)
	usual := e.usual.Share(e.test)
	return others.StoredCalls >= 1 && others.ExceededBy(e.test, &e.during.Sample, e.during.Bad[e.test]) >= minLikeEvidence &&
		e.during.Share(e.test)-usual >= differences.MinContrast*(others.Share(e.test)-usual)
}

// ownOrWhole gives the episodes that their parts do not explain to the whole operation, whose steps are given. It
// drops those that are too small there.
func ownOrWhole(episodes []*episode, operation *subject, steps []tally.Calls) []*episode {
	return slices.DeleteFunc(episodes, func(e *episode) bool {
		if e.standsOut(steps) {
			return false
		}
		e.subject = operation
		e.during = tally.Sum(steps[e.from:e.to])
		return !matters(e.test, &e.usual, &e.during)
	})
}

// corroborated returns the hints that reach a threshold when they are combined with other hints of the
// same service, part and time.
func corroborated(hints []*episode, least threshold) (sure []*episode) {
	type key struct {
		service traffic.Service
		part    part
		kind    Kind
	}
	alike := map[key][]*episode{}
	for _, e := range hints {
		k := key{e.service, e.part, e.what()}
		alike[k] = append(alike[k], e)
	}
	for _, e := range hints {
		all := threshold{evidence: hintCost}
		for _, o := range alike[key{e.service, e.part, e.what()}] {
			if o.from < e.to && e.from < o.to {
				all.evidence = all.evidence + o.evidence - hintCost
				all.bad = all.bad + o.during.StoredBad(o.test)
			}
		}
		if all.evidence >= least.evidence && all.bad >= least.bad {
			sure = append(sure, e)
		}
	}
	return sure
}

// strongestOfEach keeps the episode with the strongest evidence for each operation, kind and time. Ties go to the
// first.
func strongestOfEach(episodes []*episode) []*episode {
	type key struct {
		identity
		what Kind
	}
	slices.SortStableFunc(episodes, byEvidence)
	kept := map[key][]*episode{}
	return slices.DeleteFunc(episodes, func(e *episode) bool {
		k := key{identity{service: e.service, operation: e.operation, kind: e.kind}, e.what()}
		if slices.ContainsFunc(kept[k], e.overlaps) {
			return true
		}
		kept[k] = append(kept[k], e)
		return false
	})
}

// isNew reports whether a part was better, or absent, before its episode. The check is needed because one
// region may always be slower than the others. known is the first step that has data.
func (e *episode) isNew(steps []tally.Calls, known int) bool {
	if e.from-known <= maxGapSteps {
		return false
	}
	past := tally.Sum(steps[known : e.from-maxGapSteps])
	return e.exceedsPast(&past)
}

// exceedsPast reports whether the earlier calls of a part are closer to the baseline than to its episode.
func (e *episode) exceedsPast(past *tally.Calls) bool {
	return past.Share(e.test) < (e.usual.Share(e.test)+e.during.Share(e.test))/2
}

// setSpans gives a new part its series. It allocates once, because points are large, and a version has those of all pods.
func (s *subject) setSpans(series []*rollups.Series) {
	points := 0
	for _, one := range series {
		points += len(one.Points)
	}
	if len(series) > 1 {
		s.points = make([]rollups.Point, 0, points)
	}
	for _, one := range series {
		s.addSpans(one)
	}
}
