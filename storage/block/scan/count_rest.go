package scan

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// restValues buffers values of attrs_rest so that they can be counted field by field. A row group has
// hundreds of fields with a few values each, so counting in row order would cause a CPU cache miss for
// every value.
type restValues struct {
	waiting, sorted []restValue
	ends            []int32 // by key: the end of its values in sorted
	wanted          []uint8 // by key, a bit for each type that is counted
}

type restValue struct {
	bits uint64 // a number, or the offset and length of a string in the column, 32 bits each
	cell int32
	key  uint32 // key<<typeBits | type
}

const (
	typeBits = 3
	// maxWaiting limits the buffered values, so that they fit in the CPU caches.
	maxWaiting = 1 << 13
)

// countRest counts all attributes in attrs_rest in one pass. For each key, fields holds 1 + the index of
// its field in c.Fields, or 0 if the key is not wanted.
func (s *countedColumns) countRest(ctx context.Context, b *batch, v *vector.Vector, c *storage.ValueCount, fields []int32) error {
	shapes, values, r := s.wantedOfRest(b, c, fields), v.Values(), &s.rest
	if values.Physical != page.ByteArray {
		return b.groups[0].ColumnError(b.f.Rest, object.Corruptf("values of type %s", values.Physical))
	}
	r.waiting = r.waiting[:0]
	check := storage.NewCancelCheck(ctx)
	for row := range c.Rows.Each {
		attributes := shapes[c.Spans.ByRow[row]]
		if len(attributes) == 0 {
			continue
		}
		if err := check.Step(len(attributes)); err != nil {
			return err
		}
		var raw []byte
		end := 0 // of raw in the column
		if i := v.Value(row); i >= 0 {
			raw = values.Bytes(i)
			end = int(values.Offs[i]) + len(raw)
		}
		for _, a := range attributes {
			bits, val, rest, ok := index.NextRestValue(raw, a.typ)
			if !ok {
				return b.groups[0].ColumnError(b.f.Rest, object.Corruptf("row %d: values do not fit the shape", row))
			}
			raw = rest
			switch {
			case a.key < 0 || r.wanted[a.key]>>a.typ&1 == 0:
				continue
			case a.typ == columns.Any:
				s.values[0] = columns.ValueOf(a.typ, 0, val)
				count, err := c.Fields[fields[a.key]-1].ByRow(&s.values[0])
				if err != nil {
					return err
				}
				count(row)
				continue
			case a.typ == columns.String:
				bits = uint64(end-len(raw)-len(val))<<32 | uint64(len(val))
			}
			r.waiting = append(r.waiting, restValue{bits, c.Cells[row], uint32(a.key)<<typeBits | uint32(a.typ.Counted())})
			if len(r.waiting) == maxWaiting {
				s.countWaiting(c, fields, values.Data)
			}
		}
	}
	s.countWaiting(c, fields, values.Data)
	return nil
}

// wantedOfRest fills s.rest.wanted. For each shape it returns the attributes up to the last wanted one.
func (s *countedColumns) wantedOfRest(b *batch, c *storage.ValueCount, fields []int32) [][]restAttribute {
	wanted := append(s.rest.wanted[:0], make([]uint8, len(fields))...)
	for key, field := range fields {
		for typ := columns.Empty; field > 0 && typ <= columns.Any; typ++ {
			if counts(&c.Fields[field-1], typ) {
				wanted[key] |= 1 << typ
			}
		}
	}
	s.rest.wanted = wanted
	table := b.columnReader.groups.rest
	shapes := make([][]restAttribute, len(table))
	for sh, pages := range s.in {
		for i := 0; pages != 0 && i < len(table[sh]); i++ {
			if a := table[sh][i]; a.key >= 0 && wanted[a.key]>>a.typ&1 != 0 {
				shapes[sh] = table[sh][:i+1]
			}
		}
	}
	return shapes
}

// countWaiting counts the buffered values. data holds their strings.
func (s *countedColumns) countWaiting(c *storage.ValueCount, fields []int32, data []byte) {
	r, from := &s.rest, int32(0)
	r.sortByKey()
	for key, to := range r.ends {
		for some := range slices.Chunk(r.sorted[from:to], len(s.values)) {
			if !s.countSome(&c.Fields[fields[key]-1], c.Width, some, data) {
				r.wanted[key] &= 1 << columns.Any
				break
			}
		}
		from = to
	}
}

// countSome counts values of one field. It returns false if counting of the field has stopped.
func (s *countedColumns) countSome(f *storage.ValueCounter, width int, some []restValue, data []byte) bool {
	values, places := s.values[:len(some)], s.places[:len(some)]
	for k, v := range some {
		if typ := storage.ValueType(v.key & (1<<typeBits - 1)); typ == storage.Text {
			setScalar(&values[k], typ, 0, data[v.bits>>32:][:uint32(v.bits)])
		} else {
			setScalar(&values[k], typ, v.bits, nil)
		}
	}
	if !f.Places(values, places) {
		return false
	}
	counts := *f.Counts
	for k, v := range some {
		counts[int(places[k])*width+int(v.cell)]++
	}
	return true
}

// sortByKey moves the buffered values from waiting to sorted, ordered by key.
func (r *restValues) sortByKey() {
	next := append(r.ends[:0], make([]int32, len(r.wanted))...)
	for _, v := range r.waiting {
		next[v.key>>typeBits]++
	}
	at := int32(0)
	for key, n := range next {
		next[key], at = at, at+n
	}
	r.sorted = slices.Grow(r.sorted[:0], len(r.waiting))[:len(r.waiting)]
	for _, v := range r.waiting {
		r.sorted[next[v.key>>typeBits]] = v
		next[v.key>>typeBits]++
	}
	r.ends, r.waiting = next, r.waiting[:0]
}
