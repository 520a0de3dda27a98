// Package thrift reads the Thrift compact protocol, which Parquet uses for page headers and the footer:
//
//	struct   per field: step of its ID << 4 | type, value; then 0
//	i32, i64 varint, zigzag
//	binary   length, bytes
//	list     count << 4 | type, elements
//
// It does not allocate, because queries parse a header for every page that they read. The packages page
// and parquet use it.
package thrift

import (
	"encoding/binary"
)

// Types of the Thrift compact protocol.
const (
	thriftTrue   = 1
	thriftFalse  = 2
	thriftByte   = 3
	thriftI16    = 4
	I32          = 5
	I64          = 6
	thriftDouble = 7
	Binary       = 8
	List         = 9
	thriftSet    = 10
	thriftMap    = 11
	Struct       = 12
)

// thriftDepth bounds nesting.
const thriftDepth = 16

// Reader reads the Thrift compact protocol. After corrupt input it sets Bad, and every method returns
// zero.
type Reader struct {
	B   []byte
	I   int
	Bad bool
}

func (t *Reader) uvarint() uint64 {
	v, n := binary.Uvarint(t.B[t.I:])
	if n <= 0 || t.Bad {
		t.Bad = true
		return 0
	}
	t.I += n
	return v
}

// Zigzag reads an i16, i32 or i64.
func (t *Reader) Zigzag() int64 {
	v := t.uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// I32 reads an i32.
func (t *Reader) I32() int32 {
	v := t.Zigzag()
	if int64(int32(v)) != v {
		t.Bad = true
		return 0
	}
	return int32(v)
}

func (t *Reader) byte() byte {
	if t.Bad || t.I >= len(t.B) {
		t.Bad = true
		return 0
	}
	t.I++
	return t.B[t.I-1]
}

func (t *Reader) advance(n uint64) {
	if t.Bad || n > uint64(len(t.B)-t.I) {
		t.Bad = true
		return
	}
	t.I += int(n)
}

// Fields calls read for each field of a struct; read must consume it.
func (t *Reader) Fields(depth int, read func(id int16, typ byte)) {
	if depth > thriftDepth {
		t.Bad = true
	}
	id := int16(0)
	for !t.Bad {
		c := t.byte()
		if c == 0 {
			return
		}
		if d := c >> 4; d != 0 {
			id += int16(d)
		} else {
			id = int16(t.Zigzag())
		}
		read(id, c&15)
	}
}

// Skip skips a value of the given type. depth is the number of structs and lists that enclose it.
func (t *Reader) Skip(typ byte, depth int) {
	switch typ {
	case thriftTrue, thriftFalse:
	case thriftByte:
		t.advance(1)
	case thriftI16, I32, I64:
		t.uvarint()
	case thriftDouble:
		t.advance(8)
	case Binary:
		t.advance(t.uvarint())
	case Struct:
		t.Fields(depth+1, func(_ int16, typ byte) { t.Skip(typ, depth+1) })
	case List, thriftSet:
		c := t.byte()
		n := uint64(c >> 4)
		if n == 15 {
			n = t.uvarint()
		}
		t.elements(n, depth, c&15)
	case thriftMap:
		if n := t.uvarint(); n > 0 {
			c := t.byte()
			t.elements(n, depth, c>>4, c&15)
		}
	default:
		t.Bad = true
	}
}

// elements skips n elements of a container, or n pairs. A bool in a container
// takes a byte.
func (t *Reader) elements(n uint64, depth int, types ...byte) {
	if depth >= thriftDepth || n > uint64(len(t.B)) {
		t.Bad = true
	}
	for ; n > 0 && !t.Bad; n-- {
		for _, typ := range types {
			if typ == thriftTrue || typ == thriftFalse {
				typ = thriftByte
			}
			t.Skip(typ, depth+1)
		}
	}
}

// Binary reads a length-prefixed byte string.
func (t *Reader) Binary() []byte {
	n := t.uvarint()
	from := t.I
	t.advance(n)
	return t.B[from:t.I]
}

// Structs calls read for each element of a list of structs; read must consume it.
func (t *Reader) Structs(read func()) { t.list(Struct, read) }

// Binaries calls yield with each element of a list of byte strings.
func (t *Reader) Binaries(yield func([]byte)) { t.list(Binary, func() { yield(t.Binary()) }) }

func (t *Reader) list(typ byte, read func()) {
	head := t.byte()
	n := uint64(head >> 4)
	if n == 15 {
		n = t.uvarint()
	}
	if head&15 != typ || n > uint64(len(t.B)-t.I) {
		t.Bad = t.Bad || n > 0
		return
	}
	for ; n > 0 && !t.Bad; n-- {
		read()
	}
}
