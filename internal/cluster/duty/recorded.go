package duty

import "time"

// Recorded is what the ruler hands to remote write: samples of one rule for one time.
type Recorded struct {
	Time    time.Time
	Samples []Sample
	// Resent is set if an earlier process may have sent the same samples. A receiver may then reject them.
	Resent bool
	// Done, if not nil, is called when every target has accepted or rejected the samples. It is not called if
	// there are none, or if they are dropped before that. Calls come in the order of recording.
	Done func()
}

// Sample is the value of a series. Its labels include __name__.
type Sample struct {
	Labels map[string]string
	Value  float64
}
