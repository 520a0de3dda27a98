package scan

import (
	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// A Reader returns the value of a row. The value must not be modified, and is valid until the next call.
type Reader func(row int) *traceql.Value

// Reader loads what a field needs, and returns a Reader for it.
func (r *Scan) Reader(f traceql.Field) (Reader, error) {
	if f.Parent {
		return r.parentReader(f)
	}
	if IsTraceField(f.Intrinsic) {
		of, err := r.TraceField(f.Intrinsic)
		if err != nil {
			return nil, err
		}
		at, v := -1, new(traceql.Value)
		return func(row int) *traceql.Value {
			if t := r.TraceOf(row); t != at {
				at, *v = t, of(t)
			}
			return v
		}, nil
	}
	from := ColumnsOf(&f)
	if from == nil {
		return r.treeReader(f.Intrinsic)
	}
	readers := make([]Reader, len(from.Fields))
	for i, c := range from.Fields {
		column, err := r.Column(c)
		if err != nil {
			return nil, err
		}
		readers[i] = r.columnReader(column, from.Convert)
	}
	if len(readers) == 1 {
		return readers[0], nil
	}
	return func(row int) *traceql.Value {
		for _, read := range readers {
			if v := read(row); v.Type != traceql.Nil {
				return v
			}
		}
		return datum.None
	}, nil
}

// Texts returns the column of a field whose values are all the texts of that column, or nil. Numbers numbers them as
// the column does.
func (r *Scan) Texts(f *traceql.Field) (storage.Sifter, error) {
	if f.Parent || f.Intrinsic != traceql.NotIntrinsic || IsPerEvent(f) {
		return nil, nil
	}
	from := ColumnsOf(f)
	first, err := r.Column(from.Fields[0])
	if err != nil {
		return nil, err
	}
	for _, later := range from.Fields[1:] {
		if column, err := r.Column(later); err != nil || column.Values() > 0 {
			return nil, err
		}
	}
	texts, _ := first.(storage.Sifter)
	return texts, nil
}

// columnReader caches converted values if the column has few distinct values.
func (r *Scan) columnReader(c storage.Column, convert func(*storage.Value) traceql.Value) Reader {
	if ints := c.Ints(); ints != nil {
		one := convert(&storage.Value{Type: storage.Int})
		return func(row int) *traceql.Value { one.N = ints[row]; return &one }
	}
	rows := r.Rows
	if r.usedRows != nil {
		rows = r.usedRows.Count()
	}
	most := rows / 8
	if _, areTexts := c.(storage.Sifter); areTexts { // they convert faster than a large cache is filled
		most = min(most, 256)
	}
	if n := c.Values(); n <= most {
		const unread = traceql.Type(254)
		values := make([]traceql.Value, n)
		for i := range values {
			values[i].Type = unread
		}
		return func(row int) *traceql.Value {
			n := c.Number(row)
			if n < 0 {
				return datum.None
			}
			if values[n].Type == unread {
				v := c.Value(n)
				values[n] = convert(&v)
			}
			return &values[n]
		}
	}
	out, v := new(traceql.Value), new(storage.Value)
	return func(row int) *traceql.Value {
		n := c.Number(row)
		if n < 0 {
			return datum.None
		}
		*v = c.Value(n)
		*out = convert(v)
		return out
	}
}

func (r *Scan) parentReader(f traceql.Field) (Reader, error) {
	f.Parent = false
	read, err := r.Reader(f)
	if err != nil {
		return nil, err
	}
	tree, err := r.Tree()
	if err != nil {
		return nil, err
	}
	return func(row int) *traceql.Value {
		if up := int(tree.Parent[row]); up != 0 {
			return read(row - up)
		}
		return datum.None
	}, nil
}

// SpanIDAt returns the 8 bytes of the span ID of a row.
func SpanIDAt(ids storage.Column, row int) string {
	if n := ids.Number(row); n >= 0 {
		return ids.Value(n).Text
	}
	return string(make([]byte, len(trace.SpanID{})))
}
