package metrics

import (
	"math"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/querier/traceql"
)

// eachQuantile yields a series for each quantile of the current group.
func (r *results) eachQuantile() error {
	r.cellsOfRow = r.cellsOf(r.group, r.cellsOfRow)
	r.spansOfCells = r.spansOfCells[:0]
	spans := 0.0
	for _, c := range r.cellsOfRow {
		n := r.bins[c.Number].Count()
		r.spansOfCells = append(r.spansOfCells, n)
		spans += n
	}
	for _, q := range r.Quantiles {
		r.begin(traceql.LabelQuantile, q)
		r.candidate.Spans = float64(float32(spans)) // the last digits of weights depend on the order of the spans
		if window := r.query.request.QuantileWindow; window > 1 {
			if err := r.slideWindow(q, window); err != nil {
				return err
			}
		} else {
			r.setQuantiles(q)
		}
		if err := r.end(); err != nil {
			return err
		}
	}
	return nil
}

func (r *results) setQuantiles(q float64) {
	for i, c := range r.cellsOfRow {
		bin := r.bins[c.Number].Quantile(q, r.spansOfCells[i])
		r.candidate.Values[c.Column] = r.unit(bin.Middle())
		r.bucketsOfPoints[c.Column] = bin.Bucket()
	}
}

// quantileExemplars returns the exemplars of the current series. They come from the bucket that contains the quantile.
func (r *results) quantileExemplars() (out []exemplars.Candidate) {
	if r.query.request.QuantileWindow > 1 {
		return nil
	}
	for _, s := range r.buckets.AppendRow(nil, r.group) {
		fits := func(point int) bool {
			return !math.IsNaN(r.candidate.Values[point]) && r.bucketsOfPoints[point] == s.Column
		}
		out = append(out, r.exemplars.of(int(s.Number), r.unit, fits)...)
	}
	return out
}

// slideWindow is setQuantiles for traceql.MetricsRequest.QuantileWindow.
func (r *results) slideWindow(q float64, points int) error {
	if r.window == nil {
		r.window = new(quantiles.Window)
	}
	r.window.Clear()
	cells := r.cellsOfRow
	first := 0 // the window has cells[first:end]
	end := 0
	for p := range r.points {
		if err := r.check.Step(1); err != nil {
			return err
		}
		if end < len(cells) && int(cells[end].Column) == p {
			r.window.Add(&r.bins[cells[end].Number])
			end++
		}
		if first < end && int(cells[first].Column) == p-points {
			isPrecise := r.window.Remove(&r.bins[cells[first].Number])
			first++
			if !isPrecise {
				r.window.Clear()
				for _, c := range cells[first:end] {
					r.window.Add(&r.bins[c.Number])
				}
			}
		}
		if bin, ok := r.window.Quantile(q); ok {
			r.candidate.Values[p] = r.unit(bin.Middle())
		}
	}
	return nil
}
