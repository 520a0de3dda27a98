package redaction

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// message says where an OTLP message has attributes.
type message struct {
	of         storage.FieldOf
	attributes uint32 // the number of the field, or 0
	nested     map[uint32]*message
}

var (
	resourceSpans = &message{nested: map[uint32]*message{1: {of: storage.OfResource, attributes: 1}}}
	scopeSpans    = &message{nested: map[uint32]*message{1: {of: storage.OfScope, attributes: 3}}}
	span          = &message{of: storage.OfSpan, attributes: 9, nested: map[uint32]*message{
		11: {of: storage.OfEvent, attributes: 3},
		13: {of: storage.OfLink, attributes: 4},
	}}
)

// FromResource returns a ResourceSpans message without the attribute in its resource. Like FromScope and
// FromSpan, it returns b itself if there is nothing to remove, and otherwise a shorter copy. The count of
// dropped attributes stays as it is.
func (a Attribute) FromResource(b []byte) []byte { return a.from(b, resourceSpans) }

// FromScope returns a ScopeSpans message without the attribute in its scope.
func (a Attribute) FromScope(b []byte) []byte { return a.from(b, scopeSpans) }

// FromSpan returns a Span message, or some of its fields, without the attribute in the span, its events and
// its links.
func (a Attribute) FromSpan(b []byte) []byte { return a.from(b, span) }

// from removes the attribute, and what was copied out of it. It keeps whatever follows a malformed field, which no
// reader takes for an attribute.
func (a Attribute) from(b []byte, m *message) []byte {
	rest := a.onlyFrom(b, m)
	if m.of == storage.OfEvent && len(rest) < len(b) && a.isSourceIn(copiedFrom(b, m)) {
		for _, key := range copiedKeys {
			rest = Attribute{storage.OfEvent, key}.onlyFrom(rest, m)
		}
	}
	return rest
}

// onlyFrom is from without the copies that m itself has.
func (a Attribute) onlyFrom(b []byte, m *message) []byte {
	var out []byte
	copied := 0 // b[:copied] is dealt with
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			break
		}
		switch {
		case f.Wire != wireBytes:
		case f.Num == m.attributes:
			if a.In(m.of) && string(lastBytes(f.Data, 1)) == a.Key {
				out, copied = append(out, b[copied:i]...), next
			}
		case m.nested[f.Num] != nil:
			if rest := a.from(f.Data, m.nested[f.Num]); len(rest) < len(f.Data) {
				out, copied = appendBytes(append(out, b[copied:i]...), f.Num, rest), next
			}
		}
		i = next
	}
	if copied == 0 {
		return b
	}
	return append(out, b[copied:]...)
}

const (
	wireFixed64 = 1
	wireBytes   = 2
)

// lastBytes returns the value of a singular string or bytes field.
func lastBytes(b []byte, num uint32) (last []byte) {
	trace.EachOccurrence(b, num, func(data []byte) { last = data })
	return last
}

func appendBytes(dst []byte, num uint32, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, protowire.Number(num), protowire.BytesType), data)
}

// idAndStart returns the fields by which rules select a span.
func idAndStart(span []byte) (id trace.ID, start uint64) {
	for i := 0; i < len(span); {
		f, next := trace.NextField(span, i)
		switch {
		case next < 0:
			return id, start
		case f.Num == 1 && f.Wire == wireBytes && len(f.Data) <= len(id):
			id = trace.ID{}
			copy(id[len(id)-len(f.Data):], f.Data) // an ID of 8 bytes is padded on the left
		case f.Num == 7 && f.Wire == wireFixed64:
			start = f.Val
		}
		i = next
	}
	return id, start
}
