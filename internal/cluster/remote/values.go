package remote

import (
	"encoding/binary"
	"math"

	"github.com/clewtrace/clew/storage"
)

// maxDepth is the maximum nesting depth of lists and maps.
const maxDepth = 64

// filledMap is the type of a Map that is sent with its values. Releases up to 0.6.0 refuse it, so a request must allow it.
const filledMap storage.ValueType = 0x80 | storage.Map

// appendValue appends a value: its type, then
//
//	Text, Bytes           length uvarint | bytes
//	Bool, Int, Double     8 bytes, little endian
//	List, filledMap       count uvarint | values
//	None, Map             nothing
func appendValue(b []byte, v *storage.Value, mapValues bool) []byte {
	typ := v.Type
	if typ == storage.Map && mapValues && len(v.List) > 0 {
		typ = filledMap
	}
	b = append(b, byte(typ))
	switch typ {
	case storage.Text, storage.Bytes:
		b = binary.AppendUvarint(b, uint64(len(v.Text)))
		b = append(b, v.Text...)
	case storage.Bool, storage.Int, storage.Double:
		b = binary.LittleEndian.AppendUint64(b, v.Num)
	case storage.List, filledMap:
		b = binary.AppendUvarint(b, uint64(len(v.List)))
		for i := range v.List {
			b = appendValue(b, &v.List[i], mapValues)
		}
	}
	return b
}

// parseValues decodes n values, which must take up all of b. Their strings share one allocation.
func parseValues(b []byte, n int) ([]storage.Value, error) {
	p := valueParser{rest: string(b)}
	out := p.list(uint64(n), 0)
	if p.bad || p.rest != "" {
		return nil, badMessage("%d bytes are not %d values", len(b), n)
	}
	return out, nil
}

// valueParser decodes values. After an error it returns only zero values.
type valueParser struct {
	rest string
	bad  bool
}

func (p *valueParser) take(n uint64) string {
	if p.bad || n > uint64(len(p.rest)) {
		p.bad = true
		return ""
	}
	out := p.rest[:n]
	p.rest = p.rest[n:]
	return out
}

func (p *valueParser) uvarint() uint64 {
	v, n := binary.Uvarint([]byte(p.rest[:min(len(p.rest), binary.MaxVarintLen64)]))
	if p.bad || n <= 0 {
		p.bad = true
		return 0
	}
	p.rest = p.rest[n:]
	return v
}

// list reads n values. Each takes at least one byte.
func (p *valueParser) list(n uint64, depth int) []storage.Value {
	if p.bad || n > uint64(len(p.rest)) || depth > maxDepth {
		p.bad = p.bad || n > 0
		return nil
	}
	out := make([]storage.Value, n)
	for i := range out {
		p.value(&out[i], depth)
	}
	return out
}

func (p *valueParser) value(v *storage.Value, depth int) {
	typ := p.take(1)
	if p.bad {
		return
	}
	v.Type = storage.ValueType(typ[0])
	switch v.Type {
	case storage.None, storage.Map:
	case storage.Text, storage.Bytes:
		v.Text = p.take(p.uvarint())
	case storage.Bool, storage.Int, storage.Double:
		if b := p.take(8); !p.bad {
			v.Num = uint64(b[0]) | uint64(b[1])<<8 | uint64(b[2])<<16 | uint64(b[3])<<24 |
				uint64(b[4])<<32 | uint64(b[5])<<40 | uint64(b[6])<<48 | uint64(b[7])<<56
		}
	case storage.List:
		v.List = p.list(p.uvarint(), depth+1)
	case filledMap:
		v.Type, v.List = storage.Map, p.list(p.uvarint(), depth+1)
		p.bad = p.bad || len(v.List) == 0
	default:
		p.bad = true
	}
}

// packNumbers encodes numbers in the range [-1, distinct), in 1, 2 or 4 bytes each.
func packNumbers(numbers []int32, distinct int) []byte {
	switch {
	case distinct <= math.MaxUint8:
		out := make([]byte, len(numbers))
		for i, n := range numbers {
			out[i] = uint8(n + 1)
		}
		return out
	case distinct <= math.MaxUint16:
		out := make([]byte, 2*len(numbers))
		for i, n := range numbers {
			binary.LittleEndian.PutUint16(out[2*i:], uint16(n+1))
		}
		return out
	}
	out := make([]byte, 4*len(numbers))
	for i, n := range numbers {
		binary.LittleEndian.PutUint32(out[4*i:], uint32(n+1))
	}
	return out
}

// unpackNumbers is the inverse of packNumbers.
func unpackNumbers(b []byte, rows, distinct int) ([]int32, error) {
	size := 4
	if distinct <= math.MaxUint8 {
		size = 1
	} else if distinct <= math.MaxUint16 {
		size = 2
	}
	if len(b) != size*rows {
		return nil, badMessage("%d bytes of numbers for %d rows, want %d each", len(b), rows, size)
	}
	out := make([]int32, rows)
	highest := int32(-1)
	for i := range out {
		switch size {
		case 1:
			out[i] = int32(b[i]) - 1
		case 2:
			out[i] = int32(binary.LittleEndian.Uint16(b[2*i:])) - 1
		default:
			out[i] = int32(binary.LittleEndian.Uint32(b[4*i:]) - 1)
		}
		if highest = max(highest, out[i]); out[i] < -1 {
			return nil, badMessage("number %d of a value", out[i])
		}
	}
	if int(highest) >= distinct {
		return nil, badMessage("value %d of %d", highest, distinct)
	}
	return out, nil
}
