package incidents

import (
	"fmt"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	alertName     = receivers.IncidentAlert
	incidentLabel = "incident"
	// placeLabel is only stored, and has the name of a label that repeats the dependency: node or zone.
	placeLabel = "place"
	// validity is how long a resolved alert is offered, in case Alertmanager was down.
	validity = notify.Validity
	// maxEarlier limits the resolved alerts that one incident offers beside its latest one.
	maxEarlier = 4
	// maxSidecars limits the names in one label.
	maxSidecars = 32
)

// Outcome says why an alert or an incident has ended without a recovery.
type Outcome string

// The outcomes.
const (
	Worsened  Outcome = receivers.Worsened  // the problem continues under a higher severity, in production, or as another incident
	NoProblem Outcome = receivers.Dismissed // somebody has dismissed the incident
	Displaced Outcome = "displaced"         // a worse incident took its place at the limit on open incidents
	Expired   Outcome = "expired"           // the change has become the baseline, its spans could not be read for an hour, or its calls seem to have moved
	Merged    Outcome = "merged"            // its service still suffers, from another incident
	Withdrawn Outcome = receivers.Withdrawn // the missing spans have arrived, notifications were turned off, or its spans were deleted
)

// explanations has what the summary of a resolved alert adds for each outcome.
var explanations = map[Outcome]string{
	Worsened:  "It continues as another alert, because it became worse or now affects production",
	NoProblem: "Somebody has dismissed the incident",
	Displaced: "It may go on: a worse incident took its place at the limit on open incidents",
	Expired:   "It may go on: Clew can no longer compare it with normal traffic",
	Merged:    "It goes on as a part of another incident",
	Withdrawn: "It may go on: its notifications were turned off, or its spans were deleted",
}

// falseAlarm is the explanation for a retracted incident.
const falseAlarm = "It was a false alarm: the missing spans have arrived"

// storedAlert is one period in which an alert of an incident fires.
type storedAlert struct {
	ID     string            `json:"id"`
	Labels map[string]string `json:"labels"`
	// End is 0 while it fires.
	End     int64   `json:"end"`
	Outcome Outcome `json:"outcome,omitempty"`
	// Next is the ID of the alert that has taken its place.
	Next string `json:"next,omitempty"`
	// Shared is set once it has fired for all services of a place. One that had ended before concerns no other team.
	Shared bool `json:"shared,omitempty"`
}

// notify gives each incident the alert that it should have: an open incident that is not dismissed, at or above the
// minimum severity, has a firing alert of at least its severity. While the tenant's alerts reach nobody, none is opened,
// and those that fire stay as they are. The alert of an incident with conditions ends with their all-clear.
func (s *state) notify(now time.Time, l limits.Findings, reachesSomebody bool) {
	for _, r := range s.Incidents {
		r.forgetAlerts(now)
		r.restoreLabels()
		switch {
		case r.Dismissed:
			r.endAlert(now, NoProblem)
		case s.hostOf(r) != nil: // its alert follows that of its host, which may come later
		case !r.isOpen():
			r.endAlert(now, r.Outcome)
		case !l.Notify:
			r.endAlert(now, Withdrawn)
		case r.isAllClear() && l.MinSeverity != string(findings.Minor):
			r.endAlert(now, r.outcomeOfConditions())
		case reachesSomebody && r.needsAlert(findings.Severity(l.MinSeverity)) && s.isNews(r):
			r.openAlert(now)
		}
		if r.isFiring() && r.Finding.Place != nil {
			r.AlertShared = true
		}
	}
	for _, r := range s.Incidents {
		if host := s.hostOf(r); host != nil && !r.standsInFor(host) {
			r.endAlert(now, Merged)
		}
	}
}

func (r *incident) alertSeverity() findings.Severity {
	return findings.Severity(r.Labels[receivers.SeverityLabel])
}

func (r *incident) isFiring() bool { return r.Labels != nil && r.AlertEnd == 0 }

// hasAlert reports whether the latest alert of an incident fires or was recently resolved.
func (r *incident) hasAlert(now time.Time) bool {
	return r.isFiring() || r.Labels != nil && now.Sub(time.UnixMilli(r.AlertEnd)) <= validity
}

// isSent reports whether any alert of an incident must still be offered.
func (r *incident) isSent(now time.Time) bool { return r.hasAlert(now) || len(r.Earlier) > 0 }

// needsAlert reports whether an open incident lacks an alert of its severity. An alert keeps its severity when that of
// the incident falls, so that nobody is paged again.
func (r *incident) needsAlert(least findings.Severity) bool {
	rank := rankOf(r.Finding.Severity)
	return rank >= rankOf(least) && (!r.isFiring() || rank > rankOf(r.alertSeverity()) || r.hasReachedProduction())
}

// alert returns the latest alert of an incident.
func (r *incident) alert() storedAlert {
	a := storedAlert{ID: r.alertID(), Labels: r.Labels, End: r.AlertEnd, Outcome: r.Outcome, Shared: r.AlertShared}
	if r.Dismissed {
		a.Outcome = NoProblem
	}
	return a
}

// alertID tells the alerts of one incident apart. A receiver gets the opening of each only once.
func (r *incident) alertID() string {
	if r.AlertNumber == 0 {
		return r.ID
	}
	return fmt.Sprintf("%s.%d", r.ID, r.AlertNumber)
}

// openAlert gives an incident a new alert, which succeeds the one that fires.
func (r *incident) openAlert(now time.Time) {
	succeeds := r.isFiring()
	r.endAlert(now, Worsened)
	r.retireAlert()
	// A count would repeat if the state were lost, and receivers would ignore the new alert.
	r.AlertNumber = max(r.AlertNumber+1, now.Unix())
	r.Labels = r.labels()
	r.AlertEnd = 0
	r.note(Event{At: now.UnixMilli(), Kind: Raised, Severity: r.alertSeverity()})
	if succeeds {
		r.Earlier[len(r.Earlier)-1].Next = r.alertID()
	} else {
		r.Notified = now.UnixMilli()
	}
}

// endAlert resolves the alert of an incident, if it fires.
func (r *incident) endAlert(now time.Time, outcome Outcome) {
	if r.isFiring() {
		r.AlertEnd = now.UnixMilli()
		r.Outcome = outcome
	}
}

// retireAlert makes room for a new alert. The resolution of the old one is still offered.
func (r *incident) retireAlert() {
	if r.Labels != nil {
		r.Earlier = append(r.Earlier, r.alert())
		r.Earlier = r.Earlier[max(len(r.Earlier)-maxEarlier, 0):]
	}
	r.Labels = nil
	r.AlertShared = false
	r.Outcome = ""
}

// forgetAlerts removes the alerts that need not be offered any more.
func (r *incident) forgetAlerts(now time.Time) {
	r.Earlier = slices.DeleteFunc(r.Earlier, func(a storedAlert) bool { return now.Sub(time.UnixMilli(a.End)) > validity })
	if !r.hasAlert(now) {
		r.Labels = nil
	}
}
