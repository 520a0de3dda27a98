package findings

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// The services of an environment stop one after another, and each would be a finding. withEndings makes them one.

// EndingTime is how long before the last service of an environment the first may stop.
const EndingTime = endingMinutes * time.Minute

// ending says in what way a group is about the end of its environment.
type ending uint8

const (
	goesOn     ending = iota
	mayEnd            // some services have stopped within minutes
	endsAnyway        // all have, and no other environment is known to go on
	endsAlone
	endsAsPlanned
)

// stepsIn returns the number of steps for some minutes, and at least one.
func (l *timeline) stepsIn(minutes int) int { return max(minutes/int(l.step), 1) }

// withoutRetired drops the silence of an environment that only the hours show, and that has not returned. It has more
// likely been retired. Needed by TestRetiredEnvironmentIsNoFinding.
func (fl *fleet) withoutRetired(conditions []*condition) []*condition {
	return those(conditions, func(e *condition) bool { return !e.everything || !e.ongoing || fl.line.step == 1 })
}

// endsAmong returns the ends of a fleet, each in its linked form if it has one among some conditions.
func (fl *fleet) endsAmong(conditions []*linked) (ends []*linked) {
	for _, end := range fl.ends {
		if at := slices.IndexFunc(conditions, func(e *linked) bool { return e.everything && e.from == end.from }); at >= 0 {
			ends = append(ends, conditions[at])
		} else {
			ends = append(ends, unlinked(untraced(end)))
		}
	}
	return ends
}

// withEndings joins the groups that are parts of one end of the environment.
func (f *finder) withEndings(ctx context.Context, fl *fleet, ends []*linked, groups []*group) []*group {
	hasEnded := false
	for _, end := range ends {
		parts, rest := partition(groups, func(g *group) bool { return g.isPartOf(end.condition) })
		if len(parts) > 0 && end.to-end.from >= fl.line.stepsIn(minAllSilent) {
			groups = append(rest, f.ended(ctx, fl, end, parts))
			hasEnded = hasEnded || end.ongoing
		}
	}
	if hasEnded || fl.line.step > 1 || f.request.Environment.Name == "" {
		return groups
	}
	return f.withPossibleEnd(ctx, fl, groups)
}

func partition(groups []*group, is func(*group) bool) (those, others []*group) {
	for _, g := range groups {
		if is(g) {
			those = append(those, g)
		} else {
			others = append(others, g)
		}
	}
	return those, others
}

// isAboutStop reports whether a group is what a service of the environment causes by stopping.
func (g *group) isAboutStop() bool {
	lead := g.lead()
	stops := lead.isFall() || lead.what() == Lag || lead.isUnanswered() || g.silence() != nil
	return stops && g.ending == goesOn && !g.fleet.isGuest(g.fleet.serviceOf(lead.node()))
}

// isQuietStop reports whether the service of a group gets no calls or messages any more, and no request fails for it.
func (g *group) isQuietStop() bool {
	lead := g.lead()
	if !lead.isCount() || g.traced || lead.role != whole && lead.what() != Lag {
		return false
	}
	from := g.line.steps - 1
	if lead.what() != Silent { // a service that still runs may have no call yet in a step that has just begun
		from = g.line.completeSteps() - 1
	}
	if lead.what() == Lag { // nor in the last one that has spans, if the others are late
		from = min(from, tally.LastPositive(g.fleet.ownCalls.Calls)-1)
	}
	return tally.Total(g.fleet.services[lead.service].requests.Calls[max(from, 0):]) == 0
}

// isPartOf reports whether a group belongs to a condition in which all services of the environment are silent.
func (g *group) isPartOf(end *condition) bool {
	margin := g.line.stepsIn(endingMinutes)
	switch {
	case !g.isAboutStop() || g.since() < end.from-margin || g.since() >= end.to:
		return false
	case !end.ongoing && (g.ongoing || g.to > end.to+margin): // the others have returned
		return false
	}
	silence := g.silence()
	return silence == nil || silence.to > end.from
}

// ended returns the one group for the parts of an end.
func (f *finder) ended(ctx context.Context, fl *fleet, end *linked, parts []*group) *group {
	isTemporary := f.isTemporary(ctx)
	isAlone := (isTemporary || end.everything) && f.othersGoOn(ctx, fl, end.from, end.to)
	if isAlone && isTemporary || end.everything && len(parts) > 1 {
		all := &group{fleet: fl, line: fl.line, members: []*linked{end}, from: end.from, to: end.to, ongoing: end.ongoing}
		all.weigh()
		parts = append([]*group{all}, parts...)
	}
	g := joined(parts)
	g.environment = f.request.Environment.Name
	g.ending = endsAnyway
	if !isAlone || g.lead() != end {
		return g
	}
	g.ending = endsAlone
	switch over := end.from + fl.line.stepsIn(endingMinutes); {
	case isTemporary && end.to > over: // an ongoing finding would be measured in every round for a day
		g.ending = endsAsPlanned
		g.to = over
		g.ongoing = false
	case isTemporary && end.ongoing:
		g.ending = endsAsPlanned
	}
	if isTemporary {
		g.excuse = paging.Temporary
	}
	return g
}

// withPossibleEnd joins the groups of the services that have stopped in the last minutes, until it is known whether
// the others follow. Otherwise the record would have an incident for each by then. In a temporary environment they
// are minor for that time. Needed by TestEnvironmentsThatEnd.
func (f *finder) withPossibleEnd(ctx context.Context, fl *fleet, groups []*group) []*group {
	now := fl.line.steps
	if last := tally.LastPositive(fl.ownCalls.Calls); last >= 0 {
		now = last + 1
	}
	isProduction := IsNamedLikeProduction(f.request.Environment.Name)
	parts, rest := partition(groups, func(g *group) bool {
		// Failed requests of production must not wait for anything.
		return g.ongoing && g.isAboutStop() && g.since() >= now-endingMinutes && (!isProduction || g.isQuietStop())
	})
	if len(parts) == 0 {
		return groups
	}
	slices.SortStableFunc(parts, func(a, b *group) int {
		return cmp.Or(cmp.Compare(a.since(), b.since()), cmp.Compare(a.lead().service.Name, b.lead().service.Name))
	})
	g := joined(parts)
	if len(parts) > 1 {
		g.ending = mayEnd
	}
	if f.isTemporary(ctx) && f.othersGoOn(ctx, fl, g.since(), fl.line.steps) {
		g.excuse = paging.Temporary
	}
	return append(rest, g)
}

// mayEndWith is withEndings for a draft: it reports whether an absence joins the silence of another finding.
// Needed by TestEnvironmentThatSplits.
func (f *finder) mayEndWith(d *draft, o *Finding) bool {
	c := d.condition
	began := time.UnixMilli(min(d.Since, o.Since))
	isNear := time.UnixMilli(max(d.Since, o.Since)).Sub(began) <= EndingTime
	areAbsences := c.Signal == paging.Absent && c.Excuse == "" && o.Kind == Silent && o.Severity != Minor
	if !areAbsences || d.Until != 0 || o.Until != 0 || !isNear {
		return false
	}
	hasEnded := slices.ContainsFunc(f.judged.Conditions, func(c *paging.Condition) bool { return c.Type == paging.Environment && c.IsFiring() })
	return hasEnded || f.request.Environment.Name != "" && f.request.End.Sub(began) <= EndingTime
}

// hasNoRequests reports whether the entry of a condition has stopped. Its harm then never clears.
func (f *finder) hasNoRequests(c *paging.Condition) bool {
	return c.Signal == paging.Absent || c.IsFiring() && c.Last+endingMinutes < f.judged.to
}

// joined makes all groups symptoms of the first, which gets the earliest start.
func joined(groups []*group) *group {
	g := groups[0]
	if len(groups) == 1 {
		return g
	}
	for _, o := range groups[1:] {
		g.symptoms = append(g.symptoms, slices.DeleteFunc(o.conditions(), func(e *linked) bool { return e == g.lead() })...)
		g.from = min(g.from, o.since())
	}
	g.weigh()
	return g
}

// isTemporary reports whether the environment is known to be temporary.
func (f *finder) isTemporary(ctx context.Context) bool {
	others := f.request.Environment.Others
	if others == nil {
		return false
	}
	is, err := others.IsTemporary(ctx)
	f.noteFailure(ctx, err, LackCheckFailed, "it was not checked whether an environment is temporary")
	return is
}

// othersGoOn reports whether another environment outlives this one, which has stopped in the steps [from, to).
func (f *finder) othersGoOn(ctx context.Context, fl *fleet, from, to int) bool {
	others := f.request.Environment.Others
	if others == nil {
		return false
	}
	series, err := f.readOthers(ctx, fl.line, 0, nil)
	if err != nil {
		f.noteFailure(ctx, err, LackCheckFailed, "it was not checked whether other environments go on")
		return false
	}
	isOther := func(k *rollups.Key) bool {
		return k.Service != OwnService && (!others.Includes(k.Environment, k.Service) || slices.Contains(fl.guests, k.Service))
	}
	arrived := min(float64(to), (fl.line.end.Sub(fl.line.time(0)).Seconds()-lateness)/fl.line.seconds())
	for _, calls := range fl.line.byEnvironment(series, isOther) {
		last := tally.LastPositive(calls[:to])
		if last < from { // a sparse one would seem to go on for hours
			continue
		}
		rate := tally.Mean(calls[max(last-changes.CountBaselineSteps, tally.FirstPositive(calls)) : last+1])
		missed := rate * (arrived - float64(last+1)) // each missed call is one unit of evidence for an end
		if last >= from+fl.line.stepsIn(endingMinutes) || missed < tally.ClearEvidence {
			return true
		}
	}
	return false
}

// stoppedToo returns the other services that are silent in a group.
func (g *group) stoppedToo() (names []string) {
	for _, e := range g.symptoms {
		if name := e.service.String(); g.fleet.isMute(e.condition) && e.node() != g.lead().node() && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
