package rollups

import (
	"math"
	"sync"
)

// slabs allocates the points and small histograms of a total many at a time. They all live until it is answered.
type slabs struct {
	points  []Point
	buckets []BucketCount
	taken   []*[slabPoints]Point // from pointSlabs
}

// pointSlabs has slabs of zero points. An answer has copies of its points, so the next total can reuse them.
var pointSlabs = sync.Pool{New: func() any { return new([slabPoints]Point) }}

// The sizes of slabs. A histogram that outgrows its place leaves that unused, so only small ones get one.
const slabPoints, slabBuckets, maxReserved = 32, 256, 4

func (s *slabs) point(m Minute) *Point {
	if len(s.points) == 0 {
		slab := pointSlabs.Get().(*[slabPoints]Point)
		s.points, s.taken = slab[:], append(s.taken, slab)
	}
	p := &s.points[0]
	p.Minute, s.points = m, s.points[1:]
	return p
}

// releasePoints ends the life of all points, but not that of their buckets.
func (s *slabs) releasePoints() {
	for _, slab := range s.taken {
		clear(slab[:])
		pointSlabs.Put(slab)
	}
	s.points, s.taken = nil, nil
}

// reserve gives a new histogram room for n buckets.
func (s *slabs) reserve(h *Histogram, n int) {
	if h.Counts != nil || n == 0 || n > maxReserved {
		return
	}
	if len(s.buckets) < n {
		s.buckets = make([]BucketCount, slabBuckets)
	}
	h.Counts, s.buckets = s.buckets[:0:n], s.buckets[n:]
	h.reserved = uint8(n)
}

// heldBuckets returns for how many buckets a histogram holds memory. A place that it has outgrown stays in its slab.
func (h *Histogram) heldBuckets() int {
	if cap(h.Counts) == int(h.reserved) {
		return cap(h.Counts)
	}
	return cap(h.Counts) + int(h.reserved)
}

// scratchPoints holds the points of one series at a time, and reuses their memory for the next series.
// Merging the series of a large fleet would otherwise allocate a point and two histograms for every few
// spans.
type scratchPoints struct {
	all  []*Point // the first used belong to the current series
	used int
	// near finds a point by the low bits of its minute. far has the points whose slot was taken.
	near [1 << 11]*Point
	far  map[Minute]*Point
}

func (s *scratchPoints) slot(m Minute) **Point { return &s.near[uint32(m)%uint32(len(s.near))] }

// reset starts the next series.
func (s *scratchPoints) reset() {
	for _, p := range s.all[:s.used] {
		*s.slot(p.Minute) = nil
	}
	clear(s.far)
	s.used = 0
}

// point returns the point of a minute, and adds it if the series has none.
func (s *scratchPoints) point(m Minute) *Point {
	slot := s.slot(m)
	switch {
	case *slot == nil:
		*slot = s.add(m)
	case (*slot).Minute != m:
		if s.far == nil {
			s.far = map[Minute]*Point{}
		}
		p := s.far[m]
		if p == nil {
			p = s.add(m)
			s.far[m] = p
		}
		return p
	}
	return *slot
}

// sortIfNear puts the points in time order if they are so near each other that their slots have that order.
func (s *scratchPoints) sortIfNear() {
	const maxEmptySlots = 32 // for each point; beyond that, comparing them is faster
	first := Minute(math.MaxUint32)
	last := Minute(0)
	for _, p := range s.all[:s.used] {
		first = min(first, p.Minute)
		last = max(last, p.Minute)
	}
	if s.used == 0 || int(last-first) >= min(len(s.near), maxEmptySlots*s.used) {
		return
	}
	sorted := s.all[:0]
	for i := range last - first + 1 {
		if p := *s.slot(first + i); p != nil {
			sorted = append(sorted, p)
		}
	}
}

func (s *scratchPoints) add(m Minute) *Point {
	if s.used == len(s.all) {
		s.all = append(s.all, new(Point))
	}
	p := s.all[s.used]
	s.used++
	*p = Point{Minute: m, Durations: Histogram{Counts: p.Durations.Counts[:0]}, ClientDurations: Histogram{Counts: p.ClientDurations.Counts[:0]}}
	return p
}
