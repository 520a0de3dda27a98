package compare

import (
	"hash/maphash"
	"math"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// valueTable is a hash table that numbers distinct values in order of arrival. compare() looks up every
// value of every dictionary, so the table builds no keys and touches little memory. It stores no pointer
// per value, which the garbage collector would have to follow. Two values are equal if datum.AppendKey
// says so. Lists are not stored.
type valueTable struct {
	values []packedValue
	texts  strings.Builder
	slots  []valueSlot // the length is a power of two, and at least a quarter are free
}

// packedValue is a number, or the start and end offsets of a string in 32 bits each.
type packedValue struct {
	bits uint64
	typ  traceql.Type
}

// valueList is an immutable snapshot of the values, by index.
type valueList struct {
	values []packedValue
	texts  string
}

func (p *valueTable) list() valueList { return valueList{p.values, p.texts.String()} }

// at returns a value. A string result keeps all strings of the list in memory.
func (l *valueList) at(place int) traceql.Value {
	v := l.values[place]
	switch v.typ {
	case traceql.String:
		return traceql.Value{Type: v.typ, S: l.texts[v.bits>>32 : uint32(v.bits)]}
	case traceql.Float:
		return traceql.Value{Type: v.typ, F: math.Float64frombits(v.bits)}
	}
	return traceql.Value{Type: v.typ, N: int64(v.bits)}
}

// plainValue is a value that is not a list. It is half the size of a traceql.Value.
type plainValue struct {
	text string
	bits uint64 // for numbers
	typ  traceql.Type
}

// valueSlot is an entry of the hash table. A number can be compared without leaving the slot.
type valueSlot struct {
	bits  uint64 // as in packedValue
	hash  uint32 // the highest bits are the type
	place int32  // 1 + the value's index; 0 if the slot is free
}

func plain(v *traceql.Value) plainValue {
	switch v.Type {
	case traceql.String:
		return plainValue{text: v.S, typ: v.Type}
	case traceql.Float:
		if v.F != v.F { // NaN has many bit patterns
			return plainValue{bits: math.Float64bits(math.NaN()), typ: v.Type}
		}
		return plainValue{bits: math.Float64bits(v.F), typ: v.Type}
	}
	return plainValue{bits: uint64(v.N), typ: v.Type}
}

// setAttribute is a faster form of plain(datum.FromAttribute(v)) for a string, number or boolean.
func (p *plainValue) setAttribute(v *storage.Value) {
	p.text, p.bits, p.typ = v.Text, v.Num, attributeTypes[v.Type]
	if f := math.Float64frombits(v.Num); v.Type == storage.Double && f != f {
		p.bits = math.Float64bits(math.NaN())
	}
}

var attributeTypes = [...]traceql.Type{storage.Text: traceql.String, storage.Bool: traceql.Bool, storage.Int: traceql.Int, storage.Double: traceql.Float}

var textSeed = maphash.MakeSeed()

func (v *plainValue) hash() uint32 {
	h := (v.bits ^ v.bits>>32) * 0x9e3779b97f4a7c15
	if v.typ == traceql.String {
		h = maphash.String(textSeed, v.text)
	}
	return uint32(v.typ)<<24 | uint32(h>>40)
}

// index returns the index of a value, and appends the value if it is new. The strings must total less than
// 4 GiB.
func (p *valueTable) index(v plainValue) (place int32, isNew bool) {
	if 4*len(p.values) >= 3*len(p.slots) {
		p.grow()
	}
	hash, last := v.hash(), uint32(len(p.slots)-1)
	for i := hash; ; i++ {
		s := &p.slots[i&last]
		if s.place == 0 {
			if v.typ == traceql.String {
				v.bits = uint64(p.texts.Len())<<32 | uint64(p.texts.Len()+len(v.text))
				p.texts.WriteString(v.text)
			}
			p.values = append(p.values, packedValue{v.bits, v.typ})
			*s = valueSlot{v.bits, hash, int32(len(p.values))}
			return s.place - 1, true
		}
		if s.hash == hash && s.has(&v, p.texts.String()) {
			return s.place - 1, false
		}
	}
}

// has reports whether the slot holds v, given that the hashes are equal.
func (s *valueSlot) has(v *plainValue, texts string) bool {
	if v.typ == traceql.String {
		return texts[s.bits>>32:uint32(s.bits)] == v.text
	}
	return s.bits == v.bits
}

// find sets places to the indexes of the values, or to -1 for unknown values. It does not modify p.
//
// Slots and strings are rarely in the CPU cache, and the CPU overlaps cache misses only in tight loops. So
// find touches both in advance. The result is meaningless, and only stops the compiler from removing those
// reads.
func (p *valueTable) find(values []plainValue, places []int32) (touched uint32) {
	slots, texts := p.slots, p.texts.String()
	places = places[:len(values)]
	if len(slots) == 0 {
		for k := range places {
			places[k] = -1
		}
		return 0
	}
	last := uint32(len(slots) - 1)
	for k := range values {
		places[k] = int32(values[k].hash())
	}
	for _, hash := range places {
		touched += slots[uint32(hash)&last].hash
	}
	if len(texts) > 0 {
		for _, hash := range places {
			touched += uint32(texts[min(slots[uint32(hash)&last].bits>>32, uint64(len(texts)-1))])
		}
	}
	for k, hash := range places {
		for i := uint32(hash); ; i++ {
			if s := &slots[i&last]; s.place == 0 || s.hash == uint32(hash) && s.has(&values[k], texts) {
				places[k] = s.place - 1
				break
			}
		}
	}
	return touched
}

func (p *valueTable) grow() {
	old := p.slots
	p.slots = make([]valueSlot, max(8, 2*len(old)))
	last := uint32(len(p.slots) - 1)
	for _, s := range old {
		if s.place == 0 {
			continue
		}
		i := s.hash
		for p.slots[i&last].place != 0 {
			i++
		}
		p.slots[i&last] = s
	}
}
