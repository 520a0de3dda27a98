package phases

import "time"

// Cuts are the times in nanoseconds at which a piece was cut from a condition. 0 means that it was not cut there.
type Cuts struct{ Start, End int64 }

// Enclose reports whether a time is between the cuts.
func (c Cuts) Enclose(at int64) bool { return at >= c.Start && (c.End == 0 || at < c.End) }

// SplitMinute reports whether a step has calls from both sides of a cut.
func (c Cuts) SplitMinute() bool {
	return c.Start%int64(time.Minute) != 0 || c.End%int64(time.Minute) != 0
}

// Narrow returns the part of a period that is between the cuts.
func (c Cuts) Narrow(from, to time.Time) (_, _ time.Time) {
	if start := time.Unix(0, c.Start-1); start.After(from) {
		from = start
	}
	if end := time.Unix(0, c.End); c.End != 0 && end.Before(to) {
		to = end
	}
	return from, to
}
