package logs

import (
	"bytes"
	"errors"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/protofield"
)

// toSpans are the fields that lead from a request to its spans: resource_spans, scope_spans and spans.
var toSpans = []protowire.Number{1, 2, 2}

// The fields of a span.
const eventsField, statusField = 11, 15

var errMalformed = errors.New("malformed protobuf")

// prune returns a message without the spans at the end of path that write no record, or nil if none is left. Those
// are nearly all, and decoding them would take longer than generating them did.
func prune(message []byte, path []protowire.Number) ([]byte, error) {
	if len(path) == 0 {
		return pruneSpan(message)
	}
	var others, kept []byte
	err := protofield.Each(message, errMalformed, func(f *protofield.Field) error {
		if f.Num != path[0] {
			others = append(others, f.Raw...)
			return nil
		}
		inner, err := prune(f.Bytes, path[1:])
		kept = protofield.AppendBytes(kept, f.Num, inner)
		return err
	})
	if len(kept) == 0 {
		return nil, err
	}
	return append(others, kept...), err
}

// pruneSpan keeps a span only if it has what writer.write looks for: events, a status, or messages.
func pruneSpan(span []byte) ([]byte, error) {
	mayLog := bytes.Contains(span, []byte(inputMessages))
	err := protofield.Each(span, errMalformed, func(f *protofield.Field) error {
		mayLog = mayLog || f.Num == eventsField || f.Num == statusField && len(f.Bytes) > 0
		return nil
	})
	if !mayLog {
		return nil, err
	}
	return span, err
}
