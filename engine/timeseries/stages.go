package timeseries

import (
	"cmp"
	"container/heap"
	"context"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// applyStages applies stages such as topk() and `> 5`. It modifies the series.
func applyStages(ctx context.Context, stages []traceql.SecondStage, series []Series) ([]Series, error) {
	for _, s := range stages {
		change := keepBest
		if s.Func == traceql.KeepPoints {
			change = keepPoints
		}
		err := change(ctx, &s, series)
		if err == nil {
			series, err = DropEmpty(ctx, series)
		}
		if err != nil {
			return nil, err
		}
	}
	return series, ctx.Err()
}

// keepPoints removes the points for which a comparison does not hold.
func keepPoints(ctx context.Context, s *traceql.SecondStage, series []Series) error {
	limit := datum.Float(&s.Value)
	if s.Value.Type == traceql.Duration {
		limit /= 1e9
	}
	check := storage.NewCancelCheck(ctx)
	for _, l := range series {
		if err := check.Step(1 + len(l.Values)>>6); err != nil {
			return err
		}
		for i, v := range l.Values {
			if v != v || !datum.HoldsFloat(s.Op, v, limit) {
				l.Values[i] = math.NaN()
			}
		}
	}
	return nil
}

// keepBest keeps the N largest values at each point, or the N smallest for BottomK. Among equal values,
// TopK keeps the first in the order of sortForTies, and BottomK the last.
func keepBest(ctx context.Context, s *traceql.SecondStage, series []Series) error {
	if len(series) <= s.N {
		return nil
	}
	if err := sortForTies(ctx, series); err != nil {
		return err
	}
	check := storage.NewCancelCheck(ctx)
	kept := &bestSeries{series: series, largest: s.Func == traceql.TopK}
	for kept.point = range series[0].Values {
		if err := check.Step(1 + len(series)>>2); err != nil {
			return err
		}
		kept.list = kept.list[:0]
		for i, l := range series {
			switch v := l.Values[kept.point]; {
			case v != v:
			case len(kept.list) < s.N:
				heap.Push(kept, i)
			case kept.better(i, kept.list[0]):
				series[kept.list[0]].Values[kept.point] = math.NaN()
				kept.list[0] = i
				heap.Fix(kept, 0)
			default:
				l.Values[kept.point] = math.NaN()
			}
		}
	}
	return nil
}

// bestSeries is a heap of series indexes, with the worst series at the root.
type bestSeries struct {
	series  []Series
	point   int
	largest bool
	list    []int
}

// better reports whether series a is kept in preference to b.
func (h *bestSeries) better(a, b int) bool {
	if h.largest {
		a, b = b, a
	}
	return cmp.Or(cmp.Compare(h.series[a].Values[h.point], h.series[b].Values[h.point]), cmp.Compare(b, a)) < 0
}

func (h *bestSeries) Len() int           { return len(h.list) }
func (h *bestSeries) Less(i, j int) bool { return h.better(h.list[j], h.list[i]) }
func (h *bestSeries) Swap(i, j int)      { h.list[i], h.list[j] = h.list[j], h.list[i] }
func (h *bestSeries) Push(x any)         { h.list = append(h.list, x.(int)) }

// Pop is never called, because a better series replaces the root.
func (h *bestSeries) Pop() any {
	last := h.list[len(h.list)-1]
	h.list = h.list[:len(h.list)-1]
	return last
}

// tieLabel is a label in the form in which Tempo compares it to break ties. Tempo compares labels as they
// appear in answers, where durations, statuses and kinds are strings.
type tieLabel struct {
	text, name string
	kind       int    // 0 to 4: none, integer, float, string, boolean
	bits       uint64 // the value, unless it is a string
}

func tieLabelOf(l *traceql.Attribute) tieLabel {
	out := tieLabel{name: l.Name, kind: 3}
	switch v := &l.Value; v.Type {
	case traceql.Int:
		out.kind, out.bits = 1, uint64(v.N)
	case traceql.Float:
		out.kind, out.bits = 2, math.Float64bits(v.F)
	case traceql.Bool:
		out.kind, out.bits = 4, uint64(v.N)
	case traceql.Array:
		out.kind = 0
	case traceql.String:
		out.text = v.S
	case traceql.Duration:
		out.text = time.Duration(v.N).String()
	default:
		out.text = v.String()
	}
	return out
}

// compareForTies orders by string and name, ascending, and then by type and number, descending.
func compareForTies(a, b tieLabel) int {
	return cmp.Or(cmp.Compare(a.text, b.text), cmp.Compare(a.name, b.name), cmp.Compare(b.kind, a.kind), cmp.Compare(b.bits, a.bits))
}

// sortForTies sorts series in the order in which topk() prefers them when their values are equal.
func sortForTies(ctx context.Context, series []Series) error {
	type keyed struct {
		Series
		key []tieLabel
	}
	list := make([]keyed, len(series))
	for i, l := range series {
		list[i].Series = l
		for k := range l.Labels {
			if l.Labels[k].Name != traceql.LabelName {
				list[i].key = append(list[i].key, tieLabelOf(&l.Labels[k]))
			}
		}
	}
	err := ctxsort.Func(ctx, list, func(a, b keyed) int {
		return cmp.Or(slices.CompareFunc(a.key, b.key, compareForTies), CompareLabels(a.Labels, b.Labels))
	})
	for i := range list {
		series[i] = list[i].Series
	}
	return err
}
