package metrics

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// callSums counts rollup rows for a query without buckets whose steps are whole minutes. A group usually has many
// consecutive rows, so their calls are added up in an array first. That needs no branch that the CPU could not predict.
type callSums struct {
	counter *seriesCounter
	group   int32
	weight  float64
	calls   []float64      // by point
	used    storage.Bitmap // the points that may have calls
}

// newCallSums returns nil if the query has buckets, or divides minutes.
func (t *seriesCounter) newCallSums() *callSums {
	if t.inBuckets() || !t.query.inWholeMinutes() {
		return nil
	}
	return &callSums{counter: t, calls: make([]float64, t.points), used: storage.NewBitmap(t.points)}
}

// add adds a row to a group, and reports whether it could. s may be nil. flush must follow.
func (s *callSums) add(group int32, row *rollupRow) bool {
	if s == nil || row.entry.IsExtra() {
		return false
	}
	if group != s.group || row.entry.Weight() != s.weight {
		s.flush()
		s.group = group
		s.weight = row.entry.Weight()
	}
	q := s.counter.query
	step := q.steps.Step / nanosPerMinute
	first := q.steps.First/nanosPerMinute - step // of the first step; it wraps if that begins before the epoch
	if starts := q.startsOf(0, row.State); starts.first == starts.last {
		first++ // a step includes its end
	}
	minutes := step * uint64(len(s.calls))
	row.entry.Briefs(func(p rollups.Brief) bool {
		if offset := uint64(p.Minute) - first; offset < minutes {
			point := uint32(offset) / uint32(step)
			s.calls[point] += p.Calls
			s.used.Set(int(point))
		}
		return true
	})
	return true
}

// flush moves the sums to the counter. s may be nil.
func (s *callSums) flush() {
	if s == nil {
		return
	}
	t := s.counter
	for point := range s.used.Each {
		spans := uint64(s.calls[point])
		s.calls[point] = 0
		if spans == 0 {
			continue
		}
		cell := t.cellOf(s.group, int32(point))
		t.spans[cell] += spans
		if t.weighted {
			t.weights[cell].Add(weight.SumOf(s.weight).Times(spans))
		}
	}
	clear(s.used)
}
