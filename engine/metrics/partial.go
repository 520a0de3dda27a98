package metrics

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// What some spans or whole traces, a source, contribute to a query depends on them and the query
// alone. SourceCounts are that by points of absolute time, so that a later query over another time
// can take the points that it needs.

// ErrPartialTooLarge says that what a source contributes takes more memory than OfSource allows. A
// part of it was counted then.
var ErrPartialTooLarge = errors.New("what a source contributes to a query takes too much memory to be kept")

// IsCompare reports whether the query is a compare(), which has no partial aggregates.
func (m *Aggregator) IsCompare() bool { return m.query.compares }

// relatesSpans reports whether a span counts by which others were selected, as with >> or count(). Filters
// select spans of the time of the query alone, so each point then depends on where that begins and ends.
func (q *metricsQuery) relatesSpans() bool {
	return slices.ContainsFunc(q.pipelines, func(p *metricsPipeline) bool { return p.program.RelatesSpans() })
}

// PartialKey names what sources contribute, but for the length of a step: queries with the same key
// can use the same SourceCounts.
func (m *Aggregator) PartialKey() string {
	var b strings.Builder
	for _, p := range m.query.pipelines {
		first := *p.MetricsPipeline
		first.Second = nil // works on what all sources have together
		b.WriteString(first.String())
		b.WriteByte('\n')
	}
	if m.query.maxExemplars > 0 {
		b.WriteString("with exemplars")
	}
	return b.String()
}

// ForSource returns a Metrics for the spans of one source, which start within its bounds, with
// nothing counted. Where it would take more than maxBytes, its methods return ErrSourceCounts: to
// drop groups would be wrong, as others may have more of them.
func (m *Aggregator) ForSource(b *storage.Bounds, maxBytes int64) *Aggregator {
	all := m.query
	steps, within := all.steps, all.within()
	seen := storage.TimeRange{Start: max(b.MinStart, within.Start), End: min(b.MaxStart, within.End-1) + 1}
	first, _ := steps.Of(seen.Start)
	last, _ := steps.Of(seen.End - 1)
	// A query that is asked again later needs more of a source that goes on behind its end: some of
	// that is counted already, or each time the whole source was counted anew.
	behind, related := 0, storage.TimeRange{}
	if all.relatesSpans() {
		related = seen
	} else if b.MaxStart >= within.End {
		behind = int(min((b.MaxStart-within.End)/steps.Step+1, uint64(steps.Points/8)))
	}
	out := m.ofPoints(traceql.Steps{First: steps.First + uint64(first)*steps.Step, Step: steps.Step, Points: last - first + 1 + behind}, maxBytes)
	out.query.needed, out.query.related = last-first+1, related
	if first == last && b.MinStart >= within.Start && b.MaxStart < within.End {
		out.query.inOnePoint = b.MinStart
	}
	return out
}

// ofPoints returns a Metrics for what a source has at some points.
func (m *Aggregator) ofPoints(steps traceql.Steps, maxBytes int64) *Aggregator {
	all := m.query
	q := &metricsQuery{
		expr: all.expr, reads: all.reads, maxExemplars: all.maxExemplars, maxSeries: all.maxSeries, steps: steps,
		maxBytes: min(maxBytes, all.maxBytes), request: all.request, options: all.options, ofSource: true,
	}
	q.noPushdown.Store(true) // the request has all points
	for _, p := range all.pipelines {
		q.pipelines = append(q.pipelines, &metricsPipeline{MetricsPipeline: p.MetricsPipeline, query: q, program: p.program.WithRange(q.within())})
	}
	return (&Aggregator{query: q}).Fork()
}

// PartialStep is the step of what OfSource returns; 0 if all spans of the source are at one point, so
// that no step matters.
func (m *Aggregator) PartialStep() uint64 {
	if m.query.inOnePoint != 0 {
		return 0
	}
	return m.query.steps.Step
}

// Partial are what a source contributes to a query. They never change, but that they remember
// which spans its exemplars are once that was read. They are safe for concurrent use.
type Partial struct {
	steps      traceql.Steps
	inOnePoint uint64            // see metricsQuery
	related    storage.TimeRange // the same
	counters   []*sourceCounter
	bytes      int64
}

// sourceCounter is what was counted for one pipeline.
type sourceCounter struct {
	*seriesCounter // without a query
	exemplars      *sourceExemplars
}

// ReadExemplars reads those that m has, so that it needs the batches no more. Those that cannot be read are left
// out; it reports whether there are none.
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

// Partial returns what m, which comes from OfSource, has counted. numberOf returns the number of a
// batch within its source, and is not needed after ReadExemplars. m is not used again.
func (m *Aggregator) Partial(numberOf func(storage.Batch) int) *Partial {
	out := &Partial{steps: m.query.steps, inOnePoint: m.query.inOnePoint, related: m.query.related}
	for i := range m.counts {
		t := m.counts[i].(*seriesCounter)
		c := &sourceCounter{seriesCounter: &seriesCounter{points: t.points, groups: t.groups, series: exact(t.series), spans: exact(t.spans), best: exact(t.best), sums: exact(t.sums)}}
		out.bytes += t.bytes + sourceCounterBytes
		if t.exemplars != nil {
			c.exemplars = newSourceExemplars(t.exemplars, numberOf)
			out.bytes += c.exemplars.bytes() - 16*int64(len(t.exemplars.bySlot)) // which are not kept
		}
		out.counters = append(out.counters, c)
	}
	return out
}

// sourceCounterBytes is what a counter takes without groups and series.
const sourceCounterBytes = 500

// exact returns a list without room for more.
func exact[T any](list []T) []T { return append(make([]T, 0, len(list)), list...) }

// Bytes is about what they take, which grows as exemplars are read.
func (c *Partial) Bytes() int64 {
	n := c.bytes
	for _, t := range c.counters {
		if t.exemplars != nil {
			n += t.exemplars.read.Load()
		}
	}
	return n
}

// Covers reports whether they have all points that m needs, which is of OfSource for the same source
// and has the same key and step.
func (c *Partial) Covers(m *Aggregator) bool {
	if c.related != m.query.related {
		return false
	}
	if c.inOnePoint != 0 || m.query.inOnePoint != 0 {
		return c.inOnePoint == m.query.inOnePoint
	}
	a, b := c.steps, m.query.steps // those of an instant query begin anywhere
	return a.First <= b.First && (b.First-a.First)%a.Step == 0 && a.First+uint64(a.Points)*a.Step >= b.First+uint64(m.query.needed)*b.Step
}

// AddPartial adds what a source contributes. batch returns a batch of those that SourceCounts
// was called with; it is called for exemplars alone.
func (m *Aggregator) AddPartial(ctx context.Context, c *Partial, batch func(n int) storage.Batch) error {
	own, open := c.cells(m.query.steps), exemplarBatches(batch)
	for i, o := range c.counters {
		t := m.counts[i].(*seriesCounter)
		grown := t.meter(ctx)
		err := t.mergeCells(ctx, o.seriesCounter, own, func(to, from int) error {
			if t.exemplars != nil {
				t.exemplars.mergeSource(to, o.exemplars, from, own, open)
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

// exemplarBatches returns the same for the same number.
func exemplarBatches(batch func(n int) storage.Batch) func(int32) *exemplars.Batch {
	opened := map[int32]*exemplars.Batch{}
	return func(n int32) *exemplars.Batch {
		if opened[n] == nil {
			opened[n] = &exemplars.Batch{Batch: batch(int(n))}
		}
		return opened[n]
	}
}

func (c *Partial) cells(q traceql.Steps) cells { return sourceCells(c.steps, c.inOnePoint, q) }

// sourceCells returns which points of a source a query needs, and where it has them.
func sourceCells(own traceql.Steps, inOnePoint uint64, q traceql.Steps) cells {
	if inOnePoint != 0 {
		at, _ := q.Of(inOnePoint)
		return cells{from: 0, to: 1, at: at}
	}
	at := int((int64(own.First) - int64(q.First)) / int64(q.Step))
	from := max(0, -at)
	return cells{from: from, to: min(own.Points, q.Points-at), at: at + from}
}
