package indexer

import (
	"math/bits"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/column"
	"github.com/clewtrace/clew/storage/columns"
)

func (b *batch) resourceAttribute(key string) storage.Column {
	if b.lacking == nil {
		b.lacking = map[string]int{}
	}
	all := b.l.Tables.Resources // it only grows
	lacking := b.lacking[key]
	for ; lacking < len(all); lacking++ {
		if _, ok := columns.ResourceValue(all[lacking].Raw, key); ok {
			break
		}
	}
	b.lacking[key] = lacking
	if lacking == len(all) {
		return b.nulls()
	}
	return b.fromTable(b.resourceOf, b.resources, func(n uint32) (storage.Value, bool) { return columns.ResourceValue(all[n].Raw, key) })
}

func (b *batch) scopeField(f storage.Field) storage.Column {
	scopeOf, scopes := b.renumber(b.g.Fields.Scopes)
	return b.fromTable(scopeOf, scopes, func(n uint32) (storage.Value, bool) { return columns.ScopeValue(b.l.Tables.Scopes[n], f) })
}

// fromTable returns a column of values that rows have through the entries of a table. entryOf and entries are results
// of renumber.
func (b *batch) fromTable(entryOf []int32, entries []uint32, value func(entry uint32) (storage.Value, bool)) storage.Column {
	var values []storage.Value
	numbers := make([]int32, len(entries))
	for i, n := range entries {
		numbers[i] = -1
		if v, ok := value(n); ok {
			numbers[i], values = int32(len(values)), append(values, v)
		}
	}
	if len(values) == 0 {
		return b.nulls()
	}
	byRow := b.numbers()
	for i, n := range entryOf {
		byRow[i] = numbers[n]
	}
	return column.NewColumn(byRow, values)
}

func (b *batch) attributesOf(shape uint32) []index.ShapeAttr {
	return b.l.Tables.Shapes[shape].Attrs
}

// position returns the index of the first attribute of a shape with a key, or -1.
func (b *batch) position(shape uint32, key string) int {
	list := b.attributesOf(shape)
	for i := range list {
		if list[i].Key == key {
			return i
		}
	}
	return -1
}

// spanAttribute collects the values of a key from its promoted column and from attrs_rest.
func (b *batch) spanAttribute(key string) (storage.Column, error) {
	col, inRest := -1, map[uint32]int{} // the position of the key, by shape
	for _, s := range b.shapes {
		if at := b.position(s, key); at >= 0 && b.attributesOf(s)[at].Column >= 0 {
			col = int(b.attributesOf(s)[at].Column)
		} else if at >= 0 {
			inRest[s] = at
		}
	}
	if col < 0 && len(inRest) == 0 {
		return b.nulls(), nil
	}
	a := attribute{byRow: b.noNumbers(), has: storage.NewBitmap(b.Rows())}
	if col >= 0 {
		if err := b.addPromoted(&a, col); err != nil {
			return nil, err
		}
	}
	if len(inRest) > 0 {
		b.addRest(&a, inRest)
	}
	return column.NewListedOf(a.byRow, a.has, len(a.promoted)+len(a.values), a.value), nil
}

// attribute is a column of a span attribute while it is collected.
// The values of its promoted column have the first numbers.
type attribute struct {
	byRow    []int32
	has      storage.Bitmap
	typ      columns.ValueType // of the promoted column
	dict     dictionary
	promoted []uint64   // codes in dict, or the bits of other types
	values   []rawValue // of attrs_rest
}

func (a *attribute) value(i int) storage.Value {
	switch {
	case i >= len(a.promoted):
		v := &a.values[i-len(a.promoted)]
		return columns.ValueOf(v.typ, v.bits, v.bytes)
	case a.typ.HasDict():
		return columns.ValueOf(a.typ, 0, a.dict.Value(uint32(a.promoted[i])))
	}
	return columns.ValueOf(a.typ, a.promoted[i], nil)
}

type rawValue struct {
	typ   columns.ValueType
	bits  uint64
	bytes []byte
}

func (b *batch) addPromoted(a *attribute, column int) error {
	v, err := b.g.Attribute(column - b.l.FirstAttribute)
	if err != nil {
		return err
	}
	a.typ, a.dict = b.l.Columns[column].Type, v.Dict
	b.dense = resized(b.dense, b.Rows())
	if a.typ == columns.Int || a.typ == columns.Double {
		a.promoted = numberRecent(b.dense, v.Nums)
	} else {
		codes := b.compact(b.dense, v.Codes)
		a.promoted = make([]uint64, len(codes))
		for i, code := range codes {
			a.promoted[i] = uint64(code)
		}
	}
	byRow, dense, n := a.byRow, b.dense, 0
	for w := range uint32(b.Rows()+63) / 64 {
		a.has[w] = v.Present.word(w)
		for word := a.has[w]; word != 0; word, n = word&(word-1), n+1 {
			byRow[int(w)<<6|bits.TrailingZeros64(word)] = dense[n]
		}
	}
	return nil
}

// numberRecent is like compact, for any values. A value that it has not seen recently gets another number.
func numberRecent(dst []int32, values []uint64) (numbered []uint64) {
	var recent [64]int32 // 1 + an index into numbered
	for i, v := range values {
		r := &recent[v*0x9e3779b97f4a7c15>>58]
		if *r == 0 || numbered[*r-1] != v {
			numbered = append(numbered, v)
			*r = int32(len(numbered))
		}
		dst[i] = *r - 1
	}
	return numbered
}

// addRest adds the values of the rows whose shapes have the key in attrs_rest, at the given positions.
func (b *batch) addRest(a *attribute, positions map[uint32]int) {
	rest, next := &b.g.Rest, 0
	byShape := b.local // 1 + the position; reset has made room for every shape
	for s, at := range positions {
		byShape[s] = int32(1 + at)
	}
	defer func() {
		for s := range positions {
			byShape[s] = 0
		}
	}()
	for row, shape := range b.g.Fields.Shapes {
		at := byShape[shape] - 1
		ok := at >= 0
		if !ok {
			continue
		}
		for next < len(rest.Rows) && int(rest.Rows[next]) < row {
			next++
		}
		var left []byte
		if next < len(rest.Rows) && int(rest.Rows[next]) == row {
			left = rest.Vals[next]
		}
		var v rawValue
		for _, attr := range b.attributesOf(shape)[:at+1] {
			if attr.Column < 0 && ok {
				v.typ = attr.Type
				v.bits, v.bytes, left, ok = index.NextRestValue(left, attr.Type) // readers of the column report damage
			}
		}
		if last := len(a.values) - 1; ok && (last < 0 || !a.values[last].equal(&v)) {
			a.values = append(a.values, v)
		}
		if ok {
			a.byRow[row] = int32(len(a.promoted) + len(a.values) - 1)
			a.has.Set(row)
		}
	}
}

func (v *rawValue) equal(o *rawValue) bool {
	return v.typ == o.typ && v.bits == o.bits && string(v.bytes) == string(o.bytes)
}
