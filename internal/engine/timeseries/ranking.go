package timeseries

import (
	"context"
	"math"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// ranking is topk() or bottomk(). It keeps the n best values at each point. Among equal values, topk() keeps the first
// in the order of compareForTies, and bottomk() the last.
type ranking struct {
	n     int
	sign  float64   // -1 for bottomk(), so that larger values are always better
	heaps [][]place // by point; the worst place is the first
	floor []float64 // by point: the worst value if the heap is full
	seen  int       // the number of candidates
	bytes int64
}

type place struct {
	value float64 // times the sign
	of    *ranked
}

// ranked is a series that has a place at some points.
type ranked struct {
	Kept
	places int
	// A tie often recurs at every point, as with rates of 0, so the last comparison of labels is remembered.
	comparedWith int
	losesTie     bool
}

// placeBytes is the size of a place, and of the point that it becomes.
const placeBytes = int64(unsafe.Sizeof(place{})) + keptPointBytes

func newRanking(s *traceql.SecondStage, points int) *ranking {
	r := &ranking{n: s.N, sign: 1, heaps: make([][]place, points), floor: make([]float64, points)}
	if s.Func == traceql.BottomK {
		r.sign = -1
	}
	for p := range r.floor {
		r.floor[p] = math.Inf(-1)
	}
	return r
}

func (r *ranking) add(c *Candidate) {
	r.seen++
	var own *ranked
	for p, v := range c.Values {
		v *= r.sign
		if !(v >= r.floor[p]) {
			continue
		}
		if len(r.heaps[p]) == r.n {
			if r.n == 0 || v == r.floor[p] && !r.winsTie(c, r.heaps[p][0].of) {
				continue
			}
			r.pop(p)
		}
		if own == nil {
			own = &ranked{Labels: cloneLabels(c.Labels()), Exemplars: c.Exemplars(), Group: c.Group}
			r.bytes += own.Bytes()
		}
		r.push(p, place{v, own})
	}
}

func (r *ranking) winsTie(c *Candidate, other *ranked) bool {
	if other.comparedWith != r.seen {
		other.comparedWith = r.seen
		other.losesTie = r.prefers(c.Labels(), other.Labels)
	}
	return other.losesTie
}

func (r *ranking) prefers(a, b []traceql.Attribute) bool {
	return float64(compareForTies(a, b))*r.sign < 0
}

func (r *ranking) isWorse(a, b place) bool {
	if a.value != b.value {
		return a.value < b.value
	}
	return r.prefers(b.of.Labels, a.of.Labels)
}

func (r *ranking) push(point int, added place) {
	heap := append(r.heaps[point], added)
	for at := len(heap) - 1; at > 0 && r.isWorse(heap[at], heap[(at-1)/2]); at = (at - 1) / 2 {
		heap[at], heap[(at-1)/2] = heap[(at-1)/2], heap[at]
	}
	r.heaps[point] = heap
	if len(heap) == r.n {
		r.floor[point] = heap[0].value
	}
	added.of.places++
	r.bytes += placeBytes
}

// pop removes the worst place of a point. The caller sets the floor.
func (r *ranking) pop(point int) {
	heap := r.heaps[point]
	worst := heap[0].of
	r.bytes -= placeBytes
	worst.places--
	if worst.places == 0 {
		r.bytes -= worst.Bytes()
	}
	last := len(heap) - 1
	heap[0] = heap[last]
	heap[last] = place{}
	heap = heap[:last]
	for at, child := 0, 1; child < last; at, child = child, 2*child+1 {
		if child+1 < last && r.isWorse(heap[child+1], heap[child]) {
			child++
		}
		if !r.isWorse(heap[child], heap[at]) {
			break
		}
		heap[at], heap[child] = heap[child], heap[at]
	}
	r.heaps[point] = heap
}

// fitInto lowers n until the ranking takes at most some bytes. What remains is the exact ranking for that n.
func (r *ranking) fitInto(ctx context.Context, bytes int64) error {
	check := storage.NewCancelCheck(ctx)
	for r.bytes > bytes {
		longest := 0
		for _, heap := range r.heaps {
			longest = max(longest, len(heap))
		}
		r.n = longest * 3 / 4
		for p := range r.heaps {
			for len(r.heaps[p]) > r.n {
				if err := check.Step(1); err != nil {
					return err
				}
				r.pop(p)
			}
			if r.n > 0 && len(r.heaps[p]) == r.n {
				r.floor[p] = r.heaps[p][0].value
			}
		}
	}
	return nil
}

// finish passes on the series that have places. The ranking must not be used again.
func (r *ranking) finish(ctx context.Context, yield func(*Candidate) error) error {
	check := storage.NewCancelCheck(ctx)
	var all []*ranked
	for p, heap := range r.heaps {
		if err := check.Step(1 + len(heap)>>2); err != nil {
			return err
		}
		for _, one := range heap {
			if len(one.of.points) == 0 {
				all = append(all, one.of)
			}
			one.of.points = append(one.of.points, int32(p))
			one.of.values = append(one.of.values, one.value*r.sign)
		}
	}
	values := make([]float64, len(r.heaps))
	for _, one := range all {
		if err := check.Step(scan.CheckSteps(len(values))); err != nil {
			return err
		}
		series := one.Series(values)
		if err := yield(series.candidate()); err != nil {
			return err
		}
	}
	return nil
}
