package origin

import (
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

// maxCandidates limits the spans that are tried as the caller of an orphan, so that the time stays linear.
const maxCandidates = 64

// Adopt gives a parent to each SERVER span whose own never arrives, as that of a platform's proxy. It is the shortest call
// of another service that encloses the span and has no answer. If there is none, it is a SERVER span without children, which
// is all that some gateways send.
func Adopt(spans []Span) {
	if !slices.ContainsFunc(spans, func(s Span) bool { return s.needsCaller() }) {
		return
	}
	isAnswered := make([]bool, len(spans))
	for i := range spans {
		s := &spans[i]
		if s.Parent != None && (!s.isInner() || s.Service != spans[s.Parent].Service || spans[s.Parent].Kind == ptrace.SpanKindServer) {
			isAnswered[s.Parent] = true
		}
	}
	order := byStart(spans)
	tops := topsOf(spans)
	var open []int // the spans that may have called an orphan, by start
	next := 0
	for _, i := range order {
		s := &spans[i]
		if !s.needsCaller() {
			continue
		}
		for ; next < len(order) && spans[order[next]].Start <= s.Start+s.slack(); next++ {
			if c := order[next]; !isAnswered[c] && spans[c].mayCall() {
				open = append(open, c)
			}
		}
		best := None
		for _, c := range open[max(len(open)-maxCandidates, 0):] {
			// A caller in a part of the trace that begins earlier cannot close a cycle.
			isEarlier := spans[tops[c]].Start < s.Start
			if !isAnswered[c] && isEarlier && spans[c].encloses(s) && (best == None || spans[c].isLikelier(&spans[best])) {
				best = c
			}
		}
		if best != None {
			s.Parent = best
			s.IsOrphan = false
			isAnswered[best] = true
		}
	}
}

func (s *Span) needsCaller() bool { return s.IsOrphan && s.Kind == ptrace.SpanKindServer }

func (s *Span) mayCall() bool {
	return s.Kind == ptrace.SpanKindClient && !s.CallsStore || s.Kind == ptrace.SpanKindServer
}

// slack is by how much two clocks may differ.
func (s *Span) slack() int64 { return s.Duration / 10 }

func (s *Span) encloses(o *Span) bool {
	return s.Service != o.Service && s.Start <= o.Start+o.slack() && s.end() >= o.end()-o.slack()
}

func (s *Span) isLikelier(o *Span) bool {
	if s.Kind != o.Kind {
		return s.Kind == ptrace.SpanKindClient
	}
	return s.Duration < o.Duration
}

// topsOf returns for each span its ancestor without a parent, or itself.
func topsOf(spans []Span) []int {
	tops := slices.Repeat([]int{None}, len(spans))
	for i := range spans {
		at := i
		for tops[at] == None && spans[at].Parent != None {
			at = spans[at].Parent
		}
		top := tops[at]
		if top == None {
			top = at
		}
		for at = i; at != None && tops[at] == None; at = spans[at].Parent {
			tops[at] = top
		}
	}
	return tops
}
