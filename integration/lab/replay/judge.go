package replay

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// aftermath is how long after the end of a fault an alert may still be about it. Its last minute must pass, its spans
// must arrive, and a round must come.
const aftermath = 3 * time.Minute

// judge fills in the report. An alert belongs to at most one fault, which was going on when it fired:
//
//  1. to one that it blames rightly, unless that place has been reported for the fault already;
//  2. if it blames no such fault, to one that has no other alert. It then has the wrong blame. The worst goes first.
//
// An alert that raises the severity of an incident is no second report. Every other alert is needless.
func (r *Report) judge(faults []Fault, messages []Message, stored []*Incident) {
	r.Incidents = stored
	r.Faults = []*Result{}
	for _, f := range faults {
		f.Page = cmp.Or(f.Page, May)
		r.Faults = append(r.Faults, &Result{Fault: f})
	}
	alerts := alertsOf(messages)
	var misplaced []*Alert
	for _, a := range alerts {
		m := a.first()
		blamed := r.harmfulAt(m.At, func(f *Result) bool { return f.isAt(m.Blame, m.Environment) })
		a.Right = r.assign(a, blamed, func(f *Result) bool { return !f.isReported(m.Blame) })
		switch {
		case len(blamed) == 0:
			misplaced = append(misplaced, a)
		case !a.Right:
			a.Why = "it repeats " + namesOf(blamed)
		}
	}
	slices.SortStableFunc(misplaced, func(a, b *Alert) int { return rank(r.peakOf(b)) - rank(r.peakOf(a)) })
	for _, a := range misplaced {
		m := a.first()
		near := r.harmfulAt(m.At, func(f *Result) bool { return f.isIn(m.Environment) })
		if !r.assign(a, near, func(f *Result) bool { return len(f.Alerts) == 0 }) {
			a.Why = r.circumstances(m.At)
		}
	}
	r.Needless = slices.DeleteFunc(slices.Clone(alerts), func(a *Alert) bool { return a.Why == "" })
	r.assignUnsent(alerts)
	for _, f := range r.Faults {
		f.conclude(stored)
	}
	r.judgePages(alerts)
	r.sumUp(alerts)
}

// assignUnsent gives each incident without an alert to one of the faults without an alert that it blames rightly.
func (r *Report) assignUnsent(alerts []*Alert) {
	for _, in := range r.Incidents {
		if in.Retracted || slices.ContainsFunc(alerts, func(a *Alert) bool { return a.first().Incident == in.ID }) {
			continue
		}
		blamed := slices.DeleteFunc(slices.Clone(r.Faults), func(f *Result) bool { return len(f.Alerts) > 0 || !f.isBlamedBy(in) })
		if len(blamed) > 0 {
			slices.MinFunc(blamed, nearerTo(timeOf(in.Finding.Since))).include(in)
		}
	}
}

// isBlamedBy reports whether an incident of the fault's time blames a right place.
func (f *Fault) isBlamedBy(in *Incident) bool {
	found := in.Finding
	overlaps := found.Since < f.End.UnixMilli() && (found.Until == 0 || found.Until > f.Start.UnixMilli())
	return overlaps && f.isAt(in.Blame(), found.Environment)
}

// alertsOf groups messages. Labels that fire again after their resolution are a new alert.
func alertsOf(messages []Message) (alerts []*Alert) {
	latest := map[string]*Alert{}
	for _, m := range messages {
		a := latest[m.Fingerprint]
		if a == nil || m.fires() && !a.Messages[len(a.Messages)-1].fires() {
			a = &Alert{}
			latest[m.Fingerprint] = a
			alerts = append(alerts, a)
		}
		a.Messages = append(a.Messages, m)
	}
	return alerts
}

// peakOf returns the highest severity of an alert's incident.
func (r *Report) peakOf(a *Alert) findings.Severity {
	if in := incidentWithID(r.Incidents, a.first().Incident); in != nil {
		return in.Peak()
	}
	return a.first().Severity
}

// harmfulAt returns the harmful faults that a message of some time may be about, and that match.
func (r *Report) harmfulAt(at time.Time, matches func(*Result) bool) []*Result {
	return slices.DeleteFunc(slices.Clone(r.Faults), func(f *Result) bool { return !f.isHarmful() || !f.isNear(at) || !matches(f) })
}

func (f *Fault) isNear(at time.Time) bool {
	return at.After(f.Start) && at.Before(f.End.Add(aftermath))
}

// assign gives an alert to the fault whose alert it raises. Otherwise it takes, of the faults that await an alert,
// the one that began nearest to the start in its message. It reports whether there was any.
func (r *Report) assign(a *Alert, faults []*Result, awaits func(*Result) bool) bool {
	m := a.first()
	faults = slices.SortedStableFunc(slices.Values(faults), nearerTo(m.Since))
	i := slices.IndexFunc(faults, func(f *Result) bool { return r.raises(m, f.Alerts) })
	if i < 0 {
		i = slices.IndexFunc(faults, awaits)
	}
	if i < 0 {
		return false
	}
	a.Delay = m.At.Sub(faults[i].Start).Seconds()
	faults[i].Alerts = append(faults[i].Alerts, a)
	return true
}

// raises reports whether some alerts are about the incident of a message, or about the one that it continues, and
// all of those have a lower severity.
func (r *Report) raises(m *Message, alerts []*Alert) (is bool) {
	in := incidentWithID(r.Incidents, m.Incident)
	for _, a := range alerts {
		earlier := a.first()
		if earlier.Incident != m.Incident && (in == nil || earlier.Incident != in.Previous) {
			continue
		}
		if rank(earlier.Severity) >= rank(m.Severity) {
			return false
		}
		is = true
	}
	return is
}

// circumstances says what was going on at the time of a needless alert.
func (r *Report) circumstances(at time.Time) string {
	near := slices.DeleteFunc(slices.Clone(r.Faults), func(f *Result) bool { return !f.isNear(at) })
	if len(near) == 0 {
		return "all was calm"
	}
	return "it fired during or after " + namesOf(near)
}

func namesOf(faults []*Result) string {
	var names []string
	for _, f := range faults {
		names = append(names, f.Name)
	}
	return strings.Join(names, ", ")
}

// isReported reports whether an alert of the fault rightly blames a place.
func (r *Result) isReported(place string) bool {
	return slices.ContainsFunc(r.Alerts, func(a *Alert) bool { return a.Right && a.first().Blame == place })
}

// conclude sets the verdict and the incidents of a fault that has its alerts, or else its unsent incidents.
func (r *Result) conclude(stored []*Incident) {
	isStored := func(place string) bool {
		return slices.ContainsFunc(r.Incidents, func(in *Incident) bool { return in.Blame() == place })
	}
	unreported := slices.DeleteFunc(slices.Clone(r.Blame), func(place string) bool { return r.isReported(place) || isStored(place) })
	switch {
	case !r.isHarmful():
		r.Verdict = Harmless
	case len(r.Alerts)+len(r.Incidents) == 0:
		r.Verdict = Untold
	case len(unreported) == 0:
		r.Verdict = Right
	case len(unreported) < len(r.Blame):
		r.Verdict = Partly
	default:
		r.Verdict = Wrong
	}
	switch {
	case len(r.Alerts) > 0 && r.Alerts[0].Right:
		r.Delay = r.Alerts[0].Delay
	case len(r.Incidents) > 0:
		forms := r.Incidents[0].Forms
		right := slices.IndexFunc(forms, func(f Form) bool { return slices.Contains(r.Blame, f.Blame) })
		r.Delay = forms[right].At.Sub(r.Start).Seconds()
	}
	for _, a := range r.Alerts {
		r.include(incidentWithID(stored, a.first().Incident))
	}
	for _, in := range stored {
		if r.isBlamedBy(in) {
			r.include(in)
		}
	}
}

func (r *Result) include(in *Incident) {
	if in != nil && !slices.Contains(r.Incidents, in) {
		r.Incidents = append(r.Incidents, in)
	}
}
