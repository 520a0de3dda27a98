package scan

import (
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// InTime returns the rows that start in within. If only is not nil, it returns only rows of those traces.
func (r *Scan) InTime(only storage.Bitmap, within storage.TimeRange) (storage.Bitmap, error) {
	in := r.Bitmap()
	if only == nil {
		in.SetRange(0, r.Rows)
	} else {
		if err := r.FindTraces(); err != nil {
			return nil, err
		}
		for t := range only.Each {
			in.SetRange(r.Bounds(t))
		}
	}
	last := within.End - 1 // wraps to the maximum if End is 0
	t := r.Batch.Times()
	if t.MinStart >= within.Start && t.MaxStart <= last {
		return in, nil
	}
	out := r.Bitmap()
	if t.MaxStart < within.Start || t.MinStart > last || within.Start > last {
		return out, nil
	}
	starts, err := r.Column(storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	SelectRange(starts.Ints(), int64(within.Start), int64(last), in, out)
	return out, nil
}

// TracesOf returns the traces that have a row in the set.
func (r *Scan) TracesOf(rows storage.Bitmap) ([]uint32, error) {
	var out []uint32
	err := r.EachTrace(rows, func(t, _, _ int) error {
		out = append(out, uint32(t))
		return nil
	})
	return out, err
}

// EachLongTrace is like EachTrace, but visits the traces with at least least rows, whether or not those
// are in the set.
func (r *Scan) EachLongTrace(rows storage.Bitmap, least int, yield func(t, from, to int) error) error {
	if !rows.Any() {
		return nil
	}
	if err := r.FindTraces(); err != nil {
		return err
	}
	if err := r.Check.Step(CheckSteps(len(r.Traces.IDs))); err != nil {
		return err
	}
	for t := range r.Traces.IDs {
		if from, to := r.Bounds(t); to-from >= least {
			if err := r.Check.Step(1); err != nil {
				return err
			}
			if err := yield(t, from, to); err != nil {
				return err
			}
		}
	}
	return r.Check.Step(0)
}

// SinglePoint returns the point into which all start times of a batch fall, or -1 if there is none.
func SinglePoint(steps traceql.Steps, t storage.Times) int {
	if steps.Points == 1 { // spans outside the point are never selected
		return 0
	}
	first, ok := steps.Of(t.MinStart)
	if last, too := steps.Of(t.MaxStart); ok && too && first == last {
		return first
	}
	return -1
}
