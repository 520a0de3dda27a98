package servicemap

import (
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Window is the time that the pages count for a time range, divided into points of Step whole minutes. The range
// alone decides From and To, so all pages count the same spans. The last point may therefore be shorter.
type Window struct {
	From, To rollups.Minute
	Step     uint32
	// Now is the current time. It shortens the last point if that point is unfinished.
	Now time.Time

	// lead is the number of minutes that the first point lacks. Only the result of Before has any.
	lead uint32
}

const (
	hour = 60
	// longRange is the length in minutes from which windows consist of whole hours. Blocks have a small rollup by
	// the hour, and reading the fine histograms of every minute instead would take many times as long.
	longRange = 24 * hour
)

// NewWindow is the rule by which all pages round a time range: outwards to whole minutes, and to whole hours if
// those are a day or more. Step is that unit. The range of a window gives the same window again.
func NewWindow(start, end, now time.Time) Window {
	w := WholeMinutes(start, end, now)
	if w.minutes() >= longRange {
		w.From, w.To, w.Step = w.From/hour*hour, (w.To+hour-1)/hour*hour, hour
	}
	return w
}

// WholeMinutes returns the minutes that overlap a time range.
func WholeMinutes(start, end, now time.Time) Window {
	return Window{From: rollups.Of(start), To: rollups.Of(end.Add(-1)) + 1, Step: 1, Now: now}
}

func (w Window) minutes() uint32 { return uint32(w.To - w.From) }

// Length returns the time from From to To.
func (w Window) Length() time.Duration { return w.To.Time().Sub(w.From.Time()) }

// Newest drops steps from the start until the window is no longer than most, or has one. 0 means no limit.
func (w Window) Newest(most time.Duration) Window {
	if most > 0 && w.Length() > most {
		steps := max(uint32(most/time.Minute)/w.Step, 1)
		w.From = w.To - rollups.Minute(steps*w.Step)
	}
	return w
}

// Divided returns the window with a multiple of its step that gives at most points+1 points. The additional one is
// for what rounding has added, so that any hour has the same step.
func (w Window) Divided(points uint32) Window {
	w.Step *= max((w.minutes()/w.Step+points-2)/points, 1)
	return w
}

// Points returns the number of points.
func (w Window) Points() int { return int((w.lead + w.minutes() + w.Step - 1) / w.Step) }

// pointOf returns the index of the point that has a minute of the window.
func (w Window) pointOf(m rollups.Minute) int { return int((w.lead + uint32(m-w.From)) / w.Step) }

// point returns the minutes of a point.
func (w Window) point(i int) (from, to rollups.Minute) {
	from = w.From + rollups.Minute(max(uint32(i)*w.Step, w.lead)-w.lead)
	return from, min(w.From+rollups.Minute(uint32(i+1)*w.Step-w.lead), w.To)
}

// Before returns the window of the same length that ends where w begins. It is shorter if it would start before
// 1970. Its steps continue those of w, so its first point may be the shorter one.
func (w Window) Before() Window {
	length := min(w.minutes(), uint32(w.From))
	return Window{From: w.From - rollups.Minute(length), To: w.From, Step: w.Step, Now: w.Now, lead: (w.Step - length%w.Step) % w.Step}
}

// Earlier returns the same points some whole minutes earlier, but not before 1970. It leaves out the minutes that have
// not begun in w.
func (w Window) Earlier(ago time.Duration) Window {
	back := min(rollups.Minute(ago/time.Minute), w.From)
	w.From, w.To = w.From-back, max(min(w.To, rollups.Of(w.Now)+1), w.From)-back
	return w
}

// WithBefore returns the window that has the points of w.Before() and of w.
func (w Window) WithBefore() Window {
	both := w.Before()
	both.To = w.To
	return both
}

// Requests returns copies of r that together ask for each point once: one for the whole steps, and one for each
// shorter point.
func (w Window) Requests(r *rollups.Request) (all []*rollups.Request) {
	add := func(from, to rollups.Minute) {
		if from < to {
			part := *r
			part.From, part.To, part.Step = from, to, min(w.Step, uint32(to-from))
			all = append(all, &part)
		}
	}
	first := min(w.From+rollups.Minute((w.Step-w.lead)%w.Step), w.To)
	last := w.To - (w.To-first)%rollups.Minute(w.Step)
	add(first, last)
	add(last, w.To)
	add(w.From, first)
	return all
}

// leastCompared is the number of minutes in which a first minute with few calls cannot pass for a change of the rate.
const leastCompared = 4

// isSliver reports whether calls that begin at minute first cover too little of the window to stand for it: some of it,
// but less than a quarter.
func (w Window) isSliver(first rollups.Minute) bool {
	return first > w.From && first < w.To && uint32(w.To-first) < max(w.minutes()/4, leastCompared)
}

// since returns how much of the window has elapsed since minute m.
func (w Window) since(m rollups.Minute) time.Duration {
	from := max(m, w.From).Time()
	if sofar := w.Now.Sub(from); sofar > 0 {
		return min(w.To.Time().Sub(from), sofar)
	}
	return w.To.Time().Sub(from)
}
