package storage

import "time"

// Ahead is how far an open-ended range extends into the future, to include spans from senders whose clocks
// run fast. Later timestamps come from broken clocks, and would sort before all other results.
const Ahead = 24 * time.Hour

// maxQueryAge is the longest time that may pass between issuing a query and checking its length.
const maxQueryAge = 10 * time.Minute

// Length returns the length of the range in nanoseconds, for comparison with a limit. If the range ends in
// the future, up to Ahead is deducted from its end, but the end never moves before now minus maxQueryAge.
// If End is 0, the range is measured up to now.
func (r TimeRange) Length(now time.Time) uint64 {
	at, end := uint64(max(now.UnixNano(), 0)), r.End
	if end == 0 {
		end = at
	} else if end > at {
		end = max(at-min(at, uint64(maxQueryAge)), end-min(end, uint64(Ahead)))
	}
	return end - min(end, r.Start)
}
