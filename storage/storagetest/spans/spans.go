// Package spans builds OTLP spans for tests. It links no component, so any test can import it.
package spans

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/trace"
)

// Attributes holds values of the types that pcommon.Value.FromRaw accepts. They are written in the order of
// their keys. A value of another type causes a panic.
type Attributes = map[string]any

// Span describes a span. Nothing has a default, so a test has exactly the input that it states.
type Span struct {
	Trace      [16]byte
	ID, Parent [8]byte
	Name       string
	Kind       ptrace.SpanKind
	Start      time.Time
	Duration   time.Duration
	Status     ptrace.StatusCode
	Message    string
	TraceState string
	Attributes Attributes

	// These are service.name, k8s.namespace.name and service.version. The resource lacks those that are empty.
	Service, Namespace, Version string
	Resource                    Attributes // other attributes of the resource
	Scope                       string     // the name of the instrumentation scope
}

// TraceID returns the ID whose lower half is n.
func TraceID(n uint64) (id [16]byte) {
	binary.BigEndian.PutUint64(id[8:], n)
	return id
}

// ID returns the span ID n. As a parent, 0 means none.
func ID(n uint64) (id [8]byte) {
	binary.BigEndian.PutUint64(id[:], n)
	return id
}

// ErrorIf returns the status of a span that may have failed.
func ErrorIf(failed bool) ptrace.StatusCode {
	if failed {
		return ptrace.StatusCodeError
	}
	return ptrace.StatusCodeUnset
}

// Batch collects the spans of one request.
type Batch struct {
	ptrace.Traces
	shared map[origin]ptrace.SpanSlice
}

// origin identifies a resource and a scope.
type origin struct{ service, namespace, version, resource, scope string }

// New returns an empty batch.
func New() *Batch { return From(ptrace.NewTraces()) }

// From returns a batch that adds to existing spans, such as a recording.
func From(traces ptrace.Traces) *Batch {
	return &Batch{Traces: traces, shared: map[origin]ptrace.SpanSlice{}}
}

// Add adds a span with a resource of its own. The caller can change the result, for example to add events.
func (b *Batch) Add(s Span) ptrace.Span { return s.appendTo(b.addResource(&s)) }

// Join is Add, except that joined spans share their resource and scope if those are equal.
func (b *Batch) Join(s Span) ptrace.Span {
	key := origin{service: s.Service, namespace: s.Namespace, version: s.Version, scope: s.Scope}
	if len(s.Resource) > 0 {
		key.resource = fmt.Sprintf("%#v", s.Resource)
	}
	list, ok := b.shared[key]
	if !ok {
		list = b.addResource(&s)
		b.shared[key] = list
	}
	return s.appendTo(list)
}

// OTLP encodes the batch as TracesData.
func (b *Batch) OTLP() []byte {
	otlp, err := new(ptrace.ProtoMarshaler).MarshalTraces(b.Traces)
	must(err)
	return otlp
}

// Assemble returns the traces of the batch, as a querier returns them.
func (b *Batch) Assemble() []*trace.Trace {
	traces, err := trace.AssembleAll(b.OTLP())
	must(err)
	return traces
}

func (b *Batch) addResource(s *Span) ptrace.SpanSlice {
	r := b.ResourceSpans().AppendEmpty()
	attributes := r.Resource().Attributes()
	for _, a := range [][2]string{{"service.name", s.Service}, {"k8s.namespace.name", s.Namespace}, {"service.version", s.Version}} {
		if a[1] != "" {
			attributes.PutStr(a[0], a[1])
		}
	}
	Put(attributes, s.Resource)
	scope := r.ScopeSpans().AppendEmpty()
	scope.Scope().SetName(s.Scope)
	return scope.Spans()
}

func (s *Span) appendTo(list ptrace.SpanSlice) ptrace.Span {
	out := list.AppendEmpty()
	out.SetTraceID(s.Trace)
	out.SetSpanID(s.ID)
	out.SetParentSpanID(s.Parent)
	out.SetName(s.Name)
	out.SetKind(s.Kind)
	out.SetStartTimestamp(timestamp(s.Start))
	out.SetEndTimestamp(out.StartTimestamp() + pcommon.Timestamp(s.Duration))
	out.Status().SetCode(s.Status)
	out.Status().SetMessage(s.Message)
	out.TraceState().FromRaw(s.TraceState)
	Put(out.Attributes(), s.Attributes)
	return out
}

// ChildOf names the parent of a span in a link, as OpenTracing does.
func ChildOf(s ptrace.Span, parent [8]byte) {
	l := s.Links().AppendEmpty()
	l.SetTraceID(s.TraceID())
	l.SetSpanID(parent)
	l.Attributes().PutStr("opentracing.ref_type", "child_of")
}

// timestamp maps the zero time to 0, which OTLP uses for a missing time.
func timestamp(t time.Time) pcommon.Timestamp {
	if t.IsZero() {
		return 0
	}
	return pcommon.NewTimestampFromTime(t)
}

// Put adds attributes to those of a span, an event or a link.
func Put(to pcommon.Map, attributes Attributes) {
	for _, key := range slices.Sorted(maps.Keys(attributes)) {
		must(to.PutEmpty(key).FromRaw(attributes[key]))
	}
}

func must(err error) {
	if err != nil {
		panic(err)
	}
}
