package trace

// Trace is a whole trace. It holds each distinct span once, in an order that depends only on the set of
// spans. Assemble creates it. It is immutable and safe for concurrent use.
//
// Spans stay in their protobuf encoding, so that nothing a client sent is lost, and are decoded on demand.
// A missing resource, scope or span status is added as an empty message, which is equivalent. Tempo and
// Jaeger always write them, and clients such as Grafana read them without checking.
type Trace struct {
	ID ID
	// Resources are ordered by (smallest start of their spans, bytes), Scopes
	// by (resource, smallest start of their spans, bytes), Spans by (resource,
	// scope, start, span ID, identity).
	Resources []Resource
	Scopes    []Scope
	Spans     []Span

	bytes int64
}

// Bytes estimates the memory of a trace from AssembleFor, including its fragments and the cost of writing
// it.
func (t *Trace) Bytes() int64 { return t.bytes }

// Resource is a resource with its schema URL.
type Resource struct {
	// Raw is the wire form of ResourceSpans without scope_spans.
	Raw []byte
	// Service is the service name, as ServiceNameFromResource says.
	Service string
	// Scopes of this resource are Trace.Scopes[First:End].
	First, End int32
}

// Scope is an instrumentation scope of one resource, with its schema URL.
type Scope struct {
	// Raw is the wire form of ScopeSpans without spans.
	Raw []byte
	// Resource indexes Trace.Resources.
	Resource int32
	// Spans of this scope are Trace.Spans[First:End].
	First, End int32
}

// Span is a span on the wire with the fields that trees and summaries need.
type Span struct {
	// Raw is the wire form of the span; its trace ID has 16 bytes.
	Raw []byte
	// Parent may come from a link, see ParentOf.
	ID, Parent SpanID
	// Start and End are nanoseconds since the Unix epoch.
	Start, End uint64
	// Kind and Status are the numbers of OTLP.
	Kind, Status int32
	// Scope indexes Trace.Scopes.
	Scope int32
	// isParentLinked is set if Raw names Parent only in a link.
	isParentLinked bool
	// name aliases Raw.
	name []byte
	// identity is computed only for spans that share their ID with another.
	identity *[32]byte
}

// Name is the span's name, as it came: it may be empty or no UTF-8.
func (s *Span) Name() string { return string(s.name) }

// Service returns the service name of a span of t.
func (t *Trace) Service(s *Span) string { return t.Resources[t.Scopes[s.Scope].Resource].Service }

// Nodes appends what the tree of t is built from, in the order of Spans.
func (t *Trace) Nodes(dst []Node) []Node {
	for i := range t.Spans {
		s := &t.Spans[i]
		dst = append(dst, Node{ID: s.ID, Parent: s.Parent, Start: s.Start, Kind: s.Kind})
	}
	return dst
}

// Less orders spans that share an ID by identity, as a Linker asks for it.
func (t *Trace) Less(i, j int32) bool {
	return compareIdentity(&t.Spans[i], &t.Spans[j]) < 0
}

// Parents returns, for each of t.Spans, the index of its parent or NoParent;
// the rule is that of Linker.Parents.
func (t *Trace) Parents() []int32 {
	var l Linker
	return l.Parents(t.Nodes(nil), t.Less)
}

// Bounds returns the smallest start, and when the last span was over, see EndOf.
func (t *Trace) Bounds() (start, end uint64) {
	if len(t.Spans) == 0 {
		return 0, 0
	}
	start = t.Spans[0].Start
	for i := range t.Spans {
		start, end = min(start, t.Spans[i].Start), max(end, EndOf(t.Spans[i].Start, t.Spans[i].End))
	}
	return start, end
}
