// Package origin has the one rule for where a failure arises in a trace. Incidents, error groups, lists of traces, the
// trace page and the terminal all use it. It knows no library.
//
// Each span that went wrong has at most one cause: the child whose failure it passes on, or the span whose failure it
// only reports. Causes form a chain. If the last span of a chain has given up waiting, the chain goes on to the work that
// it was waiting for.
package origin

import (
	"cmp"
	"iter"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// None stands for no span.
const None = spans.None

// BytesPerSpan is about the most memory that a Trace takes for a span, with its words.
const BytesPerSpan = 250 + 2*MaxWords

// Span is what the rule needs to know of a span. Times are nanoseconds.
type Span struct {
	// Parent is an index, or None. Parents must form no cycle.
	Parent int
	// IsOrphan is set if the span names a parent that the trace lacks.
	IsOrphan bool
	// Service differs between the spans of two processes, whose clocks may differ.
	Service string
	// Operation and Peer are what the attempts of one call have in common.
	Operation, Peer string
	// CallsStore is set for the call of a database or a queue, which no span answers.
	CallsStore      bool
	Kind            ptrace.SpanKind
	Start, Duration int64

	// Outcome is the span's. A caller that knows a failure to be usual gives derived.OutcomeOK.
	Outcome derived.Outcome
	Code    derived.Code
	// Threw is set if the span has an exception, whatever its outcome.
	Threw bool
	// Words is the message of its error, or else the type.
	Words string
	// IsUnusual is for a caller that knows the failure to be new. It then needs less evidence to count as a cause.
	IsUnusual bool
}

func (s *Span) end() int64 { return s.Start + s.Duration }

func (s *Span) isInner() bool {
	return s.Kind == ptrace.SpanKindInternal || s.Kind == ptrace.SpanKindUnspecified
}

// Trace has the causes of the failures of some spans. Its methods take and return indexes of spans.
type Trace struct {
	Spans []Span

	// Tree has the parents of Spans, with siblings by their start.
	Tree spans.Tree

	cause   []int
	failure []int
}

// New applies the rule. It keeps the spans, and calls Adopt on them.
func New(list []Span) *Trace {
	Adopt(list)
	t := &Trace{Spans: list, cause: make([]int, len(list)), failure: make([]int, len(list))}
	t.Tree.Link(len(list), func(i int) int { return list[i].Parent })
	t.Tree.SortSiblings(func(a, b int32) int { return cmp.Compare(list[a].Start, list[b].Start) })
	order, _ := t.Tree.Preorder()
	for _, i := range slices.Backward(order) {
		t.judge(int(i))
	}
	// A report takes the failure of what it reports. That may be its parent's, which is known only now.
	for _, i := range order {
		t.resolve(int(i))
	}
	return t
}

// children yields the children of a span by their start.
func (t *Trace) children(i int) iter.Seq[int] {
	return func(yield func(int) bool) {
		for _, c := range t.Tree.Children(i) {
			if !yield(int(c)) {
				return
			}
		}
	}
}

func byStart(list []Span) []int {
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(list[a].Start, list[b].Start) })
	return order
}

// resolve needs the failure of the span's parent.
func (t *Trace) resolve(i int) {
	if c := t.cause[i]; c != None && c == t.Spans[i].Parent {
		t.failure[i] = t.failure[c]
	}
}

// Cause returns the next span of a chain of causes, or None.
func (t *Trace) Cause(i int) int { return t.cause[i] }

// LastCauses returns for each span the last one of its chain of causes that meets a condition, or None. It is for a reader
// that shows only some spans.
func (t *Trace) LastCauses(is func(i int) bool) []int {
	const unknown = None - 1
	last := slices.Repeat([]int{unknown}, len(t.Spans))
	var chain []int
	for i := range t.Spans {
		found := None
		for at := i; at != None; at = t.cause[at] {
			if last[at] != unknown {
				found = last[at]
				break
			}
			chain = append(chain, at)
		}
		for _, at := range slices.Backward(chain) {
			if found == None && is(at) {
				found = at
			}
			last[at] = found
		}
		chain = chain[:0]
	}
	return last
}

// Path yields a span, its causes, and then what the last of them was waiting for when it gave up. It is empty if Failure
// is None.
func (t *Trace) Path(i int) iter.Seq[int] {
	return func(yield func(int) bool) {
		if t.failure[i] == None {
			return
		}
		for at := i; at != None; at = t.cause[at] {
			if !yield(at) {
				return
			}
		}
		for at := t.lateChild(t.failure[i]); at != None && yield(at); {
			at = t.longestChild(at)
		}
	}
}

// Origin returns the last span of Path, or None. After a timeout, it need not have failed itself.
func (t *Trace) Origin(i int) int {
	if t.failure[i] == None {
		return None
	}
	last := None
	for at := range t.Path(t.failure[i]) {
		last = at
	}
	return last
}

// First returns the failed span whose origin stands for the whole trace, or None. That is the root if it has failed, and
// otherwise the earliest.
func (t *Trace) First() int {
	first := None
	for _, i := range byStart(t.Spans) {
		s := &t.Spans[i]
		switch {
		case s.Outcome != derived.OutcomeFailed:
		case s.Parent == None && !s.IsOrphan:
			return i
		case first == None:
			first = i
		}
	}
	return first
}

// OfRequest returns the origin of the failure of a span, or if that has not failed, the origin of First. Some span must
// have failed.
func (t *Trace) OfRequest(ended int) int {
	if t.Spans[ended].Outcome != derived.OutcomeFailed {
		ended = t.First()
	}
	return t.Origin(ended)
}

// Origins reports for each span whether it is the origin of a failed one.
func (t *Trace) Origins() []bool {
	isOrigin := make([]bool, len(t.Spans))
	isFollowed := make([]bool, len(t.Spans))
	isAwaited := make([]bool, len(t.Spans)) // the way from here to the origin of a timeout is known
	for i := range t.Spans {
		f := t.failure[i]
		if t.Spans[i].Outcome != derived.OutcomeFailed || isFollowed[f] {
			continue
		}
		isFollowed[f] = true
		at := t.lateChild(f)
		isOrigin[f] = isOrigin[f] || at == None
		for at != None && !isAwaited[at] {
			isAwaited[at] = true
			next := t.longestChild(at)
			isOrigin[at] = isOrigin[at] || next == None
			at = next
		}
	}
	return isOrigin
}
