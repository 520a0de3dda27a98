package rollups

import (
	"cmp"
	"slices"
)

// seriesSum adds up the entries of one series for Reduce, whose time goes mostly into histograms. It decodes all
// histograms of a step straight into one array, so that none is built, coarsened or merged on its own. The
// entries must have whole numbers, which those that are Entry.IsExtra do not.
type seriesSum struct {
	view   *View
	one    pointReader
	parts  []pointPart
	sorted bool
	// slots maps each bucket to its place in counts, and buckets is the reverse.
	slots, buckets []Bucket
	counts         []int64 // all 0 between histograms
}

// pointPart is a point of an entry, with its histograms still encoded.
type pointPart struct {
	step                               Minute
	calls, errors, httpErrors, sampled float64
	histograms                         [2][]byte // of the server and of the client
}

var (
	fineSlots                    = makeFineSlots()
	coarseSlots, bucketsOfCoarse = makeCoarseSlots()
)

func makeFineSlots() []Bucket {
	slots := make([]Bucket, len(bounds))
	for b := range slots {
		slots[b] = Bucket(b)
	}
	return slots
}

func makeCoarseSlots() (slots, buckets []Bucket) {
	buckets = slices.Compact(slices.Clone(coarseBuckets))
	for _, b := range coarseBuckets {
		at, _ := slices.BinarySearch(buckets, b)
		slots = append(slots, Bucket(at))
	}
	return slots, buckets
}

func newSeriesSum(v *View) *seriesSum {
	s := &seriesSum{view: v, sorted: true, slots: coarseSlots, buckets: bucketsOfCoarse}
	if v.Percentiles {
		s.slots, s.buckets = fineSlots, fineSlots
	}
	s.counts = make([]int64, len(s.buckets))
	return s
}

// add adds an entry to the current series.
func (s *seriesSum) add(e Entry) {
	p := &s.one
	for p.start(e); p.next(); {
		if step, ok := s.view.StepOf(p.Minute); ok {
			s.sorted = s.sorted && (len(s.parts) == 0 || s.parts[len(s.parts)-1].step <= step)
			s.parts = append(s.parts, pointPart{step, p.Calls, p.Errors, p.httpErrors, p.Sampled, [2][]byte{p.server, p.client}})
		}
	}
}

// finish adds one point for each step of the current series to out, and begins the next series.
func (s *seriesSum) finish(out *scratchPoints) {
	if !s.sorted {
		slices.SortFunc(s.parts, func(a, b pointPart) int { return cmp.Compare(a.step, b.step) })
	}
	for left := s.parts; len(left) > 0; {
		p, n := out.add(left[0].step), 0
		for ; n < len(left) && left[n].step == p.Minute; n++ {
			part := &left[n]
			p.Calls, p.Errors, p.Sampled = p.Calls+part.calls, p.Errors+part.errors, p.Sampled+part.sampled
			if s.view.HTTPErrors {
				p.httpErrors += part.httpErrors
			}
		}
		if s.view.Durations {
			s.addHistograms(&p.Durations, left[:n], 0)
			s.addHistograms(&p.ClientDurations, left[:n], 1)
		}
		left = left[n:]
	}
	s.parts, s.sorted = s.parts[:0], true
}

// addHistograms sets an empty histogram to the sum of the histograms of one side. Malformed bytes end a histogram.
func (s *seriesSum) addHistograms(to *Histogram, parts []pointPart, side int) {
	if len(parts) == 1 && s.view.Percentiles { // there is nothing to merge, and its buckets may be far apart
		if !to.decode(parts[0].histograms[side], false) {
			*to = Histogram{}
		}
		return
	}
	counts, slots, first, last := s.counts, s.slots, Bucket(len(s.counts)), Bucket(0)
	for i := range parts {
		u := unpacker{left: parts[i].histograms[side]}
		if len(u.left) == 0 {
			continue
		}
		to.addSum(uint64(u.signed()), uint64(u.signed()))
		left := u.left
		for at, next := 0, uint64(0); at < len(left); next++ {
			// The lowest bit of the head says whether a count follows. A branch on it would often be mispredicted.
			head, after := uint64(left[at]), uint64(0x80)
			if at+1 < len(left) {
				after = uint64(left[at+1])
			}
			hasCount := head & 1
			after &= -hasCount
			count := int64(1 - hasCount + after>>1)
			if head&0x80|after&0x81 == 0 {
				at += 1 + int(hasCount)
			} else {
				u.left = left[at:]
				if head, count = u.number(), 1; head&1 != 0 {
					count = u.signed()
				}
				at = len(left) - len(u.left)
			}
			if next += head >> 1; next >= uint64(len(slots)) {
				break
			}
			slot := slots[next]
			counts[slot] += count
			first, last = min(first, slot), max(last, slot)
		}
	}
	for slot := first; slot <= last; slot++ {
		if n := counts[slot]; n != 0 {
			to.Counts, counts[slot] = append(to.Counts, BucketCount{s.buckets[slot], float64(n)}), 0
		}
	}
}
