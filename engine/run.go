package engine

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// run is the evaluation of a program on one batch, by one goroutine.
type run struct {
	ctx        context.Context
	batch      storage.Batch
	rows       int
	traces     *storage.TraceRows // set by findTraces, perhaps without times
	spanTree   *storage.Tree
	parentless *storage.Parentless // see parentlessRows
	columns    map[storage.Field]storage.Column
	domains    map[storage.Field]domain
	check      storage.CancelCheck // a step takes a microsecond at most
	slots      *storage.ComputeSlots
	hasSlot    bool // not while it reads

	// Scratch space, kept between runs. Bitmaps are taken and given back in the
	// manner of a stack.
	bitmaps      []storage.Bitmap
	bitmapsInUse int
	holdsFor     []uint8
	present      []uint8
	lists        [][]spanset // see list
}

// domain is what storage.Batch.Domain returns.
type domain struct {
	values   []storage.Value
	null, ok bool
}

var runs = sync.Pool{New: func() any {
	return &run{columns: map[storage.Field]storage.Column{}, domains: map[storage.Field]domain{}}
}}

// newRun waits for a compute slot of the query, which the run holds until it is done.
func newRun(ctx context.Context, b storage.Batch) (*run, error) {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	r := runs.Get().(*run)
	r.ctx, r.batch, r.rows, r.check, r.slots, r.hasSlot = ctx, b, b.Rows(), storage.NewCancelCheck(ctx), slots, true
	return r, nil
}

// whileReading does what may wait for a store, or takes slots itself, without holding the slot.
func (r *run) whileReading(read func() error) error {
	r.slots.Release()
	r.hasSlot = false
	if err := read(); err != nil {
		return err
	}
	err := r.slots.Acquire(r.ctx)
	r.hasSlot = err == nil
	return err
}

// findTraces sets traces. In most batches of a block nothing matches, and its trace table
// is not read for them.
func (r *run) findTraces() error {
	if r.traces != nil {
		return nil
	}
	return r.whileReading(func() (err error) {
		r.traces, err = storage.TraceIDsOf(r.ctx, r.batch)
		return err
	})
}

// findTraceTimes sets traces, with their times.
func (r *run) findTraceTimes() error {
	if r.traces != nil && r.traces.Start != nil {
		return nil
	}
	return r.whileReading(func() (err error) {
		r.traces, err = r.batch.Traces(r.ctx)
		return err
	})
}

// largestKept is how many rows bitmaps may have that wait for the next run.
const largestKept = 1 << 20

// done ends the run. Nothing that bitmap returned may be used any more.
func (r *run) done() {
	if r.hasSlot {
		r.slots.Release()
	}
	if r.rows > largestKept {
		return
	}
	clear(r.columns)
	clear(r.domains)
	r.ctx, r.batch, r.traces, r.spanTree, r.parentless, r.bitmapsInUse, r.check, r.slots, r.hasSlot = nil, nil, nil, nil, nil, 0, storage.CancelCheck{}, nil, false
	runs.Put(r)
}

// bitmap returns an empty set of rows, valid until what mark returned before is
// released.
func (r *run) bitmap() storage.Bitmap {
	words := (r.rows + 63) >> 6
	if r.bitmapsInUse == len(r.bitmaps) {
		r.bitmaps = append(r.bitmaps, nil)
	}
	b := r.bitmaps[r.bitmapsInUse]
	if cap(b) < words {
		b = storage.NewBitmap(r.rows)
		r.bitmaps[r.bitmapsInUse] = b
	}
	r.bitmapsInUse++
	b = b[:words]
	clear(b)
	return b
}

// list returns an empty list with room from an earlier one, which reuse brought back.
func (r *run) list() (l []spanset) {
	if n := len(r.lists) - 1; n >= 0 {
		l, r.lists = r.lists[n], r.lists[:n]
	}
	return l
}

func (r *run) reuse(l []spanset) {
	if cap(l) > 0 {
		clear(l)
		r.lists = append(r.lists, l[:0])
	}
}

func (r *run) mark() int     { return r.bitmapsInUse }
func (r *run) release(m int) { r.bitmapsInUse = m }

func (r *run) column(f storage.Field) (storage.Column, error) {
	if c, ok := r.columns[f]; ok {
		return c, nil
	}
	if err := r.ctx.Err(); err != nil {
		return nil, err
	}
	var c storage.Column
	err := r.whileReading(func() (err error) {
		c, err = r.batch.Column(r.ctx, f)
		return err
	})
	if err == nil {
		r.columns[f] = c
	}
	return c, err
}

func (r *run) domain(f storage.Field) domain {
	d, asked := r.domains[f]
	if !asked {
		d.values, d.null, d.ok = r.batch.Domain(f)
		r.domains[f] = d
	}
	return d
}

func (r *run) tree() (*storage.Tree, error) {
	if r.spanTree != nil {
		return r.spanTree, nil
	}
	err := r.whileReading(func() (err error) {
		r.spanTree, err = r.batch.Tree(r.ctx)
		return err
	})
	return r.spanTree, err
}

// passes is how many steps it takes to go through n numbers.
func passes(n int) int { return 1 + n>>8 }

// traceOf returns the place of the trace that a row is of.
func (r *run) traceOf(row int) int {
	t, found := slices.BinarySearch(r.traces.First, uint32(row))
	if !found {
		t--
	}
	return t
}

// traceFrom is traceOf for a row behind trace t. It takes less time if they are near each
// other.
func (r *run) traceFrom(t, row int) int {
	first, step := r.traces.First, 1
	for t+step < len(first) && int(first[t+step]) <= row {
		t += step
		step *= 2
	}
	for ; step > 0; step /= 2 {
		if t+step < len(first) && int(first[t+step]) <= row {
			t += step
		}
	}
	return t
}

// bounds returns the rows of trace t: [from, to).
func (r *run) bounds(t int) (from, to int) {
	if from = int(r.traces.First[t]); t+1 < len(r.traces.IDs) {
		return from, int(r.traces.First[t+1])
	}
	return from, r.rows
}

// eachTrace calls yield for every trace that has rows in the set, with its bounds.
func (r *run) eachTrace(rows storage.Bitmap, yield func(t, from, to int) error) error {
	t, row := -1, nextRow(rows, 0)
	if row < 0 {
		return nil
	}
	if err := r.findTraces(); err != nil {
		return err
	}
	for row >= 0 {
		t++
		from, to := r.bounds(t)
		if row >= to {
			t = r.traceFrom(t, row)
			from, to = r.bounds(t)
		}
		if err := r.check.Step(1); err != nil {
			return err
		}
		if err := yield(t, from, to); err != nil {
			return err
		}
		row = nextRow(rows, to)
	}
	return r.check.Step(0)
}
