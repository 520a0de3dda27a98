package phases

import "time"

const (
	// A trait changes if the calls on each side of a cut have one value in at least TypicalShare, and that of the other
	// side in at most maxOtherShare. Both leave room for the failures that happen anyway.
	TypicalShare  = 0.6
	maxOtherShare = 0.25
	// minCutEvidence is reached by 2 calls of a new fault after 40 of the old, or by 6 after 6.
	minCutEvidence = 8
	// NearCalls is how many calls on each side are compared too, because the first fault may return after the second.
	NearCalls = 12
	// Calls that were healthy for minPause have recovered. Without that, both sides of a cut must last minPhase: a fault
	// often begins and ends in another way than it goes on, and the newest traces lack spans.
	minPause = 25 * time.Second
	minPhase = time.Minute
)
