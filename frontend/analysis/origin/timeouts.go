package origin

import (
	"net/http"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// gaveUp reports whether a span says that it has stopped waiting.
func (t *Trace) gaveUp(i int) bool {
	s := &t.Spans[i]
	return t.wentWrong(i) && (s.Outcome == derived.OutcomeCancelled || s.Code.IsGivingUp() || spans.SaysGivingUp(s.Words))
}

// work is for spans.Awaits, to which a failed span has waited for a child of any length. That is true only if it has given up.
// Some servers answer 503 when they do.
func (t *Trace) work(i int) spans.Work {
	s := &t.Spans[i]
	return spans.Work{Kind: s.Kind, Start: s.Start, Duration: s.Duration, Failed: s.Code == http.StatusServiceUnavailable || t.gaveUp(i)}
}

// lateChild returns the child for which a span was still waiting when it gave up, or None.
func (t *Trace) lateChild(i int) int {
	late := t.longestChild(i)
	if late == None || !t.gaveUp(i) {
		return None
	}
	s := &t.Spans[i]
	child := &t.Spans[late]
	end := child.end()
	if child.Service != s.Service {
		end = s.Start + child.Duration
	}
	slack := s.Duration / 4
	if s.Outcome != derived.OutcomeCancelled && !s.Code.IsGivingUp() && spans.SaysCancelled(s.Words) {
		slack = 0 // the words may be about an order that cannot be cancelled
	}
	if end < s.end()-slack {
		return None
	}
	return late
}

// longestChild returns the child for which a span has waited at least half of its time, or None.
func (t *Trace) longestChild(i int) int {
	s := &t.Spans[i]
	parent := t.work(i)
	longest := None
	most := s.Duration / 2
	for c := range t.children(i) {
		child := &t.Spans[c]
		if child.Duration > most && spans.Awaits(parent, spans.Work{Kind: child.Kind, Start: child.Start, Duration: child.Duration}, child.Service == s.Service) {
			longest = c
			most = child.Duration
		}
	}
	return longest
}
