package quantiles

import "github.com/clewtrace/clew/storage/rollups"

// Window is a sum of histograms, from which they can be removed again. It has a place for every bin, so it should be
// reused. The zero value is empty.
type Window struct {
	counts     [bins]float64
	first, end int // the bins that have been used
	count      float64
	largest    float64 // the largest count since Clear
}

// Clear empties the window.
func (w *Window) Clear() {
	clear(w.counts[w.first:w.end])
	w.first = 0
	w.end = 0
	w.count = 0
	w.largest = 0
}

// Add adds a histogram.
func (w *Window) Add(h *Histogram) {
	for b, n := range h.All {
		if w.end == 0 || int(b) < w.first {
			w.first = int(b)
		}
		w.end = max(w.end, int(b)+1)
		w.counts[b] += n
		w.count += n
	}
	w.largest = max(w.largest, w.count)
}

// Remove removes a histogram that was added. After large weights have left, their rounding errors could outweigh the
// counts that remain. It then returns false, and the caller must clear the window and fill it again.
func (w *Window) Remove(h *Histogram) (isPrecise bool) {
	for b, n := range h.All {
		w.counts[b] -= n
		w.count -= n
	}
	return w.count >= w.largest/(1<<30)
}

// Quantile returns the bin of a quantile. ok is false if the window is empty.
func (w *Window) Quantile(q float64) (b Bin, ok bool) {
	place := placeOfRank(w.counts[w.first:w.end], rollups.Rank(q, w.count), w.largest/(1<<50))
	return Bin(w.first + place), w.count > 0
}
