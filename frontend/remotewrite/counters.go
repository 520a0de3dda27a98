package remotewrite

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// counters are the values of an operation or an edge. Counts without weights are exact up to 2^53, as they are
// in a receiver.
type counters struct {
	// classic has calls, errors, and then each histogram with its non-cumulative buckets and its sum in seconds.
	classic []float64
	// native has the cells of the native histograms that are not 0, in the order of their keys.
	native []cell
}

const (
	atCalls, atErrors, atHistograms = 0, 1, 2

	buckets        = int(promnames.LastBound-promnames.FirstBound) + 2 // with +Inf
	histogramWidth = buckets + 1
)

// cell is one number of a native histogram.
type cell struct {
	key   int // the number of the histogram × keysPerHistogram + one of the keys below
	value float64
}

// The keys of a native histogram. They are stored, so they must not change. The histogram has its own sum,
// because it may have started later than the classic one.
const (
	keySum, keyZero  = 0, 1
	keyOneSecond     = 2048 // the native bucket with index 0; the others are above and below it
	keysPerHistogram = 4096
)

func newCounters(s rollups.Subject) *counters {
	return &counters{classic: make([]float64, atHistograms+len(shapes[s].histograms)*histogramWidth)}
}

func (c *counters) calls() float64 { return c.classic[atCalls] }

func (c *counters) clone() *counters {
	return &counters{slices.Clone(c.classic), slices.Clone(c.native)}
}

func (c *counters) clear() {
	clear(c.classic)
	c.native = nil
}

// isSum reports whether an index of counters.classic holds seconds.
func isSum(i int) bool { return i >= atHistograms && (i-atHistograms)%histogramWidth == buckets }

func (c cell) isSum() bool { return c.key%keysPerHistogram == keySum }

// bucketOf returns the index of the classic bucket for an exponent of rollups.Histogram.
func bucketOf(e int) int { return min(max(e-int(promnames.FirstBound), 0), buckets-1) }

// addPoint adds a point. With native, its histograms must be fine.
func (c *counters) addPoint(p *rollups.Point, native bool) {
	c.classic[atCalls] += p.Calls
	c.classic[atErrors] += p.Errors
	var added counters
	for i, h := range []*rollups.Histogram{&p.Durations, &p.ClientDurations}[:len(c.classic)/histogramWidth] {
		classic := c.classic[atHistograms+i*histogramWidth:]
		for _, b := range h.Counts {
			classic[bucketOf(int(b.Bucket.Exponent()))] += b.Count
		}
		if classic[buckets] += h.Seconds(); native {
			added.native = appendCells(added.native, i, h)
		}
	}
	c.add(&added)
}

// appendCells appends a fine histogram as the native histogram with a number.
func appendCells(to []cell, number int, h *rollups.Histogram) []cell {
	to = append(to, cell{number*keysPerHistogram + keySum, h.Seconds()})
	for _, b := range h.Counts {
		key := number*keysPerHistogram + keyZero
		if b.Bucket > 0 {
			key = number*keysPerHistogram + keyOneSecond + b.Bucket.Native()
		}
		if last := &to[len(to)-1]; last.key == key {
			last.value += b.Count
		} else {
			to = append(to, cell{key, b.Count})
		}
	}
	return to
}

// pairs calls visit for each key of two lists of cells, in order. A missing cell is 0.
func pairs(a, b []cell, visit func(own cell, other float64)) {
	for len(a) > 0 || len(b) > 0 {
		switch {
		case len(b) == 0 || len(a) > 0 && a[0].key < b[0].key:
			visit(a[0], 0)
			a = a[1:]
		case len(a) == 0 || b[0].key < a[0].key:
			visit(cell{key: b[0].key}, b[0].value)
			b = b[1:]
		default:
			visit(a[0], b[0].value)
			a, b = a[1:], b[1:]
		}
	}
}

// combine replaces each value by a function of it and of the same value of o. f(0, 0) must be 0.
func (c *counters) combine(o *counters, f func(own, other float64, isSum bool) float64) {
	for i, v := range o.classic {
		c.classic[i] = f(c.classic[i], v, isSum(i))
	}
	if len(c.native)+len(o.native) == 0 {
		return
	}
	out := make([]cell, 0, max(len(c.native), len(o.native)))
	pairs(c.native, o.native, func(own cell, other float64) {
		if own.value = f(own.value, other, own.isSum()); own.value != 0 {
			out = append(out, own)
		}
	})
	c.native = out
}

func (c *counters) add(o *counters) {
	c.combine(o, func(own, other float64, _ bool) float64 { return own + other })
}

// subtract subtracts o. Counts that differ only by rounding become 0.
func (c *counters) subtract(o *counters) {
	c.combine(o, func(own, other float64, isSum bool) float64 {
		if !isSum && sameCount(own, other) {
			return 0
		}
		return own - other
	})
}

// remove subtracts a part of the counters. Unlike subtract, it keeps any fraction of a call that is left.
func (c *counters) remove(part *counters) {
	c.combine(part, func(own, other float64, _ bool) float64 { return own - other })
}

// raiseTo raises each value to that of o.
func (c *counters) raiseTo(o *counters) {
	c.combine(o, func(own, other float64, _ bool) float64 { return max(own, other) })
}

// dropNegative replaces negative values by 0.
func (c *counters) dropNegative() {
	c.combine(c, func(own, _ float64, _ bool) float64 { return max(own, 0) })
}

// above returns by how much each value is above that of o, or 0.
func (c *counters) above(o *counters) *counters {
	more := c.clone()
	more.subtract(o)
	more.dropNegative()
	return more
}

// distribution points to the numbers of one histogram of some counters.
type distribution struct {
	buckets []*float64
	sum     *float64
}

// distributions returns the classic and the native histograms.
func (c *counters) distributions() (all []distribution) {
	for at := atHistograms; at < len(c.classic); at += histogramWidth {
		d := distribution{make([]*float64, buckets), &c.classic[at+buckets]}
		for i := range d.buckets {
			d.buckets[i] = &c.classic[at+i]
		}
		all = append(all, d)
	}
	for i, cell := range c.native {
		if i == 0 || cell.key/keysPerHistogram != c.native[i-1].key/keysPerHistogram {
			all = append(all, distribution{sum: new(float64)})
		}
		if d := &all[len(all)-1]; cell.isSum() {
			d.sum = &c.native[i].value
		} else {
			d.buckets = append(d.buckets, &c.native[i].value)
		}
	}
	return all
}

func (d distribution) count() (n float64) {
	for _, b := range d.buckets {
		n += *b
	}
	return n
}

// scaleTo changes the buckets, which have one sign, in proportion. They stay whole numbers if the count is one.
func (d distribution) scaleTo(count float64) {
	all := d.count()
	if all == count || all == 0 {
		return
	}
	whole := sameCount(count, math.Round(count)) && !slices.ContainsFunc(d.buckets, func(b *float64) bool { return !isWhole(*b) })
	var seen, given float64
	for _, b := range d.buckets {
		seen += *b
		upTo := seen / all * count
		if whole {
			upTo = math.Round(upTo)
		}
		*b, given = upTo-given, upTo
	}
}

// sameCount reports whether two counts are equal except for rounding. The last digits of a weighted count
// depend on the order in which a querier has added it up. Every span counts at least 1.
func sameCount(a, b float64) bool {
	return math.Abs(a-b) <= 1e-3+1e-13*max(math.Abs(a), math.Abs(b))
}

// exceeds reports whether any count is above that of o. Sums are ignored because of rounding errors.
func (c *counters) exceeds(o *counters) (more bool) {
	for i, v := range c.classic {
		if v > o.classic[i] && !isSum(i) {
			return true
		}
	}
	pairs(c.native, o.native, func(own cell, other float64) { more = more || own.value > other && !own.isSum() })
	return more
}

// isWhole reports whether a count can be stored and sent as an integer.
func isWhole(v float64) bool { return v == math.Trunc(v) && math.Abs(v) <= 1<<53 }
