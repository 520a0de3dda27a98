package record

import (
	"bytes"
	"encoding/binary"
	"iter"
	"unicode/utf8"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/trace"
)

// Field numbers of OTLP's Span and Span.Event.
const (
	spanTraceID, spanID, spanParent, spanName, spanKind = 1, 2, 4, 5, 6
	spanStart, spanEnd, spanEvents, spanStatus          = 7, 8, 11, 15
	spanFlags                                           = 16

	eventTime, eventName, eventAttributes, eventDropped = 1, 2, 3, 4
)

// Field numbers of AnyValue.
const (
	valueString = 1
	valueBool   = 2
	valueInt    = 3
	valueDouble = 4
	valueList   = 5
	valueMap    = 6
	valueBytes  = 7
)

// Wire types of protobuf.
const wireVarint, wireFixed64, wireBytes, wireFixed32 = 0, 1, 2, 5

// field returns the first string or message with a number, or nil.
func field(b []byte, num uint32) []byte {
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			return nil
		}
		if f.Num == num && f.Wire == wireBytes {
			return f.Data
		}
		i = next
	}
	return nil
}

// fields yields the fields of a message, up to the first that is malformed.
func fields(b []byte) iter.Seq[trace.Field] {
	return func(yield func(trace.Field) bool) {
		for i := 0; i < len(b); {
			f, next := trace.NextField(b, i)
			if next < 0 || !yield(f) {
				return
			}
			i = next
		}
	}
}

// messages yields the elements of a repeated field.
func messages(b []byte, num uint32) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for f := range fields(b) {
			if f.Num == num && !yield(f.Data) {
				return
			}
		}
	}
}

// pairs yields the key and the AnyValue of each KeyValue in a repeated field.
func pairs(b []byte, num uint32) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for f := range fields(b) {
			if f.Num == num && !yield(field(f.Data, 1), field(f.Data, 2)) {
				return
			}
		}
	}
}

// valueIn returns the first of pairs with a key, or nil.
func valueIn(b []byte, num uint32, key string) []byte {
	for k, value := range pairs(b, num) {
		if string(k) == key {
			return value
		}
	}
	return nil
}

// memberOf returns the field that an AnyValue has set, or the zero Field.
func memberOf(value []byte) trace.Field {
	if len(value) == 0 {
		return trace.Field{}
	}
	f, next := trace.NextField(value, 0)
	if next < 0 {
		return trace.Field{}
	}
	return f
}

// intOf returns the number in an AnyValue, or 0.
func intOf(value []byte) uint64 {
	if f := memberOf(value); f.Num == valueInt {
		return f.Val
	}
	return 0
}

// textOf returns the string in an AnyValue, or its bytes if they are text, or else nil.
func textOf(value []byte) []byte {
	f := memberOf(value)
	if f.Num == valueString || f.Num == valueBytes && utf8.Valid(f.Data) && !bytes.ContainsFunc(f.Data, isBinary) {
		return f.Data
	}
	return nil
}

// isBinary reports whether a character is one that no line of a log has. The escape character begins a colour code.
func isBinary(c rune) bool { return c < ' ' && c != '\t' && c != '\n' && c != '\r' && c != '\x1b' }

// open begins a message in a field up to 15. Pass start to trace.CloseField.
func open(b []byte, num byte) (out []byte, start int) {
	b = append(b, num<<3|wireBytes, 0)
	return b, len(b)
}

// appendField appends a string or a message, even an empty one, in a field up to 15.
func appendField[T string | []byte](b []byte, num byte, data T) []byte {
	b = binary.AppendUvarint(append(b, num<<3|wireBytes), uint64(len(data)))
	return append(b, data...)
}

func appendTime(b []byte, num byte, t uint64) []byte {
	return binary.LittleEndian.AppendUint64(append(b, num<<3|wireFixed64), t)
}

func appendMark(b []byte, m mark) []byte {
	return binary.LittleEndian.AppendUint32(binary.AppendUvarint(b, spanFlags<<3|wireFixed32), uint32(m))
}

func markOf(span []byte) mark {
	for f := range fields(span) {
		if f.Num == spanFlags {
			return mark(f.Val)
		}
	}
	return 0
}

// appendAttribute appends an attribute of an event. value is an AnyValue.
func appendAttribute(b []byte, key string, value []byte) []byte {
	b, start := open(b, eventAttributes)
	b = appendField(b, 1, key)
	b = appendField(b, 2, value)
	return trace.CloseField(b, start)
}

// appendText is appendAttribute for a string.
func appendText[T string | []byte](b []byte, key string, text T) []byte {
	b, start := open(b, eventAttributes)
	b = appendField(b, 1, key)
	b, value := open(b, 2)
	b = appendField(b, 1, text)
	return trace.CloseField(trace.CloseField(b, value), start)
}

// appendInt is appendAttribute for a number other than 0.
func appendInt(b []byte, key string, n uint64) []byte {
	var value [1 + binary.MaxVarintLen64]byte
	return appendAttribute(b, key, protofield.AppendNumber(value[:0], 3, n))
}
