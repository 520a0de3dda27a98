package replay

import (
	"cmp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
)

// Recording is traffic as it arrived, and what went wrong in it. It is all in memory.
type Recording struct {
	// Pushes are in the order of their arrival.
	Pushes []Push
	Faults []Fault
}

// Push is one OTLP request.
type Push = harmless.Push

// Fault is something that happened to the recorded system.
type Fault struct {
	Name  string `json:"name"`
	Cause string `json:"cause,omitempty"`
	// Blame lists the services and dependencies that must each be blamed. It is empty if the fault is harmless.
	Blame []string `json:"blame"`
	// Environment is empty if any will do.
	Environment string    `json:"environment,omitempty"`
	Start       time.Time `json:"start"`
	End         time.Time `json:"end"`
	// Failed counts the requests that it made fail, as the client saw them. It is nil if that is not known.
	Failed *int `json:"failed,omitempty"`

	// Page says whether somebody should be woken. Empty means May.
	Page Demand `json:"page"`
	// Severity is the least that a fault must reach if it must page.
	Severity findings.Severity `json:"severity,omitempty"`
	// Due is when it must have paged. Zero means at its end.
	Due time.Time `json:"due,omitzero"`
	// AbsenceMayPage marks a harmless event that spans cannot tell from missing calls. A page about those is excused.
	AbsenceMayPage bool `json:"absenceMayPage,omitempty"`
}

// Demand says whether a fault should page.
type Demand string

// The demands.
const (
	Must  Demand = "must"
	May   Demand = "may"
	Never Demand = "never"
)

// Merge returns the traffic of several recordings together, such as that of two environments. It also restores the
// order of pushes whose times were changed.
func Merge(recordings ...*Recording) *Recording {
	all := &Recording{}
	for _, r := range recordings {
		all.Pushes = append(all.Pushes, r.Pushes...)
		all.Faults = append(all.Faults, r.Faults...)
	}
	slices.SortStableFunc(all.Pushes, func(a, b Push) int { return a.Received.Compare(b.Received) })
	return all
}

func (r *Recording) start() time.Time { return r.Pushes[0].Received }

func (r *Recording) end() time.Time { return r.Pushes[len(r.Pushes)-1].Received }

func (f *Fault) isHarmful() bool { return len(f.Blame) > 0 }

func (f *Fault) due() time.Time { return cmp.Or(f.Due, f.End) }

func (f *Fault) isIn(environment string) bool {
	return f.Environment == "" || f.Environment == environment
}

// isAt reports whether a service or dependency of an environment is to blame for the fault.
func (f *Fault) isAt(place, environment string) bool {
	return f.isIn(environment) && slices.Contains(f.Blame, place)
}
