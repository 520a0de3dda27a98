package breakdown

import (
	"bytes"
	"cmp"
	"slices"
	"unsafe"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// allSpans selects the fields that a breakdown reads.
var allSpans = "{ } | select(nestedSetLeft, nestedSetParent, resource.service.name, resource.service.namespace, span:operation, kind, status, " + scopeName + ", " +
	semconv.Fields(semconv.DBQuery, semconv.DBCollection, semconv.HTTPStatus, semconv.ResendCount, semconv.CalledPort, semconv.DBSystem, dialect.LLMProvider) + ", " +
	semconv.Fields(peerKeys[:]...) + ")"

const scopeName = "instrumentation:name"

// label is what distinguishes the call paths below one node.
type label struct {
	service, namespace, operation string
	peer, system                  string // see calleeOf
	kind                          ptrace.SpanKind
	isStage                       bool // the span is no call, whatever its kind
}

// spanFields is what a breakdown reads of a span.
type spanFields struct {
	label
	id        trace.SpanID
	start     uint64
	duration  int64
	statement string
	// collection tells the statements apart that do not name it, such as those of MongoDB.
	collection string
	outcome    derived.Outcome // the span's own, because the tenant's rules may change while it is cached
	code       derived.Code
	resent     bool // an HTTP client has marked it as a repeated attempt
	// left and parentLeft are nested set numbers, which identify the span and its parent.
	left, parentLeft int
}

// readTrace holds the spans of a trace. It is immutable.
type readTrace struct {
	spans []spanFields
	bytes int64
	// stored also counts the spans outside the time range that was read.
	stored int
}

func newReadTrace(m *traceql.TraceMatch, staged map[spanKey]bool) (t readTrace) {
	t.stored = m.Spans
	calls := systemCalls{databases: map[int]int{}}
	for _, set := range m.Spansets {
		t.spans = slices.Grow(t.spans, len(set.Spans))
		for i := range set.Spans {
			of := spans.Of(&set.Spans[i])
			s := fieldsOf(&of)
			s.isStage = staged[spanKey{m.ID, s.id, s.start}]
			calls.add(&of, &s, len(t.spans))
			t.spans = append(t.spans, s)
			t.bytes += int64(int(unsafe.Sizeof(s)) + len(s.service) + len(s.namespace) + len(s.operation) + len(s.statement) + len(s.collection) + len(s.peer) + len(s.system))
		}
	}
	calls.nestRepeats(t.spans)
	return t
}

// span is a span of the trace that is being added.
type span struct {
	spanFields
	failed bool
	// children are sorted by start time.
	children []int32
	// begin and end are nanoseconds since the start of the request. critical is the time that the span
	// itself, without its children, is on the critical path.
	begin, end, critical int64
	// node is the call path. folded is set if that node also stands for an ancestor of the span.
	node   int32
	folded bool
	// remote is set if the span or a descendant calls another process.
	remote bool
	// borrows is set if the statement is that of another span: see borrowStatements.
	borrows bool
	// store is the system to which the span's statements go. doesMore is set if it also calls anything else.
	store    string
	doesMore bool
	// transaction is the same for the parts of one transaction, and otherwise 0. Read it with inTransaction.
	transaction int32
}

// spanTree holds the spans of one trace. Its memory is reused for the next trace.
type spanTree struct {
	list   []span
	links  spans.Tree
	roots  []int32
	frames []frame // the stack of criticalPath
	byEnd  []int32 // the children of those frames

	knowsTransactions bool
}

// load replaces the spans.
func (t *spanTree) load(read []spanFields, overrules traffic.Overrules) {
	t.list = slices.Grow(t.list[:0], len(read))[:len(read)]
	t.links.LinkNumbers(len(read), func(i int) (left, parentLeft int64) { return int64(read[i].left), int64(read[i].parentLeft) })
	for i := range read {
		s := &read[i]
		outcome := overrules.Of(s.service, s.operation, s.outcome, s.code)
		t.list[i] = span{spanFields: *s, failed: outcome == derived.OutcomeFailed, children: t.links.Children(i)}
	}
	t.links.SortSiblings(t.compareStarts)
	t.roots = t.links.Children(spans.None)
	t.nameInstances()
	t.knowsTransactions = false
}

// compareStarts orders siblings as the trace page does.
func (t *spanTree) compareStarts(a, b int32) int {
	x, y := &t.list[a], &t.list[b]
	if x.start != y.start {
		return cmp.Compare(x.start, y.start)
	}
	return cmp.Or(cmp.Compare(y.duration, x.duration), bytes.Compare(x.id[:], y.id[:]))
}

func fieldsOf(of *spans.Span) spanFields {
	peer, system := calleeOf(of)
	return spanFields{
		service: cmp.Or(of.Service, trace.UnknownService), namespace: of.Namespace, operation: of.Operation, peer: peer, system: system, kind: of.Kind,
		id: of.ID, start: of.Start, duration: trace.Duration(of.Start, of.End),
		statement: of.Text(semconv.DBQuery), collection: of.Text(semconv.DBCollection),
		outcome: of.Outcome(), code: of.Code(), resent: of.Number(semconv.ResendCount) > 0,
		left: int(of.Left), parentLeft: int(of.ParentLeft),
	}
}

// maxTime limits times within a request to 36 years, so that absurd timestamps cannot overflow.
const maxTime = 1 << 60

// place sets begin and end of a span and its descendants, relative to the start of that span. It appends
// them to order, parents before children.
func (t *spanTree) place(root int32, order []int32) []int32 {
	zero, first := t.list[root].start, len(order)
	t.list[root].begin = 0
	order = append(order, root)
	for k := first; k < len(order); k++ {
		s := &t.list[order[k]]
		s.end = s.begin + min(s.duration, maxTime)
		for _, c := range s.children {
			child := &t.list[c]
			child.begin = min(max(int64(child.start-zero), -maxTime), maxTime)
			if child.start == 0 { // as on the trace page
				child.begin, child.duration = s.begin, 0
			}
		}
		order = append(order, s.children...)
	}
	return order
}
