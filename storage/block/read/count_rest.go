package read

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/columns"
)

// countRest counts what stands in attrs_rest, in one pass for all attributes.
func (s *countedColumns) countRest(ctx context.Context, b *batch, v *vector.Vector, c *storage.ValueCount, fields []int32) error {
	table := b.columnReader.groups.rest
	shapes := make([][]restAttribute, len(table)) // up to the last one that is wanted
	for sh, pages := range s.in {
		for i := 0; pages != 0 && i < len(table[sh]); i++ {
			a := table[sh][i]
			if a.key >= 0 && fields[a.key] > 0 && counts(&c.Fields[fields[a.key]-1], a.typ) {
				shapes[sh] = table[sh][:i+1]
			}
		}
	}
	if s.texts == nil {
		s.texts = make([]countedText, rememberedTexts)
	}
	clear(s.texts)
	check := storage.NewCancelCheck(ctx)
	for row := range c.Rows.Each {
		wanted := shapes[c.Spans.ByRow[row]]
		if len(wanted) == 0 {
			continue
		}
		if err := check.Step(1); err != nil {
			return err
		}
		var raw []byte
		if i, ok := v.Index(row); ok {
			raw = v.Bytes(i)
		}
		for _, a := range wanted {
			bits, val, rest, ok := index.NextRestValue(raw, a.typ)
			if !ok {
				return b.groups[0].ColumnError(b.f.Rest, object.Corruptf("row %d: values do not fit the shape", row))
			}
			raw = rest
			if a.key < 0 || fields[a.key] == 0 {
				continue
			}
			f := &c.Fields[fields[a.key]-1]
			if !counts(f, a.typ) {
				continue
			}
			if a.typ == columns.Any {
				s.value = columns.ValueOf(a.typ, 0, val)
				count, err := f.ByRow(&s.value)
				if err != nil {
					return err
				}
				count(row)
				continue
			}
			place := s.placeOf(f, a, bits, val)
			if place < 0 || len(*f.Counts) == 0 { // another field may have taken its memory since the place was made
				f.Place = nil
				continue
			}
			(*f.Counts)[int(place)*c.Width+int(c.Cells[row])]++
		}
	}
	return nil
}

// countedText remembers where a value of attrs_rest is counted.
type countedText struct {
	restAttribute
	place int32 // 1 + it; 0: nothing is remembered
	bits  uint64
	val   []byte
}

// rememberedTexts is a power of two.
const rememberedTexts = 1024

// placeOf returns the place of a value. Mostly it is one that was there before.
func (s *countedColumns) placeOf(f *storage.ValueCounter, a restAttribute, bits uint64, val []byte) int32 {
	h := bits + uint64(a.key)<<32 + uint64(len(val))
	if n := len(val); n >= 8 {
		h += binary.LittleEndian.Uint64(val) ^ binary.LittleEndian.Uint64(val[n-8:])*3
	} else {
		for _, c := range val {
			h = h<<7 ^ h>>57 ^ uint64(c)
		}
	}
	e := &s.texts[vector.HashNumber(h)>>20%rememberedTexts]
	if e.place > 0 && e.restAttribute == a && e.bits == bits && bytes.Equal(e.val, val) {
		return e.place - 1
	}
	s.value = columns.ValueOf(a.typ, bits, val)
	place := f.Place(&s.value)
	*e = countedText{a, place + 1, bits, val}
	return place
}
