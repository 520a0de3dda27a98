package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// Incident is an incident as it was finally stored, with its history. Retracted is set if the record no longer lists it.
type Incident struct {
	incidents.Incident
	// Forms has the first form, and one for each round that changed its severity, kind, blame or start.
	Forms []Form `json:"forms"`
}

// Form is what the record said about an incident, from the round At on.
type Form struct {
	At       time.Time         `json:"at"`
	Severity findings.Severity `json:"severity"`
	Kind     findings.Kind     `json:"kind"`
	Blame    string            `json:"blame"`
	Since    time.Time         `json:"since"`
}

// Blame returns the dependency that the incident finally blames, or else the service.
func (in *Incident) Blame() string { return cmp.Or(in.Finding.Dependency, in.Finding.Service) }

// Peak returns the highest severity that the incident has had.
func (in *Incident) Peak() findings.Severity {
	return slices.MaxFunc(in.Forms, func(a, b Form) int { return rank(a.Severity) - rank(b.Severity) }).Severity
}

func rank(s findings.Severity) int {
	return slices.Index([]findings.Severity{findings.Minor, findings.Major, findings.Critical}, s)
}

// stored follows the record of incidents.
type stored struct {
	// incidents are in the order in which they were first listed.
	incidents []*Incident
}

// update takes the current list, which has the latest start first. It returns the incidents that have a new form.
func (s *stored) update(list []incidents.Incident) (changed []*Incident) {
	for _, in := range s.incidents {
		in.Retracted = true // unless the list still has it
	}
	for _, current := range slices.Backward(list) {
		in := incidentWithID(s.incidents, current.ID)
		if in == nil {
			in = &Incident{}
			s.incidents = append(s.incidents, in)
		}
		in.Incident = current
		if in.noteForm() {
			changed = append(changed, in)
		}
	}
	return changed
}

// noteForm adds the current form, and reports true, unless it is the same as the last.
func (in *Incident) noteForm() bool {
	form := Form{Severity: in.Finding.Severity, Kind: in.Finding.Kind, Blame: in.Blame(), Since: timeOf(in.Finding.Since)}
	if n := len(in.Forms); n > 0 {
		form.At = in.Forms[n-1].At
		if form == in.Forms[n-1] {
			return false
		}
	}
	form.At = timeOf(in.Seen)
	in.Forms = append(in.Forms, form)
	return true
}

// incidentWithID returns nil if there is none.
func incidentWithID(all []*Incident, id string) *Incident {
	if i := slices.IndexFunc(all, func(in *Incident) bool { return in.ID == id }); i >= 0 {
		return all[i]
	}
	return nil
}
