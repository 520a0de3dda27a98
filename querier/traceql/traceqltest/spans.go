package traceqltest

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// Data holds the traces that the reference evaluator queries.
type Data struct {
	traces   []*tree
	weighted bool // set on a copy, for a metrics query with the hint extrapolate=true
	// distinct is set on such a copy too. It gets the limits of the counts of distinct values.
	distinct *traceql.DistinctLimits
}

// tree is a trace: its spans in preorder.
type tree struct {
	summary storage.Summary
	spans   []*span
}

// span is a span with its values, and its place in the tree.
type span struct {
	tree        *tree
	id, names   trace.SpanID // span ID and parent ID
	identity    [32]byte     // zero if the span's ID is unique
	start, end  uint64       // end is never before start
	name        string
	operation   string // by the default rules
	facts       derived.Facts
	kind        int64
	status      int64
	message     string
	traceState  string
	scope       [2]string // name, version
	attributes  map[traceql.Scope]map[string]traceql.Value
	events      []event
	links       []link
	parent      *span
	children    []*span
	left, right int64
	place       int // in trace.Trace.Spans
}

type event struct {
	name       string
	time       uint64
	attributes map[string]traceql.Value
}

type link struct {
	trace, span string
	attributes  map[string]traceql.Value
}

// Read builds Data from any number of OTLP TracesData messages.
func Read(parts ...[]byte) (*Data, error) {
	traces, err := trace.AssembleAll(parts...)
	if err != nil {
		return nil, err
	}
	d := &Data{}
	for _, t := range traces {
		d.traces = append(d.traces, newTree(t))
	}
	return d, nil
}

func newTree(t *trace.Trace) *tree {
	tr := &tree{}
	i := 0
	for _, rs := range trace.Decode(t).ResourceSpans().All() {
		for _, ss := range rs.ScopeSpans().All() {
			for _, sp := range ss.Spans().All() {
				s := newSpan(rs.Resource(), ss.Scope(), sp)
				s.tree, s.place = tr, i
				s.identity, _ = t.Spans[i].Identity()
				tr.spans = append(tr.spans, s)
				i++
			}
		}
	}
	tr.link()
	tr.summary = tr.summarize(t.ID)
	return tr
}

func newSpan(r pcommon.Resource, scope pcommon.InstrumentationScope, sp ptrace.Span) *span {
	s := &span{
		id: trace.SpanID(sp.SpanID()), names: trace.ParentOf(sp),
		start: uint64(sp.StartTimestamp()), end: max(uint64(sp.StartTimestamp()), uint64(sp.EndTimestamp())),
		name: sp.Name(), kind: int64(sp.Kind()), status: int64(sp.Status().Code()), message: sp.Status().Message(),
		scope: [2]string{scope.Name(), scope.Version()}, traceState: sp.TraceState().AsRaw(), operation: derived.SpanOperation(nil, sp),
		facts: derived.SpanFacts(sp, scope, r),
		attributes: map[traceql.Scope]map[string]traceql.Value{
			traceql.ScopeSpan:            valuesOf(sp.Attributes()),
			traceql.ScopeResource:        valuesOf(r.Attributes()),
			traceql.ScopeInstrumentation: valuesOf(scope.Attributes()),
		},
	}
	for _, e := range sp.Events().All() {
		s.events = append(s.events, event{e.Name(), uint64(e.Timestamp()), valuesOf(e.Attributes())})
	}
	for _, l := range sp.Links().All() {
		id, spanID := l.TraceID(), l.SpanID()
		s.links = append(s.links, link{hex.EncodeToString(id[:]), hex.EncodeToString(spanID[:]), valuesOf(l.Attributes())})
	}
	return s
}

// opaque is the type of values that the language cannot express.
const opaque traceql.Type = 200

func valuesOf(m pcommon.Map) map[string]traceql.Value {
	out := map[string]traceql.Value{}
	for key, v := range m.All() {
		if _, there := out[key]; !there {
			out[key] = valueOf(v)
		}
	}
	return out
}

func valueOf(v pcommon.Value) traceql.Value {
	switch v.Type() {
	case pcommon.ValueTypeEmpty:
		return traceql.Value{}
	case pcommon.ValueTypeStr:
		return traceql.Value{Type: traceql.String, S: v.Str()}
	case pcommon.ValueTypeBool:
		return boolean(v.Bool())
	case pcommon.ValueTypeInt:
		return traceql.Value{Type: traceql.Int, N: v.Int()}
	case pcommon.ValueTypeDouble:
		return traceql.Value{Type: traceql.Float, F: v.Double()}
	case pcommon.ValueTypeSlice:
		a := traceql.Value{Type: traceql.Array}
		for _, e := range v.Slice().All() {
			a.A = append(a.A, expressible(valueOf(e)))
		}
		if len(a.A) == 1 && a.A[0].Type != traceql.Nil {
			return a.A[0]
		}
		return a
	}
	return traceql.Value{Type: opaque}
}

// link finds parents, and puts the spans into preorder.
func (t *tree) link() {
	for _, s := range t.spans {
		s.parent = t.parentOf(s)
	}
	for _, s := range t.spans {
		cycle := []*span{s}
		for p := s.parent; p != nil && p != s && len(cycle) <= len(t.spans); p = p.parent {
			cycle = append(cycle, p)
		}
		if last := cycle[len(cycle)-1]; last.parent == s {
			slices.MinFunc(cycle, compareSpans).parent = nil
		}
	}
	var roots []*span
	for _, s := range t.spans {
		if s.parent == nil {
			roots = append(roots, s)
		} else {
			s.parent.children = append(s.parent.children, s)
		}
	}
	t.spans = t.spans[:0:0]
	next := int64(1)
	var visit func([]*span)
	visit = func(list []*span) {
		slices.SortFunc(list, compareSpans)
		for _, s := range list {
			t.spans = append(t.spans, s)
			s.left = next
			next++
			visit(s.children)
			s.right = next
			next++
		}
	}
	visit(roots)
}

func compareSpans(a, b *span) int {
	return cmp.Or(cmp.Compare(a.start, b.start), bytes.Compare(a.id[:], b.id[:]), bytes.Compare(a.identity[:], b.identity[:]))
}

// compareRoots orders the spans without a parent as storage/FORMAT.md does when it defines the root.
func compareRoots(a, b *span) int {
	return cmp.Or(cmp.Compare(a.start, b.start), bytes.Compare(a.id[:], b.id[:]), cmp.Compare(a.service(), b.service()), cmp.Compare(a.name, b.name))
}

func (t *tree) parentOf(s *span) *span {
	first := func(id trace.SpanID, kinds ...int64) (best *span) {
		for _, p := range t.spans {
			if p != s && p.id == id && (len(kinds) == 0 || slices.Contains(kinds, p.kind)) &&
				(best == nil || bytes.Compare(p.identity[:], best.identity[:]) < 0) {
				best = p
			}
		}
		return best
	}
	if s.kind == 2 { // a server that shares the ID of its client
		if client := first(s.id, 3); client != nil {
			return client
		}
	}
	if s.names.IsZero() {
		return nil
	}
	if p := first(s.names, 2, 5); p != nil {
		return p
	}
	return first(s.names)
}

func (s *span) service() string {
	if v := s.attributes[traceql.ScopeResource]["service.name"]; v.Type == traceql.String && v.S != "" {
		return v.S
	}
	return "unknown-service"
}

func (t *tree) summarize(id trace.ID) storage.Summary {
	sum := storage.Summary{ID: id, Start: t.spans[0].start, Spans: len(t.spans)}
	services := map[string]*storage.ServiceCount{}
	var root *span
	for _, s := range t.spans {
		sum.Start, sum.End = min(sum.Start, s.start), max(sum.End, s.end)
		c := services[s.service()]
		if c == nil {
			c = &storage.ServiceCount{Name: s.service()}
			services[c.Name] = c
		}
		c.Spans++
		if s.status == 2 {
			c.Errors++
			sum.Errors++
		}
		switch {
		case s.names.IsZero():
			if root == nil || compareRoots(s, root) < 0 {
				root = s
			}
		case !slices.ContainsFunc(t.spans, func(p *span) bool { return p.id == s.names }):
			sum.Orphans++
		}
	}
	if root != nil {
		sum.HasRoot, sum.RootService, sum.RootName = true, root.service(), root.name
	}
	for _, c := range services {
		sum.Services = append(sum.Services, *c)
	}
	slices.SortFunc(sum.Services, func(a, b storage.ServiceCount) int { return cmp.Compare(a.Name, b.Name) })
	return sum
}

func (s *span) String() string {
	return fmt.Sprintf("%x %q", s.id, s.name)
}

// deriveAsRedacted sets the operation and the facts to what a redacted span shows.
func (s *span) deriveAsRedacted() {
	shown := ptrace.NewSpan()
	shown.SetName(s.name)
	shown.SetKind(ptrace.SpanKind(s.kind))
	shown.Status().SetCode(ptrace.StatusCode(s.status))
	shown.SetParentSpanID(pcommon.SpanID(s.names))
	resource := pcommon.NewResource()
	resource.Attributes().PutStr("service.name", s.attributes[traceql.ScopeResource]["service.name"].S)
	s.operation = derived.SpanOperation(nil, shown)
	s.facts = derived.SpanFacts(shown, pcommon.NewInstrumentationScope(), resource)
}
