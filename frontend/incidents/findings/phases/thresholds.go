package phases

import "time"

const (
	// TellingCalls bad calls are enough to tell two faults apart. As many on each side of a cut are compared too, because
	// the first fault may return after the second.
	TellingCalls = 10
	// Calls that were healthy for minPause have recovered. Without that, both sides of a cut must last minPhase: a fault
	// often begins and ends in another way than it goes on, and the newest traces lack spans.
	minPause = 25 * time.Second
	minPhase = time.Minute
)
