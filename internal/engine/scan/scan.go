// Package scan reads one storage.Batch on one goroutine. A Scan loads columns on demand, maps TraceQL
// fields to columns, finds the trace of a row, lends scratch bitmaps, and holds the query's compute slot.
// Every kind of query in the engine is evaluated on a Scan.
package scan

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/storage"
)

// Scan is one goroutine's access to one batch. Begin creates it, and End releases it.
type Scan struct {
	Ctx        context.Context
	Batch      storage.Batch
	Rows       int
	Traces     *storage.TraceRows // set by FindTraces; may lack times
	spanTree   *storage.Tree
	parentless *storage.Parentless // see ParentlessRows
	columns    map[storage.Field]storage.Column
	domains    map[storage.Field]Domain
	Check      storage.CancelCheck // one step stands for at most a microsecond of work
	slots      *storage.ComputeSlots
	hasSlot    bool // false while reading

	usedRows     storage.Bitmap  // see OnlyTraces; nil means all
	narrowed     storage.Batch   // to usedRows; see batchFor
	parsed       []storage.Field // see listsOf and ColumnWith
	computedRows int             // the work of ColumnOf so far
	lastRows     storage.Bitmap  // those of lastComputed
	lastComputed storage.Column  // by ColumnOf; the pipelines of a query often begin alike

	// Scratch space, reused by later scans. Bitmaps are allocated and released like a stack.
	bitmaps      []storage.Bitmap
	bitmapsInUse int
	flags        []uint8
}

// Domain is the result of storage.Batch.Domain.
type Domain struct {
	Values      []storage.Value
	Null, Known bool
}

var runs = sync.Pool{New: func() any {
	return &Scan{columns: map[storage.Field]storage.Column{}, domains: map[storage.Field]Domain{}}
}}

// Begin waits for one of the query's compute slots, which the Scan holds until End.
func Begin(ctx context.Context, b storage.Batch) (*Scan, error) {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return nil, err
	}
	r := runs.Get().(*Scan)
	r.Ctx, r.Batch, r.Rows, r.Check, r.slots, r.hasSlot = ctx, b, b.Rows(), storage.NewCancelCheck(ctx), slots, true
	return r, nil
}

// WhileReading releases the compute slot while it calls read. Use it for calls that may wait for storage
// or acquire slots themselves.
func (r *Scan) WhileReading(read func() error) error {
	r.slots.Release()
	r.hasSlot = false
	if err := read(); err != nil {
		return err
	}
	err := r.slots.Acquire(r.Ctx)
	r.hasSlot = err == nil
	return err
}

// FindTraces loads r.Traces. It is loaded on demand because nothing matches in most batches of a block,
// and those need no trace table.
func (r *Scan) FindTraces() error {
	if r.Traces != nil {
		return nil
	}
	return r.WhileReading(func() (err error) {
		r.Traces, err = storage.TraceIDsOf(r.Ctx, r.Batch)
		return err
	})
}

// findTraceTimes loads r.Traces, including the traces' times.
func (r *Scan) findTraceTimes() error {
	if r.Traces != nil && r.Traces.Start != nil {
		return nil
	}
	return r.WhileReading(func() (err error) {
		r.Traces, err = r.Batch.Traces(r.Ctx)
		return err
	})
}

// maxPooledRows is the largest batch whose scratch space is kept for later scans.
const maxPooledRows = 1 << 20

// End releases the Scan. Its bitmaps must not be used afterwards.
func (r *Scan) End() {
	if r.hasSlot {
		r.slots.Release()
	}
	if r.Rows > maxPooledRows {
		return
	}
	clear(r.columns)
	clear(r.domains)
	r.usedRows, r.computedRows = nil, 0
	r.narrowed = nil
	r.parsed = nil
	r.lastComputed = nil
	r.Ctx, r.Batch, r.Traces, r.spanTree, r.parentless, r.bitmapsInUse, r.Check, r.slots, r.hasSlot = nil, nil, nil, nil, nil, 0, storage.CancelCheck{}, nil, false
	runs.Put(r)
}

// Bitmap returns an empty set of rows. It is valid until Release is called with an earlier Mark.
func (r *Scan) Bitmap() storage.Bitmap {
	words := (r.Rows + 63) >> 6
	if r.bitmapsInUse == len(r.bitmaps) {
		r.bitmaps = append(r.bitmaps, nil)
	}
	b := r.bitmaps[r.bitmapsInUse]
	if cap(b) < words {
		b = storage.NewBitmap(r.Rows)
		r.bitmaps[r.bitmapsInUse] = b
	}
	r.bitmapsInUse++
	b = b[:words]
	clear(b)
	return b
}

// Mark returns the current top of the bitmap stack, for Release.
func (r *Scan) Mark() int { return r.bitmapsInUse }

// Release frees the bitmaps that were allocated since Mark returned m.
func (r *Scan) Release(m int) { r.bitmapsInUse = m }

// Column returns the column of a field, which it reads once per Scan.
func (r *Scan) Column(f storage.Field) (storage.Column, error) {
	if c, ok := r.columns[f]; ok {
		return c, nil
	}
	if err := r.Ctx.Err(); err != nil {
		return nil, err
	}
	var c storage.Column
	err := r.WhileReading(func() (err error) {
		c, err = readColumn(r.Ctx, r.batchFor(f), f, r.usedRows)
		return err
	})
	if err == nil {
		r.columns[f] = c
	}
	return c, err
}

// Domain returns what the batch's metadata says about the values of a field.
func (r *Scan) Domain(f storage.Field) Domain {
	d, asked := r.domains[f]
	if !asked {
		d = domainOf(r.Ctx, r.Batch, f)
		r.domains[f] = d
	}
	return d
}

// Tree returns the span tree, which it reads once per Scan.
func (r *Scan) Tree() (*storage.Tree, error) {
	if r.spanTree != nil {
		return r.spanTree, nil
	}
	err := r.WhileReading(func() (err error) {
		r.spanTree, err = r.Batch.Tree(r.Ctx)
		return err
	})
	return r.spanTree, err
}

// CheckSteps returns the number of storage.CancelCheck steps for a simple loop over n numbers.
func CheckSteps(n int) int { return 1 + n>>8 }

// TraceOf returns the index of the trace that contains a row. r.Traces must be loaded.
func (r *Scan) TraceOf(row int) int {
	t, found := slices.BinarySearch(r.Traces.First, uint32(row))
	if !found {
		t--
	}
	return t
}

// TraceFrom is like TraceOf, for a row in or after trace t. It is faster if the row is near t.
func (r *Scan) TraceFrom(t, row int) int {
	first, step := r.Traces.First, 1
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

// Bounds returns the rows [from, to) of trace t.
func (r *Scan) Bounds(t int) (from, to int) {
	if from = int(r.Traces.First[t]); t+1 < len(r.Traces.IDs) {
		return from, int(r.Traces.First[t+1])
	}
	return from, r.Rows
}

// EachTrace calls yield with the index and bounds of every trace that has a row in the set.
func (r *Scan) EachTrace(rows storage.Bitmap, yield func(t, from, to int) error) error {
	t, row := -1, NextRow(rows, 0)
	if row < 0 {
		return nil
	}
	if err := r.FindTraces(); err != nil {
		return err
	}
	for row >= 0 {
		t++
		from, to := r.Bounds(t)
		if row >= to {
			t = r.TraceFrom(t, row)
			from, to = r.Bounds(t)
		}
		if err := r.Check.Step(1); err != nil {
			return err
		}
		if err := yield(t, from, to); err != nil {
			return err
		}
		row = NextRow(rows, to)
	}
	return r.Check.Step(0)
}

// Loaded returns the column of a field if the scan has read it, and otherwise nil.
func (r *Scan) Loaded(f storage.Field) storage.Column { return r.columns[f] }

// Forget lets go of the column and the domain of a field. A query that visits thousands of fields
// calls it after each.
func (r *Scan) Forget(f storage.Field) {
	delete(r.columns, f)
	delete(r.domains, f)
}

// Flags returns two slices of n zero bytes, which are valid until the next call.
func (r *Scan) Flags(n int) (a, b []uint8) {
	r.flags = Zeroed(r.flags, 2*n)
	return r.flags[:n:n], r.flags[n:]
}
