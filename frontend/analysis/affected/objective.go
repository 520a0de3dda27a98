package affected

import "time"

// Objective says which spans an SLO counts.
type Objective struct {
	Service string
	// Condition is the TraceQL that narrows the spans of the service, or is empty.
	Condition string
	// Requests is set if it counts requests, which fail by their outcome. Otherwise it counts spans, which fail by
	// their status.
	Requests bool
	// Environment is as in a parameter. It is empty for all.
	Environment string
	// Start and End are its window.
	Start, End time.Time
}
