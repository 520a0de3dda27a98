package trace

// Duration returns a span's duration in nanoseconds. It returns 0 if the span ends before it starts,
// because it was never ended or its clock was set back, or if the difference exceeds 292 years. All code
// that computes, compares or shows durations uses this function. The stored timestamps are not changed.
func Duration(start, end uint64) int64 { return max(int64(end-start), 0) }

// EndOf is when a span was over: its start if its duration is 0.
func EndOf(start, end uint64) uint64 { return start + uint64(Duration(start, end)) }
