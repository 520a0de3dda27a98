package engine

import (
	"context"
	"encoding/binary"
	"slices"
	"unsafe"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// What a source contributes to a compare() depends on other sources in one way: once they have too many
// values of a field together, nobody counts these. Then the source remembers the values that it had met
// until then. A later query that has too many with these and its own has too many anyway, and needs no
// counts. That is the rule, also where its time has moved; else it LacksValues.

// ComparedSource is what a source contributes to one point of a compare(). It never changes.
type ComparedSource struct {
	fields []sourceField
	bytes  int64
}

type sourceField struct {
	field  traceql.Field
	totals [2]uint64 // by side
	some   bool      // values are not all, and have no counts
	// values has the type of each, the length of a text or the number, the text, and the count of
	// each side.
	values []byte
}

// Bytes is about what it takes.
func (s *ComparedSource) Bytes() int64 { return s.bytes }

// KeepValues has a compare() that has SplitRoots keep what ComparedSource needs. Call it before
// anything is counted.
func (m *Metrics) KeepValues() {
	all := m.query.pipelines[0].values
	all.mu.Lock()
	defer all.mu.Unlock()
	all.keepDropped = true
}

// ComparedIn returns when those spans of a source start that a compare() counts, both included. ok is
// false unless that is in one point.
func (m *Metrics) ComparedIn(b *storage.Bounds) (from, to uint64, ok bool) {
	within := m.query.within()
	from, to = max(b.MinStart, within.Start), min(b.MaxStart, within.End-1)
	return from, to, from <= to && m.query.onePoint(from, to) >= 0
}

// ComparedValues is how many values a compare() tells apart so far. A fork may have counts for each.
func (m *Metrics) ComparedValues() int {
	all := m.query.pipelines[0].values
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.values
}

// ComparedSource returns what a fork has counted of one source, from a time of ComparedIn on.
func (m *Metrics) ComparedSource(from uint64) *ComparedSource {
	c, out := m.counts[0].(*compareCounter), &ComparedSource{}
	point, _ := m.query.steps.Of(from)
	var packed []byte
	for _, of := range c.fields {
		values, kept := of.list()
		f := sourceField{field: of.field, totals: [2]uint64{of.totals[point], of.totals[c.points+point]}, some: !kept}
		if packed = packed[:0]; kept {
			for place := range len(of.counts) / (2 * c.points) {
				if a, b := of.side(place, 0, c.points)[point], of.side(place, 1, c.points)[point]; a+b > 0 {
					packed = binary.AppendUvarint(binary.AppendUvarint(values.pack(packed, place), a), b)
				}
			}
		} else {
			of.keepsValues()
			for place := range of.seen.Each {
				if place < len(of.kept.values) { // unless they were not kept
					packed = of.kept.pack(packed, place)
				}
			}
		}
		f.values = slices.Clone(packed)
		out.fields = append(out.fields, f)
		out.bytes += int64(cap(f.values) + len(f.field.Name) + 200)
	}
	return out
}

// pack appends the value at a place.
func (l *valueList) pack(dst []byte, place int) []byte {
	v := l.values[place]
	dst = append(dst, byte(v.typ))
	if v.typ != traceql.String {
		return binary.AppendUvarint(dst, v.bits)
	}
	text := l.at(place).S
	return append(binary.AppendUvarint(dst, uint64(len(text))), text...)
}

// AddComparedSource adds what a source contributes, from a time of ComparedIn on.
func (m *Metrics) AddComparedSource(ctx context.Context, s *ComparedSource, from uint64) error {
	c, check := m.counts[0].(*compareCounter), storage.NewCancelCheck(ctx)
	point, _ := m.query.steps.Of(from)
	for i := range s.fields {
		f := &s.fields[i]
		to, err := c.fieldNamed(f.field)
		if err != nil {
			return err
		}
		to.totals[point] += f.totals[0]
		to.totals[c.points+point] += f.totals[1]
		to.lacking = to.lacking || f.some
		rest := f.values
		number := func() uint64 {
			x, n := binary.Uvarint(rest)
			rest = rest[n:]
			return x
		}
		for len(rest) > 0 && to.keepsValues() {
			if err := check.Step(1); err != nil {
				return err
			}
			v := plainValue{typ: traceql.Type(rest[0])}
			rest = rest[1:]
			if v.bits = number(); v.typ == traceql.String {
				v.text, v.bits, rest = unsafe.String(unsafe.SliceData(rest), v.bits), 0, rest[v.bits:]
			}
			if place := c.place(to, v); place >= 0 && !f.some {
				to.side(int(place), 0, c.points)[point] += number()
				to.side(int(place), 1, c.points)[point] += number()
			}
		}
	}
	return nil
}

// LacksValues reports whether a field is told apart of which a ComparedSource had no counts. Then the
// answer would be wrong: the spans have to be counted again, in another fork.
func (m *Metrics) LacksValues() bool {
	for _, of := range m.counts[0].(*compareCounter).fields {
		if of.lacking && of.keepsValues() {
			return true
		}
	}
	return false
}
