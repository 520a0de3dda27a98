package timeseries

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Limits say how much a Collector keeps. A zero field means no limit.
type Limits struct {
	Series int                // on a page
	After  *traceql.SeriesKey // the end of the previous page
	Bytes  int64              // for each ranking, and for the page and those before it
	// ByPeak says that the points of a series do not add up, so it is as large as its highest one.
	ByPeak bool
}

// needed returns how many of the most important series a page needs.
func (l *Limits) needed() int {
	if l.After == nil {
		return l.Series
	}
	withMargin := int64(l.After.Nth) + 2*int64(l.Series) // the end of the previous page may have moved back
	return int(min(withMargin, math.MaxInt32))
}

// Collector applies stages such as topk() and `> 5` to the series of an expression, and keeps a page of the result.
// The page does not depend on the order of the series, unless memory is short.
type Collector struct {
	stages   []traceql.SecondStage
	rankings []*ranking // by stage; nil for a comparison
	limits   Limits
	result   selection
}

// NewCollector returns a Collector for series with a number of points.
func NewCollector(stages []traceql.SecondStage, points int, l Limits) *Collector {
	if l.Series <= 0 || l.Series > math.MaxInt32 {
		l.Series = math.MaxInt32
	}
	if l.Bytes == 0 {
		l.Bytes = math.MaxInt64
	}
	k := &Collector{stages: stages, rankings: make([]*ranking, len(stages)), limits: l, result: selection{n: l.needed(), byPeak: l.ByPeak}}
	for i := range stages {
		if stages[i].Func != traceql.KeepPoints {
			k.rankings[i] = newRanking(&stages[i], points)
			k.result.smallest = stages[i].Func == traceql.BottomK
		}
	}
	return k
}

// Add offers a series. Each may be offered only once.
func (k *Collector) Add(ctx context.Context, c *Candidate) error { return k.addFrom(ctx, 0, c) }

// addFrom applies the stages from one on, up to the next ranking.
func (k *Collector) addFrom(ctx context.Context, stage int, c *Candidate) error {
	for i := stage; i < len(k.stages); i++ {
		r := k.rankings[i]
		if r == nil {
			keepPoints(&k.stages[i], c.Values)
			continue
		}
		r.add(c)
		if r.bytes > k.limits.Bytes {
			return r.fitInto(ctx, k.limits.Bytes)
		}
		return nil
	}
	k.result.add(c)
	return k.result.fitInto(ctx, k.limits.Bytes)
}

// keepPoints removes the points for which a comparison does not hold.
func keepPoints(s *traceql.SecondStage, values []float64) {
	limit := datum.Float(&s.Value)
	if s.Value.Type == traceql.Duration {
		limit /= 1e9
	}
	for i, v := range values {
		if v != v || !datum.HoldsFloat(s.Op, v, limit) {
			values[i] = math.NaN()
		}
	}
}

// MemoryUsed estimates the size of what is kept.
func (k *Collector) MemoryUsed() int64 {
	n := k.result.bytes
	for _, r := range k.rankings {
		if r != nil {
			n += r.bytes
		}
	}
	return n
}

// Page is the result of a Collector.
type Page struct {
	Series []*Kept // sorted by their labels
	// All is the number of series in the result, and Before the number on earlier pages.
	All, Before int
	Next        *traceql.SeriesKey // nil if there is no further page
	// LacksMemory is true if Limits.Bytes has shortened the page or a ranking.
	LacksMemory bool
}

// Finish returns the page. The Collector must not be used again.
func (k *Collector) Finish(ctx context.Context) (page Page, err error) {
	for i, r := range k.rankings {
		if r == nil {
			continue
		}
		page.LacksMemory = page.LacksMemory || r.n < k.stages[i].N
		if err := r.finish(ctx, func(c *Candidate) error { return k.addFrom(ctx, i+1, c) }); err != nil {
			return page, err
		}
	}
	page.All = k.result.all
	page.Series = k.result.kept()
	if k.limits.After != nil || page.All > k.result.n {
		if err := k.cut(ctx, &page); err != nil {
			return page, err
		}
	}
	return page, ctxsort.Func(ctx, page.Series, func(a, b *Kept) int { return CompareLabels(a.Labels, b.Labels) })
}

// cut reduces a result to one page. The page may be short if the end of the previous one has moved far back.
func (k *Collector) cut(ctx context.Context, page *Page) error {
	list, err := k.result.inOrder(ctx)
	if err != nil {
		return err
	}
	if page.Before, err = firstAfter(ctx, list, k.limits.After); err != nil {
		return err
	}
	page.Series = slices.Clone(list[page.Before:][:min(k.limits.Series, len(list)-page.Before)])
	end := page.Before + len(page.Series)
	switch {
	case end == page.All:
	case len(page.Series) < k.limits.Series && k.result.n < k.limits.needed():
		page.LacksMemory = true
	default:
		page.Next = &traceql.SeriesKey{Nth: uint32(end), Hash: HashLabels(list[end-1].Labels)}
	}
	return nil
}

// firstAfter returns the index of the first series after a page key. The key's series may have
// disappeared, because topk() now picks others or a trace was deleted. The key's position is used then.
func firstAfter(ctx context.Context, series []*Kept, after *traceql.SeriesKey) (int, error) {
	if after == nil {
		return 0, nil
	}
	check := storage.NewCancelCheck(ctx)
	for i := range series {
		if err := check.Step(4); err != nil {
			return 0, err
		}
		if HashLabels(series[i].Labels) == after.Hash {
			return i + 1, nil
		}
	}
	return int(min(uint64(after.Nth), uint64(len(series)))), nil
}
