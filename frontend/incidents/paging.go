package incidents

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// An incident keeps the conditions that its findings have explained. They freeze its baselines for the next round, keep it
// open until their all-clear, and tell whether its harm has woken somebody already.

// maxConditions limits those of one incident. The others are found again in each round.
const maxConditions = 20

// pagingOf returns the settings of a tenant. Several tenants together have those of the first.
func (k *Keeper) pagingOf(id tenant.ID) paging.Settings {
	l := k.o.Limits(id.Each()[0]).Findings
	hold := (k.cfg.ResolveAfter + time.Minute - 1) / time.Minute
	return paging.Settings{Hold: max(int(hold), 1), SlowBurn: l.SlowBurn, Customers: l.CustomerAttributes}
}

// knownConditions returns each stored condition once that a detection from a time on may need.
func (s *state) knownConditions(from time.Time) (known []paging.Condition) {
	first := rollups.Of(from) - paging.History
	for _, r := range s.Incidents {
		for _, c := range r.Conditions {
			if !c.Withdrawn && (c.IsOpen() || c.Until > first) {
				known = withCondition(known, c)
			}
		}
	}
	for i, c := range known {
		known[i].Dismissed = s.find(func(r *incident) bool { return !r.Dismissed && !r.isAbsorbed() && r.holds(c) }) == nil
	}
	return known
}

// withCondition adds a condition to a list, or keeps the form of it that has lasted longer.
func withCondition(list []paging.Condition, c paging.Condition) []paging.Condition {
	c.Figures = nil
	at := slices.IndexFunc(list, func(o paging.Condition) bool { return o.IsSame(&c) })
	switch {
	case at < 0:
		return append(list, c)
	case cmp.Or(cmpbool.FalseFirst(c.IsOpen(), list[at].IsOpen()), cmp.Compare(c.Last, list[at].Last), cmp.Compare(c.Until, list[at].Until)) > 0:
		list[at] = c
	}
	return list
}

// addConditions keeps the open conditions first, and of those the worst.
func (r *incident) addConditions(more []paging.Condition) {
	r.Conditions = slices.Clone(r.Conditions)
	for _, c := range more {
		r.Conditions = withCondition(r.Conditions, c)
	}
	if !r.isOpen() {
		r.endConditions()
	}
	slices.SortStableFunc(r.Conditions, func(a, b paging.Condition) int {
		return cmp.Or(cmpbool.FalseFirst(!a.IsOpen(), !b.IsOpen()), cmpbool.FalseFirst(!a.Critical, !b.Critical), cmp.Compare(b.Share, a.Share))
	})
	r.Conditions = r.Conditions[:min(len(r.Conditions), maxConditions)]
}

// addEntries adds the services of an incident's conditions to its namespaces, because a review ends the page for all of
// them. earlier has the namespaces that it had before.
func (r *incident) addEntries(o *observation, earlier map[string][]string) {
	all := map[string][]string{}
	for _, c := range r.Conditions {
		if c.Service != "" {
			all[c.Service] = o.namespacesOf(c.Service, r.Finding, earlier[c.Service])
		}
	}
	maps.Copy(all, r.Namespaces)
	r.Namespaces = all
}

// updateConditions gives the stored conditions their present forms. An incident whose missing spans have arrived is a
// false alarm. A condition whose environment is no longer examined ends.
func (s *state) updateConditions(o *observation) {
	var judged []paging.Condition
	for _, c := range o.conditions {
		judged = withCondition(judged, c)
	}
	for _, r := range s.Incidents {
		for i := range r.Conditions {
			c := &r.Conditions[i]
			switch at := slices.IndexFunc(judged, func(j paging.Condition) bool { return j.IsSame(c) }); {
			case at >= 0 && (c.IsOpen() || judged[at].Withdrawn):
				*c = judged[at]
			case c.IsOpen() && !o.isUnjudged:
				c.Until = c.Last + 1
			}
		}
		if r.isFalseAlarm() {
			r.Retracted = true
			if r.isOpen() {
				r.resolve(Withdrawn)
			}
		}
	}
}

func (r *incident) isFalseAlarm() bool {
	isReal := func(c paging.Condition) bool { return !c.Withdrawn }
	return len(r.Conditions) > 0 && !slices.ContainsFunc(r.Conditions, isReal) && missesCalls(r.Finding)
}

// endConditions is for an incident that is resolved. Another incident may go on with the same conditions.
func (r *incident) endConditions() {
	for i := range r.Conditions {
		c := &r.Conditions[i]
		c.Until = cmp.Or(c.Until, c.Last+1)
	}
	if r.Outcome == Displaced { // its harm goes on, and must be found again
		r.Conditions = nil
	}
}

// eraseConditions removes those with a name that is not known. An incident without conditions would page, so one whose
// alert does not fire keeps the times of one, as if it had ended.
func (r *incident) eraseConditions(known func(name string) bool) {
	if len(r.Conditions) == 0 {
		return
	}
	worst := r.Conditions[0]
	r.Conditions = slices.DeleteFunc(r.Conditions, func(c paging.Condition) bool {
		return !known(c.Service) || !known(c.Namespace) || !known(c.Name) || !known(c.Environment)
	})
	if len(r.Conditions) == 0 && r.isOpen() && !r.isFiring() {
		r.Conditions = []paging.Condition{{Signal: worst.Signal, Since: worst.Since, Last: worst.Last, Fired: worst.Fired, Until: worst.Last + 1}}
	}
}

func (r *incident) hasOpenCondition() bool {
	return slices.ContainsFunc(r.Conditions, func(c paging.Condition) bool { return c.IsOpen() })
}

func (r *incident) hasFiringCondition() bool {
	return slices.ContainsFunc(r.Conditions, func(c paging.Condition) bool { return c.IsFiring() })
}

// awaitsAllClear reports whether an incident that is no longer found must stay open for a condition. It need not if
// another fault now has that condition, unless people would be left without an alert.
func (s *state) awaitsAllClear(r *incident) bool {
	return slices.ContainsFunc(r.Conditions, func(c paging.Condition) bool {
		takesOver := func(o *incident) bool {
			keepsAlert := !r.isFiring() || o.isFiring() && r.Finding.Until != 0
			return o != r && o.end() == 0 && o.Quiet == 0 && o.stores(c) && keepsAlert
		}
		return c.IsOpen() && s.find(takesOver) == nil
	})
}

// isAllClear reports whether all conditions of an incident have ended. Its finding may go on, as a milder change.
func (r *incident) isAllClear() bool { return len(r.Conditions) > 0 && !r.hasOpenCondition() }

func (r *incident) outcomeOfConditions() Outcome {
	if slices.ContainsFunc(r.Conditions, func(c paging.Condition) bool { return c.Expired }) {
		return Expired
	}
	if r.Reduced == Deleted && r.Finding.Until == 0 { // its harm may only have been deleted
		return Withdrawn
	}
	return ""
}

func (r *incident) stores(c paging.Condition) bool {
	return slices.ContainsFunc(r.Conditions, func(o paging.Condition) bool { return o.IsSame(&c) })
}

// holds reports whether a condition is part of an incident. One that has too many to store, or that an earlier release
// has stored, holds those of its services that are about as old as itself, or older than a detection can tell.
func (r *incident) holds(c paging.Condition) bool {
	mayLack := len(r.Conditions) == maxConditions || len(r.Conditions) == 0 && r.Finding.Severity != findings.Minor
	if !mayLack || r.stores(c) {
		return r.stores(c)
	}
	_, names := r.Namespaces[c.Service]
	newest := max(rollups.Of(time.UnixMilli(r.Opened).Add(settlesAfter)), rollups.Of(time.UnixMilli(r.Seen))-paging.History)
	return names && isIn(r.Finding, c.Environment) && c.Since <= newest && r.Since <= c.Last.Time().UnixMilli()
}

// servicesOf returns the services that a finding names, and those of its entries.
func servicesOf(f *findings.Finding) []string {
	names := f.Services()
	for _, c := range f.Conditions {
		if c.Service != "" && !slices.Contains(names, c.Service) {
			names = append(names, c.Service)
		}
	}
	return names
}

func (r *incident) sharesCondition(f *findings.Finding) bool {
	return slices.ContainsFunc(f.Conditions, r.holds)
}

// toldSeverity returns that of the alert of an incident, if it fires or somebody has dismissed it, and else nothing.
func (r *incident) toldSeverity() findings.Severity {
	switch {
	case r.isFiring():
		return r.alertSeverity()
	case r.isOpen() && r.Dismissed:
		return r.Finding.Severity
	}
	return ""
}

// isNews reports whether an incident has harm that has woken nobody yet. Another explanation of the same requests has
// none, but a second fault has. Nor is a gap news that has already closed.
func (s *state) isNews(r *incident) bool {
	if len(r.Conditions) == 0 || r.Finding.Severity == findings.Minor {
		return true
	}
	if r.Finding.Place != nil { // the page of one service has not reached the teams of the others
		return r.hasOpenCondition()
	}
	hasTold := func(o *incident) bool { return o != r && rankOf(o.toldSeverity()) >= rankOf(r.Finding.Severity) }
	// The first verdict stays, or each round would be another chance for a sample of traces to page.
	if o := s.find(func(o *incident) bool { return hasTold(o) && r.isCompanionOf(o) }); o != nil {
		r.PagedWith = o.ID
		return false
	}
	if r.PagedWith != "" && !r.hasFiringCondition() {
		return false
	}
	return slices.ContainsFunc(r.Conditions, func(c paging.Condition) bool {
		hasPaged := func(o *incident) bool { return hasTold(o) && o.holds(c) && r.mayBeHarmOf(o) }
		return c.IsOpen() && (c.Signal != paging.Absent || c.IsFiring()) && s.find(hasPaged) == nil
	})
}

// isCompanionOf reports whether traces show, or have shown, that two incidents are one fault.
func (r *incident) isCompanionOf(o *incident) bool {
	isListed := r.Finding.Environment == o.Finding.Environment && slices.Contains(r.Finding.Companions, o.Finding.ID)
	return r.PagedWith == o.ID || isListed && o.Finding.Companions != nil
}

// mayBeHarmOf reports whether an incident may only be another explanation for the page of another.
func (r *incident) mayBeHarmOf(o *incident) bool {
	areApart := r.Finding.Companions != nil && o.Finding.Companions != nil
	return !areApart && r.Finding.Since <= o.Notified
}
