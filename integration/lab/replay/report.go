package replay

import (
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// Report says what Clew made of a recording. Delays are seconds since the start of the fault.
type Report struct {
	// Start and End are the arrival of the first and the last push.
	Start time.Time `json:"start"`
	End   time.Time `json:"end"`
	// Spans and Records count what was accepted, and Dropped the rest, by reason.
	Spans       int               `json:"spans"`
	Records     int               `json:"records"`
	Dropped     map[string]int    `json:"dropped,omitempty"`
	MinSeverity findings.Severity `json:"minSeverity"`

	// Faults are in the order of the recording.
	Faults []*Result `json:"faults"`
	// Needless has the alerts that belong to no fault.
	Needless []*Alert `json:"needless,omitempty"`
	// Incidents has all that were stored.
	Incidents []*Incident `json:"incidents,omitempty"`
	LostPages []LostPage  `json:"lostPages,omitempty"`
	// Contradictions has the titles that the breakdown on their page contradicts.
	Contradictions []Contradiction `json:"contradictions,omitempty"`
	// Warnings has the warnings and errors that Clew logged.
	Warnings []string `json:"warnings,omitempty"`
	Totals   Totals   `json:"totals"`

	pages     []*page
	calmPages int
}

// Verdict judges the blame in the alerts of a fault, or else in its stored incidents.
type Verdict string

// The verdicts.
const (
	Right    Verdict = "right"    // each place to blame was blamed
	Partly   Verdict = "partly"   // some were
	Wrong    Verdict = "wrong"    // only another place was
	Untold   Verdict = "untold"   // there was no alert, and no incident with a right blame
	Harmless Verdict = "harmless" // none is due, and any is needless
)

// Result is what followed from one fault.
type Result struct {
	Fault
	Verdict Verdict `json:"verdict"`
	// Delay is that of the first message with the right blame. Without an alert it is that of the incident.
	Delay  float64 `json:"delay,omitempty"`
	Paging Paging  `json:"paging"`
	// Alerts has those with the right blame first.
	Alerts []*Alert `json:"alerts,omitempty"`
	// Incidents has those of the alerts, and then the others that blame the right place during the fault.
	Incidents []*Incident `json:"incidents,omitempty"`

	pages []*Alert
}

// Incident returns the incident that stands for the fault, or nil if it has none.
func (r *Result) Incident() *Incident {
	if len(r.Incidents) == 0 {
		return nil
	}
	return r.Incidents[0]
}

// Alert is the messages about one alert, to all receivers, from its firing to its resolution.
type Alert struct {
	Messages []Message `json:"messages"`
	// Delay and Right, which judges the blame, are set if the alert belongs to a fault. Otherwise Why says why it is needless.
	Delay float64 `json:"delay,omitempty"`
	Right bool    `json:"right"`
	Why   string  `json:"why,omitempty"`
}

func (a *Alert) first() *Message { return &a.Messages[0] }

// LostPage is a fault that must page, and did not reach the chat in time, or is critical and did not reach the pager.
// Severity is the fault's, and Incident is empty if it has none.
type LostPage struct {
	Fault    string            `json:"fault"`
	Incident string            `json:"incident"`
	Severity findings.Severity `json:"severity"`
	Receiver string            `json:"receiver"`
}

// Totals sums up a report.
type Totals struct {
	// Verdicts counts the faults.
	Verdicts map[Verdict]int `json:"verdicts"`
	// MedianDelay is that of the faults with the verdict Right.
	MedianDelay float64 `json:"medianDelay"`
	Messages    int     `json:"messages"`
	Alerts      int     `json:"alerts"`
	Needless    int     `json:"needless"`
	Incidents   int     `json:"incidents"`
	LostPages   int     `json:"lostPages"`
	Score       Score   `json:"score"`
}

func (r *Report) sumUp(alerts []*Alert) {
	r.Totals = Totals{Verdicts: map[Verdict]int{}, Alerts: len(alerts), Needless: len(r.Needless), Incidents: len(r.Incidents), LostPages: len(r.LostPages)}
	for _, a := range alerts {
		r.Totals.Messages += len(a.Messages)
	}
	var delays []float64
	for _, f := range r.Faults {
		r.Totals.Verdicts[f.Verdict]++
		if f.Verdict == Right {
			delays = append(delays, f.Delay)
		}
	}
	r.Totals.MedianDelay = median(delays)
	r.Totals.Score.Add(r)
}
