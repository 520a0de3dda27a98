package jaegerapi

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/frontend"
)

// The messages of api_v3 and of the storage API have no generated Go code. Most are wire-compatible with
// those of api_v2. The others are read and written by field number, with the functions in this file.

// cutFields returns the length-delimited fields with the number want, and the message without them.
func cutFields(b []byte, want protowire.Number) (fields [][]byte, rest []byte, err error) {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return nil, nil, frontend.BadParam("message", "%s", protowire.ParseError(n))
		}
		if num == want && typ == protowire.BytesType {
			_, _, tag := protowire.ConsumeTag(b)
			field, _ := protowire.ConsumeBytes(b[tag:])
			fields = append(fields, field)
		} else {
			rest = append(rest, b[:n]...)
		}
		b = b[n:]
	}
	return fields, rest, nil
}

// cutField is like cutFields for a field that is not repeated. field is nil if it is absent.
func cutField(b []byte, want protowire.Number) (field, rest []byte, err error) {
	fields, rest, err := cutFields(b, want)
	if len(fields) > 0 {
		field = fields[len(fields)-1]
	}
	return field, rest, err
}

// varintField returns an integer field of a message that cutFields has accepted, or 0 if it is absent.
func varintField(b []byte, want protowire.Number) (v uint64) {
	for {
		num, typ, n := protowire.ConsumeField(b)
		if n < 0 {
			return v
		}
		if num == want && typ == protowire.VarintType {
			_, _, tag := protowire.ConsumeTag(b)
			v, _ = protowire.ConsumeVarint(b[tag:])
		}
		b = b[n:]
	}
}

// appendField appends a length-delimited field.
func appendField(b []byte, num protowire.Number, field []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, num, protowire.BytesType), field)
}

// appendCounts appends counts as consecutive fields, starting at the number first.
func appendCounts(b []byte, first protowire.Number, counts ...int) []byte {
	for i, n := range counts {
		b = protowire.AppendVarint(protowire.AppendTag(b, first+protowire.Number(i), protowire.VarintType), uint64(n))
	}
	return b
}

// appendTimestamp appends a google.protobuf.Timestamp.
func appendTimestamp(b []byte, num protowire.Number, nanos uint64) []byte {
	return appendField(b, num, appendCounts(nil, 1, int(nanos/1e9), int(nanos%1e9)))
}
