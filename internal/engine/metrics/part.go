package metrics

import (
	"context"
	"encoding/binary"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/distinct"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// Part returns a copy of the counts that can be sent to another process. Counting can continue afterwards.
func (m *Aggregator) Part(ctx context.Context) (wire.MetricsPart, error) {
	out := make(wire.MetricsPart, len(m.counts))
	for i, c := range m.counts {
		var err error
		if out[i], err = c.Part(ctx); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// Add adds the counts that another process has made for the same request.
func (m *Aggregator) Add(ctx context.Context, p wire.MetricsPart) error {
	if len(p) != len(m.counts) {
		return wire.ErrBadPart
	}
	for i := range p {
		c := m.query.pipelines[i].counter()
		if err := c.Load(ctx, &p[i]); err != nil {
			return err
		}
		if err := merge(ctx, m.counts[i], c); err != nil {
			return err
		}
	}
	return nil
}

func (t *seriesCounter) Part(ctx context.Context) (wire.CounterPart, error) {
	p, err := t.sparsePart(ctx)
	if err != nil || t.exemplars == nil {
		return p, err
	}
	var found []*exemplars.Span
	for _, e := range t.exemplars.bySlot {
		if e != nil {
			found = append(found, e)
		}
	}
	if err := exemplars.Read(ctx, found); err != nil {
		return p, err
	}
	for i, e := range t.exemplars.bySlot {
		if e != nil && e.Batch == nil {
			p.Examples = append(p.Examples, wire.ExemplarPartOf(e, i, exemplars.TraceHash(&e.Trace)))
		}
	}
	return p, nil
}

func (t *seriesCounter) sparsePart(ctx context.Context) (wire.CounterPart, error) {
	check := storage.NewCancelCheck(ctx)
	s := &wire.SparsePart{Groups: t.keys.Len(), Keys: t.keys.Texts(), Last: t.groups.Last, NoExemplars: t.lostExemplars()}
	p := t.emptyPart(t.length)
	p.Sparse = s
	if t.hasBins {
		s.Bins = make([]byte, 0, t.binBytes())
	}
	for _, one := range t.series {
		p.Series = append(p.Series, wire.SeriesPart{Group: one.group, Bucket: one.bucket})
	}
	var cells []cellindex.Cell
	next := 0 // the place in the table that follows the last cell
	for row := range t.rows() {
		cells = t.cellsOf(int32(row), cells)
		if err := check.Step(1 + len(cells)); err != nil {
			return p, err
		}
		for _, c := range cells {
			place := row*t.points + int(c.Column)
			s.Cells = binary.AppendUvarint(s.Cells, uint64(place-next))
			next = place + 1
			t.appendCell(&p, c.Number)
		}
	}
	return p, nil
}

// emptyPart returns a part with room for some cells. Growing it would copy megabytes without a check for cancellation.
func (t *seriesCounter) emptyPart(cells int) (p wire.CounterPart) {
	if t.hasSpans {
		p.Spans = make([]uint64, 0, cells)
	}
	if t.hasWeights {
		p.Weights = make([]weight.Sum, 0, cells)
	}
	if t.hasBest {
		p.Best = make([]float64, 0, cells)
	}
	if t.hasSums {
		p.Sums = make([]wire.SumPart, 0, cells)
	}
	return p
}

// binBytes returns the size of all histograms, which is about the most that they take in a part.
func (t *seriesCounter) binBytes() int64 { return t.bytes + t.cellBytes*int64(t.length) }

func (t *seriesCounter) appendCell(p *wire.CounterPart, cell int32) {
	if t.hasSpans {
		p.Spans = append(p.Spans, t.spans[cell])
	}
	if t.hasWeights {
		p.Weights = append(p.Weights, t.weights[cell])
	}
	if t.hasBest {
		p.Best = append(p.Best, t.best[cell])
	}
	if t.hasSums {
		var s wire.SumPart
		s.Whole, s.Digits, s.Floats = t.sums[cell].Export()
		p.Sums = append(p.Sums, s)
	}
	if t.hasSets {
		p.Sets = append(p.Sets, t.sets[cell].Encode())
	}
	if t.hasBins {
		p.Sparse.Bins = t.bins[cell].Append(p.Sparse.Bins)
	}
}

// Load fills an empty counter with the counts of another process. The counter can then only be merged into another.
func (t *seriesCounter) Load(ctx context.Context, p *wire.CounterPart) error {
	check := storage.NewCancelCheck(ctx)
	if err := t.loadSparse(&check, p); err != nil || t.exemplars == nil {
		return err
	}
	for i := range p.Examples {
		if err := check.Step(1); err != nil {
			return err
		}
		e := &p.Examples[i]
		if !isIndex(e.Slot, len(t.exemplars.bySlot)) || !isIndex(e.Point, t.points) {
			return wire.ErrBadPart
		}
		own := e.Exemplar()
		t.exemplars.minRank[e.Slot] = traceRank(&own.Trace)
		t.exemplars.bySlot[e.Slot] = own
		t.exemplars.count++
	}
	return nil
}

func isIndex(i int32, length int) bool { return i >= 0 && int(i) < length }

func (t *seriesCounter) loadSparse(check *storage.CancelCheck, p *wire.CounterPart) error {
	s := p.Sparse
	if s == nil || s.Last < t.groups.First || len(t.By) == 0 && s.Last != t.groups.Last {
		return wire.ErrBadPart
	}
	t.groups.Last = s.Last
	if s.NoExemplars {
		t.dropExemplars()
	}
	if err := t.loadKeys(check, s); err != nil {
		return err
	}
	if err := t.loadSeries(check, p.Series); err != nil {
		return err
	}
	cells := max(len(p.Spans), len(p.Best))
	if !t.hasCells(p, cells) {
		return wire.ErrBadPart
	}
	bins := s.Bins
	next := uint64(0)
	end := uint64(t.rows() * t.points)
	for i, gaps := 0, s.Cells; len(gaps) > 0; i++ {
		if err := check.Step(1); err != nil {
			return err
		}
		gap, n := binary.Uvarint(gaps)
		if n <= 0 || gap >= end-next {
			return wire.ErrBadPart
		}
		gaps = gaps[n:]
		place := int(next + gap)
		next += gap + 1
		cell := t.cellOf(int32(place/t.points), int32(place%t.points))
		var ok bool
		if t.hasBins {
			t.bins[cell], bins, ok = quantiles.Decode(bins)
		} else {
			ok = i < cells && t.loadCell(cell, p, i)
		}
		if !ok || t.isEmpty(cell) {
			return wire.ErrBadPart
		}
	}
	return nil
}

func (t *seriesCounter) loadKeys(check *storage.CancelCheck, s *wire.SparsePart) error {
	var key groupkeys.Builder
	rest := string(s.Keys)
	for range s.Groups {
		key.Reset()
		for range t.By {
			var v traceql.Value
			var ok bool
			if v, rest, ok = datum.ReadKey(rest); !ok {
				return wire.ErrBadPart
			}
			key.Add(&v)
		}
		if next := t.keys.Len(); int(t.groupOf(key.Key())) != next { // the group occurs twice
			return wire.ErrBadPart
		}
		if err := check.Step(2); err != nil {
			return err
		}
	}
	if rest != "" {
		return wire.ErrBadPart
	}
	return nil
}

// loadSeries adds series with buckets, which keep their numbers.
func (t *seriesCounter) loadSeries(check *storage.CancelCheck, list []wire.SeriesPart) error {
	for i, s := range list {
		isValid := t.inBuckets() && isIndex(s.Group, t.keys.Len()) && isIndex(s.Bucket, quantiles.Buckets)
		if !isValid || int(t.inBucket(s.Group, s.Bucket)) != i {
			return wire.ErrBadPart
		}
		if err := check.Step(1); err != nil {
			return err
		}
	}
	return nil
}

// hasCells reports whether a part has what loadCell needs for a number of cells.
func (t *seriesCounter) hasCells(p *wire.CounterPart, cells int) bool {
	fits := func(n int, isNeeded bool) bool { return !isNeeded || n == cells }
	hasCounts := fits(len(p.Spans), t.hasSpans) && fits(len(p.Weights), t.hasWeights)
	hasValues := fits(len(p.Best), t.hasBest) && fits(len(p.Sums), t.hasSums) && fits(len(p.Sets), t.hasSets)
	return hasCounts && hasValues
}

// loadCell reverses appendCell, except for quantiles.
func (t *seriesCounter) loadCell(cell int32, p *wire.CounterPart, i int) (ok bool) {
	if t.hasSpans {
		t.spans[cell] = p.Spans[i]
	}
	if t.hasWeights {
		t.weights[cell] = p.Weights[i]
	}
	if t.hasBest {
		t.best[cell] = p.Best[i]
	}
	if t.hasSets {
		set := distinct.Decode(p.Sets[i])
		if set != nil {
			t.sets[cell] = *set
		}
		return set != nil
	}
	if !t.hasSums {
		return true
	}
	return t.sums[cell].Import(p.Sums[i].Whole, p.Sums[i].Digits, p.Sums[i].Floats)
}
