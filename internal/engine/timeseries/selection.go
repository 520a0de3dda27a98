package timeseries

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/querier/traceql"
)

// selection keeps the n most important series. A series is important if its values are large, or if it has many
// spans: a chart of latencies must keep both the slowest and the busiest operations. The order of importance takes
// series from these two orders in turn.
type selection struct {
	n        int
	smallest bool // small values are the important ones
	byPeak   bool // see Limits
	list     []selected
	bytes    int64
	all      int // the number of series, kept or not
	// floors has the n-th series of each of the orders, as of the last pruning. It is nil before the first.
	floors []selected
}

type selected struct {
	*Kept
	weight
	place int // ascends in the order of importance
}

// weight is what makes a series important.
type weight struct {
	size  float64 // the sum of the absolute values, or the most important of them
	spans float64
}

// orders put the more important series first.
var orders = [...]func(a, b weight) int{
	func(a, b weight) int { return cmp.Compare(b.size, a.size) },
	func(a, b weight) int { return cmp.Or(cmp.Compare(b.spans, a.spans), cmp.Compare(b.size, a.size)) },
}

// add offers a series. One whose values are all NaN does not count.
func (s *selection) add(c *Candidate) {
	w := weight{spans: c.Spans}
	points := 0
	for _, v := range c.Values {
		if v != v {
			continue
		}
		points++
		switch size := math.Abs(v); {
		case !s.byPeak || points == 1:
			w.size += size
		case s.smallest:
			w.size = min(w.size, size)
		default:
			w.size = max(w.size, size)
		}
	}
	switch {
	case len(c.Values) == 0: // it reports an error
		w.size = math.Inf(1)
	case points == 0:
		return
	case s.smallest:
		w.size = -w.size
	}
	s.all++
	if !s.mayKeep(w, c.Labels) {
		return
	}
	kept := &Kept{cloneLabels(c.Labels()), c.Exemplars(), c.Group, make([]int32, 0, points), make([]float64, 0, points)}
	for p, v := range c.Values {
		if v == v {
			kept.points = append(kept.points, int32(p))
			kept.values = append(kept.values, v)
		}
	}
	s.list = append(s.list, selected{Kept: kept, weight: w})
	s.bytes += kept.Bytes()
}

func (s *selection) mayKeep(w weight, labels func() []traceql.Attribute) bool {
	for i, floor := range s.floors {
		order := orders[i](w, floor.weight)
		if order < 0 || order == 0 && CompareLabels(labels(), floor.Labels) < 0 {
			return true
		}
	}
	return s.floors == nil && s.n > 0
}

// fitInto prunes the list if it is long, and lowers n until it takes at most some bytes.
func (s *selection) fitInto(ctx context.Context, bytes int64) error {
	if len(s.list)/3 < s.n && s.bytes <= bytes {
		return nil
	}
	if err := s.prune(ctx); err != nil {
		return err
	}
	for s.bytes > bytes-bytes/8 { // with less room, nearly every series would cause another pruning
		s.n = min(s.n, len(s.list)) * 3 / 4
		if err := s.prune(ctx); err != nil {
			return err
		}
	}
	return nil
}

// prune keeps the series that are among the first n in some order, and sets their places. Whatever is added later,
// the others cannot be among the n most important.
func (s *selection) prune(ctx context.Context) error {
	s.floors = nil
	for i := range s.list {
		s.list[i].place = math.MaxInt
	}
	for i, order := range orders {
		err := ctxsort.Func(ctx, s.list, func(a, b selected) int {
			if c := order(a.weight, b.weight); c != 0 {
				return c
			}
			return CompareLabels(a.Labels, b.Labels)
		})
		if err != nil {
			return err
		}
		for k := range min(s.n, len(s.list)) {
			s.list[k].place = min(s.list[k].place, k*len(orders)+i)
		}
		if s.n > 0 && len(s.list) >= s.n {
			s.floors = append(s.floors, s.list[s.n-1])
		}
	}
	s.list = slices.DeleteFunc(s.list, func(one selected) bool { return one.place == math.MaxInt })
	s.bytes = 0
	for _, one := range s.list {
		s.bytes += one.Bytes()
	}
	return nil
}

// inOrder returns at most n series, the most important first.
func (s *selection) inOrder(ctx context.Context) ([]*Kept, error) {
	if err := s.prune(ctx); err != nil {
		return nil, err
	}
	if err := ctxsort.Func(ctx, s.list, func(a, b selected) int { return cmp.Compare(a.place, b.place) }); err != nil {
		return nil, err
	}
	s.list = s.list[:min(s.n, len(s.list))]
	return s.kept(), nil
}

// kept returns the series in the order of the list.
func (s *selection) kept() []*Kept {
	out := make([]*Kept, len(s.list))
	for i := range out {
		out[i] = s.list[i].Kept
	}
	return out
}
