package redact

import (
	"context"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Trace returns a whole trace, redacted for the reader.
func (r *Reader) Trace(ctx context.Context, t *trace.Trace) (*trace.Trace, error) {
	if r == nil || t == nil {
		return t, nil
	}
	keep := make([]bool, len(t.Spans))
	w := writer{seen: map[string]uint64{}, steps: storage.NewCancelCheck(ctx)}
	for i := range t.Resources {
		res := &t.Resources[i]
		whole := r.Sees(trace.ResourceText(res.Raw, namespaceKey))
		for _, s := range t.Scopes[res.First:res.End] {
			for n := s.First; n < s.End; n++ {
				keep[n] = whole
			}
		}
		if !whole {
			if err := w.resource(t, res); err != nil {
				return nil, err
			}
		}
	}
	if len(w.out) == 0 {
		return t, nil
	}
	seen := t.Only(keep)
	if err := memory.Of(ctx).Charge(int64(seen.WireSize() + cap(w.out))); err != nil {
		return nil, err
	}
	return trace.AssembleFor(ctx, seen.Wire(), w.out)
}

// writer encodes redacted spans as OTLP TracesData.
type writer struct {
	out   []byte
	seen  map[string]uint64 // how many spans had each encoding so far
	steps storage.CancelCheck
}

// distinctField is a field number that OTLP does not define. Different log records that share an ID may be
// identical after redaction. This field keeps them from being removed as duplicates, in this process and
// in others.
const distinctField protowire.Number = 100_000

func (w *writer) resource(t *trace.Trace, res *trace.Resource) error {
	resource := bytesField(nil, 1, attributes(res.Raw))
	var spans []byte
	for _, s := range t.Scopes[res.First:res.End] {
		for i := s.First; i < s.End; i++ {
			if err := w.steps.Step(1); err != nil {
				return err
			}
			span := spanOf(t, &t.Spans[i])
			if _, shared := t.Spans[i].Identity(); shared {
				key := string(resource) + string(span)
				if n := w.seen[key]; n > 0 {
					span = numberField(span, distinctField, n)
				}
				w.seen[key]++
			}
			spans = bytesField(spans, 2, span)
		}
	}
	w.out = bytesField(w.out, 1, bytesField(resource, 2, spans))
	return nil
}

// attributes encodes the resource attributes that are never redacted, in a fixed order. If a key is
// repeated, the first value is used.
func attributes(resource []byte) (out []byte) {
	for _, want := range []string{namespaceKey, serviceKey} {
		trace.EachAttribute(resource, 1, 1, func(key, value []byte) bool {
			if string(key) != want {
				return true
			}
			kv := bytesField(nil, 1, key)
			if value != nil {
				kv = bytesField(kv, 2, value)
			}
			out = bytesField(out, 1, kv)
			return false
		})
	}
	return out
}

// spanOf encodes the fields of a span that are never redacted.
func spanOf(t *trace.Trace, s *trace.Span) []byte {
	out := bytesField(nil, 1, t.ID[:])
	out = bytesField(out, 2, s.ID[:])
	if !s.Parent.IsZero() {
		out = bytesField(out, 4, s.Parent[:])
	}
	out = bytesField(out, 5, []byte(s.Name()))
	out = numberField(out, 6, uint64(s.Kind))
	out = protowire.AppendFixed64(protowire.AppendTag(out, 7, protowire.Fixed64Type), s.Start)
	out = protowire.AppendFixed64(protowire.AppendTag(out, 8, protowire.Fixed64Type), s.End)
	if s.Status != 0 {
		out = bytesField(out, 15, numberField(nil, 3, uint64(s.Status)))
	}
	return out
}

func bytesField(dst []byte, num protowire.Number, data []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, num, protowire.BytesType), data)
}

func numberField(dst []byte, num protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(dst, num, protowire.VarintType), v)
}
