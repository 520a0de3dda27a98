package engine

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
)

// spanStarts are when the selected spans of a batch start, by row. Starts are the largest column that
// most metrics read, and nearly every trace lies within one point: then its own start tells the point
// of its spans. Pages of the column are read for the other traces, and for exemplars.
type spanStarts struct {
	byRow []int64        // nil: neither points nor exemplars need them
	paged storage.Paged  // nil: all are exact
	exact storage.Bitmap // rows of the pages that were read
}

var startField = storage.Field{Of: storage.OfStart}

// starts returns the point of all spans that may be selected in the batch, if there is
// only one, else -1; and when the spans in rows start, unless that does not matter.
func (t *seriesCounter) starts(r *run, rows storage.Bitmap) (point int, s spanStarts, err error) {
	if t.points > 1 {
		times := r.batch.Times()
		point = t.query.onePoint(times.MinStart, times.MaxStart)
	}
	if point >= 0 && t.exemplars == nil {
		return point, s, nil
	}
	// Many series have so many exemplars that each page would be read.
	few := t.exemplars == nil || len(t.By) == 0 && !t.inBuckets()
	if b, ok := r.batch.(storage.Paged); ok && few && r.columns[startField] == nil && b.ByPage(r.ctx, startField) {
		s, err = t.startsByTrace(r, b, rows)
		return point, s, err
	}
	start, err := r.column(startField)
	if err != nil {
		return 0, s, err
	}
	return point, spanStarts{byRow: start.Ints()}, nil
}

// onePoint returns the point of all times from one to another, -1 if there is no such point.
func (q *metricsQuery) onePoint(from, to uint64) int {
	first, ok := q.steps.Of(from)
	if last, too := q.steps.Of(to); ok && too && first == last {
		return first
	}
	return -1
}

// startsByTrace gives each row a time in the point of its span.
func (t *seriesCounter) startsByTrace(r *run, b storage.Paged, rows storage.Bitmap) (spanStarts, error) {
	if cap(r.starts) < r.rows {
		r.starts = make([]int64, r.rows)
	}
	s := spanStarts{byRow: r.starts[:r.rows], paged: b, exact: r.bitmap()}
	if err := r.findTraceTimes(); err != nil {
		return s, err
	}
	traces := r.traces
	return s, r.eachTrace(rows, func(trace, from, to int) error {
		start := traces.Start[trace]
		inOne := t.query.onePoint(start, traces.End[trace]) >= 0
		for w := from >> 6; w<<6 < to; w++ {
			for word := rows[w] &^ s.exact[w] & storage.WordMask(w, from, to); word != 0; word &= word - 1 {
				row := w<<6 | bits.TrailingZeros64(word)
				if inOne {
					s.byRow[row] = int64(start)
				} else if _, err := s.of(r, row); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

// of returns when the span in a row starts, exactly.
func (s *spanStarts) of(r *run, row int) (uint64, error) {
	if s.paged == nil || s.exact.Has(row) {
		return uint64(s.byRow[row]), nil
	}
	err := r.whileReading(func() error {
		page, from, to, err := s.paged.Page(r.ctx, startField, row)
		if err == nil {
			copy(s.byRow[from:to], page.Ints())
			s.exact.SetRange(from, to)
		}
		return err
	})
	return uint64(s.byRow[row]), err
}
