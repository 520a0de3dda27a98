package origin

import (
	"net/http"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
)

// Adopt gives a parent to each SERVER span whose own never arrives, as that of a platform's proxy. It is the call without an
// answer that derived.PairHops chooses, as for the edges of the service graph. If there is none, it is a SERVER span without
// children, which is all that some gateways send.
func Adopt(spans []Span) {
	adoptBy(spans, func(s *Span) bool { return s.Kind == ptrace.SpanKindClient && !s.CallsStore })
	adoptBy(spans, func(s *Span) bool { return s.Kind == ptrace.SpanKindServer })
}

func adoptBy(spans []Span, mayCall func(*Span) bool) {
	if !slices.ContainsFunc(spans, func(s Span) bool { return s.needsCaller() }) {
		return
	}
	isAnswered := make([]bool, len(spans))
	orphanAt := slices.Repeat([]int{None}, len(spans))
	var orphans, callers []int
	var called, calling []derived.HopEnd
	for i := range spans {
		s := &spans[i]
		if s.Parent != None && (!s.isInner() || s.Service != spans[s.Parent].Service || spans[s.Parent].Kind == ptrace.SpanKindServer) {
			isAnswered[s.Parent] = true
		}
		if s.needsCaller() {
			orphanAt[i] = len(orphans)
			orphans = append(orphans, i)
			called = append(called, s.hopEnd(None))
		}
	}
	for i, top := range topsOf(spans) {
		if !isAnswered[i] && mayCall(&spans[i]) {
			callers = append(callers, i)
			calling = append(calling, spans[i].hopEnd(orphanAt[top]))
		}
	}
	for n, caller := range derived.PairHops(called, calling) {
		if caller != None {
			spans[orphans[n]].Parent = callers[caller]
			spans[orphans[n]].IsOrphan = false
		}
	}
}

func (s *Span) needsCaller() bool { return s.IsOrphan && s.Kind == ptrace.SpanKindServer }

func (s *Span) hopEnd(below int) derived.HopEnd {
	callee, url, _ := strings.Cut(s.Peer, " ")              // see peerOf
	if strings.Contains(url, "{") || len(url) >= MaxWords { // a template, or only the beginning
		url = ""
	}
	end := derived.HopEnd{Service: s.Service, Start: s.Start, Duration: s.Duration, Target: url, Peer: callee, Below: below}
	end.IsServerError = s.Code.IsServerError()
	hasEndedBadly := end.IsServerError || s.Outcome == derived.OutcomeFailed || s.Outcome == derived.OutcomeCancelled
	end.MayHaveLeft = hasEndedBadly && (s.Kind == ptrace.SpanKindClient || s.Code == http.StatusGatewayTimeout) // any server may be no gateway
	return end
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
