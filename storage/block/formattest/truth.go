package formattest

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// cell is one value of one column: absent, or its bytes; numbers are 8 bytes.
type cell struct {
	Null bool
	Val  string
}

// NumberCell is the cell of a number.
func NumberCell(v uint64) cell { return cell{Val: string(binary.LittleEndian.AppendUint64(nil, v))} }

func bytesCell(b []byte) cell { return cell{Val: string(b)} }

func optionalCell(b []byte) cell {
	if len(b) == 0 {
		return cell{Null: true}
	}
	return bytesCell(b)
}

// Truth computes from the Set the expected value of each column of data.parquet in row k. It uses x only
// for names, columns and shapes.
func Truth(s *columns.Set, o *columns.Order, x *index.Index, k int) map[string]cell {
	row := s.Row(o.Rows[k])
	op := s.Op(row.Op)
	id := s.TraceAt(row.Trace).ID
	events, links, rest, msg := columns.SplitExtra(s.ExtraOf(row))
	out := map[string]cell{
		"start_unix_nano": NumberCell(row.Start), "duration_ns": NumberCell(row.End - row.Start),
		"service": bytesCell([]byte(op.Service)), "name": bytesCell([]byte(op.Name)),
		"kind": NumberCell(uint64(int64(op.Kind))), "status_code": NumberCell(uint64(int64(row.Status))),
		"subtree": NumberCell(uint64(o.Subtree[k])), "flags": NumberCell(uint64(int64(int32(row.Flags)))),
		"trace_id": bytesCell(id[:]), "span_id": bytesCell(row.SpanID[:]), "parent_span_id": {Null: true},
		"status_message": optionalCell(msg), "events": optionalCell(events), "links": optionalCell(links), "span_rest": optionalCell(rest),
	}
	if slices.ContainsFunc(x.Columns, func(c index.Column) bool { return c.Name == "weight" }) {
		out["weight"] = weightCell(rest)
	}
	delta, known := uint64(0), trace.SpanID{}
	if p := o.Parent[k]; p != 0 {
		delta, known = uint64(k+1)-uint64(p), s.Row(o.Rows[p-1]).SpanID
	}
	out["parent_delta"] = NumberCell(delta)
	if row.Parent != known {
		out["parent_span_id"] = bytesCell(row.Parent[:])
	}
	// Table numbers are arbitrary, so compare the entries that they refer to.
	out["resource_id"], out["scope_id"] = bytesCell(s.Resource(row.Resource)), bytesCell(s.Scope(row.Scope))
	promoted := map[string]columns.ValueType{}
	for i := range x.Columns {
		if c := &x.Columns[i]; c.Attr {
			promoted[c.Key] = c.Type
			out[c.Name] = cell{Null: true}
		}
	}
	var list, left []byte
	seen := map[string]bool{}
	slots := s.SlotsOf(row)
	for _, e := range s.Shape(row.Shape).Attrs {
		a := s.Attr(e.Attr)
		var bits uint64
		var val []byte
		c := NumberCell(0)
		switch a.Type {
		case columns.String, columns.Bytes, columns.Any:
			val = a.Dict.Value(slots[e.Slot])
			c = bytesCell(val)
		case columns.Int, columns.Double:
			bits = uint64(slots[e.Slot]) | uint64(slots[e.Slot+1])<<32
			c = NumberCell(bits)
		case columns.Bool:
			bits = uint64(slots[e.Slot])
			c = NumberCell(bits)
		}
		typ, ok := promoted[a.Key]
		in := ok && typ == a.Type && !seen[a.Key]
		seen[a.Key] = true
		list = fmt.Appendf(list, "%q %d %t;", a.Key, a.Type, in)
		if in {
			out["s."+a.Key] = c
		} else {
			left = index.AppendRestValue(left, a.Type, bits, val)
		}
	}
	out["attr_shape"], out["attrs_rest"] = bytesCell(list), optionalCell(left)
	return out
}

// weightCell is the cell of the column weight for a value of span_rest.
func weightCell(rest []byte) cell {
	w, ok := 1.0, false
	for i := 0; i < len(rest); {
		var f trace.Field
		if f, i = trace.NextField(rest, i); f.Num == 3 {
			w, ok = weight.Lookup(f.Data)
		}
	}
	if !ok {
		return cell{Null: true}
	}
	return NumberCell(math.Float64bits(w))
}

// tableCell replaces a table number with the entry that it refers to.
func tableCell(x *index.Index, name string, c cell) cell {
	if c.Null || name != "resource_id" && name != "scope_id" && name != "attr_shape" {
		return c
	}
	n := binary.LittleEndian.Uint64([]byte(c.Val))
	switch name {
	case "resource_id":
		return bytesCell(x.Tables.Resources[n].Raw)
	case "scope_id":
		return bytesCell(x.Tables.Scopes[n])
	}
	var list []byte
	for _, a := range x.Tables.Shapes[n].Attrs {
		list = fmt.Appendf(list, "%q %d %t;", a.Key, a.Type, a.Column >= 0)
	}
	return bytesCell(list)
}
