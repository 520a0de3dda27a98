package metrics

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// A source here is any fixed set of spans or whole traces, usually a block. Its contribution to a query
// depends only on those spans and on the query. A Partial stores that contribution by points of absolute
// time, so that a later query over a different range can take the points that it needs.

// ErrPartialTooLarge means that a partial aggregate exceeds the memory that ForSource allowed. The
// Aggregator then holds incomplete counts.
var ErrPartialTooLarge = errors.New("a partial aggregate is too large to cache")

// IsCompare reports whether the query is a compare(), which has no partial aggregates.
func (m *Aggregator) IsCompare() bool { return m.query.compares }

// PartialKey identifies the query for caching. Queries with the same key and the same PartialStep can
// share a Partial.
func (m *Aggregator) PartialKey() string {
	var b strings.Builder
	for _, p := range m.query.pipelines {
		first := *p.MetricsPipeline
		first.Second = nil // these stages run after all sources are merged
		b.WriteString(first.String())
		if p.weighted {
			b.WriteString(" with (extrapolate=true)")
		}
		b.WriteByte('\n')
	}
	if m.query.maxExemplars > 0 {
		b.WriteString("with exemplars")
	}
	return b.String()
}

// ForSource returns an empty Aggregator for one source, whose spans start within b. If the counts would
// exceed maxBytes, its methods return ErrPartialTooLarge. Dropping groups would be wrong, because other
// sources may add to them.
func (m *Aggregator) ForSource(b *storage.Bounds, maxBytes int64) *Aggregator {
	all := m.query
	steps, within := all.steps, all.within()
	first, _ := steps.Of(max(b.MinStart, within.Start))
	last, _ := steps.Of(min(b.MaxStart, within.End-1))
	// If the source extends past the end of the range, a refreshed query will need more of it. Some extra
	// points are counted now, so that not every refresh counts the whole source again.
	extra := 0
	if b.MaxStart >= within.End {
		extra = int(min((b.MaxStart-within.End)/steps.Step+1, uint64(steps.Points/8)))
	}
	out := m.forPoints(traceql.Steps{First: steps.First + uint64(first)*steps.Step, Step: steps.Step, Points: last - first + 1 + extra}, maxBytes)
	out.query.needed = last - first + 1
	if first == last && b.MinStart >= within.Start && b.MaxStart < within.End {
		out.query.inOnePoint = b.MinStart
	}
	return out
}

// forPoints returns an empty Aggregator for some points of one source.
func (m *Aggregator) forPoints(steps traceql.Steps, maxBytes int64) *Aggregator {
	all := m.query
	q := &metricsQuery{
		expr: all.expr, reads: all.reads, maxExemplars: all.maxExemplars, maxSeries: all.maxSeries, steps: steps,
		maxBytes: min(maxBytes, all.maxBytes), request: all.request, options: all.options, forSource: true,
		groups: allGroups, // so that all passes share a Partial
	}
	q.noPushdown.Store(true) // a pushdown request would cover all points
	for _, p := range all.pipelines {
		q.pipelines = append(q.pipelines, &metricsPipeline{MetricsPipeline: p.MetricsPipeline, query: q, weighted: p.weighted, program: p.program.WithRange(q.within())})
	}
	return (&Aggregator{query: q}).Fork()
}

// PartialStep returns the step of an Aggregator from ForSource. It returns 0 if all spans of the source
// fall into one point, because the step then does not matter.
func (m *Aggregator) PartialStep() uint64 {
	if m.query.inOnePoint != 0 {
		return 0
	}
	return m.query.steps.Step
}

// Partial is the partial aggregate of one source. It is immutable, except that it caches exemplar spans
// once they have been read. It is safe for concurrent use.
type Partial struct {
	steps      traceql.Steps
	inOnePoint uint64 // as in metricsQuery
	counters   []*partialCounter
	bytes      int64
}

// partialCounter holds the counts of one pipeline in a Partial.
type partialCounter struct {
	counts
	exemplars *partialExemplars
}

// ReadExemplars reads all exemplars of m, so that m no longer needs its batches. It drops those that
// cannot be read, and reports whether all could be read.
func (m *Aggregator) ReadExemplars(ctx context.Context) (all bool, err error) {
	all = true
	for _, c := range m.counts {
		x := c.(*seriesCounter).exemplars
		if x == nil {
			continue
		}
		found := slices.DeleteFunc(slices.Clone(x.bySlot), func(e *exemplars.Span) bool { return e == nil })
		if err := exemplars.Read(ctx, found); err != nil {
			return false, err
		}
		for slot, e := range x.bySlot {
			if e != nil && e.Batch != nil {
				x.bySlot[slot], x.minRank[slot], all = nil, exemplars.NoHash, false
				x.count--
			}
		}
	}
	return all, nil
}

// Partial returns the counts of m, which must come from ForSource and must not be used again. numberOf
// returns the index of a batch in its source. It may be nil after ReadExemplars.
func (m *Aggregator) Partial(numberOf func(storage.Batch) int) *Partial {
	out := &Partial{steps: m.query.steps, inOnePoint: m.query.inOnePoint}
	for i := range m.counts {
		t := m.counts[i].(*seriesCounter)
		c := &partialCounter{counts: t.counts}
		c.trim()
		if t.exemplars != nil {
			c.exemplars = newPartialExemplars(t.exemplars, numberOf)
			out.bytes += c.exemplars.bytes()
			t.dropExemplars()
		}
		out.bytes += t.MemoryUsed() + partialCounterBytes
		out.counters = append(out.counters, c)
	}
	return out
}

// partialCounterBytes is the size of a partialCounter without groups and series.
const partialCounterBytes = 500

// Bytes estimates the size of the Partial, which grows as exemplars are read.
func (c *Partial) Bytes() int64 {
	n := c.bytes
	for _, t := range c.counters {
		if t.exemplars != nil {
			n += t.exemplars.read.Load()
		}
	}
	return n
}

// Covers reports whether the Partial has all points that m needs. m must come from ForSource for the same
// source, and have the same key and step.
func (c *Partial) Covers(m *Aggregator) bool {
	if c.inOnePoint != 0 || m.query.inOnePoint != 0 {
		return c.inOnePoint == m.query.inOnePoint
	}
	a, b := c.steps, m.query.steps // the point of an instant query is not aligned
	return a.First <= b.First && (b.First-a.First)%a.Step == 0 && a.First+uint64(a.Points)*a.Step >= b.First+uint64(m.query.needed)*b.Step
}

// AddPartial adds the partial aggregate of a source. batch is the inverse of the numberOf that was passed
// to Partial, and is called only for exemplars.
func (m *Aggregator) AddPartial(ctx context.Context, c *Partial, batch func(n int) storage.Batch) error {
	own := sourcePoints(c.steps, c.inOnePoint, m.query.steps)
	open := exemplarBatches(batch)
	for i, o := range c.counters {
		t := m.counts[i].(*seriesCounter)
		grown := t.meter(ctx)
		add := merging{seriesCounter: t, from: &o.counts, within: own, isPart: own.to-own.from < c.steps.Points}
		add.mergeExemplars = func(to, from int32) { t.exemplars.mergePartial(int(to), o.exemplars, int(from), own, open) }
		err := add.run(ctx, func() error {
			if err := t.enforceLimit(ctx); err != nil {
				return err
			}
			return grown.charge()
		})
		grown.release()
		if err != nil {
			return err
		}
	}
	return nil
}

// exemplarBatches memoizes batch, so that exemplars of the same batch share a pointer.
func exemplarBatches(batch func(n int) storage.Batch) func(int32) *exemplars.Batch {
	opened := map[int32]*exemplars.Batch{}
	return func(n int32) *exemplars.Batch {
		if opened[n] == nil {
			opened[n] = &exemplars.Batch{Batch: batch(int(n))}
		}
		return opened[n]
	}
}

// sourcePoints returns which points of a source a query needs, and where they go in the query.
func sourcePoints(own traceql.Steps, inOnePoint uint64, q traceql.Steps) pointRange {
	if inOnePoint != 0 {
		at, _ := q.Of(inOnePoint)
		return pointRange{from: 0, to: 1, at: at}
	}
	at := int((int64(own.First) - int64(q.First)) / int64(q.Step))
	from := max(0, -at)
	return pointRange{from: from, to: min(own.Points, q.Points-at), at: at + from}
}
