package formats

import (
	"encoding/binary"
	"fmt"

	"github.com/clewtrace/clew/storage/spanlimit"
)

// LimitZipkinThrift removes the spans that exceed the limits from a request for ZipkinThrift.
func LimitZipkinThrift(req []byte, budget *spanlimit.Budget) ([]byte, error) {
	if len(req) <= spanlimit.MaxParts {
		return req, nil
	}
	w := thriftWalk{rest: req}
	if out, ok := w.appendSpans(nil, budget); ok {
		return out, nil
	}
	return req, nil // the translator says what is wrong
}

// LimitJaegerThrift removes the spans that exceed the limits from a request for JaegerThrift.
func LimitJaegerThrift(req []byte, budget *spanlimit.Budget) ([]byte, error) {
	const headerBytes = 3
	const spansField = 2
	if len(req) <= spanlimit.MaxParts {
		return req, nil
	}
	var out []byte
	w := thriftWalk{rest: req}
	for len(w.rest) > headerBytes && w.rest[0] != 0 {
		field := w.rest
		w.skip(headerBytes)
		var ok bool
		if field[0] == thriftList && binary.BigEndian.Uint16(field[1:]) == spansField {
			out, ok = w.appendSpans(append(out, field[:headerBytes]...), budget)
		} else {
			w.structs = 0
			ok = w.value(field[0], maxThriftDepth)
			if w.structs-1 > spanlimit.MaxParts {
				return nil, fmt.Errorf("the process has more than %d tags", spanlimit.MaxParts)
			}
			out = append(out, field[:len(field)-len(w.rest)]...)
		}
		if !ok {
			return req, nil // the translator says what is wrong
		}
	}
	return append(out, w.rest...), nil
}

// appendSpans reads a list of spans, and appends a list of those that the budget admits.
func (w *thriftWalk) appendSpans(out []byte, budget *spanlimit.Budget) (_ []byte, ok bool) {
	if len(w.rest) == 0 {
		return nil, false
	}
	kind := w.rest[0]
	w.skip(1)
	out = append(out, kind, 0, 0, 0, 0)
	lengthAt := len(out) - 4
	var kept uint32
	n, ok := w.length()
	for ; ok && n > 0; n-- {
		span := w.rest
		w.structs = 0
		ok = w.value(thriftStruct, maxThriftDepth) // decoders ignore kind
		span = span[:len(span)-len(w.rest)]
		if ok && budget.Admit(len(span), translatedSize(spanlimit.SpanCost, w.structs-1)) {
			out = append(out, span...)
			kept++
		}
	}
	binary.BigEndian.PutUint32(out[lengthAt:], kept)
	return out, ok
}

// translatedSize returns the size of something that has a cost of its own, and some parts.
func translatedSize(cost int64, parts int) spanlimit.Size {
	return spanlimit.Size{Parts: parts, Cost: cost + int64(parts)*spanlimit.TranslatedCost}
}
