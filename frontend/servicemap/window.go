package servicemap

import (
	"time"

	"github.com/clewtrace/clew/engine/minutes"
)

// Window is a time in points of whole minutes.
type Window struct {
	From, To minutes.Minute
	Step     uint32
	// Now cuts the last point short, if that is not over.
	Now time.Time
}

// NewWindow covers the time from start to end with at most so many points. It begins less than a step
// earlier where the time is no whole number of them.
func NewWindow(start, end, now time.Time, points uint32) Window {
	to := minutes.Of(end.Add(-1)) + 1
	n := max(uint32(to-min(to, minutes.Of(start.Add(time.Minute-1)))), 1)
	step := (n + points - 1) / points
	whole := min((n+step-1)/step, uint32(to)/step) * step
	return Window{to - minutes.Minute(whole), to, step, now}
}

// Points returns how many there are.
func (w Window) Points() int { return int(uint32(w.To-w.From) / w.Step) }

// Before returns the time of the same length that ends where w begins; less if that is before 1970.
func (w Window) Before() Window {
	length := min(uint32(w.To-w.From), uint32(w.From)/w.Step*w.Step)
	return Window{w.From - minutes.Minute(length), w.From, w.Step, w.Now}
}

// since returns how much of the window has passed from a minute on.
func (w Window) since(m minutes.Minute) time.Duration {
	from := max(m, w.From).Time()
	if sofar := w.Now.Sub(from); sofar > 0 {
		return min(w.To.Time().Sub(from), sofar)
	}
	return w.To.Time().Sub(from)
}
