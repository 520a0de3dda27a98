package offline

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/clewtrace/clew/storage/trace"
)

// Span is a span in OTLP's wire format. Its bytes are shared and must not be modified.
type Span struct {
	// Resource is a ResourceSpans message without scopes, Scope is a ScopeSpans message without spans, and Raw
	// is the Span message.
	Resource, Scope, Raw []byte
	// Weight is the number of spans that it stands for. It includes RetentionWeight, which is the number of
	// traces that its trace stands for because retention rules have removed the others.
	Weight          float64
	RetentionWeight uint32
}

// The field of TracesData that has the resources, and the field of a resource or scope that has its children.
const resourcesField, childrenField = 1, 2

// Spans returns the spans of a TracesData message in order, without weights.
func Spans(otlp []byte) (spans []Span) {
	trace.EachOccurrence(otlp, resourcesField, func(resourceSpans []byte) {
		resource := withoutChildren(resourceSpans)
		trace.EachOccurrence(resourceSpans, childrenField, func(scopeSpans []byte) {
			scope := withoutChildren(scopeSpans)
			trace.EachOccurrence(scopeSpans, childrenField, func(raw []byte) {
				spans = append(spans, Span{Resource: resource, Scope: scope, Raw: raw})
			})
		})
	})
	return spans
}

func withoutChildren(message []byte) (out []byte) {
	for i := 0; i < len(message); {
		f, next := trace.NextField(message, i)
		switch {
		case next < 0:
			return out
		case f.Num == childrenField:
		case len(out) == i: // usually the children come last, and nothing is copied
			out = message[:next:next]
		default:
			out = append(out, message[i:next]...)
		}
		i = next
	}
	return out
}

// Request builds a TracesData message in which each resource and scope occurs once. The zero value is empty.
type Request struct {
	resources []*group
	byRaw     map[string]*group
	size      int
}

// group is a resource or a scope. message is its wire form, to which its children are appended.
type group struct {
	message []byte
	scopes  []*group
	byRaw   map[string]*group
}

// maxFieldHeader is the most bytes that the tag and the length of a message take.
const maxFieldHeader = 6

// Add copies a span.
func (r *Request) Add(s *Span) {
	resource := r.groupFor(&r.resources, &r.byRaw, s.Resource)
	scope := r.groupFor(&resource.scopes, &resource.byRaw, s.Scope)
	scope.message = AppendField(scope.message, childrenField, s.Raw)
	r.size += len(s.Raw) + maxFieldHeader
}

func (r *Request) groupFor(list *[]*group, byRaw *map[string]*group, raw []byte) *group {
	g := (*byRaw)[string(raw)]
	if g == nil {
		if *byRaw == nil {
			*byRaw = map[string]*group{}
		}
		g = &group{message: append([]byte(nil), raw...)}
		*list, (*byRaw)[string(raw)] = append(*list, g), g
		r.size += len(raw) + maxFieldHeader
	}
	return g
}

// Empty reports whether the request has no spans.
func (r *Request) Empty() bool { return r.size == 0 }

// SizeWith returns an upper bound on the size of the message after adding a span.
func (r *Request) SizeWith(s *Span) int {
	return r.size + len(s.Resource) + len(s.Scope) + len(s.Raw) + 3*maxFieldHeader
}

// Take returns the message, and empties the request.
func (r *Request) Take() []byte {
	out := make([]byte, 0, r.size)
	for _, resource := range r.resources {
		for _, scope := range resource.scopes {
			resource.message = AppendField(resource.message, childrenField, scope.message)
		}
		out = AppendField(out, resourcesField, resource.message)
	}
	*r = Request{}
	return out
}

// AppendField appends a protobuf field that holds bytes or a message.
func AppendField(dst []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), value)
}
