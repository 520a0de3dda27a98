package promeval

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

const minuteMillis = 60_000

// idleMinutes is how long a series stays after the minute of its last span. Remote write uses the same
// time (idleAfter), and TestPromQLAgainstPrometheus checks that the two agree.
const idleMinutes = 60

// endOf returns the first minute boundary at or after a time. A time within a minute stands for the end of
// that minute, so new spans count at once and a range has the same length wherever it ends.
func endOf(ms int64) int64 { return floorDiv(ms+minuteMillis-1, minuteMillis) }

func clamp(minute int64) rollups.Minute { return rollups.Minute(min(max(minute, 0), math.MaxUint32)) }

// windows holds a range of minutes for each time of a selection. Their starts and ends cut time into
// segments, and the Source never has to count more finely than these.
type windows struct {
	cuts     []rollups.Minute // ascending; segment i is from cuts[i] up to cuts[i+1]
	needed   []bool           // by segment: whether it is in a window
	from, to []int32          // by time: the cuts of its window

	// A window that ends in the current minute lacks the rest of that minute, so it extends back by the
	// same share of the minute before it. Otherwise the last value of every graph would dip.
	openFrom, openTo int // the times with such a window
	before           rollups.Minute
	share            float64

	future int // the first time after the current minute
}

// newWindows returns the windows for the times of g. The bounds that window returns must not decrease with
// time.
func newWindows(g grid, window func(ms int64) (from, to int64)) *windows {
	w := &windows{from: make([]int32, g.n), to: make([]int32, g.n), cuts: make([]rollups.Minute, 0, 2*g.n)}
	for i := range g.n {
		from, to := window(g.at(i))
		w.cuts = append(w.cuts, clamp(from), clamp(to))
	}
	slices.Sort(w.cuts)
	w.cuts = slices.Compact(w.cuts)
	w.needed = make([]bool, len(w.cuts)-1)
	marked := 0
	for i := range g.n {
		from, to := window(g.at(i))
		a, _ := slices.BinarySearch(w.cuts, clamp(from))
		b, _ := slices.BinarySearch(w.cuts, clamp(to))
		w.from[i], w.to[i] = int32(a), int32(b)
		for marked = max(marked, a); marked < b; marked++ {
			w.needed[marked] = true
		}
	}
	return w
}

// setWindows decides which minutes give the selection's values, and which keep a series alive. Each window
// follows from its own time alone, so a value does not depend on the other times of the query.
func (s *selection) setWindows(now time.Time) {
	if !s.function.isCall() {
		// Remote write sends a counter from the start of the minute of its first span. Its last sample
		// comes idleMinutes after the one that counts its last span.
		s.alive = newWindows(s.times, func(ms int64) (from, to int64) { return endOf(ms) - 1 - idleMinutes, floorDiv(ms, minuteMillis) + 1 })
		if s.function == counter {
			s.windows = newWindows(s.times, func(ms int64) (from, to int64) { return 0, endOf(ms) })
		}
		return
	}
	length := s.minutes()
	s.windows = newWindows(s.times, func(ms int64) (from, to int64) { return endOf(ms) - length, endOf(ms) })
	s.windows.markCurrentMinute(s.times, now)
	if !s.insideAbsent {
		// Prometheus has a rate as long as the range has two samples of the counter.
		back := wholeMinutes(s.over) + idleMinutes
		s.alive = newWindows(s.times, func(ms int64) (from, to int64) { return endOf(ms) - back, endOf(ms) - length })
	}
}

// markCurrentMinute finds the times in the current minute, and those after it.
func (w *windows) markCurrentMinute(g grid, now time.Time) {
	open := floorDiv(now.UnixMilli(), minuteMillis) * minuteMillis
	for i := range g.n {
		t, from := g.at(i), w.cuts[w.from[i]]
		if t <= open+minuteMillis {
			w.future = i + 1
		}
		if from > 0 && t > open && t < open+minuteMillis {
			if w.openTo == 0 {
				w.openFrom, w.before, w.share = i, from-1, 1-float64(now.UnixMilli()-open)/minuteMillis
			}
			w.openTo = i + 1
		}
	}
}

// isOpen reports whether the window of a time extends into the minute before it.
func (w *windows) isOpen(time int) bool { return time >= w.openFrom && time < w.openTo }

// same reports whether w and o need the same requests. Either may be nil.
func (w *windows) same(o *windows) bool {
	if w == nil || o == nil {
		return w == o
	}
	return slices.Equal(w.cuts, o.cuts) && slices.Equal(w.needed, o.needed) && w.before == o.before && w.share == o.share
}

// segmentOf returns the needed segment that contains a whole step, or -1. w may be nil.
func (w *windows) segmentOf(from rollups.Minute, step uint32) int {
	if w == nil {
		return -1
	}
	i, found := slices.BinarySearch(w.cuts, from)
	if !found {
		i--
	}
	if i < 0 || i >= len(w.needed) || !w.needed[i] || uint32(w.cuts[i+1]-from) < step {
		return -1
	}
	return i
}

// withSpans sets byTime[i] for each time whose window contains a segment with spans.
func (w *windows) withSpans(bySegment, byTime []bool) {
	next := 0 // the first segment with spans that is not before the window
	for i := range byTime {
		next = max(next, int(w.from[i]))
		for next < len(bySegment) && !bySegment[next] {
			next++
		}
		byTime[i] = byTime[i] || next < int(w.to[i])
	}
}

// run is the time range of one request.
type run struct {
	from, to rollups.Minute
	step     uint32
	purpose  purpose
}

// purpose says what the answer to a request is used for.
type purpose uint8

const (
	forValues       purpose = iota // each step lies in one segment of selection.windows
	forMinuteBefore                // windows.before
	forAlive                       // each step lies in one segment of selection.alive
)

// maxPoints bounds the steps of a request, and so the memory for its answer.
const maxPoints = 2048

// runs covers the wanted segments with few requests that have long steps. If most is positive, no request
// is longer than most minutes, unless it is for a single segment.
func (w *windows) runs(wanted []bool, most uint32, p purpose) (runs []run) {
	for i := 0; i < len(wanted); {
		if !wanted[i] {
			i++
			continue
		}
		r := run{w.cuts[i], w.cuts[i+1], uint32(w.cuts[i+1] - w.cuts[i]), p}
		i++
		for j, step := i, r.step; j < len(wanted); j++ {
			step = gcd(step, uint32(w.cuts[j+1]-w.cuts[j]))
			if length := uint32(w.cuts[j+1] - r.from); length/step > maxPoints || most > 0 && length > most {
				break
			}
			if wanted[j] {
				r.to, r.step, i = w.cuts[j+1], step, j+1
			}
		}
		runs = append(runs, r)
	}
	return runs
}

// uncovered returns the needed segments that are not made up of whole steps of the given runs, which must
// be in ascending order.
func (w *windows) uncovered(runs []run) []bool {
	rest := slices.Clone(w.needed)
	for i := range rest {
		from, to := w.cuts[i], w.cuts[i+1]
		for len(runs) > 0 && runs[0].to <= from {
			runs = runs[1:]
		}
		if len(runs) == 0 {
			break
		}
		if r := runs[0]; r.from <= from && to <= r.to && uint32(from-r.from)%r.step == 0 && uint32(to-from)%r.step == 0 {
			rest[i] = false
		}
	}
	return rest
}

// runs returns the requests for a selection. The responses for a rate's values also show which series are
// alive, so usually only the hour before the first window needs an extra request.
func (s *selection) runs(most uint32) (runs []run) {
	w := s.windows
	switch s.function {
	case present:
		return s.alive.runs(s.alive.needed, most, forAlive)
	case counter: // liveness first, so that ended series get no table
		return append(s.alive.runs(s.alive.needed, most, forAlive), w.runs(w.needed, most, forValues)...)
	}
	runs = w.runs(w.needed, most, forValues)
	if s.alive != nil {
		runs = append(runs, s.alive.runs(s.alive.uncovered(runs), most, forAlive)...)
	}
	if w.openTo > 0 { // first, because a sweep evaluates a time as soon as it has the rest of its window
		runs = slices.Insert(runs, 0, run{w.before, w.before + 1, 1, forMinuteBefore})
	}
	return runs
}

func gcd(a, b uint32) uint32 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
