package engine

import (
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// traceField returns a field that all spans of a trace have in common, by the place
// of the trace.
func (r *run) traceField(i traceql.Intrinsic) (func(t int) traceql.Value, error) {
	find := r.findTraces
	if i == traceql.TraceDuration {
		find = r.findTraceTimes
	}
	if err := find(); err != nil {
		return nil, err
	}
	switch i {
	case traceql.TraceID:
		return func(t int) traceql.Value { return traceql.Value{Type: traceql.String, S: r.traces.IDs[t].String()} }, nil
	case traceql.TraceDuration:
		return func(t int) traceql.Value {
			return traceql.Value{Type: traceql.Duration, N: trace.Duration(r.traces.Start[t], r.traces.End[t])}
		}, nil
	}
	if listed, err := r.listedRoots(); listed != nil || err != nil {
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
	column, err := r.column(storage.Field{Of: name})
	if err != nil {
		return nil, err
	}
	root, err := r.roots()
	if err != nil {
		return nil, err
	}
	return func(t int) traceql.Value {
		if row := root(t); row >= 0 {
			if n := column.Number(row); n >= 0 {
				v := column.Value(n)
				return attributeValue(&v)
			}
		}
		return traceql.Value{}
	}, nil
}

// listedRoots returns those that the batch knows without columns; nil if it does not.
func (r *run) listedRoots() (listed *storage.Roots, err error) {
	if counted, ok := r.batch.(storage.Counted); ok {
		err = r.whileReading(func() (err error) {
			listed, err = counted.Roots(r.ctx)
			return err
		})
	}
	return listed, err
}

// roots returns which row is the root of a trace, as storage.Summary says it; -1 if
// every span names a parent.
func (r *run) roots() (func(t int) int, error) {
	parentless, err := r.parentlessRows()
	if err != nil {
		return nil, err
	}
	start, err := r.column(storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	id, err := r.column(storage.Field{Of: storage.OfSpanID})
	if err != nil {
		return nil, err
	}
	first, starts := parentless.All, start.Ints()
	return func(t int) int {
		from, to := r.bounds(t)
		root := nextRow(first, from)
		if root < 0 || root >= to {
			return -1
		}
		for row := nextRow(first, root+1); row >= 0 && row < to; row = nextRow(first, row+1) {
			if uint64(starts[row]) < uint64(starts[root]) || starts[row] == starts[root] && idAt(id, row) < idAt(id, root) {
				root = row
			}
		}
		return root
	}, nil
}

// parentlessRows returns the spans that name no parent. Do not write.
func (r *run) parentlessRows() (*storage.Parentless, error) {
	if r.parentless != nil {
		return r.parentless, nil
	}
	err := r.whileReading(func() (err error) {
		r.parentless, err = storage.ParentlessOf(r.ctx, r.batch)
		return err
	})
	return r.parentless, err
}
