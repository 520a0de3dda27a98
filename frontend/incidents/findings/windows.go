package findings

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// What a timeline shows of an incident depends on where it begins and ends, and on which other incidents share its
// sample of traces. So the range of a request only yields sightings: groups that say when something has happened. An
// incident that has ended is described from its own window, which is the same in every range.
const (
	// recentMinutes is the end of a range that is analyzed together with the ongoing incidents.
	recentMinutes = 60
	// Aftermath is how much a window reads after its incident. By then even thin traffic shows that it is over.
	Aftermath = (changes.MaxSilentSteps + 1) * time.Minute
	// maxWindows limits the windows that one request reads.
	maxWindows = 3 * MaxFindings
	// maxWindowMinutes is the longest window that is analyzed by the minute.
	maxWindowMinutes = minutesPerDay + 2*60
)

// window is the minutes [from, to) of an incident.
type window struct {
	from, to rollups.Minute
	// rough is set if the incident is only known to lie within them. No traces are read then.
	rough bool
}

func minutesOf(p Period) window {
	return window{from: rollups.Of(p.Start), to: rollups.Of(p.End.Add(-1)) + 1}
}

func (l *timeline) windowOf(e *condition) window {
	return window{from: l.minute(e.start()), to: l.minute(e.to)}
}

// coincidesWith reports whether two windows share more than the minute in which one ends and the other begins.
func (w window) coincidesWith(o window) bool {
	shared := int(min(w.to, o.to)) - int(max(w.from, o.from))
	return shared > 1 || shared == 1 && (w.from == o.from || w.to == o.to || min(w.to-w.from, o.to-o.from) == 1)
}

// isLong reports whether a window is analyzed by the hour, because its minutes would take too much memory.
func (w window) isLong() bool { return w.to-w.from > maxWindowMinutes }

// windowOf returns the window of a group, or a longer one if the group outlasts its timeline.
func (f *finder) windowOf(g *ranked) window {
	w := window{from: g.line.minute(g.since()), to: g.line.minute(g.to)}
	if g.ongoing {
		end := g.line.minute(g.line.steps)
		w.to = end + max(3*(end-w.from), recentMinutes)
		if g.line.step == 1 && end < w.from+maxWindowMinutes { // hours may not show what minutes have shown
			w.to = min(w.to, w.from+maxWindowMinutes)
		}
	}
	w.rough = g.ongoing && w.to < f.to
	w.to = min(w.to, f.to)
	if g.line.step > 1 && !w.isLong() { // a step in which it has only begun or ended may look normal
		step := rollups.Minute(g.line.step)
		w = window{w.from - min(w.from, step), min(w.to+step, f.to), true}
	}
	return w
}

// wants reports whether a group is in the range of the request, and concerns its service.
func (f *finder) wants(g *ranked) bool { return f.selects(g, g.concerns) }

// mayWant is wants for a sighting, whose traces may yet move the blame to a callee.
func (f *finder) mayWant(sighting *ranked) bool {
	return f.selects(sighting, func(service string) bool { return sighting.concerns(service) || sighting.dependsOn(service) })
}

func (f *finder) selects(g *ranked, concerns func(service string) bool) bool {
	inRange := g.line.minute(g.since()) < f.to && (g.ongoing || g.line.minute(g.to) > f.from)
	return inRange && f.request.asksFor(concerns)
}

// asksFor reports whether Service and AnyOf keep a finding that concerns some services.
func (r *Request) asksFor(concerns func(service string) bool) bool {
	return (len(r.AnyOf) == 0 || slices.ContainsFunc(r.AnyOf, concerns)) && (r.Service == "" || concerns(r.Service))
}

// incidents returns the groups that become findings.
func (f *finder) incidents(ctx context.Context) (found []*ranked, err error) {
	gaps := []window{{from: f.from, to: f.to}}
	if len(f.request.Gaps) > 0 {
		gaps = nil
		for _, p := range f.request.Gaps {
			gaps = append(gaps, minutesOf(p))
		}
	}
	var sightings, hourly []*ranked
	if last := &gaps[len(gaps)-1]; last.to >= f.to {
		last.to = last.from
		if f.to-last.from > recentMinutes+1 { // an hour that begins inside a minute touches one more
			last.to = f.to - recentMinutes
		}
		fl, conditions, err := f.detectRecent(ctx, last.to)
		if err != nil {
			return nil, err
		}
		f.newest = fl
		f.reportScreening(fl)
		found, sightings = f.splitRecent(ctx, fl, conditions, last.to)
		if f.allGoOn(found) {
			sightings = slices.DeleteFunc(slices.Clone(sightings), func(sighting *ranked) bool { return f.canWait(sighting, sightings) })
		}
		if !f.request.SkipHourly { // it goes first, because a long range may use up most of the time
			hourly, err = f.longView(ctx, fl)
			f.noteFailure(ctx, err, LackCheckFailed, "gradual slowdowns and silences that last for hours were not looked for")
		}
	}
	// Some of the time must be left for what has been found.
	screening, cancel := WithShareOfTime(ctx, 0.5)
	defer cancel()
	for _, gap := range slices.Backward(gaps) {
		sightings = append(sightings, f.screenGap(screening, gap)...)
	}
	following, cancel := WithShareOfTime(ctx, 0.75)
	defer cancel()
	found = f.follow(following, found, sightings)
	return append(found, slices.DeleteFunc(hourly, func(g *ranked) bool {
		return slices.ContainsFunc(found, func(o *ranked) bool { return o.ongoing && o.includes(g.lead()) })
	})...), nil
}

// allGoOn reports whether the findings that the caller knows as ongoing are all among some groups. Otherwise any
// sighting may be the one that tells how a finding has ended.
func (f *finder) allGoOn(ongoing []*ranked) bool {
	goesOn := map[string]bool{}
	for _, g := range ongoing {
		goesOn[g.finding().Incident] = true
	}
	return !slices.ContainsFunc(f.request.Ongoing, func(known *Finding) bool {
		return known.Until == 0 && !known.Hourly && !goesOn[known.Incident]
	})
}

// canWait reports whether the caller has a sighting's incident with all of its spans, and its final form is not due.
// Each look at it costs as much as the detection in the newest minutes.
func (f *finder) canWait(sighting *ranked, sightings []*ranked) bool {
	r := &f.request
	ended := sighting.line.time(sighting.to)
	known := slices.DeleteFunc(slices.Clone(r.Ongoing), func(k *Finding) bool { return !sighting.mayBePartOf(k) })
	// Late spans can show a new incident or a worsening minutes after it, and its notification must not wait.
	if sighting.ongoing || r.Followed.Sub(ended) < time.Minute || len(known) == 0 {
		return false
	}
	isDue := func(k *Finding) bool {
		final := time.UnixMilli(k.Until).Add(Aftermath)
		if r.End.Before(final) { // a symptom may end first, and another sighting then brings the final form
			return !slices.ContainsFunc(sightings, func(o *ranked) bool { return o.mayBePartOf(k) && o.line.time(o.to).UnixMilli() >= k.Until })
		}
		wasLookedAt := r.Checked && !r.Followed.Before(final) && ended.Sub(time.UnixMilli(k.Until)) <= time.Minute
		return !wasLookedAt || k.Series.End() < final.UnixMilli() || k.Example == nil
	}
	return r.End.Sub(ended) < Aftermath || !slices.ContainsFunc(known, isDue)
}

// mayBePartOf reports whether a group is in the time and in the services of a finding that has ended.
func (g *ranked) mayBePartOf(known *Finding) bool {
	endedThen := known.Until > g.line.time(g.since()).UnixMilli() && known.Since < g.line.time(g.to).UnixMilli()
	return endedThen && (g.concerns(known.Service) || slices.Contains(known.Suffering, g.lead().service.Name))
}

// WithShareOfTime returns a context with a share of the time that is left.
func WithShareOfTime(ctx context.Context, share float64) (context.Context, context.CancelFunc) {
	if deadline, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, time.Duration(share*float64(time.Until(deadline))))
	}
	return context.WithCancel(ctx)
}

// detectRecent returns the conditions from a minute up to the end of the request. The ongoing ones have a whole
// baseline, so that they stay the same as time passes.
func (f *finder) detectRecent(ctx context.Context, recent rollups.Minute) (*fleet, []*condition, error) {
	from, screened := recent, recent
	for _, known := range f.request.Ongoing {
		if known.Hourly {
			continue
		}
		since := max(rollups.Of(time.UnixMilli(known.Since)), f.to-min(f.to, minutesPerDay)) // then it is the new normal
		from = min(from, since)
		if known.Kind == Status || known.Only != "" {
			screened = min(screened, since)
		}
	}
	detect := func(ctx context.Context, from rollups.Minute) (*fleet, []*condition, error) {
		line := timelineOf(from, f.request.End, 1, changes.MaxBaselineSteps)
		line.screened = line.stepOf(max(screened, from))
		line.fresh = line.stepOf(recent)
		return f.readAndDetect(ctx, line, f.request.Causes)
	}
	if from+changes.MaxBaselineSteps < recent { // so many minutes may exceed the time or the memory of a query
		limited, cancel := WithShareOfTime(ctx, 0.5)
		defer cancel()
		fl, conditions, err := detect(limited, from)
		if err == nil {
			return fl, conditions, nil
		}
		f.noteFailure(limited, err, LackNotExamined, "incidents that began hours ago were not measured")
		from = recent
	}
	fl, conditions, err := detect(ctx, from)
	if err != nil {
		return nil, nil, err
	}
	first := fl.line.steps
	for _, e := range conditions {
		if e.ongoing {
			first = min(first, e.from)
		}
	}
	if first >= changes.MaxBaselineSteps-changes.MaxGapSteps {
		return fl, conditions, nil
	}
	return detect(ctx, fl.line.minute(first))
}

// splitRecent returns the ongoing incidents among the recent conditions, and sightings for those that ended after a minute.
func (f *finder) splitRecent(ctx context.Context, fl *fleet, conditions []*condition, recent rollups.Minute) (ongoing, sightings []*ranked) {
	var current, past []*condition
	lasting := slices.DeleteFunc(slices.Clone(conditions), func(e *condition) bool { return !e.ongoing || e.suspect })
	for _, e := range conditions {
		if e.ongoing || slices.ContainsFunc(lasting, e.touches) {
			current = append(current, e)
		} else if fl.line.minute(e.to) > recent {
			past = append(past, e)
		}
	}
	if f.areRefuted(fl, current) {
		current = nil
	}
	for _, g := range f.groupsOf(ctx, fl, current) {
		if g.ongoing {
			ongoing = append(ongoing, g)
		} else if g.line.minute(g.to) > recent {
			sightings = append(sightings, g)
		}
	}
	return ongoing, append(sightings, f.runStages(ctx, fl, past, false)...)
}

// isBefore reports whether a condition has ended before the steps to analyze.
func (fl *fleet) isBefore(e *condition) bool { return e.to <= fl.line.asked && !e.ongoing }

// look returns the groups that overlap a window.
func (f *finder) look(ctx context.Context, w window) ([]*ranked, error) {
	if groups, known := f.looked[w]; known {
		return groups, nil
	}
	end, step := f.request.End, uint32(1)
	if w.to < f.to {
		end = w.to.Time().Add(Aftermath)
		if end.After(f.request.End) && end.After(f.request.Now) {
			end = slices.MaxFunc([]time.Time{f.request.End, f.request.Now}, time.Time.Compare)
		}
	}
	if w.isLong() {
		step = 60
	}
	// The first half of the baseline is for telling whether the second half is normal.
	fl, conditions, err := f.readAndDetect(ctx, timelineOf(w.from, end, step, 2*changes.MaxBaselineSteps), f.request.Causes && step == 1)
	if err != nil {
		return nil, err
	}
	// A caller's condition may last through several incidents, and the others explain the rest of it.
	isAside := func(e *condition) bool { return fl.isBefore(e) || fl.line.minute(e.start()) >= w.to }
	within := slices.DeleteFunc(slices.Clone(conditions), isAside)
	conditions = copiesOf(those(conditions, func(e *condition) bool { return slices.ContainsFunc(within, e.touches) }))
	for _, e := range conditions {
		e.aside = isAside(e)
	}
	if w.rough {
		f.looked[w] = f.runStages(ctx, fl, conditions, false)
	} else {
		f.looked[w] = f.groupsOf(ctx, fl, conditions)
	}
	return f.looked[w], ctx.Err()
}

// follow adds the incidents behind some sightings to those that are found, the most harmful first. A window that shows
// an incident at another time is in turn a sighting.
func (f *finder) follow(ctx context.Context, found, sightings []*ranked) []*ranked {
	slices.SortStableFunc(sightings, func(a, b *ranked) int { return a.standing.compare(b.standing) })
	isFound := func(g *ranked) bool {
		isExact := g.line.step == 1 || g.ongoing || f.windowOf(g).isLong() // a long step may hold another incident too
		return isExact && slices.ContainsFunc(found, func(o *ranked) bool { return o.has(g.group) || g.among(g.members, o.group) })
	}
	followed := map[window]bool{}
	for len(sightings) > 0 {
		sighting := sightings[0]
		w := f.windowOf(sightings[0])
		sightings = sightings[1:]
		severity := sighting.severity
		if severity == Minor && f.mayBeWorse(sighting) {
			severity = Major
		}
		outranks := func(g *ranked) bool { return f.wants(g) && g.severity.compare(severity) >= 0 }
		if followed[w] || !f.mayWant(sighting) || tally.Count(found, outranks) > MaxFindings || isFound(sighting) {
			continue
		}
		if len(followed) == maxWindows {
			f.Lacks.Add(NewLack(LackNotExamined, "%d smaller changes were not measured", len(sightings)+1).So(adviceShorterRange))
			break
		}
		followed[w] = true
		groups, err := f.look(ctx, w)
		if err != nil {
			lack := NewLack(LackNotExamined, "the change at %s and %d smaller ones were not measured", clockOf(w.from), len(sightings))
			f.Lacks.Add(lack.So(adviceShorterRange).Because(Reason(ctx, err)))
			break
		}
		var next []*ranked
		for _, g := range groups {
			// Two windows may point to each other. The later one then stands.
			own := f.windowOf(g)
			isSettled := !w.rough && (own == w || followed[own] && g.has(sighting.group))
			if !isSettled {
				next = append(next, g)
			} else if !isFound(g) {
				found = append(found, g)
			}
		}
		sightings = append(next, sightings...)
	}
	return found
}

// has reports whether a group has the leading condition of another group, which may be of another timeline.
func (g *group) has(o *group) bool { return g.among(g.members, o) || g.among(g.symptoms, o) }

// among is like has for some conditions of g.
func (g *group) among(conditions []*linked, o *group) bool {
	lead := o.lead()
	return slices.ContainsFunc(conditions, func(e *linked) bool {
		together := g.line.windowOf(e.condition).coincidesWith(o.line.windowOf(lead.condition))
		return together && e.what() == lead.what() && e.reply == lead.reply && e.service == lead.service && e.operation == lead.operation &&
			e.kind == lead.kind && e.dependency == lead.dependency
	})
}

func clockOf(m rollups.Minute) string { return m.Time().UTC().Format("2006-01-02 15:04 UTC") }

// longView returns what takes longer to show than the timeline of a fleet lasts: creep over hours or days, a job
// that runs rarely and has not run, and a service that has been silent for hours.
func (f *finder) longView(ctx context.Context, recent *fleet) ([]*ranked, error) {
	history, cancel := forHistory(ctx)
	defer cancel()
	hours, last := uint32(longDays*24), (uint32(recent.line.minute(recent.line.steps))+59)/60
	hours = min(hours, last)
	size := recent.size
	if size == 0 { // a large fleet may have been silent for hours
		var err error
		_, size, err = f.survey(history, window{from: rollups.Minute((last - hours) * 60), to: rollups.Minute(last * 60)})
		if err != nil {
			return nil, err
		}
	}
	if size > largeFleet {
		hours = min(hours, 26)
	}
	line := &timeline{first: rollups.Minute((last - hours) * 60), step: 60, steps: int(hours), asked: int(hours) - 1, end: recent.line.end}
	totals, err := f.minutes(history, f.source, &rollups.Request{From: line.first, To: line.minute(line.steps), Step: line.step})
	if err != nil || len(totals) == 0 || len(totals[0].Points) <= changes.MinBaselineSteps {
		return nil, err
	}
	fl, err := f.readFleet(history, line, nil)
	if err != nil {
		return nil, err
	}
	fl, conditions, err := fl.conditions(ctx)
	if err != nil {
		return nil, err
	}
	conditions = slices.DeleteFunc(fl.withoutRepeats(conditions), func(e *condition) bool {
		// A service that is silent for a day has more likely been retired, and so has an endpoint after hours.
		silent := e.as == Silent && e.to-e.from <= 24 && (e.role == whole || e.period > 0 || e.kind == kindConsumer)
		return !e.ongoing || e.as != Creep && !silent && !e.isFailingJob()
	})
	if len(conditions) > 0 && fl.reader.Caveat() != "" {
		f.reportGuesses(fl)
		// What seems to have stopped may have been probes or waits all along.
		conditions = slices.DeleteFunc(conditions, func(e *condition) bool {
			goesOn := func(s *subject) bool { return fl.sumOf(s.points, e.isWithin).Calls > 0 }
			sv := fl.services[e.service]
			return e.as == Silent && !e.probesFail && slices.ContainsFunc(slices.Concat(sv.probes, sv.waits), goesOn)
		})
	}
	// The minutes have shown the end of a temporary environment.
	return slices.DeleteFunc(f.groupsOf(ctx, fl, conditions), func(g *ranked) bool { return g.ending == endsAsPlanned }), nil
}
