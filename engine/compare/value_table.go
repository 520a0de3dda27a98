package compare

import (
	"hash/maphash"
	"math"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// valuePlaces numbers different values in the order in which they come. compare() looks up every
// value of every dictionary, so this takes no key and touches little memory. Values are the same
// where appendKey says so; there are no lists among them. It holds no pointer for each value, which
// every collection of garbage would have to follow.
type valuePlaces struct {
	values []packedValue
	texts  strings.Builder
	slots  []valueSlot // a power of two, at least a quarter of them free
}

// packedValue is a number, or a text by where it begins and ends, in 32 bits each.
type packedValue struct {
	bits uint64
	typ  traceql.Type
}

// valueList is values by their places. It does not change.
type valueList struct {
	values []packedValue
	texts  string
}

func (p *valuePlaces) list() valueList { return valueList{p.values, p.texts.String()} }

// at returns a value, whose text keeps all others in memory.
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

// plainValue is a value that is no list, in half of the memory.
type plainValue struct {
	text string
	bits uint64 // a number
	typ  traceql.Type
}

// valueSlot has all that tells whether a number is the one looked for.
type valueSlot struct {
	bits  uint64 // of the packedValue
	hash  uint32 // whose highest bits are the type
	place int32  // 1 + it; 0: free
}

func plain(v *traceql.Value) plainValue {
	switch v.Type {
	case traceql.String:
		return plainValue{text: v.S, typ: v.Type}
	case traceql.Float:
		if v.F != v.F { // it has many forms
			return plainValue{bits: math.Float64bits(math.NaN()), typ: v.Type}
		}
		return plainValue{bits: math.Float64bits(v.F), typ: v.Type}
	}
	return plainValue{bits: uint64(v.N), typ: v.Type}
}

// setAttribute is plain of attributeValue for a text, number or bool, in a fraction of the time.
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

// place returns the place of a value. A new one is the last. All texts must take less than 4 GiB.
func (p *valuePlaces) place(v plainValue) (place int32, isNew bool) {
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

// has reports whether a slot with the hash of a value has that value.
func (s *valueSlot) has(v *plainValue, texts string) bool {
	if v.typ == traceql.String {
		return texts[s.bits>>32:uint32(s.bits)] == v.text
	}
	return s.bits == v.bits
}

// find sets the places of values, -1 for those that have none. It writes nothing to p.
//
// Slots and texts are seldom in the caches of the processor, which waits for many at once only in loops
// that do little else: so both are fetched first. The result means nothing, and keeps these reads.
func (p *valuePlaces) find(values []plainValue, places []int32) (touched uint32) {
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

func (p *valuePlaces) grow() {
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
