package derived

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/storage/trace"
)

// ClientSpan is a span without a stage that calls a database or a model.
type ClientSpan struct {
	Trace  trace.ID
	Parent trace.SpanID
	// System is the naming.SystemFamily of the database, or the provider of the model. Scope is the name of the instrumentation scope.
	Service, System, Scope string
	Start, End             uint64
	// The rest is set only for databases. Above is 1 + the index of the parent, if that is one of the spans.
	Above   int
	IsError bool
	// Host is the naming.ComparableHost of the server, or empty.
	Host string
}

// ParentNumbered returns a ClientSpan.Parent for a number that siblings share, such as TraceQL's nestedSetParent.
func ParentNumbered(n int64) (id trace.SpanID) {
	binary.BigEndian.PutUint64(id[:], uint64(n))
	return id
}

// maxOverlapping limits the siblings that are compared with a span, and so the cost of many concurrent calls.
const maxOverlapping = 512

// Repeats yields the indexes of each span that only repeats a call, and of the span that stands for that call.
//
// A library and the driver below it may both record a call, as siblings. A span is a repeat if it encloses in time a shorter
// sibling for the same system that has another scope, names no other host, and is no repeat itself. If there are several, the one
// that ends last stands for the call, or for an error the last error. That span takes the outcome of its repeat, unless it has
// another outcome than ok. A mapper that has its driver below it is not compared with its siblings.
func Repeats(spans []ClientSpan) iter.Seq2[int, int] {
	return func(yield func(repeat, call int) bool) {
		order := withoutMappers(spans)
		slices.SortFunc(order, func(a, b int) int { return spans[a].compare(&spans[b]) })
		isCall := make([]bool, len(spans)) // false until a span has had its turn
		var shortestFirst []int
		for len(order) > 0 {
			family, isMixed := firstFamily(spans, order)
			order = order[len(family):]
			if !isMixed {
				continue
			}
			shortestFirst = append(shortestFirst[:0], family...)
			slices.SortFunc(shortestFirst, func(a, b int) int { return spans[a].compareDurations(&spans[b]) })
			for _, i := range shortestFirst {
				call := lastWithin(&spans[i], spans, family, isCall)
				if isCall[i] = call < 0; !isCall[i] && !yield(i, call) {
					return
				}
			}
		}
	}
}

// firstFamily returns the siblings for one system with which order begins, and whether they have several scopes.
func firstFamily(spans []ClientSpan, order []int) (family []int, isMixed bool) {
	first, n := &spans[order[0]], 1
	for ; n < len(order) && spans[order[n]].compareFamilies(first) == 0; n++ {
		isMixed = isMixed || spans[order[n]].Scope != first.Scope
	}
	return order[:n], isMixed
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

// withoutMappers returns the indexes of the spans below which no other scope calls the same system.
func withoutMappers(spans []ClientSpan) []int {
	isMapper := make([]bool, len(spans))
	for i := range spans {
		inner := &spans[i]
		for at := inner.Above - 1; at >= 0 && !isMapper[at]; at = spans[at].Above - 1 {
			outer := &spans[at]
			if outer.Service != inner.Service || outer.System != inner.System || at == inner.Above-1 && outer.Scope == inner.Scope {
				break
			}
			isMapper[at] = true
		}
	}
	indexes := make([]int, 0, len(spans))
	for i := range spans {
		if !isMapper[i] {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// lastWithin returns the call that outer repeats, or -1. family has the indexes of its siblings, by their ends.
func lastWithin(outer *ClientSpan, spans []ClientSpan, family []int, isCall []bool) int {
	end, _ := slices.BinarySearchFunc(family, outer.latestEnd(), func(i int, latest uint64) int {
		if spans[i].End <= latest {
			return -1
		}
		return 1
	})
	last := -1
	for _, i := range slices.Backward(family[max(end-maxOverlapping, 0):end]) {
		inner := &spans[i]
		if inner.End < outer.Start {
			break
		}
		switch {
		case !isCall[i] || inner.Start < outer.Start || inner.follows(outer) || inner.Scope == outer.Scope:
		case inner.Host != outer.Host && inner.Host != "" && outer.Host != "":
		case inner.IsError || !outer.IsError:
			return i
		case last < 0:
			last = i
		}
	}
	return last
}

// follows reports whether a span that starts no earlier than another is rather the next call than a part of it: most of it lies
// after the other's end. That proves nothing if the starts are only a tick apart, because they may really be the same.
func (s *ClientSpan) follows(o *ClientSpan) bool {
	return s.End > o.End && s.End-o.End > (s.End-s.Start)/2 && s.Start-o.Start > tick
}

// tick is the step of the coarsest clock for the starts of spans.
const tick = uint64(time.Millisecond)

// StartTolerance returns how many nanoseconds later than its times say a span may have run. JavaScript's SDK cuts the start to
// milliseconds and adds the exact duration. So spans seem to overlap, and one can seem to end before another that it encloses.
func StartTolerance(start uint64) uint64 {
	if start%tick != 0 {
		return 0
	}
	return tick - 1
}

func (s *ClientSpan) latestEnd() uint64 { return max(s.End, s.End+StartTolerance(s.Start)) } // the sum may overflow

// compare puts siblings for one system together, by their ends.
func (s *ClientSpan) compare(o *ClientSpan) int {
	if order := s.compareFamilies(o); order != 0 {
		return order
	}
	return s.compareEnds(o)
}

func (s *ClientSpan) compareDurations(o *ClientSpan) int {
	if order := cmp.Compare(s.End-s.Start, o.End-o.Start); order != 0 {
		return order
	}
	return s.compareEnds(o)
}

func (s *ClientSpan) compareEnds(o *ClientSpan) int {
	if order := cmp.Or(cmp.Compare(s.End, o.End), cmp.Compare(o.Start, s.Start)); order != 0 {
		return order
	}
	return strings.Compare(s.Scope, o.Scope)
}

func (s *ClientSpan) compareFamilies(o *ClientSpan) int {
	if order := cmp.Or(bytes.Compare(s.Trace[:], o.Trace[:]), bytes.Compare(s.Parent[:], o.Parent[:])); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(s.Service, o.Service), strings.Compare(s.System, o.System))
}
