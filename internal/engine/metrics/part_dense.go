package metrics

import (
	"context"
	"encoding/binary"
	"math"
	"slices"

	"github.com/clewtrace/clew/internal/engine/cellindex"
	"github.com/clewtrace/clew/internal/engine/groupkeys"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// Releases up to 0.5.0 exchange every point of every series. For quantiles they have a series for each bucket, and
// wire.CounterPart.Slices divides its cells that have spans. Each has a uvarint with a bit for each slice with spans,
// and then their counts: bytes, or floats if largeBit is set.

const largeBit = 1 << quantiles.Slices

// needsColumns reports whether an ingester of an earlier release has sent counts that are coarse or lack groups.
func (m *Aggregator) needsColumns(part wire.MetricsPart) bool {
	for i := range min(len(part), len(m.query.pipelines)) {
		p := &part[i]
		lacksSlices := p.Sparse == nil && len(p.Series) > 0 && len(p.Slices) == 0
		if p.Cut != nil || lacksSlices && m.query.pipelines[i].Func == traceql.QuantileOverTime {
			return true
		}
	}
	return false
}

func (t *seriesCounter) densePart(ctx context.Context) (p wire.CounterPart, err error) {
	check := storage.NewCancelCheck(ctx)
	series, err := t.denseSeries(&check)
	for err == nil && int64(len(series)*t.points)*min(t.cellBytes, 16) > t.query.maxBytes {
		if err = t.dropLastLabels(ctx); err == nil {
			series, err = t.denseSeries(&check)
		}
	}
	if err != nil {
		return p, err
	}
	p = t.emptyPart(len(series) * t.points)
	if t.hasBins {
		p.Spans = make([]uint64, 0, len(series)*t.points)
		p.Slices = make([]byte, 0, t.binBytes())
	}
	p.Cut = t.droppedFrom
	p.Series = series
	for _, key := range t.keys.All {
		if err := check.Step(2); err != nil {
			return p, err
		}
		p.Groups = append(p.Groups, key.AppendValues([]traceql.Value{}))
	}
	var cells []cellindex.Cell
	for i, s := range series {
		row := int32(i)
		if t.hasBins {
			row = s.Group
		}
		cells = t.cellsOf(row, cells)
		if err := check.Step(1 + t.points>>3 + len(cells)); err != nil {
			return p, err
		}
		t.appendDenseSeries(&p, s.Bucket, cells)
	}
	return p, nil
}

// denseSeries lists the series in the order of their numbers.
func (t *seriesCounter) denseSeries(check *storage.CancelCheck) (out []wire.SeriesPart, err error) {
	var cells []cellindex.Cell
	for g := range int32(t.keys.Len()) {
		if !t.inBuckets() {
			out = append(out, wire.SeriesPart{Group: g})
		} else if t.hasBins {
			cells = t.cellsOf(g, cells)
		}
		for _, c := range cells {
			for bin := range t.bins[c.Number].All {
				t.inBucket(g, bin.Bucket())
			}
		}
		if err := check.Step(1 + 4*len(cells)); err != nil {
			return nil, err
		}
	}
	for _, s := range t.series {
		out = append(out, wire.SeriesPart{Group: s.group, Bucket: s.bucket})
	}
	return out, nil
}

func (t *seriesCounter) appendDenseSeries(p *wire.CounterPart, bucket int32, cells []cellindex.Cell) {
	for point := range int32(t.points) {
		if len(cells) == 0 || cells[0].Column != point {
			t.appendEmptyCell(p)
			continue
		}
		if t.hasBins {
			t.appendSlices(p, &t.bins[cells[0].Number], bucket)
		} else {
			t.appendCell(p, cells[0].Number)
		}
		cells = cells[1:]
	}
}

func (t *seriesCounter) appendEmptyCell(p *wire.CounterPart) {
	if t.hasBest {
		p.Best = append(p.Best, math.NaN())
		return
	}
	p.Spans = append(p.Spans, 0)
	if t.weighted {
		p.Weights = append(p.Weights, weight.Sum{})
	}
	if t.hasSets {
		p.Sets = append(p.Sets, nil)
	}
	if t.hasSums {
		p.Sums = append(p.Sums, wire.SumPart{})
	}
}

// appendSlices appends the cell for one bucket of a histogram.
func (t *seriesCounter) appendSlices(p *wire.CounterPart, h *quantiles.Histogram, bucket int32) {
	var counts [quantiles.Slices]float64
	var present uint64
	sum := 0.0
	for bin, n := range h.All {
		if bin.Bucket() == bucket {
			counts[bin.Slice()] += n
			present |= 1 << bin.Slice()
			sum += n
		}
	}
	p.Spans = append(p.Spans, uint64(math.Ceil(sum))) // with weights, it matters only whether there are spans
	if t.weighted {
		p.Weights = append(p.Weights, weight.SumOf(sum))
	}
	if present == 0 {
		return
	}
	isLarge := slices.ContainsFunc(counts[:], func(n float64) bool { return n > math.MaxUint8 || n != math.Floor(n) })
	if isLarge {
		present |= largeBit
	}
	p.Slices = binary.AppendUvarint(p.Slices, present)
	for _, n := range counts {
		switch {
		case n == 0:
		case isLarge:
			p.Slices = binary.LittleEndian.AppendUint64(p.Slices, math.Float64bits(n))
		default:
			p.Slices = append(p.Slices, uint8(n))
		}
	}
}

func (t *seriesCounter) loadDense(check *storage.CancelCheck, p *wire.CounterPart) error {
	t.droppedFrom = p.Cut
	var key groupkeys.Builder
	for _, values := range p.Groups {
		if len(values) != len(t.By) {
			return wire.ErrBadPart
		}
		if err := t.loadGroup(check, key.Of(values)); err != nil {
			return err
		}
	}
	if !t.hasCells(p, len(p.Series)*t.points) {
		return wire.ErrBadPart
	}
	if t.inBuckets() {
		if err := t.loadSeries(check, p.Series); err != nil {
			return err
		}
	} else if !isOneForEachGroup(p.Series, len(p.Groups)) {
		return wire.ErrBadPart
	}
	if t.hasBins {
		return t.loadSlices(check, p)
	}
	for i := range len(p.Series) * t.points {
		if err := check.Step(1); err != nil {
			return err
		}
		if !t.isEmptyIn(p, i) && !t.loadCell(t.cellOf(int32(i/t.points), int32(i%t.points)), p, i) {
			return wire.ErrBadPart
		}
	}
	return nil
}

// isEmptyIn is isEmpty for a cell of a part.
func (t *seriesCounter) isEmptyIn(p *wire.CounterPart, cell int) bool {
	if t.hasBest {
		return math.IsNaN(p.Best[cell])
	}
	return p.Spans[cell] == 0 && (!t.hasWeights || p.Weights[cell].IsZero())
}

func isOneForEachGroup(series []wire.SeriesPart, groups int) bool {
	for i, s := range series {
		if s != (wire.SeriesPart{Group: int32(i)}) {
			return false
		}
	}
	return len(series) == groups
}

// loadSlices fills the cells of quantiles. Some releases send no slices, and their spans are then spread evenly over
// their buckets.
func (t *seriesCounter) loadSlices(check *storage.CancelCheck, p *wire.CounterPart) (err error) {
	if len(p.Spans) != len(p.Series)*t.points || t.weighted && len(p.Weights) != len(p.Spans) {
		return wire.ErrBadPart
	}
	rest := p.Slices
	for i, spans := range p.Spans {
		if err := check.Step(1); err != nil {
			return err
		}
		if spans == 0 {
			continue
		}
		s := p.Series[i/t.points]
		cell := t.cellOf(s.Group, int32(i%t.points))
		if len(p.Slices) > 0 {
			if rest, err = t.readSlices(cell, s.Bucket, rest); err != nil {
				return err
			}
			continue
		}
		t.coarse = true
		n := float64(spans)
		if t.weighted {
			n = p.Weights[i].Float()
		}
		for slice := range quantiles.Slices {
			bin := quantiles.BinAt(s.Bucket, slice)
			t.bytes += t.bins[cell].Add(bin, n*bin.Share())
		}
	}
	if len(rest) > 0 {
		return wire.ErrBadPart
	}
	return nil
}

// readSlices adds the slices of one bucket to a cell, and returns the bytes that follow.
func (t *seriesCounter) readSlices(cell, bucket int32, b []byte) (rest []byte, err error) {
	present, length := binary.Uvarint(b)
	if length <= 0 {
		return nil, wire.ErrBadPart
	}
	b = b[length:]
	for slice := range quantiles.Slices {
		n := 0.0
		switch {
		case present>>slice&1 == 0:
			continue
		case present&largeBit == 0 && len(b) >= 1:
			n = float64(b[0])
			b = b[1:]
		case present&largeBit != 0 && len(b) >= 8:
			n = math.Float64frombits(binary.LittleEndian.Uint64(b))
			b = b[8:]
		}
		if !(n > 0) {
			return nil, wire.ErrBadPart
		}
		t.bytes += t.bins[cell].Add(quantiles.BinAt(bucket, slice), n)
	}
	return b, nil
}
