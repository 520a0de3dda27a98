package scan

import (
	"cmp"
	"strings"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// TraceField returns a function that gives a trace-level field for the trace at an index.
func (r *Scan) TraceField(i traceql.Intrinsic) (func(t int) traceql.Value, error) {
	find := r.FindTraces
	if i == traceql.TraceDuration {
		find = r.findTraceTimes
	}
	if err := find(); err != nil {
		return nil, err
	}
	switch i {
	case traceql.TraceID:
		return func(t int) traceql.Value { return traceql.Value{Type: traceql.String, S: r.Traces.IDs[t].String()} }, nil
	case traceql.TraceDuration:
		return func(t int) traceql.Value {
			return traceql.Value{Type: traceql.Duration, N: trace.Duration(r.Traces.Start[t], r.Traces.End[t])}
		}, nil
	}
	if listed, err := r.ListedRoots(); listed != nil || err != nil {
		return func(t int) traceql.Value {
			at := listed.Name[t]
			if i == traceql.TraceRootService {
				at = listed.Service[t]
			}
			if at < 0 {
				return traceql.Value{}
			}
			return traceql.Value{Type: traceql.String, S: listed.Texts[at]}
		}, err
	}
	name := storage.OfName
	if i == traceql.TraceRootService {
		name = storage.OfService
	}
	column, err := r.Column(storage.Field{Of: name})
	if err != nil {
		return nil, err
	}
	root, err := r.Roots()
	if err != nil {
		return nil, err
	}
	return func(t int) traceql.Value {
		if row := root(t); row >= 0 {
			return valueAt(column, row)
		}
		return traceql.Value{}
	}, nil
}

// ListedRoots returns the roots that the batch knows without reading columns, or nil.
func (r *Scan) ListedRoots() (listed *storage.Roots, err error) {
	if counted, ok := r.Batch.(storage.Counted); ok {
		err = r.WhileReading(func() (err error) {
			listed, err = counted.Roots(r.Ctx)
			return err
		})
	}
	return listed, err
}

// Roots returns a function that gives the row of a trace's root, as storage.Summary defines it. The row is
// -1 if every span has a parent ID.
func (r *Scan) Roots() (func(t int) int, error) {
	parentless, err := r.ParentlessRows()
	if err != nil {
		return nil, err
	}
	start, err := r.Column(storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	id, err := r.Column(storage.Field{Of: storage.OfSpanID})
	if err != nil {
		return nil, err
	}
	if err := r.FindTraces(); err != nil {
		return nil, err
	}
	first, starts, roots := parentless.All, start.Ints(), make([]int32, len(r.Traces.IDs))
	row := NextRow(first, 0)
	for t := range roots {
		_, to := r.Bounds(t)
		for roots[t] = -1; row >= 0 && row < to; row = NextRow(first, row+1) {
			order := -1
			if root := int(roots[t]); root >= 0 {
				order = cmp.Or(cmp.Compare(uint64(starts[row]), uint64(starts[root])), cmp.Compare(SpanIDAt(id, row), SpanIDAt(id, root)))
			}
			if order == 0 { // a client and a server span that share their ID, as Zipkin's may
				if order, err = r.compareNames(row, int(roots[t])); err != nil {
					return nil, err
				}
			}
			if order < 0 {
				roots[t] = int32(row)
			}
		}
	}
	return func(t int) int { return int(roots[t]) }, nil
}

// compareNames orders two rows by service, and then by name.
func (r *Scan) compareNames(a, b int) (int, error) {
	for _, of := range []storage.FieldOf{storage.OfService, storage.OfName} {
		column, err := r.Column(storage.Field{Of: of})
		if err != nil {
			return 0, err
		}
		if order := strings.Compare(valueAt(column, a).S, valueAt(column, b).S); order != 0 {
			return order, nil
		}
	}
	return 0, nil
}

func valueAt(column storage.Column, row int) traceql.Value {
	if n := column.Number(row); n >= 0 {
		v := column.Value(n)
		return datum.FromAttribute(&v)
	}
	return traceql.Value{}
}

// ParentlessRows returns the spans that have no parent ID. The result must not be modified.
func (r *Scan) ParentlessRows() (*storage.Parentless, error) {
	if r.parentless != nil {
		return r.parentless, nil
	}
	err := r.WhileReading(func() (err error) {
		r.parentless, err = storage.ParentlessOf(r.Ctx, r.Batch)
		return err
	})
	return r.parentless, err
}

// treeReader returns a Reader for a field that is computed from the span tree.
func (r *Scan) treeReader(i traceql.Intrinsic) (Reader, error) {
	tree, err := r.Tree()
	if err == nil {
		err = r.FindTraces()
	}
	if err != nil {
		return nil, err
	}
	integer := func(number func(row int) int) Reader {
		v := &traceql.Value{Type: traceql.Int}
		return func(row int) *traceql.Value { v.N = int64(number(row)); return v }
	}
	if i == traceql.SpanChildCount {
		return integer(func(row int) (n int) {
			for child := row + 1; child < row+int(tree.Subtree[row]); child += int(tree.Subtree[child]) {
				n++
			}
			return n
		}), nil
	}
	// Nested set numbers start at 1, and count each span once on entry and once on exit.
	var first int      // row of the trace that was read last; a search reads only a few
	var depth []uint32 // of its rows
	left := func(row int) int {
		if row < first || row >= first+len(depth) {
			from, to := r.Bounds(r.TraceOf(row))
			first, depth = from, Zeroed(depth, to-from)
			for n, up := range tree.Parent[from:to] {
				if up != 0 {
					depth[n] = depth[n-int(up)] + 1
				}
			}
		}
		return 2*(row-first) - int(depth[row-first]) + 1
	}
	switch i {
	case traceql.NestedSetLeft:
		return integer(left), nil
	case traceql.NestedSetRight:
		return integer(func(row int) int { return left(row) + 2*int(tree.Subtree[row]) - 1 }), nil
	}
	parentless, err := r.ParentlessRows()
	return integer(func(row int) int {
		if up := int(tree.Parent[row]); up != 0 {
			return left(row - up)
		}
		if parentless.All.Has(row) {
			return -1
		}
		return 0
	}), err
}
