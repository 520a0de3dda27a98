package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// MetricsCount is what one process has counted for a metrics query that several answer.
type MetricsCount struct {
	Part MetricsPart
	// Finished is the points at which everything is counted; nil: none.
	Finished storage.Bitmap `json:",omitempty"`
	traceql.Completeness
	Plan []traceql.PlanStep
}

// MetricsPart is what a Metrics has counted, in a form that can be sent: another process
// adds it to what it and others have. It has a CounterPart for each pipeline of the query.
type MetricsPart []CounterPart

// CounterPart is what was counted for one pipeline. Cells of a series have its points one
// after the other; those of the next series follow.
type CounterPart struct {
	// Of functions that go by series.
	Groups   [][]traceql.Value `json:"g,omitempty"` // values of by()
	Series   []SeriesPart      `json:"s,omitempty"`
	Spans    []uint64          `json:"n,omitempty"` // by cell
	Best     []float64         `json:"b,omitempty"` // by cell
	Sums     []SumPart         `json:"u,omitempty"` // by cell
	Examples []ExemplarPart    `json:"x,omitempty"`
	// Cut, if there is one, is where the groups begin that are not here because all together
	// were too much.
	Cut []traceql.Attribute `json:"k,omitempty"`
	// Of compare().
	Compared []ComparedPart `json:"c,omitempty"`
}

// SeriesPart is a group, by its place, and a bucket.
type SeriesPart struct {
	Group  int32 `json:"g,omitempty"`
	Bucket int32 `json:"b,omitempty"`
}

// SumPart is an exact sum: of a whole number, and of digits if there are any.
type SumPart struct {
	Whole  int64   `json:"w,omitempty"`
	Digits []int64 `json:"d,omitempty"`
	Floats bool    `json:"f,omitempty"` // some numbers were no whole ones, or large
}

// ExemplarPart is a span to show, and where it stands: series times the slots of each, plus
// its slot. Of compare(), it is the place in Compared times 2, plus the side; they ascend.
type ExemplarPart struct {
	Slot   int32               `json:"s"`
	Hash   uint64              `json:"h"`
	Trace  trace.ID            `json:"t"`
	Span   trace.SpanID        `json:"i"`
	Start  uint64              `json:"a"`
	Point  int32               `json:"p"`
	Value  float64             `json:"v"` // NaN: that of the point
	Labels []traceql.Attribute `json:"l,omitempty"`
}

// Part returns what is counted so far. Counting can go on; the part does not change.
func (m *Metrics) Part(ctx context.Context) (MetricsPart, error) {
	out := make(MetricsPart, len(m.counts))
	for i, c := range m.counts {
		var err error
		if out[i], err = c.part(ctx); err != nil {
			return nil, err
		}
	}
	return out, nil
}

var errPart = errors.New("what another process has counted does not belong to this query, or is damaged")

// Add adds what another process has counted for the same request.
func (m *Metrics) Add(ctx context.Context, p MetricsPart) error {
	if len(p) != len(m.counts) {
		return errPart
	}
	for i := range p {
		c := m.query.pipelines[i].counter()
		if err := c.load(ctx, &p[i]); err != nil {
			return err
		}
		if err := m.counts[i].merge(ctx, c); err != nil {
			return err
		}
	}
	return nil
}

func (t *seriesCounter) part(ctx context.Context) (CounterPart, error) {
	if err := t.enforceLimit(ctx, 0); err != nil {
		return CounterPart{}, err
	}
	check := storage.NewCancelCheck(ctx)
	p := CounterPart{Groups: slices.Clone(t.groups), Cut: t.droppedFrom}
	var err error
	if p.Spans, err = copied(&check, t.spans); err != nil {
		return p, err
	}
	if p.Best, err = copied(&check, t.best); err != nil {
		return p, err
	}
	for _, s := range t.series {
		p.Series = append(p.Series, SeriesPart{s.group, s.bucket})
	}
	for i := range t.sums {
		if err := check.Step(1); err != nil {
			return p, err
		}
		s := SumPart{Whole: t.sums[i].whole}
		if w := t.sums[i].rest; w != nil {
			w.carry()
			s.Digits, s.Floats = slices.Clone(w.digits[:]), w.counted
		}
		p.Sums = append(p.Sums, s)
	}
	if t.exemplars == nil {
		return p, nil
	}
	var found []*exemplar
	for _, e := range t.exemplars.bySlot {
		if e != nil {
			found = append(found, e)
		}
	}
	if err := readExemplars(ctx, byOrigin(found)); err != nil {
		return p, err
	}
	for i, e := range t.exemplars.bySlot {
		if e != nil && e.from == nil {
			p.Examples = append(p.Examples, e.part(i, traceHash(&e.trace)))
		}
	}
	return p, nil
}

func (e *exemplar) part(slot int, hash uint64) ExemplarPart {
	return ExemplarPart{int32(slot), hash, e.trace, e.span, e.start, int32(e.point), e.value, e.labels}
}

func (e *ExemplarPart) exemplar() *exemplar {
	return &exemplar{trace: e.Trace, start: e.Start, point: int(e.Point), value: e.Value, span: e.Span, labels: e.Labels}
}

// copied returns a copy of a long list, nil of an empty one.
func copied[T any](check *storage.CancelCheck, list []T) (out []T, err error) {
	const piece = 1 << 16
	if len(list) > 0 {
		out = make([]T, 0, len(list))
	}
	for some := range slices.Chunk(list, piece) {
		if err := check.Step(passes(len(some))); err != nil {
			return nil, err
		}
		out = append(out, some...)
	}
	return out, nil
}

// load fills an empty counter.
func (t *seriesCounter) load(ctx context.Context, p *CounterPart) error {
	check := storage.NewCancelCheck(ctx)
	for _, values := range p.Groups {
		if len(values) != len(t.By) {
			return errPart
		}
	}
	cells := len(p.Series) * t.points
	want := func(n int, there bool) bool { return n == cells && there || n == 0 && !there }
	ends := t.Func == traceql.MinOverTime || t.Func == traceql.MaxOverTime
	sums := t.Func == traceql.SumOverTime || t.Func == traceql.AvgOverTime
	if !want(len(p.Best), ends) || !want(len(p.Spans), !ends) || !want(len(p.Sums), sums) {
		return errPart
	}
	for _, s := range p.Series {
		if s.Group < 0 || int(s.Group) >= len(p.Groups) || s.Bucket < 0 || s.Bucket >= bucketCount || s.Bucket > 0 && !t.inBuckets() {
			return errPart
		}
		t.series = append(t.series, seriesOf{s.Group, s.Bucket})
	}
	t.groups, t.spans, t.best, t.droppedFrom = p.Groups, p.Spans, p.Best, p.Cut
	t.sums = make([]sum, len(p.Sums))
	for i, s := range p.Sums {
		if err := check.Step(1); err != nil {
			return err
		}
		t.sums[i].whole = s.Whole
		if s.Whole > maxSum || s.Whole < -maxSum {
			return errPart
		}
		if len(s.Digits) > 0 {
			t.sums[i].rest = &wideSum{counted: s.Floats}
			if copy(t.sums[i].rest.digits[:], s.Digits) != len(s.Digits) {
				return errPart
			}
		}
	}
	if t.exemplars == nil {
		return nil
	}
	for range p.Series {
		t.exemplars.grow()
	}
	for i := range p.Examples {
		if err := check.Step(1); err != nil {
			return err
		}
		e := &p.Examples[i]
		if e.Slot < 0 || int(e.Slot) >= len(t.exemplars.bySlot) || e.Point < 0 || int(e.Point) >= t.points {
			return errPart
		}
		own := e.exemplar()
		t.exemplars.minRank[e.Slot], t.exemplars.bySlot[e.Slot] = traceRank(&own.trace), own
		t.exemplars.count++
	}
	return nil
}
