package derived

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage/trace"
)

// ClientSpan is a span without a stage that calls a database or a model.
type ClientSpan struct {
	Trace  trace.ID
	Parent trace.SpanID
	// System is that of the database, or the provider of the model. Scope is the name of the instrumentation scope.
	Service, System, Scope string
	Start, End             uint64
}

// ParentNumbered returns a ClientSpan.Parent for a number that siblings share, such as TraceQL's nestedSetParent.
func ParentNumbered(n int64) (id trace.SpanID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// maxOverlapping limits the earlier siblings that are compared with a span, and so the cost of many concurrent calls.
const maxOverlapping = 256

// Repeats yields the indexes of each span that only repeats a call, and of the span that stands for that call.
//
// A library and the driver below it may both record a call, as siblings. A span is a repeat if it encloses in time a
// sibling for the same system that has another scope, and is no repeat itself. If there are several, the one that ends
// last stands for the call. That span takes the outcome of its repeat, unless it has another outcome than ok.
func Repeats(spans []ClientSpan) iter.Seq2[int, int] {
	return func(yield func(repeat, call int) bool) {
		order := make([]int, len(spans))
		for i := range order {
			order[i] = i
		}
		slices.SortFunc(order, func(a, b int) int { return spans[a].compare(&spans[b]) })
		calls := order[:0] // the spans so far that are no repeats
		for _, i := range order {
			call := lastWithin(&spans[i], spans, calls[max(len(calls)-maxOverlapping, 0):])
			if call < 0 {
				calls = append(calls, i)
			} else if !yield(i, call) {
				return
			}
		}
	}
}

// NestedRepeats is Repeats for a reader that shows both spans. It yields each repeat with the span that should be its child:
// the call, or the repeat of that call that was yielded before.
func NestedRepeats(spans []ClientSpan) iter.Seq2[int, int] {
	return func(yield func(repeat, child int) bool) {
		outermost := map[int]int{}
		for repeat, call := range Repeats(spans) {
			child, isNested := outermost[call]
			if !isNested {
				child = call
			}
			outermost[call] = repeat
			if !yield(repeat, child) {
				return
			}
		}
	}
}

// lastWithin returns the last of some sorted calls that outer repeats, or -1.
func lastWithin(outer *ClientSpan, spans []ClientSpan, calls []int) int {
	for _, i := range slices.Backward(calls) {
		inner := &spans[i]
		if inner.End < outer.Start || inner.compareFamilies(outer) != 0 {
			break
		}
		if inner.Start >= outer.Start && inner.Scope != outer.Scope {
			return i
		}
	}
	return -1
}

// compare puts siblings for one system together, and a span after those that it encloses.
func (s *ClientSpan) compare(o *ClientSpan) int {
	if order := s.compareFamilies(o); order != 0 {
		return order
	}
	return cmp.Or(cmp.Compare(s.End, o.End), cmp.Compare(o.Start, s.Start), strings.Compare(s.Scope, o.Scope))
}

func (s *ClientSpan) compareFamilies(o *ClientSpan) int {
	if order := cmp.Or(bytes.Compare(s.Trace[:], o.Trace[:]), bytes.Compare(s.Parent[:], o.Parent[:])); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(s.Service, o.Service), strings.Compare(s.System, o.System))
}
