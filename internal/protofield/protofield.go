// Package protofield reads and writes the fields of protobuf messages that have no generated code.
package protofield

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// Field is one decoded field. Its slices alias the message.
type Field struct {
	Num   protowire.Number
	Type  protowire.Type
	Value uint64 // of a varint or a fixed64
	Bytes []byte // of a length-delimited field
	Raw   []byte // the whole field with its tag
}

// Each calls fn for each field of a message, until fn fails. fn must not keep the pointer. If the message is
// malformed, the error wraps malformed.
func Each(b []byte, malformed error, fn func(f *Field) error) error {
	var f Field
	for len(b) > 0 {
		num, typ, tagSize := protowire.ConsumeTag(b)
		if tagSize < 0 {
			return fmt.Errorf("%w: invalid field tag", malformed)
		}
		f = Field{Num: num, Type: typ}
		var size int
		switch typ {
		case protowire.VarintType:
			f.Value, size = protowire.ConsumeVarint(b[tagSize:])
		case protowire.Fixed64Type:
			f.Value, size = protowire.ConsumeFixed64(b[tagSize:])
		case protowire.BytesType:
			f.Bytes, size = protowire.ConsumeBytes(b[tagSize:])
		default:
			size = protowire.ConsumeFieldValue(num, typ, b[tagSize:])
		}
		if size < 0 {
			return fmt.Errorf("%w: field %d is truncated", malformed, num)
		}
		f.Raw, b = b[:tagSize+size], b[tagSize+size:]
		if err := fn(&f); err != nil {
			return err
		}
	}
	return nil
}

// AppendNumber appends a varint field, unless v is 0.
func AppendNumber(b []byte, num protowire.Number, v uint64) []byte {
	if v == 0 {
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, num, protowire.VarintType), v)
}

// AppendBytes appends a length-delimited field, unless v is empty.
func AppendBytes[T ~string | ~[]byte](b []byte, num protowire.Number, v T) []byte {
	if len(v) == 0 {
		return b
	}
	b = protowire.AppendTag(b, num, protowire.BytesType)
	b = protowire.AppendVarint(b, uint64(len(v)))
	return append(b, v...)
}
