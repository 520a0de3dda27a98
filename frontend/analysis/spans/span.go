package spans

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// Span is a span of a search result, with the fields that most analyses select. A field that the query has not
// selected is zero, unless its comment says otherwise.
type Span struct {
	*traceql.SpanMatch
	// Service and Namespace are empty for a span that lacks them.
	Service, Namespace string
	// Operation is the span's name if it is not selected.
	Operation string
	Kind      ptrace.SpanKind
	Status    ptrace.StatusCode
	// Weight is how many spans this one stands for, if a sampler was in front of Clew. It is at least 1.
	Weight float64
	// Left and Right are the span's nested set numbers, and ParentLeft is Left of its parent. It is -1 for a root,
	// and 0 if the parent is missing.
	Left, Right, ParentLeft int64
}

// In reads the spans of all spansets of a trace. A span occurs once for each spanset that has it.
func In(t *traceql.TraceMatch) (all []Span) {
	for _, set := range t.Spansets {
		all = slices.Grow(all, len(set.Spans))
		for i := range set.Spans {
			all = append(all, Of(&set.Spans[i]))
		}
	}
	return all
}

// Of reads the fields of a span.
func Of(m *traceql.SpanMatch) Span {
	s := Span{SpanMatch: m, Operation: m.Name, Weight: 1}
	for i := range m.Attributes {
		v := &m.Attributes[i].Value
		switch m.Attributes[i].Name {
		case semconv.ServiceName:
			s.Service = v.S
		case semconv.ServiceNamespace:
			s.Namespace = v.S
		case "span:operation":
			s.Operation = v.S
		case "kind":
			s.Kind = ptrace.SpanKind(v.N)
		case "status":
			s.Status = ptrace.StatusCode(v.N)
		case "span:weight":
			s.Weight = max(v.F, float64(v.N), 1)
		case "nestedSetLeft":
			s.Left = v.N
		case "nestedSetRight":
			s.Right = v.N
		case "nestedSetParent":
			s.ParentLeft = v.N
		}
	}
	return s
}

// Value returns a field, or the nil value. Search results name attributes without their scope.
func (s *Span) Value(name string) traceql.Value {
	for i := range s.Attributes {
		if s.Attributes[i].Name == name {
			return s.Attributes[i].Value
		}
	}
	return traceql.Value{}
}

// AsText returns a field of any type as text, or "" if the span lacks it.
func (s *Span) AsText(name string) string {
	v := s.Value(name)
	if v.Type == traceql.Nil {
		return ""
	}
	return v.Text()
}

// Text returns the first attribute of a fact that is a string and not empty.
func (s *Span) Text(f semconv.Fact) string {
	for _, name := range f {
		v := s.Value(name)
		if v.Type == traceql.String && v.S != "" {
			return v.S
		}
	}
	return ""
}

// Number returns the first attribute of a fact that is a number, or a string with one. It returns 0 if none is.
func (s *Span) Number(f semconv.Fact) float64 {
	for _, name := range f {
		text := strings.TrimSpace(s.AsText(name))
		if text == "" {
			continue
		}
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return n
		}
	}
	return 0
}

// Decode returns the i-th span of a whole trace, for what a search result does not show.
func Decode(t *trace.Trace, i int) (ptrace.Span, error) {
	one := trace.Trace{Resources: []trace.Resource{{End: 1}}, Scopes: []trace.Scope{{End: 1}}, Spans: t.Spans[i : i+1]}
	data, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(one.Wire())
	if err != nil {
		return ptrace.Span{}, fmt.Errorf("decode span %s of trace %s: %w", t.Spans[i].ID, t.ID, err)
	}
	return data.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0), nil
}
