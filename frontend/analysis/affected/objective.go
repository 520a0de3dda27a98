package affected

import (
	"fmt"
	"time"
)

// Objective says which spans an SLO counts.
type Objective struct {
	Service string
	// Condition is the TraceQL that narrows the spans of the service, or is empty.
	Condition string
	// Requests is set if it counts requests, which fail by their outcome. Otherwise it counts spans, which fail by
	// their status.
	Requests bool
	// FasterThan is the duration from which a call is bad, or 0. With IgnoreErrors, no other call is.
	FasterThan   time.Duration
	IgnoreErrors bool
	// Environment is as in a parameter. It is empty for all.
	Environment string
	// Start and End are its window.
	Start, End time.Time
}

// Bad returns the TraceQL condition for the calls that use up the error budget, given that for the failed ones.
func (o *Objective) Bad(failed string) string {
	if o.FasterThan == 0 {
		return failed
	}
	slow := fmt.Sprintf("duration >= %dns", o.FasterThan.Nanoseconds())
	if o.IgnoreErrors {
		return slow
	}
	return fmt.Sprintf("(%s) || %s", failed, slow)
}
