package spanfile

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/trace"
)

// In protobuf, the requests of all signals have the same envelopes: a list of resources, each with a list of scopes.
// Only the items in the scopes tell them apart.
const (
	resourcesField = 1
	// dictionaryField is in the requests of profiles. The Collector writes it first.
	dictionaryField = 2
	scopesField     = 2
	itemsField      = 2
)

// isRequestTag reports whether a byte starts a field of a request.
func isRequestTag(c byte) bool {
	number, wire := protowire.DecodeTag(uint64(c))
	return wire == protowire.BytesType && (number == resourcesField || number == dictionaryField)
}

// isRequest reports whether some bytes are a request with a resource.
func isRequest(b []byte) bool {
	hasResource := false
	for i := 0; i < len(b); {
		var f trace.Field
		f, i = trace.NextField(b, i)
		if i < 0 || !isBytes(f) || f.Num > dictionaryField {
			return false
		}
		// A resource starts with one of its three fields.
		if f.Num == resourcesField && len(f.Data) > 0 && bytes.IndexByte([]byte("\x0a\x12\x1a"), f.Data[0]) < 0 {
			return false
		}
		hasResource = hasResource || f.Num == resourcesField
	}
	return hasResource
}

func isBytes(f trace.Field) bool { return protowire.Type(f.Wire) == protowire.BytesType }

// request passes on a request in protobuf, without the fields of other signals.
func (r *reader) request(b []byte) {
	kept := 0 // where the fields start that have not been passed on
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			break
		}
		if f.Num == dictionaryField || f.Num == resourcesField && isOtherSignal(f.Data) {
			r.emit(b[kept:i])
			r.hasOtherSignals, kept = true, next
		}
		i = next
	}
	r.emit(b[kept:])
}

// isOtherSignal reports whether a resource has items of which none can be a span.
func isOtherSignal(resource []byte) bool {
	others, spans := 0, 0
	trace.EachOccurrence(resource, scopesField, func(scope []byte) {
		trace.EachOccurrence(scope, itemsField, func(item []byte) {
			if spans == 0 && isOtherItem(item) {
				others++
			} else {
				spans++
			}
		})
	})
	return others > 0 && spans == 0
}

// isOtherItem reports whether an item is a metric, a log record or a profile. A damaged span is none of them.
func isOtherItem(item []byte) bool {
	const (
		traceID, spanID, start, end = 1, 2, 7, 8 // of a span
		metricName, profileTime     = 1, 3
	)
	var hasID, hasName, hasNumber, isProfile bool
	for i := 0; i < len(item); {
		var f trace.Field
		f, i = trace.NextField(item, i)
		isTime := protowire.Type(f.Wire) == protowire.Fixed64Type
		if i < 0 || isTime && (f.Num == start || f.Num == end) {
			return false
		}
		hasID = hasID || isBytes(f) && (f.Num == traceID || f.Num == spanID)
		hasName = hasName || f.Num == metricName && isName(f.Data)
		hasNumber = hasNumber || !isBytes(f)
		isProfile = isProfile || isTime && f.Num == profileTime
	}
	isMetric, isLogRecord := hasName && !hasNumber, !hasID
	return isMetric || isLogRecord || isProfile
}

func isName(b []byte) bool {
	return len(b) > 0 && utf8.Valid(b) && !bytes.ContainsFunc(b, unicode.IsControl)
}
