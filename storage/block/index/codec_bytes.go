package index

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/clewtrace/clew/internal/grow"
)

// Encoder appends the primitives that make up sections: varints for unsigned numbers, zigzag varints for
// signed numbers, and length-prefixed strings.
type Encoder struct{ B []byte }

func (e *Encoder) Uvarint(v uint64)   { e.B = binary.AppendUvarint(e.B, v) }
func (e *Encoder) varint(v int64)     { e.B = binary.AppendVarint(e.B, v) }
func (e *Encoder) byte(v byte)        { e.B = append(e.B, v) }
func (e *Encoder) Raw(b []byte)       { e.B = append(grow.Doubling(e.B, len(b)), b...) }
func (e *Encoder) bytes(b []byte)     { e.Uvarint(uint64(len(b))); e.Raw(b) }
func (e *Encoder) string(s string)    { e.Uvarint(uint64(len(s))); e.B = append(e.B, s...) }
func (e *Encoder) section(o *Encoder) { e.bytes(o.B) }

func (e *Encoder) Bool(v bool) {
	if v {
		e.B = append(e.B, 1)
	} else {
		e.B = append(e.B, 0)
	}
}

// Parser reads what an Encoder wrote. After corrupt input it sets bad, and every method returns zero.
// Strings and byte slices alias the input.
type Parser struct {
	B   []byte
	bad bool
}

func (p *Parser) Fail() {
	p.bad, p.B = true, nil
}

func (p *Parser) Uvarint() uint64 {
	if len(p.B) > 0 && p.B[0] < 0x80 {
		v := uint64(p.B[0])
		p.B = p.B[1:]
		return v
	}
	v, n := binary.Uvarint(p.B)
	if n <= 0 {
		p.Fail()
		return 0
	}
	p.B = p.B[n:]
	return v
}

func (p *Parser) varint() int64 {
	v := p.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

func (p *Parser) Uint32v() uint32 {
	v := p.Uvarint()
	if v > math.MaxUint32 {
		p.Fail()
		return 0
	}
	return uint32(v)
}

func (p *Parser) byte() byte {
	if len(p.B) == 0 {
		p.Fail()
		return 0
	}
	v := p.B[0]
	p.B = p.B[1:]
	return v
}

func (p *Parser) Bool() bool {
	v := p.byte()
	if v > 1 {
		p.Fail()
	}
	return v == 1
}

// Raw returns the next n bytes, nil if there are fewer.
func (p *Parser) Raw(n int) []byte {
	if n < 0 || n > len(p.B) {
		p.Fail()
		return nil
	}
	v := p.B[:n:n]
	p.B = p.B[n:]
	return v
}

func (p *Parser) bytes() []byte {
	n := p.Uvarint()
	if n > uint64(len(p.B)) {
		p.Fail()
		return nil
	}
	return p.Raw(int(n))
}

func (p *Parser) string() string { return UnsafeString(p.bytes()) }

// Count reads an element count. It fails unless the remaining input can hold that many elements of least
// bytes each, so allocations stay proportional to the input.
func (p *Parser) Count(least int) int {
	n := p.Uvarint()
	if n > uint64(len(p.B)/least) {
		p.Fail()
		return 0
	}
	return int(n)
}

// section returns a parser for the next length-prefixed byte string.
func (p *Parser) section() Parser { return Parser{B: p.bytes(), bad: p.bad} }

// End reports whether the whole input was read without an error.
func (p *Parser) End() bool { return !p.bad && len(p.B) == 0 }

// UnsafeString returns a string that aliases b. b must never change afterwards.
func UnsafeString(b []byte) string {
	return unsafe.String(unsafe.SliceData(b), len(b))
}
