package servicemap

import (
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Window is a time range that is divided into points of Step whole minutes.
type Window struct {
	From, To rollups.Minute
	Step     uint32
	// Now is the current time. It shortens the last point if that point is unfinished.
	Now time.Time
}

// NewWindow covers the time from start to end with at most the given number of points. If the range is not
// a whole number of steps, the window starts up to one step early.
func NewWindow(start, end, now time.Time, points uint32) Window {
	to := rollups.Of(end.Add(-1)) + 1
	n := max(uint32(to-min(to, rollups.Of(start.Add(time.Minute-1)))), 1)
	step := (n + points - 1) / points
	whole := min((n+step-1)/step, uint32(to)/step) * step
	return Window{to - rollups.Minute(whole), to, step, now}
}

// longRange is the length from which windows consist of whole hours.
const longRange = 24 * time.Hour

// IsLong reports whether a time range is counted in whole hours. Blocks have a small rollup by the hour,
// and reading the fine histograms of every minute instead would take many times as long.
func IsLong(start, end time.Time) bool { return end.Sub(start) >= longRange }

// NewPercentileWindow is like NewWindow, but extends a long range to whole hours.
func NewPercentileWindow(start, end, now time.Time, points uint32) Window {
	if !IsLong(start, end) {
		return NewWindow(start, end, now, points)
	}
	from, to := uint32(rollups.Of(start))/60, uint32(rollups.Of(end.Add(-1)))/60+1
	step := (to - from + points - 1) / points
	hours := min((to-from+step-1)/step, to/step) * step
	return Window{rollups.Minute(60 * (to - hours)), rollups.Minute(60 * to), 60 * step, now}
}

// Points returns the number of points.
func (w Window) Points() int { return int(uint32(w.To-w.From) / w.Step) }

// Before returns the window of the same length that ends where w begins. It is shorter if it would start
// before 1970.
func (w Window) Before() Window {
	length := min(uint32(w.To-w.From), uint32(w.From)/w.Step*w.Step)
	return Window{w.From - rollups.Minute(length), w.From, w.Step, w.Now}
}

// since returns how much of the window has elapsed since minute m.
func (w Window) since(m rollups.Minute) time.Duration {
	from := max(m, w.From).Time()
	if sofar := w.Now.Sub(from); sofar > 0 {
		return min(w.To.Time().Sub(from), sofar)
	}
	return w.To.Time().Sub(from)
}
