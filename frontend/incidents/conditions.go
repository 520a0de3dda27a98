package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/conditions"
	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/notify/receivers"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// An incident keeps the conditions that its findings have explained. They freeze its baselines for the next round, keep it
// open until their all-clear, and tell whether its harm has woken somebody already.

// maxConditions limits those of one incident. The others are found again in each round.
const maxConditions = 20

// pagingOf returns the settings of a tenant. Several tenants together have those of the first.
func (k *Keeper) pagingOf(id tenant.ID) conditions.Settings {
	l := k.o.Limits(id.Each()[0]).Findings
	hold := (k.cfg.ResolveAfter + time.Minute - 1) / time.Minute
	return conditions.Settings{Hold: max(int(hold), 1), SlowBurn: l.SlowBurn, Customers: l.CustomerAttributes}
}

// knownConditions returns each stored condition once that a detection from a time on may need.
func (s *state) knownConditions(from time.Time) (known []conditions.Condition) {
	first := rollups.Of(from) - conditions.History
	for _, r := range s.Incidents {
		for _, c := range r.Conditions {
			if !c.Withdrawn && (c.IsOpen() || c.Until > first) {
				known = withCondition(known, c)
			}
		}
	}
	for i, c := range known {
		known[i].Dismissed = s.find(func(r *record) bool { return !r.Dismissed && r.holds(c) }) == nil
	}
	return known
}

// withCondition adds a condition to a list, or keeps the form of it that has lasted longer.
func withCondition(list []conditions.Condition, c conditions.Condition) []conditions.Condition {
	c.Figures = nil
	at := slices.IndexFunc(list, func(o conditions.Condition) bool { return o.IsSame(&c) })
	switch {
	case at < 0:
		return append(list, c)
	case c.IsOpen() && !list[at].IsOpen(), c.IsOpen() == list[at].IsOpen() && c.Last > list[at].Last:
		list[at] = c
	}
	return list
}

// addConditions keeps the open conditions first, and of those the worst.
func (r *record) addConditions(more []conditions.Condition) {
	r.Conditions = slices.Clone(r.Conditions)
	for _, c := range more {
		r.Conditions = withCondition(r.Conditions, c)
	}
	if !r.isOpen() {
		r.endConditions()
	}
	listsort.Stable(r.Conditions, func(a, b conditions.Condition) int {
		return cmp.Or(listsort.FalseFirst(!a.IsOpen(), !b.IsOpen()), listsort.FalseFirst(!a.Critical, !b.Critical), cmp.Compare(b.Share, a.Share))
	})
	r.Conditions = r.Conditions[:min(len(r.Conditions), maxConditions)]
}

// updateConditions gives the stored conditions their present forms. An incident whose missing spans have arrived is a
// false alarm. A condition whose environment is no longer examined ends.
func (s *state) updateConditions(o *observation) {
	var judged []conditions.Condition
	for _, c := range o.conditions {
		judged = withCondition(judged, c)
	}
	for _, r := range s.Incidents {
		for i := range r.Conditions {
			c := &r.Conditions[i]
			switch at := slices.IndexFunc(judged, func(j conditions.Condition) bool { return j.IsSame(c) }); {
			case at >= 0 && (c.IsOpen() || judged[at].Withdrawn):
				*c = judged[at]
			case c.IsOpen() && len(o.failed) == 0:
				c.Until = c.Last + 1
			}
		}
		isReal := func(c conditions.Condition) bool { return !c.Withdrawn }
		if len(r.Conditions) > 0 && !slices.ContainsFunc(r.Conditions, isReal) && missesCalls(r.Finding) && !r.Retracted {
			r.Retracted = true
			if r.isOpen() {
				r.resolve(Withdrawn)
			}
		}
	}
}

// endConditions is for an incident that is resolved. Another incident may go on with the same conditions.
func (r *record) endConditions() {
	for i := range r.Conditions {
		c := &r.Conditions[i]
		c.Until = cmp.Or(c.Until, c.Last+1)
	}
	if r.Outcome == Displaced { // its harm goes on, and must be found again
		r.Conditions = nil
	}
}

func (r *record) hasOpenCondition() bool {
	return slices.ContainsFunc(r.Conditions, func(c conditions.Condition) bool { return c.IsOpen() })
}

// isAllClear reports whether all conditions of an incident have ended. Its finding may go on, as a milder change.
func (r *record) isAllClear() bool { return len(r.Conditions) > 0 && !r.hasOpenCondition() }

func (r *record) outcomeOfConditions() Outcome {
	if slices.ContainsFunc(r.Conditions, func(c conditions.Condition) bool { return c.Expired }) {
		return Expired
	}
	return ""
}

func (r *record) holds(c conditions.Condition) bool {
	return slices.ContainsFunc(r.Conditions, func(o conditions.Condition) bool { return o.IsSame(&c) })
}

func (r *record) sharesCondition(f *findings.Finding) bool {
	return slices.ContainsFunc(f.Conditions, r.holds)
}

// awaitsExplanation reports whether a finding explains the harm for which an incident has no cause yet.
func (r *record) awaitsExplanation(f *findings.Finding) bool {
	return r.Provisional && r.isOpen() && r.sharesCondition(f)
}

// isNews reports whether an incident has harm that has woken nobody yet. A better explanation of the same harm has
// none, but a fault that began after the page has. Nor is a gap news that has already closed.
func (s *state) isNews(r *record) bool {
	if len(r.Conditions) == 0 || r.Finding.Severity == findings.Minor {
		return true
	}
	return slices.ContainsFunc(r.Conditions, func(c conditions.Condition) bool {
		hasPaged := func(o *record) bool {
			isAsSevere := rankOf(findings.Severity(o.Labels[receivers.SeverityLabel])) >= rankOf(r.Finding.Severity)
			return o != r && o.isFiring() && o.holds(c) && isAsSevere && r.Finding.Since <= o.Notified
		}
		return c.IsOpen() && (c.Signal != conditions.Absent || c.IsFiring()) && s.find(hasPaged) == nil
	})
}
