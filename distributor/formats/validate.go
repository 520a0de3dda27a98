package formats

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// An empty structure takes as little as one byte on the wire, but hundreds once decoded. Real clients do
// not send many of them, so such requests are rejected before anything is allocated. minProto and
// minThrift are the minimum average bytes per structure.
const (
	minProto  = 8
	minThrift = 16
	someSmall = 64 // extra structures that are exempt from the minimum
)

var errMalformed = errors.New("malformed")

func tooMany(n, size int) error {
	return fmt.Errorf("%d structures in %d bytes are too many for real spans", n, size)
}

// message says which fields of a protobuf message are messages.
type message map[protowire.Number]message

// check rejects a request that has implausibly many messages for its size. It leaves malformed input to
// the decoder.
func (m message) check(b []byte) error {
	if n := m.count(b); n*minProto > len(b)+someSmall*minProto {
		return tooMany(n, len(b))
	}
	return nil
}

func (m message) count(b []byte) (n int) {
	for len(b) > 0 {
		number, kind, size := protowire.ConsumeTag(b)
		if size < 0 {
			return n
		}
		b = b[size:]
		if size = protowire.ConsumeFieldValue(number, kind, b); size < 0 {
			return n
		}
		if inner, ok := m[number]; ok && kind == protowire.BytesType {
			v, _ := protowire.ConsumeBytes(b)
			n += 1 + inner.count(v)
		}
		b = b[size:]
	}
	return n
}

// thriftWalk walks data in Thrift's binary protocol.
type thriftWalk struct {
	rest    []byte
	structs int
}

// These constants are Thrift's wire types.
const (
	thriftBool, thriftByte, thriftDouble, thriftI16, thriftI32, thriftI64 = 2, 3, 4, 6, 8, 10
	thriftString, thriftStruct, thriftMap, thriftSet, thriftList          = 11, 12, 13, 14, 15
)

// maxThriftDepth is deeper than spans are nested.
const maxThriftDepth = 12

// checkThrift rejects data that is not a valid value of the given type in Thrift's binary protocol, is
// nested deeper than spans are, or has implausibly many structures for its size.
func checkThrift(b []byte, kind byte) error {
	w := thriftWalk{rest: b}
	if !w.value(kind, maxThriftDepth) {
		return errMalformed
	}
	if w.structs*minThrift > len(b)+someSmall*minThrift {
		return tooMany(w.structs, len(b))
	}
	return nil
}

func (w *thriftWalk) value(kind byte, depth int) bool {
	switch kind {
	case thriftBool, thriftByte:
		return w.skip(1)
	case thriftI16:
		return w.skip(2)
	case thriftI32:
		return w.skip(4)
	case thriftI64, thriftDouble:
		return w.skip(8)
	case thriftString:
		n, ok := w.length()
		return ok && w.skip(n)
	}
	if depth == 0 {
		return false
	}
	switch kind {
	case thriftStruct:
		w.structs++
		for {
			if len(w.rest) == 0 {
				return false
			}
			field := w.rest[0]
			w.rest = w.rest[1:]
			if field == 0 {
				return true
			}
			if !w.skip(2) || !w.value(field, depth-1) {
				return false
			}
		}
	case thriftSet, thriftList:
		return w.elements(1, depth)
	case thriftMap:
		return w.elements(2, depth)
	}
	return false
}

// elements walks a list or set (values is 1) or a map (values is 2).
func (w *thriftWalk) elements(values, depth int) bool {
	if len(w.rest) < values {
		return false
	}
	kinds := w.rest[:values]
	w.rest = w.rest[values:]
	n, ok := w.length()
	for ; ok && n > 0; n-- { // each element takes at least one byte, so the loop is bounded
		for _, kind := range kinds {
			ok = ok && w.value(kind, depth-1)
		}
	}
	return ok
}

func (w *thriftWalk) skip(n int) bool {
	if n > len(w.rest) {
		return false
	}
	w.rest = w.rest[n:]
	return true
}

func (w *thriftWalk) length() (int, bool) {
	if len(w.rest) < 4 {
		return 0, false
	}
	n := int32(binary.BigEndian.Uint32(w.rest))
	w.rest = w.rest[4:]
	return int(n), n >= 0
}
