package trace

import (
	"iter"
)

// EachPart calls yield with the trace as one TracesData or, if that exceeds most bytes, as several that
// each hold some of the spans. Only a part with a single span may exceed the limit.
func (t *Trace) EachPart(most int, yield func([]byte) error) error {
	if t.WireSize() <= most {
		return yield(t.Wire())
	}
	const headers = 3 * 6 // of a resource, its scope, and the length of both
	var part []byte
	for s := range t.Scopes {
		scope := &t.Scopes[s]
		resource := t.Resources[scope.Resource].Raw
		for from := scope.First; from < scope.End; {
			size, to := len(scope.Raw), from
			for ; to < scope.End; to++ {
				next := size + fieldSize(len(t.Spans[to].Raw))
				if to > from && len(part)+len(resource)+next+headers > most {
					break
				}
				size = next
			}
			if len(part) > 0 && len(part)+len(resource)+size+headers > most {
				if err := yield(part); err != nil {
					return err
				}
				part = nil
				continue // more of them may fit
			}
			part = appendHeader(part, 1, len(resource)+fieldSize(size))
			part = append(part, resource...)
			part = appendHeader(part, 2, size)
			part = append(part, scope.Raw...)
			for ; from < to; from++ {
				part = appendHeader(part, 2, len(t.Spans[from].Raw))
				part = append(part, t.Spans[from].Raw...)
			}
		}
	}
	return yield(part)
}

// partBytes is about how many bytes of spans one of Parts has.
const partBytes = 1 << 20

// Parts yields the trace, in span order, in parts that are small enough to decode at once. Most traces
// have one part.
func (t *Trace) Parts() iter.Seq[*Trace] {
	return func(yield func(*Trace) bool) {
		for from, to := 0, 0; from < len(t.Spans); from = to {
			for size := 0; to < len(t.Spans) && size < partBytes; to++ {
				size += len(t.Spans[to].Raw)
			}
			if !yield(t.slice(from, to)) {
				return
			}
		}
	}
}
