package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// Paging says whether anybody was woken for a fault. A page is an alert that is major or critical, whatever it blames.
type Paging struct {
	// Pages counts a rise in severity too.
	Pages int `json:"pages"`
	// Repeats counts the pages after the first, apart from one rise to critical.
	Repeats int `json:"repeats,omitempty"`
	// OfAbsence counts those of the pages that report missing calls.
	OfAbsence int `json:"ofAbsence,omitempty"`
	// Delay is that of the first page.
	Delay float64 `json:"delay,omitempty"`
	// StillFiring is set if the page of an earlier fault of the same place has not ended when this one's is due.
	StillFiring bool `json:"stillFiring,omitempty"`
	// InTime is set if the first page came when it was due, or none was needed because of StillFiring.
	InTime bool `json:"inTime"`
	// Severity is the highest that was reached. Critical counts only if the pager got it.
	Severity findings.Severity `json:"severity,omitempty"`
}

// judgePages gives each page to the fault that it is about, and compares the pages with what the faults demand.
// The alerts must have been judged.
func (r *Report) judgePages(alerts []*Alert) {
	for _, a := range alerts {
		if rank(a.first().Severity) < rank(findings.Major) {
			continue
		}
		if f := r.causeOf(a); f != nil {
			f.pages = append(f.pages, a)
		} else {
			r.calmPages++
		}
	}
	for _, f := range r.Faults {
		f.Paging = r.pagingOf(f)
		r.LostPages = append(r.LostPages, f.lostPages()...)
	}
}

// causeOf returns the fault that a page blames rightly, or else the fault of its time that began nearest to the start
// in its message. It returns nil if all was calm.
func (r *Report) causeOf(a *Alert) *Result {
	m := a.first()
	if i := slices.IndexFunc(r.Faults, func(f *Result) bool { return slices.Contains(f.Alerts, a) }); i >= 0 && a.Right {
		return r.Faults[i]
	}
	near := slices.DeleteFunc(slices.Clone(r.Faults), func(f *Result) bool { return !f.isNear(m.At) || !f.isIn(m.Environment) })
	if len(near) == 0 {
		return nil
	}
	return slices.MinFunc(near, nearerTo(m.Since))
}

// nearerTo orders faults by the distance of their start from a time.
func nearerTo(at time.Time) func(f, g *Result) int {
	return func(f, g *Result) int { return cmp.Compare(f.Start.Sub(at).Abs(), g.Start.Sub(at).Abs()) }
}

func (r *Report) pagingOf(f *Result) Paging {
	firing := r.stillFiring(f)
	p := Paging{Pages: len(f.pages), StillFiring: len(firing) > 0, InTime: len(firing) > 0}
	if len(f.pages) > 0 {
		first := f.pages[0].first().At
		p.Delay = first.Sub(f.Start).Seconds()
		p.InTime = p.InTime || !first.After(f.due())
		p.Repeats = len(f.pages) - 1 - oneIf(risesToCritical(f.pages))
	}
	for _, a := range f.pages {
		if r.isAboutAbsence(a) {
			p.OfAbsence++
		}
	}
	for _, a := range slices.Concat(firing, f.pages) {
		if reached := a.reached(); rank(reached) > rank(p.Severity) {
			p.Severity = reached
		}
	}
	return p
}

// risesToCritical reports whether the first of some pages is major, and a later one critical.
func risesToCritical(pages []*Alert) bool {
	return slices.IndexFunc(pages, func(a *Alert) bool { return a.first().Severity == findings.Critical }) > 0
}

// isOnce reports whether a fault has woken somebody exactly once. The page of an earlier fault may stand for it.
func (p *Paging) isOnce() bool { return (p.Pages > 0 || p.StillFiring) && p.Repeats == 0 }

// stillFiring returns the pages of earlier faults of the same place that fire when the page of a fault is due.
func (r *Report) stillFiring(f *Result) (firing []*Alert) {
	for _, earlier := range r.Faults {
		isSamePlace := f.isHarmful() && slices.Equal(earlier.Blame, f.Blame) && earlier.isIn(f.Environment)
		if !isSamePlace || !earlier.Start.Before(f.Start) {
			continue
		}
		for _, a := range earlier.pages {
			if a.firesAt(f.due()) {
				firing = append(firing, a)
			}
		}
	}
	return firing
}

// isAboutAbsence reports whether the incident of an alert said, when that fired, that calls or messages are missing.
func (r *Report) isAboutAbsence(a *Alert) bool {
	in := incidentWithID(r.Incidents, a.first().Incident)
	if in == nil {
		return false
	}
	kind := in.Forms[0].Kind
	for _, form := range in.Forms {
		if !form.At.After(a.first().At) {
			kind = form.Kind
		}
	}
	return kind == findings.Silent || kind == findings.Traffic || kind == findings.Lag
}

func (a *Alert) firesAt(at time.Time) (fires bool) {
	for _, m := range a.Messages {
		if !m.At.After(at) {
			fires = m.fires()
		}
	}
	return fires
}

// reached returns the severity of a page. One that did not go to the pager is at most major.
func (a *Alert) reached() findings.Severity {
	if slices.ContainsFunc(a.Messages, func(m Message) bool { return m.Receiver == Pager && m.fires() }) {
		return a.first().Severity
	}
	return findings.Major
}

// lostPages compares the pages of a fault with what it demands.
func (r *Result) lostPages() (lost []LostPage) {
	if r.Page != Must {
		return nil
	}
	page := LostPage{Fault: r.Name, Severity: r.Severity, Receiver: Chat}
	if in := r.Incident(); in != nil {
		page.Incident = in.ID
	}
	if !r.Paging.InTime {
		lost = append(lost, page)
	}
	if r.Severity == findings.Critical && !r.isSevere() {
		page.Receiver = Pager
		lost = append(lost, page)
	}
	return lost
}

// isSevere reports whether the pages of a fault have reached its least severity.
func (r *Result) isSevere() bool { return rank(r.Paging.Severity) >= rank(r.Severity) }
