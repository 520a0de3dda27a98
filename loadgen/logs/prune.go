package logs

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// toSpans are the fields that lead from a request to its spans: resource_spans, scope_spans and spans.
var toSpans = []protowire.Number{1, 2, 2}

// The fields of a span.
const eventsField, statusField = 11, 15

// prune returns a message without the spans at the end of path that write no record, or nil if none is left. Those
// are nearly all, and decoding them would take longer than generating them did.
func prune(message []byte, path []protowire.Number) ([]byte, error) {
	var kept []byte
	hasSpans := false
	for rest := message; len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		field := rest[:size]
		rest = rest[size:]
		if number != path[0] {
			kept = append(kept, field...)
			continue
		}
		inner, _ := protowire.ConsumeBytes(field[protowire.SizeTag(number):])
		var err error
		if len(path) > 1 {
			inner, err = prune(inner, path[1:])
		}
		if err != nil {
			return nil, err
		}
		if len(inner) > 0 && (len(path) > 1 || mayLog(inner)) {
			kept = protowire.AppendBytes(protowire.AppendTag(kept, number, protowire.BytesType), inner)
			hasSpans = true
		}
	}
	if !hasSpans {
		return nil, nil
	}
	return kept, nil
}

// mayLog reports whether an encoded span has what writer.write looks for: events, a status, or messages.
func mayLog(span []byte) bool {
	const emptyField = 2 // its tag and its length
	for rest := span; len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 || number == eventsField || number == statusField && size > emptyField {
			return true
		}
		rest = rest[size:]
	}
	return bytes.Contains(span, []byte(inputMessages))
}
