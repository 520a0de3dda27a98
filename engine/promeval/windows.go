package promeval

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
)

const minuteMillis = 60_000

// endOf returns the first minute behind a time. One within a minute stands for the end of that minute:
// so spans are in the answer at once, and a range is equally long wherever it ends.
func endOf(ms int64) int64 { return floorDiv(ms+minuteMillis-1, minuteMillis) }

func clamp(minute int64) minutes.Minute { return minutes.Minute(min(max(minute, 0), math.MaxUint32)) }

// windows says which minutes count at each time of a selection. Their beginnings and ends cut time into
// segments, which are all that has to be told apart.
type windows struct {
	cuts     []minutes.Minute // ascending; segment i is from cuts[i] up to cuts[i+1]
	needed   []bool           // by segment: whether it is in a window
	from, to []int32          // by time: the cuts of its window

	// A window that ends in the minute that is not over is short by the rest of that minute. As much
	// of the minute before the window makes up for it: else the last value of every graph would dip,
	// and an alert would not see what happened late in a minute.
	openFrom, openTo int // the times with such a window
	before           minutes.Minute
	share            float64

	future int // the first time behind that minute
}

// newWindows returns windows of so many minutes, or with length 0 those since origin.
func newWindows(g grid, length int64, origin minutes.Minute, now time.Time) *windows {
	window := func(i int) (from, to minutes.Minute) {
		end := endOf(g.at(i))
		if length == 0 {
			return min(origin, clamp(end)), clamp(end)
		}
		return clamp(end - length), clamp(end)
	}
	w := &windows{from: make([]int32, g.n), to: make([]int32, g.n), cuts: make([]minutes.Minute, 0, 2*g.n)}
	open := floorDiv(now.UnixMilli(), minuteMillis) * minuteMillis
	for i := range g.n {
		from, to := window(i)
		w.cuts = append(w.cuts, from, to)
		t := g.at(i)
		if t <= open+minuteMillis {
			w.future = i + 1
		}
		if length > 0 && from > 0 && t > open && t < open+minuteMillis {
			if w.openTo == 0 {
				w.openFrom, w.before, w.share = i, from-1, 1-float64(now.UnixMilli()-open)/minuteMillis
			}
			w.openTo = i + 1
		}
	}
	slices.Sort(w.cuts)
	w.cuts = slices.Compact(w.cuts)
	w.needed = make([]bool, len(w.cuts)-1)
	marked := 0
	for i := range g.n {
		from, to := window(i)
		a, _ := slices.BinarySearch(w.cuts, from)
		b, _ := slices.BinarySearch(w.cuts, to)
		w.from[i], w.to[i] = int32(a), int32(b)
		for marked = max(marked, a); marked < b; marked++ {
			w.needed[marked] = true
		}
	}
	return w
}

// same reports whether two need the same of the Source.
func (w *windows) same(o *windows) bool {
	return slices.Equal(w.cuts, o.cuts) && slices.Equal(w.needed, o.needed) && w.before == o.before && w.share == o.share
}

// run is the time of one request. Each of its steps lies in one segment.
type run struct {
	from, to minutes.Minute
	step     uint32
	segment  int // the first; -1: it is the minute before
}

// maxPoints bounds the steps of a request, and so the memory for its answer.
const maxPoints = 2048

// runs returns few requests with long steps that cover the windows. With a most above 0, only those of one
// segment are longer than so many minutes.
func (w *windows) runs(most uint32) (runs []run) {
	for i := 0; i < len(w.needed); {
		if !w.needed[i] {
			i++
			continue
		}
		r := run{w.cuts[i], w.cuts[i+1], uint32(w.cuts[i+1] - w.cuts[i]), i}
		i++
		for j, step := i, r.step; j < len(w.needed); j++ {
			step = gcd(step, uint32(w.cuts[j+1]-w.cuts[j]))
			if length := uint32(w.cuts[j+1] - r.from); length/step > maxPoints || most > 0 && length > most {
				break
			}
			if w.needed[j] {
				r.to, r.step, i = w.cuts[j+1], step, j+1
			}
		}
		runs = append(runs, r)
	}
	if w.openTo > 0 {
		runs = append(runs, run{w.before, w.before + 1, 1, -1})
	}
	return runs
}

func gcd(a, b uint32) uint32 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}
