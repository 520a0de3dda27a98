package record

import (
	"encoding/binary"

	"github.com/clewtrace/clew/internal/protofield"
	"github.com/clewtrace/clew/storage/trace"
)

// Field numbers of OTLP's Span and Span.Event.
const (
	spanTraceID, spanID, spanParent, spanName, spanKind = 1, 2, 4, 5, 6
	spanStart, spanEnd, spanEvents, spanStatus          = 7, 8, 11, 15

	eventTime, eventName, eventAttributes, eventDropped = 1, 2, 3, 4
)

// Wire types of protobuf.
const wireVarint, wireFixed64, wireBytes = 0, 1, 2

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

// intOf returns the number in an AnyValue, or 0.
func intOf(value []byte) uint64 {
	if len(value) == 0 {
		return 0
	}
	f, next := trace.NextField(value, 0)
	if next < 0 || f.Num != 3 {
		return 0
	}
	return f.Val
}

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
