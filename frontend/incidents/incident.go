package incidents

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// disputed is among the namespaces of a service if the copies of some span disagree in theirs. It hides the service from
// restricted users, as such a span is hidden: commas separate their namespaces, so none has this one.
const disputed = ","

// incident is a stored Incident.
type incident struct {
	Incident
	// Key is the findings.Finding.Incident that it had last.
	Key string `json:"key"`
	// Namespaces has, for each service that the finding names, the k8s.namespace.name values of its spans. An
	// empty name stands for spans without one. See also disputed.
	Namespaces map[string][]string `json:"namespaces,omitempty"`
	// AffectedIn is the same for Finding.Affected.Services. It is apart, because Namespaces also says whom the incident involves.
	AffectedIn map[string][]string `json:"affectedIn,omitempty"`
	// Owners has one for each place that it has blamed.
	Owners []owner `json:"owners,omitempty"`
	// AlertSince is the Since that it had when it first alerted, which its alerts keep.
	AlertSince int64 `json:"alertSince,omitempty"`
	// FoundSince is the start that the detection gave Finding, which may have kept another.
	FoundSince int64 `json:"foundSince,omitempty"`
	// Lasted is the time up to which the problem is known to have lasted.
	Lasted int64 `json:"lasted"`
	// Behind is the most milliseconds by which the machine's clock was behind the store's until it was resolved.
	Behind int64 `json:"behind,omitempty"`
	// Quiet is the first of the latest computations that did not find the problem to be ongoing.
	Quiet int64 `json:"quiet,omitempty"`
	// Labels are those of its latest alert, without the external ones. AlertNumber grows with each of its alerts.
	Labels      map[string]string `json:"labels,omitempty"`
	AlertNumber int64             `json:"reopened,omitempty"`
	// AlertShared is the storedAlert.Shared of that alert.
	AlertShared bool `json:"alertShared,omitempty"`
	// Earlier has the recently resolved alerts before the latest one.
	Earlier []storedAlert `json:"earlier,omitempty"`
	// Reached is the highest severity that Events knows of.
	Reached findings.Severity `json:"reached,omitempty"`
	// PagedWith is the ID of another incident of the same fault, whose alert has stood for both.
	PagedWith string `json:"pagedWith,omitempty"`
	// MergedInto is the ID of the incident that has taken this one in: that of a place, or any if this one was never told.
	MergedInto string `json:"mergedInto,omitempty"`
	// Rival is the Key of another place that the last round has blamed, although Finding stays.
	Rival string `json:"rival,omitempty"`
	// Dismissed is set while a review holds back its alert.
	Dismissed bool `json:"dismissed,omitempty"`
	// Conditions are those that its findings have explained.
	Conditions []paging.Condition `json:"conditions,omitempty"`
	// These five are those of Finding, whose JSON lacks them. 0.6.0 drops Minor.
	Minor       []conditions.Minor `json:"minor,omitempty"`
	Provisional bool               `json:"provisional,omitempty"`
	Facts       *findings.Facts    `json:"facts,omitempty"`
	Standing    *findings.Standing `json:"standing,omitempty"`
	Hourly      bool               `json:"hourly,omitempty"`
	// Masked is set if Finding has been masked. 0.6.0 does not mask, and drops it.
	Masked bool `json:"masked,omitempty"`
	// OngoingTitle is the title in the present tense, which releases up to 0.5.0 store instead of Facts.
	OngoingTitle string `json:"ongoingTitle,omitempty"`
	// PartOf is set if this is an earlier spell of the incident with that ID, which returned before it was resolved.
	PartOf string `json:"partOf,omitempty"`
	// Recompute is set from a deletion until the remaining spans of its time have been examined.
	Recompute bool `json:"recompute,omitempty"`
	// Retries counts the rounds that have read its traces again, because it had ended with CauseUnread.
	Retries int `json:"retries,omitempty"`
	// Counts are those of the final form of Finding. Only releases up to 0.6.0 store them.
	Counts *findings.Counts `json:"counts,omitempty"`

	// standIns is the result of state.standInsOf. Only Keeper.list sets it.
	standIns []string
}

// end returns when the problem ended, or 0 if it goes on. It may have ended before the incident is resolved.
func (r *incident) end() int64 { return cmp.Or(r.Finding.Until, r.Until) }

func (r *incident) foundSince() int64 { return cmp.Or(r.FoundSince, r.Finding.Since) }

// earliestSince is the start of the time that the finding describes, which may be before the start that it shows.
func (r *incident) earliestSince() int64 { return min(r.Finding.Since, r.foundSince()) }

// overlaps reports whether the finding of an incident was present at any time in a period.
func (r *incident) overlaps(p findings.Period) bool {
	return r.Finding.Since < p.End.UnixMilli() && (r.end() == 0 || r.end() > p.Start.UnixMilli())
}

func (r *incident) isOpen() bool { return r.Until == 0 }

// isTold reports whether anybody has been told of an incident, or has dismissed it.
func (r *incident) isTold() bool { return r.Notified != 0 || r.Dismissed }

// isAbsorbed reports whether an incident has become a part of another before anybody was told of it.
func (r *incident) isAbsorbed() bool { return r.MergedInto != "" && !r.isTold() }

// isListed reports whether an incident is more than the answer to its ID.
func (r *incident) isListed() bool { return !r.Retracted && !r.isAbsorbed() }

// soFar returns the finding of an incident as it was at an earlier time.
func (r *incident) soFar(at time.Time) *findings.Finding {
	f := r.Finding.Copy()
	f.Title = cmp.Or(r.OngoingTitle, f.Title)
	return f.SoFar(at, time.UnixMilli(cmp.Or(r.end(), r.Lasted)))
}

func rankOf(s findings.Severity) int {
	return slices.Index([]findings.Severity{findings.Minor, findings.Major, findings.Critical}, s)
}

// elapsed returns the time between two Unix milliseconds.
func elapsed(from, to int64) time.Duration { return time.UnixMilli(to).Sub(time.UnixMilli(from)) }
