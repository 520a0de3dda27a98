// Package propose chooses the threshold of a new alert and the target of a new SLO from their past evaluations. A proposed
// rule would have been quiet outside incidents, and would not have come and gone during one.
package propose

import "time"

// Period is the time of an incident, in Unix milliseconds. Until is absent while it goes on.
type Period struct {
	Since int64 `json:"since"`
	Until int64 `json:"until,omitempty"`
}

// slack is by how much the start and the end of an incident may be off.
const slack = 2 * time.Minute

// Past describes the evaluations of a rule, which are numbered from 0.
type Past struct {
	First    time.Time
	Interval time.Duration
	Count    int
	// Window is for how long a call affects the evaluations.
	Window    time.Duration
	Incidents []Period
}

// indexOf returns the first evaluation at or after a time, or Count.
func (p *Past) indexOf(millis int64, later time.Duration) int {
	since := time.UnixMilli(millis).Add(later).Sub(p.First)
	since = min(max(since, 0), time.Duration(p.Count)*p.Interval)
	return int((since + p.Interval - 1) / p.Interval)
}

// during returns the evaluations [from, to) of a period whose ends are moved.
func (p *Past) during(of Period, startLater, endLater time.Duration) (from, to int) {
	from = p.indexOf(of.Since, startLater)
	if of.Until == 0 {
		return from, p.Count
	}
	return from, max(from, p.indexOf(of.Until, endLater))
}

// Troubled reports for each evaluation whether an incident may have affected it.
func (p *Past) Troubled() []bool {
	troubled := make([]bool, p.Count)
	for _, incident := range p.Incidents {
		from, to := p.during(incident, -slack, p.Window+slack)
		for i := from; i < to; i++ {
			troubled[i] = true
		}
	}
	return troubled
}

// unwanted counts the alerts that begin in calm times, and those that follow another one in the same trouble.
func unwanted(firing, troubled []bool) (calm, repeated int) {
	hasFired := false
	for i, fires := range firing {
		begins := fires && (i == 0 || !firing[i-1])
		switch {
		case begins && !troubled[i]:
			calm++
		case begins && hasFired:
			repeated++
		}
		hasFired = troubled[i] && (hasFired || fires)
	}
	return calm, repeated
}
