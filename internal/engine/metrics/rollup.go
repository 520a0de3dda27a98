package metrics

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// nanosPerMinute is the step of a rollup.
const nanosPerMinute = 60e9

// minDividingRange is the shortest range that rollups answer although it divides minutes. In a shorter one, most
// sources would be scanned after their rollups had been read in vain.
const minDividingRange = 15 * nanosPerMinute

// fitsRollups reports whether the rollups of a block can answer the query, apart from
// exemplars. The result is then the same as from the spans. An instant query divides at most two minutes, so only
// the sources with spans in those must be scanned.
func (q *metricsQuery) fitsRollups() bool {
	isLongInstant := q.request.Instant && q.steps.Step >= minDividingRange
	return (q.inWholeMinutes() || isLongInstant) && q.hasRollupFields()
}

func (q *metricsQuery) inWholeMinutes() bool {
	return q.steps.First%nanosPerMinute == 0 && q.steps.Step%nanosPerMinute == 0
}

// hasRollupFields reports whether rollups have all that the query reads of a span, apart from its exact time.
func (q *metricsQuery) hasRollupFields() bool {
	return !slices.ContainsFunc(q.pipelines, func(p *metricsPipeline) bool { return !p.fitsRollups() })
}

func (p *metricsPipeline) fitsRollups() bool {
	switch p.Func {
	case traceql.Rate, traceql.CountOverTime:
	case traceql.QuantileOverTime, traceql.HistogramOverTime:
		if p.Attr == nil || p.Attr.Parent || p.Attr.Intrinsic != traceql.SpanDuration {
			return false
		}
	default:
		return false
	}
	_, known := p.rollupFields()
	return known && p.program.PerSpan()
}

// rollupFields returns the fields of a rollup that the pipeline uses. ok is false if it uses others too.
func (p *metricsPipeline) rollupFields() (by rollups.Fields, ok bool) {
	ok = true
	add := func(f *traceql.Field) { by, ok = by|inRollups(f), ok && inRollups(f) != 0 }
	for _, f := range p.By {
		add(f)
	}
	p.program.EachField(add)
	return by, ok
}

// inRollups returns the fields of rollups.Key that give the value of f, or 0.
func inRollups(f *traceql.Field) rollups.Fields {
	switch {
	case f.Parent:
		return 0
	case f.Intrinsic == traceql.NotIntrinsic && f.Scope == traceql.ScopeResource && f.Name == "service.name":
		return rollups.ByService
	}
	return rollupIntrinsics[f.Intrinsic]
}

var rollupIntrinsics = map[traceql.Intrinsic]rollups.Fields{
	traceql.SpanName: rollups.ByName, traceql.SpanOperation: rollups.ByOperation, traceql.SpanKind: rollups.ByKind, traceql.SpanStatus: rollups.ByStatus,
	traceql.SpanEnvironment: rollups.ByEnvironment, traceql.SpanClass: rollups.ByFacts | rollups.ByKind | rollups.ByNoParent,
	traceql.SpanOutcome: rollups.ByFacts, traceql.SpanCode: rollups.ByFacts,
}

// RollupView returns the view of the rollup that ObserveRollup needs.
func (m *Aggregator) RollupView() rollups.View {
	v := rollups.View{By: rollups.ByService | rollups.ByState, Step: 1}
	if m.query.hourly() {
		v.Step = 60
	}
	for _, p := range m.query.pipelines {
		by, _ := p.rollupFields()
		v.By |= by
		v.Durations, v.Percentiles, v.Weighted = v.Durations || p.inBuckets(), v.Percentiles || p.Func == traceql.QuantileOverTime, v.Weighted || p.weighted
	}
	v.Environment, v.OneEnvironment = m.query.environment()
	v.ExactFacts = v.By&rollups.ByFacts != 0
	return v
}

// environment returns the only environment whose spans the query counts, if there is one. A rollup that has folded
// other environments can then still answer.
func (q *metricsQuery) environment() (name string, ok bool) {
	for i, p := range q.pipelines {
		own, has := p.Pipeline.Environment()
		if !has || i > 0 && own != name {
			return "", false
		}
		name, ok = own, true
	}
	return name, ok
}

// hourly reports whether the steps are whole hours.
func (q *metricsQuery) hourly() bool {
	return q.steps.First%uint64(time.Hour) == 0 && q.steps.Step%uint64(time.Hour) == 0
}

// ObserveRollup counts a source from its rollup instead of its spans. If ok is false, it has counted
// nothing, and the spans must be scanned.
func (m *Aggregator) ObserveRollup(ctx context.Context, stored rollups.Stored) (ok bool, err error) {
	if stored.Folded {
		return false, nil
	}
	if len(stored.Hidden) > 0 {
		stored.Series, err = m.selectedOf(ctx, stored.Series)
		if err == nil {
			stored.Hidden, err = m.selectedOf(ctx, stored.Hidden)
		}
		if err != nil {
			return false, err
		}
		stored.Series = stored.In(m.RollupView())
	}
	b := m.rollupRows(stored.Series)
	if slices.ContainsFunc(b.list, func(r rollupRow) bool { return r.divided || r.State&rollups.Unusual != 0 }) {
		return false, nil
	}
	_, err = m.observeRollup(ctx, b)
	return true, err
}

// selectedOf returns the entries that the query's filters select, and the unusual ones, for which they cannot tell.
// Adding up all series of a large fleet would cost far more than this.
func (m *Aggregator) selectedOf(ctx context.Context, series rollups.Packed) (out rollups.Packed, err error) {
	selectsAll := func(p *metricsPipeline) bool { return len(p.program.Columns()) == 0 }
	if len(series) == 0 || slices.ContainsFunc(m.query.pipelines, selectsAll) {
		return series, nil
	}
	b := &rollupBatch{within: m.query.within()}
	for e := range series.Entries {
		b.list = append(b.list, rollupRow{Key: e.Key(), entry: e})
	}
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return nil, err
	}
	defer r.End()
	selected := r.Bitmap()
	err = m.eachSelection(r, nil, nil, func(_ counter, rows storage.Bitmap) error {
		scan.Union(selected, rows)
		return nil
	})
	for i := range b.list {
		if selected.Has(i) || b.list[i].State&rollups.Unusual != 0 {
			out = out.With(b.list[i].entry)
		}
	}
	return out, err
}

// CountsRemoved reports whether ObserveRemoved can answer the query. Its steps need not be whole minutes.
func (m *Aggregator) CountsRemoved() bool { return m.query.hasRollupFields() }

// ObserveRemoved counts the rollup of spans that no longer exist. exact is false if it lacks the true status,
// service name, environment or facts of some, or if a step ends within a minute whose spans the query counts.
func (m *Aggregator) ObserveRemoved(ctx context.Context, series rollups.Packed) (exact bool, err error) {
	b, v := m.rollupRows(series), m.RollupView()
	byStatus := v.By&rollups.ByStatus != 0
	inexact := slices.ContainsFunc(b.list, func(r rollupRow) bool {
		mayBeWanted := r.Environment == derived.UnknownEnvironment || r.Environment == derived.OtherEnvironments && !v.OneEnvironment
		if mayBeWanted && v.By&rollups.ByEnvironment != 0 || v.ExactFacts && r.Facts.Has(derived.InexactFacts) {
			return true
		}
		return r.State&rollups.Unusual != 0 && (byStatus || r.Service == trace.UnknownService && r.State&rollups.NoServiceName == 0)
	})
	divided, err := m.observeRollup(ctx, b)
	return !inexact && !divided, err
}

// rollupRows returns the entries that have spans in the query's range.
func (m *Aggregator) rollupRows(series rollups.Packed) *rollupBatch {
	entries := 0
	for range series.Entries {
		entries++
	}
	b := &rollupBatch{list: make([]rollupRow, 0, entries), within: m.query.within()}
	wholeMinutes := m.query.inWholeMinutes()
	for e := range series.Entries {
		k := e.Key()
		row, counted := rollupRow{Key: k, entry: e}, false
		for p := range e.Briefs {
			if starts := m.query.startsOf(p.Minute, k.State); p.Calls > 0 && starts.overlaps(b.within) {
				counted = true
				row.divided = row.divided || m.query.divides(starts)
			}
			if row.divided || counted && wholeMinutes {
				break
			}
		}
		if counted {
			b.list = append(b.list, row)
		}
	}
	return b
}

// observeRollup counts the rows that the query selects, and reports whether it had to divide a minute of one.
func (m *Aggregator) observeRollup(ctx context.Context, b *rollupBatch) (divided bool, err error) {
	if len(b.list) == 0 {
		return false, nil
	}
	r, err := scan.Begin(ctx, b)
	if err != nil {
		return false, err
	}
	defer r.End()
	err = m.eachSelection(r, nil, nil, func(c counter, rows storage.Bitmap) error {
		for row := range rows.Each {
			divided = divided || b.list[row].divided
		}
		return c.(*seriesCounter).countRollup(r, rows, b.list)
	})
	return divided, err
}

// countRollup counts the spans of the selected rollup rows.
func (t *seriesCounter) countRollup(r *scan.Scan, rows storage.Bitmap, list []rollupRow) error {
	var reader rollups.Reader
	if t.chunk == nil {
		t.chunk = new(chunk)
	}
	c := t.chunk
	groups, err := t.group(r, rows)
	if err != nil {
		return err
	}
	sums := t.newCallSums()
	for from := scan.NextRow(rows, 0); from >= 0; {
		var n int
		n, from = fill(&c.rows, t.rowsAtOnce(t.points), rows, from)
		groups(c.rows[:n])
		for i, row := range c.rows[:n] {
			if err := r.Check.Step(64); err != nil {
				return err
			}
			if c.series[i] != notCounted && !sums.add(c.series[i], &list[row]) {
				t.addRollup(c.series[i], &list[row], &reader)
			}
		}
		sums.flush()
		if err := t.enforceLimit(r.Ctx); err != nil {
			return err
		}
	}
	return nil
}

// addRollup adds one rollup row to a group. Without buckets, the group index is also the series index.
func (t *seriesCounter) addRollup(group int32, row *rollupRow, r *rollups.Reader) {
	w, extra := 1.0, row.entry.IsExtra()
	if extra && !t.weighted {
		return
	} else if t.weighted && !extra {
		w = row.entry.Weight()
	}
	add := func(row int32, point int, spans float64) {
		if spans == 0 {
			return
		}
		cell := t.cellOf(row, int32(point))
		if extra {
			t.weights[cell].Add(weight.SumOf(spans))
		} else if t.spans[cell] += uint64(spans); t.weighted {
			t.weights[cell].Add(weight.SumOf(w).Times(uint64(spans)))
		}
	}
	steps := stepCursor{query: t.query}
	for p := range row.entry.Briefs {
		for _, part := range steps.partsOf(t.query.startsOf(p.Minute, row.State)) {
			if !t.inBuckets() {
				add(group, part.point, part.of(p.Calls, row, p.Minute, 0))
				continue
			}
			for _, c := range r.Buckets(p) {
				spans := part.of(c.Count, row, p.Minute, c.Bucket)
				switch bin := binsOfBuckets[c.Bucket]; {
				case spans == 0:
				case t.hasBins:
					cell := t.cellOf(group, int32(part.point))
					t.bytes += t.bins[cell].Add(bin, spans*w)
				default:
					add(t.inBucket(group, bin.Bucket()), part.point, spans)
				}
			}
		}
	}
}

// binsOfBuckets says where each bucket of a rollup is counted.
var binsOfBuckets = func() []quantiles.Bin {
	out := make([]quantiles.Bin, rollups.Buckets())
	for b := range out {
		_, longest := rollups.Bucket(b).Range()
		out[b] = quantiles.BinOf(float64(longest))
	}
	return out
}()

// Needs describes the query to the planner.
func (m *Aggregator) Needs() plan.Needs {
	n := plan.Needs{SomeSpans: m.WantsExemplars(), Pushdown: true, RootsOnly: m.TrustingRoots() != nil}
	if m.query.fitsRollups() {
		n.Rollups = plan.Operations
		if v := m.RollupView(); v.UsesAttributes() {
			n.Rollups |= plan.Derived
		}
	}
	return n
}

// WantsExemplars reports whether m collects exemplars.
func (m *Aggregator) WantsExemplars() bool { return m.query.maxExemplars > 0 && !m.lostExemplars() }

// LacksExemplars reports whether some group has spans but no exemplar at any point.
func (m *Aggregator) LacksExemplars() bool {
	for range m.PeaksWithoutExemplars {
		return true
	}
	return false
}

// PeaksWithoutExemplars yields for each such group the starts of the point at which it has the most spans.
func (m *Aggregator) PeaksWithoutExemplars(yield func(storage.TimeRange) bool) {
	for t := range m.seriesCounters {
		if t.exemplars != nil && !t.peaksWithoutExemplars(yield) {
			return
		}
	}
}

func (t *seriesCounter) peaksWithoutExemplars(yield func(storage.TimeRange) bool) (more bool) {
	groupOf := func(n int, isSeries bool) int {
		if isSeries {
			return int(t.series[n].group)
		}
		return n
	}
	shown := storage.NewBitmap(t.keys.Len())
	for slot, e := range t.exemplars.bySlot {
		if e != nil {
			shown.Set(groupOf(slot/t.exemplars.slots, t.inBuckets()))
		}
	}
	spans := func(c cellindex.Cell) float64 {
		if t.hasBins {
			return t.bins[c.Number].Count()
		}
		return t.count(c.Number)
	}
	var cells []cellindex.Cell
	for row := range t.rows() {
		group := groupOf(row, t.Func == traceql.HistogramOverTime)
		if shown.Has(group) {
			continue
		}
		if cells = t.cellsOf(int32(row), cells); len(cells) == 0 {
			continue
		}
		shown.Set(group)
		peak := slices.MaxFunc(cells, func(a, b cellindex.Cell) int { return cmp.Compare(spans(a), spans(b)) })
		steps := t.query.steps
		end := steps.First + uint64(peak.Column)*steps.Step + 1
		if !yield(storage.TimeRange{Start: end - min(steps.Step, end), End: end}) {
			return false
		}
	}
	return true
}

// NearlyFull reports whether more exemplars might make an Aggregator from ForSource fail with ErrPartialTooLarge.
// The source would then be counted again, and in every refresh.
func (m *Aggregator) NearlyFull() bool {
	return m.query.forSource && slices.ContainsFunc(m.counts, func(c counter) bool {
		t := c.(*seriesCounter)
		return t.MemoryUsed() > m.query.maxBytes*3/4
	})
}

// FindExemplars takes exemplars from spans that ObserveRollup has already counted. Its arguments are as
// for ObserveWithout.
func (m *Aggregator) FindExemplars(ctx context.Context, b storage.Batch, only, without storage.Bitmap) error {
	for _, c := range m.counts {
		t := c.(*seriesCounter)
		t.exemplarsOnly = true
		defer func() { t.exemplarsOnly = false }()
	}
	return m.ObserveWithout(ctx, b, only, without)
}
