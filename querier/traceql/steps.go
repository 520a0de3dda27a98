package traceql

import (
	"fmt"
	"math"
	"time"

	"github.com/clewtrace/clew/storage"
)

// Steps are the timestamps at which a metrics query has values. Point i, counted from 0, is at First +
// i·Step and covers the spans that start in (First + (i-1)·Step, First + i·Step].
type Steps struct {
	First, Step uint64 // nanoseconds since the Unix epoch; nanoseconds
	Points      int
}

// RequestError reports an invalid request.
type RequestError = storage.RequestError

// Steps aligns the request by rounding Start down and End up to a multiple of Step, so that the same spans
// give the same points whenever the query runs. Both ends are points. An instant query has one point, at
// End, for all spans that start in (Start, End]. Steps returns a *RequestError if the request cannot be
// aligned or has more than maxPoints points.
func (r *MetricsRequest) Steps(maxPoints int) (Steps, error) {
	switch {
	case r.End <= r.Start:
		return Steps{}, &RequestError{Field: "end", Reason: "must be later than start"}
	case r.End > math.MaxInt64:
		return Steps{}, &RequestError{Field: "end", Reason: "must be before the year 2262"}
	case r.Instant:
		return Steps{First: r.End, Step: r.End - r.Start, Points: 1}, nil
	}
	step := r.Step
	if step == 0 {
		step = DefaultStep(r.Start, r.End)
	}
	if step > math.MaxInt64 {
		return Steps{}, &RequestError{Field: "step", Reason: "must be less than 292 years"}
	}
	first, last := r.Start/step, (r.End+step-1)/step
	if n := last - first + 1; n > uint64(maxPoints) {
		least := time.Duration((r.End-r.Start)/uint64(max(maxPoints-2, 1))).Truncate(time.Second) + time.Second
		return Steps{}, &RequestError{Field: "step", Reason: fmt.Sprintf("%v gives %d points, and %d are allowed; use a step of %v or more, or a shorter time range", time.Duration(step), n, maxPoints, least)}
	}
	return Steps{First: first * step, Step: step, Points: int(last - first + 1)}, nil
}

// Of returns the point that covers a span with the given start time. ok is false if no point covers it.
func (s Steps) Of(start uint64) (point int, ok bool) {
	switch {
	case start > s.First+uint64(s.Points-1)*s.Step, s.First >= s.Step && start <= s.First-s.Step:
		return 0, false
	case start <= s.First:
		return 0, true
	}
	return int((start-s.First-1)/s.Step) + 1, true
}

// Time is the time of a point in milliseconds since the Unix epoch.
func (s Steps) Time(point int) int64 {
	return int64((s.First + uint64(point)*s.Step) / uint64(time.Millisecond))
}

// DefaultStep returns the step for a request that gives none, as Tempo does. It is 1/240 of the time
// range, rounded down to a multiple of the largest smaller unit among 1 h, 5 min, 1 min, 15 s, 5 s and 1
// s. For a range of less than a minute, the unit is 50 ms.
func DefaultStep(start, end uint64) uint64 {
	total := time.Duration(end - start)
	units := []time.Duration{time.Hour, 5 * time.Minute, time.Minute, 15 * time.Second, 5 * time.Second, time.Second}
	if total < time.Minute {
		units = []time.Duration{50 * time.Millisecond}
	}
	step := total / 240
	for _, unit := range units {
		if step > unit {
			return uint64(step.Truncate(unit))
		}
	}
	return uint64(units[len(units)-1])
}
