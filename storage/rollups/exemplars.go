package rollups

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// MaxExemplars is the limit on Request.Exemplars.
const MaxExemplars = 10_000

// Exemplar is the longest span of an operation. Ties go to the smallest trace ID, then to the earliest
// start.
type Exemplar struct {
	Key
	Trace    trace.ID
	Start    uint64 // nanoseconds since the Unix epoch
	Duration int64  // nanoseconds
}

func (e *Exemplar) before(o *Exemplar) bool {
	return cmp.Or(cmp.Compare(o.Duration, e.Duration), bytes.Compare(e.Trace[:], o.Trace[:]), cmp.Compare(e.Start, o.Start)) < 0
}

// Exemplars collects the exemplars for a Request. It is not safe for concurrent use.
type Exemplars struct {
	req   *Request
	found map[Key]*Exemplar
	bytes int64
}

// NewExemplars returns an empty collector.
func NewExemplars(r *Request) *Exemplars { return &Exemplars{req: r, found: map[Key]*Exemplar{}} }

// Bytes estimates the collector's size.
func (x *Exemplars) Bytes() int64 { return x.bytes }

// Find looks for exemplars in some rows of a batch. It removes the rows outside the request's time range
// from rows.
func (x *Exemplars) Find(ctx context.Context, b storage.Batch, rows storage.Bitmap) error {
	within, times := x.req.Within(), b.Times()
	if times.MaxStart < within.Start || times.MinStart >= within.End {
		return nil
	}
	view := x.req.View()
	o, err := readOperations(ctx, b, view, x.req.Attributes)
	if err == nil && view.By&ByOperation != 0 {
		rows, err = o.readOperationsOf(rows, &view)
	}
	if err != nil {
		return err
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	if times.MinStart < within.Start || times.MaxStart >= within.End {
		for w := range rows {
			rows[w] &= storage.WordWithin(w, o.starts, int64(within.Start), int64(within.End-1))
		}
	}
	var byNumber []*Exemplar // nil for an operation that is not wanted
	return o.each(rows, func(k Key) { byNumber = append(byNumber, x.of(k)) }, func(rows, numbers []int32) {
		for i, row := range rows {
			has := byNumber[numbers[i]]
			if has == nil || o.durations[row] < has.Duration {
				continue
			}
			behind, _ := slices.BinarySearch(traces.First, uint32(row)+1)
			if own := (Exemplar{Key: has.Key, Trace: traces.IDs[behind-1], Start: uint64(o.starts[row]), Duration: o.durations[row]}); own.before(has) {
				*has = own
			}
		}
	})
}

// of returns the exemplar of an operation, or nil if none is wanted. A new exemplar is a placeholder that
// any span replaces.
func (x *Exemplars) of(k Key) *Exemplar {
	if len(x.req.Services) > 0 && !slices.Contains(x.req.Services, k.Service) {
		return nil
	}
	if x.req.Environment != nil && k.Environment != *x.req.Environment {
		return nil
	}
	return x.ofWanted(k)
}

// ofWanted is of for a key that has passed the filters of the request, and may no longer have their fields.
func (x *Exemplars) ofWanted(k Key) *Exemplar {
	k = k.Only(x.req.By)
	if x.found[k] == nil && len(x.found) < x.req.Exemplars {
		x.bytes += k.clone()
		x.found[k] = &Exemplar{Key: k, Duration: math.MinInt64}
		x.bytes += rowBytes
	}
	return x.found[k]
}

// List returns the exemplars, sorted by key.
func (x *Exemplars) List() []Exemplar {
	out := make([]Exemplar, 0, len(x.found))
	for _, e := range x.found {
		out = append(out, *e)
	}
	slices.SortFunc(out, func(a, b Exemplar) int { return a.Compare(&b.Key) })
	return out
}
