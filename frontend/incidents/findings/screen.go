package findings

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Reading every minute of every operation is what findings cost. A large fleet is therefore screened in longer
// steps first, with lenient tests, and only the services that stand out are read minute by minute.

// allServices returns the names of all services if a timeline is worth screening, and otherwise nil.
func (f *finder) allServices(ctx context.Context, line *timeline) (names []string, err error) {
	if line.step > 1 {
		return nil, nil
	}
	r := line.coarser(60).request(rollups.Operations, rollups.ByService, 0)
	r.Durations = false
	services, err := f.minutes(ctx, f.source, r)
	if err != nil || len(services) < minScreenedServices && (line.steps < minScreenedSteps || len(services) < minScreenedServices/10) {
		return nil, err
	}
	for i := range services {
		names = append(names, services[i].Service)
	}
	return names, nil
}

// standingOut returns those of some services that may have a finding, or may be needed to explain one. fl has long steps.
func (f *finder) standingOut(fl *fleet, services []string, withAttributes bool) []string {
	marked := map[string]bool{}
	for _, name := range slices.Concat(f.judged.Involved, fl.uneven) {
		marked[name] = true
	}
	if withAttributes {
		fl.screenStatuses(marked)
	}
	fl.screen(marked)
	return slices.DeleteFunc(slices.Clone(services), func(name string) bool { return !marked[fl.ownerOf(name)] })
}

// reportScreening says so if a fleet lacks the services that did not stand out. That is no lack in the window of a
// sighting, which is only read for what has stood out.
func (f *finder) reportScreening(fl *fleet) {
	if fl.screened {
		f.Lacks.Add(NewLack(LackScreened, "services were screened in steps of %d minutes, and only those that stood out were examined by the minute", screeningMinutes))
	}
}

// coarser returns a timeline with longer steps that covers l.
func (l *timeline) coarser(step uint32) *timeline {
	first := uint32(l.first) / step
	return &timeline{first: rollups.Minute(first * step), step: step, steps: int((uint32(l.minute(l.steps))+step-1)/step - first), end: l.end}
}

// screen marks the services in which anything has changed.
func (fl *fleet) screen(marked map[string]bool) {
	var steps []tally.Calls
	troubled := map[rollups.Node]bool{}
	for _, s := range fl.subjects {
		steps = fl.line.tallies(steps, s.points)
		sure := worsening(steps)
		if sure >= tally.ClearEvidence || len(withFailedRuns(s, steps, nil)) > 0 {
			marked[s.service.Name] = true
		}
		if sure >= changes.ThresholdFor(fl.size).Evidence && s.dependency.Name != "" && !isLocal(s.dependency) {
			troubled[s.dependency] = true
		}
	}
	// Whether a dependency is to blame depends on how it serves its other callers.
	for caller, calls := range fl.calls {
		if slices.ContainsFunc(calls, func(c call) bool { return troubled[c.to] }) {
			marked[caller.Name] = true
		}
	}
	exposure := fl.settled(0)
	for _, sv := range fl.ordered {
		name := sv.whole.service.Name
		changed := func(s *subject) bool { return hasJumped(fl.countsOf(s), exposure) }
		marked[name] = marked[name] || changed(sv.whole) || slices.ContainsFunc(sv.operations, changed) || slices.ContainsFunc(sv.peers, changed)
		marked[name] = marked[name] || sv.withWaits != nil && changed(sv.withWaits)
	}
}

// worsening returns the strongest evidence that a step has more bad calls than the steps before it.
func worsening(steps []tally.Calls) (most float64) {
	var before tally.Calls
	for i := range steps {
		now := &steps[i]
		for t := range tally.Failed + 1 {
			if now.Bad[t] >= 2 && now.Bad[t]*before.Calls > changes.UsualFactor*before.Bad[t]*now.Calls {
				most = max(most, before.ExceededBy(t, &now.Sample, now.Bad[t]))
			}
		}
		before.Merge(now, 1)
	}
	return most
}

// hasJumped reports whether a count differs from one step to the next by far more than it usually does, or has
// stopped.
func hasJumped(c changes.Counts, exposure []float64) bool {
	var jumps []float64 // in standard deviations of independent calls
	for step := tally.FirstPositive(c.Calls) + 2; step < len(exposure); step++ {
		if exposure[step] <= 0 {
			continue
		}
		expected := c.Calls[step-1] * exposure[step]
		if c.Calls[step] == 0 && expected >= 2 || c.Calls[step] == 0 && step >= len(exposure)-2 {
			return true
		}
		// Of an incomplete step, up to the whole may have arrived.
		off := max(expected-c.Calls[step], c.Calls[step]-c.Calls[step-1]*min(exposure[step]+2.0/screeningMinutes, 1), 0)
		jumps = append(jumps, off/math.Sqrt(c.Weight*(expected+c.Calls[step]+1)))
	}
	slices.Sort(jumps)
	return len(jumps) > 0 && jumps[len(jumps)-1] >= max(screeningSigmas, 5*jumps[(len(jumps)-1)/2])
}

// screenStatuses marks the services in which a notable status code has become more frequent.
func (fl *fleet) screenStatuses(marked map[string]bool) {
	from := fl.codedFrom(examinedSteps / screeningMinutes)
	for _, s := range fl.coded {
		sv := fl.services[fl.namespaces.Service(s.Service, s.Namespace)]
		if sv == nil || s.Role == derived.RoleProbe {
			continue
		}
		coded := fl.line.countsOf(&subject{points: s.Points}).Calls
		var before, with float64
		for step := from; step < fl.line.steps; step++ {
			now := coded[step]
			calls := max(sv.requests.Calls[step], now)
			w := sv.requests.Weight
			marked[s.Service] = marked[s.Service] || significance.Evidence(now/w, calls/w, with/w, before/w) >= tally.ClearEvidence
			before, with = before+calls, with+now
		}
	}
}

// readScreened reads the fleet of a timeline. Of a large fleet it has only the services that may have a finding.
// If that exceeds a limit, it has only those that may explain a condition.
func (f *finder) readScreened(ctx context.Context, line *timeline, withAttributes bool) (*fleet, error) {
	fl, err := f.readStandingOut(ctx, line, withAttributes)
	if refused := new(traceql.RequestError); len(f.judged.Involved) == 0 || !errors.As(err, &refused) {
		return fl, err
	}
	f.noteFailure(ctx, err, LackNotExamined, "only the services behind major and critical incidents were examined")
	line.services = f.judged.Involved
	return f.readFleet(ctx, line, nil)
}

func (f *finder) readStandingOut(ctx context.Context, line *timeline, withAttributes bool) (*fleet, error) {
	all, err := f.allServices(ctx, line)
	if err != nil {
		return nil, err
	}
	first := line
	if all != nil {
		first = line.coarser(screeningMinutes)
	}
	fl, err := f.readFleet(ctx, first, nil)
	if err != nil {
		return nil, err
	}
	if withAttributes && len(fl.subjects) > 0 {
		fl.uneven = f.unevenServices(ctx, fl, line)
	}
	if all == nil {
		return fl, nil
	}
	uneven := fl.uneven
	if services := f.standingOut(fl, all, withAttributes); len(services) <= len(all)/2 {
		fl, err = f.readSome(ctx, line, services, fl)
	} else { // screening saves too little
		fl, err = f.readFleet(ctx, line, nil)
	}
	if err != nil {
		return nil, err
	}
	fl.uneven = uneven
	return fl, nil
}

// readSome restricts a timeline to some services of a fleet in long steps, and reads them.
func (f *finder) readSome(ctx context.Context, line *timeline, services []string, coarse *fleet) (fl *fleet, err error) {
	fl = &fleet{line: line, reader: coarse.reader}
	if len(services) > 0 {
		line.services = services
		if fl, err = f.readFleet(ctx, line, coarse); err != nil {
			return nil, err
		}
	}
	// These describe the whole fleet.
	fl.screened = true
	fl.size, fl.spans, fl.covered = coarse.size, make([]float64, line.steps), make([]float64, line.steps)
	for step := range line.steps {
		at := coarse.line.stepOf(line.minute(step))
		minutes := min(screeningMinutes, line.minute(line.steps)-coarse.line.minute(at))
		fl.spans[step], fl.covered[step] = coarse.spans[at]/float64(minutes), coarse.covered[at]
	}
	return fl, nil
}

// A long time is screened for sightings in rollups alone, chunk by chunk and the newest first. The more operations and
// minutes it has, the longer are the steps.
const (
	// Up to these products of operations and minutes, steps are a minute and five minutes. Beyond them they are an
	// hour, for which blocks have a small rollup.
	finePoints, mediumPoints = 200_000, 2_000_000
	// chunkSteps is the length of a chunk. One in hours has a third of it, because its fleet may be of any size.
	chunkSteps = 360
)

// screenGap returns sightings for the incidents in some minutes. It reports what it has left out.
func (f *finder) screenGap(ctx context.Context, gap window) (sightings []*ranked) {
	if gap.from >= gap.to {
		return nil
	}
	giveUp := func(before rollups.Minute, err error) {
		lack := NewLack(LackNotExamined, "the time from %s to %s was not examined", clockOf(gap.from), clockOf(before))
		f.Lacks.Add(lack.So(adviceShorterRange).Because(Reason(ctx, err)).During(Period{gap.from.Time(), before.Time()}))
	}
	hours, operations, err := f.survey(ctx, gap)
	if err != nil {
		giveUp(gap.to, err)
		return nil
	}
	step := gap.stepFor(operations, len(hours))
	length := rollups.Minute(chunkSteps * step)
	if step == 60 {
		length /= 3
	}
	if step > 1 {
		lack := NewLack(LackCoarse, "the time from %s to %s was screened in steps of %d minutes, which can hide a short or mild change", clockOf(gap.from), clockOf(gap.to), step)
		f.Lacks.Add(lack.During(Period{gap.from.Time(), gap.to.Time()}))
	}
	var read float64
	for to := gap.to; to > gap.from; to -= min(length, to-gap.from) {
		from := to - min(length, to-gap.from)
		spans := spansIn(hours, from-min(from, 60), to) // silence begins with the hour before
		if spans == 0 {
			continue
		}
		read += spans
		withAttributes := f.request.Causes && step == 1 && read <= examinedSpans
		if f.request.Causes && !withAttributes {
			f.Lacks.Add(NewLack(LackCoarse, "status codes and single versions, regions and pods were not screened in all of the time before %s", clockOf(gap.to)))
		}
		line := timelineOf(from, to.Time(), step, changes.MaxBaselineSteps)
		if step > 1 && operations > largeFleet { // its operations and edges would exceed the memory of a query
			line.size = operations
			changed, err := f.keepChangedServices(ctx, line)
			if err != nil {
				giveUp(to, err)
				break
			}
			if !changed {
				continue
			}
		}
		fl, conditions, err := f.readAndDetect(ctx, line, withAttributes)
		if err != nil {
			giveUp(to, err)
			break
		}
		f.reportScreening(fl)
		sightings = append(sightings, f.runStages(ctx, fl, slices.DeleteFunc(conditions, fl.isBefore), false)...)
	}
	return sightings
}

// keepChangedServices restricts a timeline of complete steps to the services whose spans, taken together, have changed
// in it, unless most have. It reports whether any has.
func (f *finder) keepChangedServices(ctx context.Context, line *timeline) (bool, error) {
	services, err := f.minutes(ctx, f.source, line.request(rollups.Operations, rollups.ByService, 0))
	exposure := slices.Repeat([]float64{1}, line.steps)
	var steps []tally.Calls
	var names []string
	for i := range services {
		s := &subject{points: services[i].Points}
		steps = line.tallies(steps, s.points)
		if worsening(steps) >= tally.ClearEvidence || hasJumped(line.countsOf(s), exposure) {
			names = append(names, services[i].Service)
		}
	}
	if err == nil && len(names) <= len(services)/2 {
		line.services = names
		f.Lacks.Add(NewLack(LackCoarse, "services were screened in steps of %d minutes by all their calls together, which can hide a change in a rare operation", line.step))
	}
	return len(names) > 0, err
}

// survey returns the spans of a gap by the hour, and the number of operations in its busiest hour.
func (f *finder) survey(ctx context.Context, gap window) (hours []rollups.Point, operations int, err error) {
	totals, err := f.minutes(ctx, f.source, &rollups.Request{From: (gap.from - min(gap.from, 60)) / 60 * 60, To: (gap.to + 59) / 60 * 60, Step: 60})
	if err != nil || len(totals) == 0 || len(totals[0].Points) == 0 {
		return nil, 0, err
	}
	hours = totals[0].Points
	busiest := slices.MaxFunc(hours, func(a, b rollups.Point) int { return int(a.Calls - b.Calls) }).Minute
	series, err := f.minutes(ctx, f.source, &rollups.Request{From: busiest, To: busiest + 60, Step: 60, By: rollups.ByService | rollups.ByOperation})
	return hours, len(series), err
}

// stepFor returns the minutes of a step for screening a gap with some operations, and some hours that have spans.
func (w window) stepFor(operations, hours int) uint32 {
	switch points := operations * min(hours*60, int(w.to-w.from)); {
	case points <= finePoints || w.to-w.from <= recentMinutes:
		return 1
	case points <= mediumPoints:
		return 5
	}
	return 60
}

// spansIn adds up the hours that overlap some minutes.
func spansIn(hours []rollups.Point, from, to rollups.Minute) (spans float64) {
	for i := range hours {
		if hours[i].Minute < to && hours[i].Minute+60 > from {
			spans += hours[i].Calls
		}
	}
	return spans
}
