package incidents

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/incidents/findings/lines"
	"github.com/clewtrace/clew/internal/cmpbool"
)

// Views overlap where traces cross environments, so several may show one fault. This file keeps one finding for it.

// viewed is a finding as one view has it.
type viewed struct {
	*findings.Finding
	view *view
	// isOfGuest is set if Service is a guest of the view, or the callee of one.
	isOfGuest bool
	// place has the environments of the blamed service.
	place []string
	// pointsElsewhere is set if Dependency is a guest, whose own view may tell more about it.
	pointsElsewhere bool
}

// viewedOf gives the finding of a view its environments.
func (l *layout) viewedOf(f *findings.Finding, v *view, end time.Time, hasOthers bool) *viewed {
	s := &viewed{Finding: f, view: v, isOfGuest: v.guests[f.Service] != nil, place: v.environmentsOf(f.Service)}
	if v.seesThroughGuests(f) {
		s.isOfGuest = true
		s.place = []string{l.home(deployment{v.name, f.Service}).environment}
	}
	if f.Origin == findings.Wait && f.Dependency != "" {
		s.place = v.environmentsOf(f.Dependency)
		s.pointsElsewhere = v.guests[f.Dependency] != nil
	}
	during := findings.Period{Start: time.UnixMilli(f.Since).Add(-settlesAfter), End: end}
	if f.Until != 0 {
		during.End = time.UnixMilli(f.Until)
	}
	names := l.activeIn(v, f.Service, during)
	itself := findings.Period{Start: time.UnixMilli(f.Since), End: during.End}
	isIdle := func(name string) bool { return l.recent.within(deployment{name, f.Service}, itself) == 0 }
	slices.SortStableFunc(names, func(a, b string) int { return cmpbool.FalseFirst(isIdle(a), isIdle(b)) }) // the calls may have just moved back
	f.Environment = names[0]
	if hasOthers {
		f.Query = queryIn(f.Query, names...)
	}
	s.affects(names...)
	for _, service := range f.Services() {
		if names := l.activeIn(v, service, during); len(names) == 1 { // a sum does not tell which of its parts suffers
			s.affects(names...)
		}
	}
	if f.Kind == findings.Lag || f.Down { // those who send it messages notice nothing
		s.affects(l.callersOf(deployment{v.name, f.Service})...)
	}
	if hasOthers && f.Affected != nil && f.Affected.Query != "" {
		narrowed := *f.Affected
		narrowed.Query = queryIn(narrowed.Query, union(names, f.OtherEnvironments)...)
		f.Affected = &narrowed
	}
	return s
}

// seesThroughGuests reports whether a finding blames a service of which the view has only the calls that its guests make.
func (v *view) seesThroughGuests(f *findings.Finding) bool {
	if v.own[f.Service] != nil || v.guests[f.Service] != nil {
		return false
	}
	namesOneOf := func(services map[string][]string) bool {
		return slices.ContainsFunc(f.Services(), func(name string) bool { return services[name] != nil })
	}
	return namesOneOf(v.guests) && (slices.Contains(v.departed, f.Service) || !namesOneOf(v.own))
}

// activeIn returns at least one of the environments in which a view has a service: those with calls in a period.
func (l *layout) activeIn(v *view, service string, p findings.Period) []string {
	all := v.environmentsOf(service)
	active := slices.DeleteFunc(slices.Clone(all), func(name string) bool { return l.recent.within(deployment{name, service}, p) == 0 })
	switch {
	case len(active) > 0:
		return active
	case len(all) > 0:
		return all[:1]
	}
	return []string{v.name}
}

func (s *viewed) affects(environments ...string) {
	for _, name := range environments {
		if !isIn(s.Finding, name) {
			s.OtherEnvironments = append(s.OtherEnvironments, name)
		}
	}
}

// distinct returns one finding for each fault, in the order of all.
func distinct(all []*viewed) (found []*findings.Finding) {
	// The view that a fault belongs to describes it best.
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b *viewed) int {
		return cmp.Or(cmpbool.FalseFirst(a.isOfGuest, b.isOfGuest), cmpbool.FalseFirst(a.pointsElsewhere, b.pointsElsewhere),
			cmpbool.FalseFirst(a.EndsEnvironment, b.EndsEnvironment), byImportance(a.view.name, b.view.name))
	})
	var kept []*viewed
	for _, s := range sorted {
		if s.isOfGuest && !s.harmsView() {
			continue
		}
		at := slices.IndexFunc(kept, func(k *viewed) bool { return k.covers(s) })
		switch {
		case at >= 0:
			kept[at].absorb(s)
		case s.mustStand():
			kept = append(kept, s)
		}
	}
	for _, s := range all {
		if slices.Contains(kept, s) {
			found = append(found, s.Finding)
		}
	}
	return found
}

// harmsView reports whether the finding about a guest shows in a service that belongs to the view.
func (s *viewed) harmsView() bool {
	harmed := s.Suffering
	if s.Down || missesCalls(s.Finding) {
		harmed = s.Services()
	}
	return slices.ContainsFunc(harmed, func(service string) bool { return s.view.own[service] != nil })
}

// mustStand reports whether a finding is needed if no other covers it. Fewer calls from a guest are for its own
// environment to judge, unless they leave production without any. So is a guest that runs in several.
func (s *viewed) mustStand() bool {
	switch {
	case !s.isOfGuest:
		return true
	case missesCalls(s.Finding):
		return findings.IsNamedLikeProduction(s.view.name)
	}
	return !slices.Contains(s.view.sums, s.Service)
}

// covers reports whether the finding of one view stands for that of another.
func (s *viewed) covers(o *viewed) bool {
	// One that goes on must not be lost for one that has ended, nor one that pages for the end of a preview.
	isLess := s.Until != 0 && o.Until == 0 || s.Severity == findings.Minor && o.Severity != findings.Minor && missesCalls(s.Finding)
	if s.view == o.view || !coincide(s.Finding, o.Finding) || isLess && o.mustStand() {
		return false
	}
	owns := func(service string, in []string) bool { return intersect(s.view.own[service], in) }
	switch {
	case s.Incident == o.Incident && intersect(s.place, o.place):
		return true
	case o.view.sidecars.isUnplaced(deployment{o.view.name, o.Service}):
		return s.explainsProxies(o)
	case o.isOfGuest:
		return owns(o.Service, o.view.guests[o.Service]) && (s.EndsEnvironment || slices.Contains(s.Services(), o.Service))
	case o.pointsElsewhere:
		return s.EndsEnvironment && owns(o.Dependency, o.place)
	case o.EndsEnvironment:
		return s.explainsEnd(o)
	}
	return false
}

// explainsProxies reports whether unplaced proxies only repeat the finding of their application. They may be those of
// production, so a finding elsewhere never stands for theirs.
func (s *viewed) explainsProxies(o *viewed) bool {
	apart := elapsed(o.Since, s.Since).Abs()
	isAlike := s.Kind == o.Kind && (s.Service == o.Service || s.Incident == o.Incident)
	return isAlike && apart <= settlesAfter && affectsProduction(s.Finding)
}

// explainsEnd reports whether a silence has taken another environment with it.
func (s *viewed) explainsEnd(o *viewed) bool {
	apart := elapsed(o.Since, s.Since).Abs()
	if apart > findings.EndingTime || !o.view.neighbours[s.view.name] {
		return false
	}
	return s.EndsEnvironment || s.Down && isIn(s.Finding, o.Environment)
}

// absorb adds what another view knows about the same fault.
func (s *viewed) absorb(o *viewed) {
	if !o.isOfGuest {
		s.affects(o.Environment)
	} else if len(o.view.names()) == 1 {
		s.affects(o.view.name)
	}
	if o.isOfGuest && missesCalls(o.Finding) {
		return
	}
	s.Conditions = slices.Concat(s.Conditions, o.Conditions)
	if rankOf(o.Severity) > rankOf(s.Severity) {
		s.Severity = o.Severity
		s.WhyMinor = nil
		s.Standing = o.Standing
	}
}

func coincide(a, b *findings.Finding) bool {
	return a.Since <= cmp.Or(b.Until, math.MaxInt64) && b.Since <= cmp.Or(a.Until, math.MaxInt64)
}

func intersect(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}

// alertEnvironment returns the environment by which the alert of a finding is routed. Those who watch production must
// hear of a fault that harms it, wherever that arises.
func alertEnvironment(f *findings.Finding) string {
	return slices.MinFunc(append([]string{f.Environment}, f.OtherEnvironments...), byImportance)
}

// answered returns a copy of a form of an incident's finding, with the fields that only answers have. routedBy is the
// environment of its alert.
func (r *incident) answered(f *findings.Finding, routedBy string) *findings.Finding {
	f = f.Copy()
	f.Lines = lines.Of(f)
	f.Alerted = r.Notified != 0
	if routedBy != f.Environment {
		f.AlertEnvironment = routedBy
	}
	return f
}

// hasReachedProduction reports whether an incident has spread to production since its alert was opened.
func (r *incident) hasReachedProduction() bool {
	f := r.Finding
	return len(f.OtherEnvironments) > 0 && affectsProduction(f) && !findings.IsNamedLikeProduction(r.Labels["environment"])
}
