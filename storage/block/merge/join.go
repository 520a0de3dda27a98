package merge

import (
	"bytes"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/preorder"
)

// traceJoiner joins the rows of one trace from several inputs. It merges copies and builds the tree
// as if the spans had arrived together. For each row it holds only the row's location and the fields that
// the tree needs.
type traceJoiner struct {
	m      *merger
	id     trace.ID
	runs   []rowRun
	first  []uint32 // number of the first row of each run, then the total
	from   []uint32 // by run: number of the first row of its input
	input  int      // 1 + the input of the last run
	tree   preorder.Tree
	merged *inputPage      // has the spans that were made of copies, and is pinned; may be nil
	ctx    context.Context // for the methods that Tree calls; err holds their error
	err    error
	em     [2]columns.Emitter
}

func (j *traceJoiner) reset(id trace.ID) {
	j.id, j.runs, j.first, j.from, j.input, j.err = id, j.runs[:0], append(j.first[:0], 0), j.from[:0], 0, nil
	j.merged = nil
}

// add adds a run of rows. The runs of one input must be added consecutively.
func (j *traceJoiner) add(input int, r rowRun) error {
	at := j.first[len(j.runs)]
	if uint64(at)+uint64(r.n) >= uint64(index.NoRow) {
		return fmt.Errorf("trace %s has more than %d spans", j.id, at)
	}
	if input+1 != j.input {
		j.input = input + 1
		j.from = append(j.from, at)
	} else {
		j.from = append(j.from, j.from[len(j.from)-1])
	}
	j.runs, j.first = append(j.runs, r), append(j.first, at+uint32(r.n))
	return nil
}

// build makes the tree.
func (j *traceJoiner) build(ctx context.Context) error {
	read := int(j.first[len(j.runs)])
	if err := j.buildTree(ctx, nil); err != nil {
		return err
	}
	if err := j.withoutCopies(ctx); err != nil || len(j.tree.Order) == read {
		return err
	}
	j.m.out.Equal += uint64(read - len(j.tree.Order))
	j.m.output.duplicates += read - len(j.tree.Order)
	for _, i := range j.dropped() {
		k, row := j.place(i)
		if err := j.m.dropRows(ctx, &j.id, rowRun{j.runs[k].page, row, 1}); err != nil {
			return err
		}
	}
	return nil
}

// buildTree makes the tree of all rows but some.
func (j *traceJoiner) buildTree(ctx context.Context, omitted []uint32) error {
	j.tree.Reset(int(j.first[len(j.runs)]))
	for _, i := range omitted {
		j.tree.Omit(i)
	}
	for i, r := range j.runs {
		if err := j.spans(ctx, r, j.first[i], j.from[i]); err != nil {
			return err
		}
	}
	j.ctx = ctx
	if err := j.tree.Build(ctx, j); err != nil {
		return err
	}
	return j.err
}

// spans adds the rows of a run to the tree, numbered from at. The rows of the run's input are numbered
// from from.
func (j *traceJoiner) spans(ctx context.Context, r rowRun, at, from uint32) error {
	j.m.pin(r.page)
	defer j.m.unpin(r.page)
	if err := j.m.pages.load(ctx, r.page); err != nil {
		return err
	}
	for i := r.from; i < r.from+r.n; i++ {
		row := &r.page.rows[i]
		if row.delta > at-from {
			return r.page.badParent(i)
		}
		parent := row.parent
		if row.parentInOtherPage {
			parent = j.tree.ID(at - row.delta)
		}
		j.tree.Span(int(at), row.id, parent, row.start)
		at++
	}
	return nil
}

// place returns the run k that contains row i, and the row's number in its page.
func (j *traceJoiner) place(i uint32) (k, row int) {
	k, found := slices.BinarySearch(j.first, i)
	if !found {
		k--
	}
	return k, j.runs[k].from + int(i-j.first[k])
}

// dropped returns the rows that the tree lacks.
func (j *traceJoiner) dropped() (rows []uint32) {
	kept := storage.NewBitmap(int(j.first[len(j.runs)]))
	for _, i := range j.tree.Order {
		kept.Set(int(i))
	}
	for i := range j.first[len(j.runs)] {
		if !kept.Has(int(i)) {
			rows = append(rows, i)
		}
	}
	return rows
}

// write writes the rows in tree order. Rows that are consecutive in a page are written as one run.
func (j *traceJoiner) write(ctx context.Context, o *outputWriter) error {
	order := j.tree.Order
	for at := 0; at < len(order); {
		k, row := j.place(order[at])
		n := 1
		for at+n < len(order) && order[at+n] == order[at]+uint32(n) && order[at+n] < j.first[k+1] {
			n++
		}
		if err := o.add(ctx, rowRun{j.runs[k].page, row, n}, &j.tree, at); err != nil {
			return err
		}
		at += n
	}
	if j.merged != nil {
		j.m.unpin(j.merged)
	}
	return nil
}

// Kind implements preorder.TreeSpans.
func (j *traceJoiner) Kind(i uint32) int32 {
	k, row := j.place(i)
	p := j.runs[k].page
	j.m.pin(p)
	defer j.m.unpin(p)
	if err := j.m.pages.load(j.ctx, p); err != nil {
		j.err = err
		return 0
	}
	return j.m.pages.ops.kind[p.rows[row].op]
}

// emit returns row i as an encoded span. It does nothing after an error.
func (j *traceJoiner) emit(e *columns.Emitter, i uint32) (s trace.Encoded) {
	if k, row := j.place(i); j.err == nil {
		s, j.err = j.m.emit(j.ctx, e, j.runs[k].page, row, j.id, j.tree.ParentID(i))
	}
	return s
}

// Identity implements preorder.TreeSpans.
func (j *traceJoiner) Identity(i uint32) (id [32]byte) {
	if s := j.emit(&j.em[0], i); j.err == nil {
		id, j.err = trace.Identity(s.Resource, s.Scope, s.Span)
	}
	return id
}

// Alike implements preorder.TreeSpans.
func (j *traceJoiner) Alike(i, k uint32) bool {
	a, b := j.emit(&j.em[0], i), j.emit(&j.em[1], k)
	return bytes.Equal(a.Span, b.Span) && bytes.Equal(a.Resource, b.Resource) && bytes.Equal(a.Scope, b.Scope)
}
