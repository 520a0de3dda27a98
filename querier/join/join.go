// Package join joins split traces, whose fragments are in several batches. The result is a batch that is a
// view of the others. Apart from the IDs and start times of spans, it reads only the columns that a query
// asks for. Decoding the split traces in full would take 200 times the CPU.
package join

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/preorder"
)

// Part is a batch that holds fragments to be joined. It is safe for concurrent use.
type Part struct {
	// ReadingBytes, if not 0, bounds the memory for reading all columns of the part. Set it before the part is joined.
	ReadingBytes int64

	batch, all   storage.Batch
	traces       *storage.TraceRows
	ids, parents storage.Column
	starts       []int64
}

// Fields are those that Open reads.
var Fields = []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfParentID}, {Of: storage.OfStart}}

// Open reads the columns of b that joining needs. all is the same batch without redaction, because whether
// two spans are duplicates must not depend on the user.
func Open(ctx context.Context, b, all storage.Batch) (p *Part, err error) {
	ctx = storage.WithFields(ctx, Fields)
	p = &Part{batch: b, all: all}
	t, err := b.Traces(ctx)
	if err != nil {
		return nil, err
	}
	// Clone the slices, which would otherwise keep the whole block's arrays in memory.
	p.traces = &storage.TraceRows{IDs: slices.Clone(t.IDs), First: t.First, Start: slices.Clone(t.Start), End: slices.Clone(t.End)}
	if p.ids, err = b.Column(ctx, storage.Field{Of: storage.OfSpanID}); err != nil {
		return nil, err
	}
	if p.parents, err = b.Column(ctx, storage.Field{Of: storage.OfParentID}); err != nil {
		return nil, err
	}
	starts, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	p.starts = starts.Ints()
	return p, nil
}

func spanID(c storage.Column, row uint32) (id trace.SpanID) {
	if n := c.Number(int(row)); n >= 0 {
		copy(id[:], c.Value(n).Text)
	}
	return id
}

// Fragment identifies a trace by its index in a Part.
type Fragment struct {
	*Part
	Trace uint32
	// Copies marks the spans of the fragment, by index, that are known duplicates of spans in another
	// fragment. It may be nil. Skipping them avoids computing their identities, which would read every
	// column of their pages.
	Copies storage.Bitmap
}

// Spans returns the number of spans in the fragment, including duplicates.
func (f *Fragment) Spans() int {
	from, to := f.rows()
	return int(to - from)
}

// rows returns the row range [from, to) of the fragment.
func (f *Fragment) rows() (from, to uint32) {
	return f.traces.First[f.Trace], f.traces.First[f.Trace+1]
}

// Traces joins traces, each given as a list of fragments, and removes duplicates. Traces in which spans
// share an ID come last in the result, and their batches must implement storage.Identifier.
//
// It leaves out the traces whose fragments may have differing copies of a span, and returns their indexes. A
// view cannot merge those.
func Traces(ctx context.Context, list [][]Fragment) (_ storage.Batch, withCopies []int, err error) {
	j := &joined{numbers: map[*Part]int32{}}
	var shared []int
	err = computing(ctx, func() error {
		for k, fragments := range list {
			if k&1023 == 1023 && ctx.Err() != nil {
				return ctx.Err()
			}
			asked := sharedIDs{}
			if err := j.add(ctx, fragments, &asked, func() bool { return !asked.any }); err != nil {
				return err
			}
			if asked.any {
				shared = append(shared, k)
			}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	if err := j.addShared(ctx, list, shared); err != nil {
		return nil, nil, err
	}
	j.traces.First = append(j.traces.First, uint32(len(j.rows)))
	return j, j.withCopies, nil
}

// computing runs step while holding one of the query's compute slots. step must not do I/O.
func computing(ctx context.Context, step func() error) error {
	slots := storage.ComputeSlotsOf(ctx)
	if err := slots.Acquire(ctx); err != nil {
		return err
	}
	defer slots.Release()
	return step()
}

// add builds the tree of a trace, and adds the trace if wanted then returns true. It returns only context
// errors.
func (j *joined) add(ctx context.Context, fragments []Fragment, spans preorder.TreeSpans, wanted func() bool) error {
	start, end := j.gather(fragments)
	rows, tree := j.gathered, &j.builder
	if len(rows) == 0 {
		return nil
	}
	tree.Reset(len(rows))
	for i, r := range rows {
		if i&(1<<14-1) == 1<<14-1 && ctx.Err() != nil {
			return ctx.Err()
		}
		p := j.parts[r.part]
		tree.Span(i, spanID(p.ids, r.row), spanID(p.parents, r.row), uint64(p.starts[r.row]))
	}
	if err := tree.Build(ctx, spans); err != nil || !wanted() {
		return err
	}
	j.traces.IDs = append(j.traces.IDs, fragments[0].traces.IDs[fragments[0].Trace])
	j.traces.First = append(j.traces.First, uint32(len(j.rows)))
	j.traces.Start, j.traces.End = append(j.traces.Start, start), append(j.traces.End, end)
	for i, of := range tree.Order {
		j.rows = append(j.rows, rows[of])
		up := tree.Parent[i]
		if up != 0 {
			up = uint32(i) + 1 - up
		}
		j.tree.Parent = append(j.tree.Parent, up)
	}
	j.tree.Subtree = append(j.tree.Subtree, tree.Subtree...)
	return nil
}

// gather fills j.gathered with the rows of a trace, and returns the trace's start and end.
func (j *joined) gather(fragments []Fragment) (start, end uint64) {
	j.gathered = j.gathered[:0]
	start = ^uint64(0)
	for i := range fragments {
		f := &fragments[i]
		part := j.part(f.Part)
		from, to := f.rows()
		for row := from; row < to; row++ {
			if f.Copies == nil || !f.Copies.Has(int(row-from)) {
				j.gathered = append(j.gathered, ref{part, row})
			}
		}
		start, end = min(start, f.traces.Start[f.Trace]), max(end, f.traces.End[f.Trace])
	}
	return start, end
}

// ref is a row of a part.
type ref struct {
	part int32
	row  uint32
}

// joined implements storage.Batch.
type joined struct {
	parts   []*Part
	numbers map[*Part]int32
	rows    []ref
	traces  storage.TraceRows
	tree    storage.Tree
	hint    atomic.Pointer[[]storage.Field] // see newHint

	withCopies []int // see Traces

	// Working state for the trace that is being added.
	builder  preorder.Tree
	gathered []ref
}

func (j *joined) part(p *Part) int32 {
	n, ok := j.numbers[p]
	if !ok {
		n = int32(len(j.parts))
		j.parts, j.numbers[p] = append(j.parts, p), n
	}
	return n
}

func (j *joined) Rows() int { return len(j.rows) }

func (j *joined) Times() storage.Times {
	t := j.parts[0].batch.Times()
	for _, p := range j.parts[1:] {
		o := p.batch.Times()
		t.MinStart, t.MaxStart = min(t.MinStart, o.MinStart), max(t.MaxStart, o.MaxStart)
		t.MinDuration, t.MaxDuration = min(t.MinDuration, o.MinDuration), max(t.MaxDuration, o.MaxDuration)
	}
	return t
}

func (j *joined) Traces(context.Context) (*storage.TraceRows, error) { return &j.traces, nil }
func (j *joined) Tree(context.Context) (*storage.Tree, error)        { return &j.tree, nil }

// Domain knows only of span attributes that no part has, because the parts only know the domains of all their spans.
func (j *joined) Domain(f storage.Field) (values []storage.Value, null, ok bool) {
	ok = f.Of == storage.OfSpan && !slices.ContainsFunc(j.parts, func(p *Part) bool {
		values, _, known := p.batch.Domain(f)
		return !known || len(values) > 0
	})
	return nil, ok, ok
}

func (j *joined) Bytes(f storage.Field) (n int64) {
	for _, p := range j.parts {
		n += p.batch.Bytes(f)
	}
	return n
}

func (j *joined) Keys(ctx context.Context, of storage.FieldOf) (out []string, err error) {
	var reads []storage.Field
	if slices.ContainsFunc(j.parts, func(p *Part) bool { _, masked := p.batch.(storage.Masked); return masked }) { // only redacted batches read spans to list keys
		reads = append(reads, storage.KeysField(of))
	}
	err = j.eachPart(ctx, reads, func(_ int, b storage.Batch) error {
		keys, err := b.Keys(ctx, of)
		out = append(out, keys...)
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

func (j *joined) KeysOf(ctx context.Context, of storage.FieldOf, rows storage.Bitmap) (out []string, err error) {
	sets := make([]storage.Bitmap, len(j.parts))
	for row := range rows.Each {
		r := j.rows[row]
		if sets[r.part] == nil {
			sets[r.part] = storage.NewBitmap(j.parts[r.part].batch.Rows())
		}
		sets[r.part].Set(int(r.row))
	}
	err = j.eachPart(ctx, []storage.Field{storage.KeysField(of)}, func(i int, b storage.Batch) error {
		if sets[i] == nil {
			return nil
		}
		keys, err := b.KeysOf(ctx, of, sets[i])
		out = append(out, keys...)
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}
