package rollupstest

import (
	"cmp"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// This file has the rules for how a call has ended, and for the spans that stand for one call.

func resultOfCall(from, to *span) result {
	r := to.result()
	if from.is(client, producer) {
		r = from.result().and(r)
	}
	if to.facts.Has(derived.NoCode) && from.facts.Code() >= 500 {
		r.outcome = derived.OutcomeFailed
		r.dropped = true
	}
	return r
}

// with returns a copy of a span that also has the result of another, and its code if it has none.
func (s *span) with(o *span) *span {
	both := *s
	r := s.result().and(o.result())
	both.isError = r.isError
	if r.outcome != derived.OutcomeOK {
		both.facts = both.facts.WithOutcome(r.outcome)
	}
	if both.facts.Code() == 0 {
		both.facts |= o.facts & derived.CodeFacts
	}
	return &both
}

// bestOf returns the best status and outcome among the inner spans that give a call its peer.
func (g *graph) bestOf(c logicalCall) result {
	ranks := []derived.Outcome{derived.OutcomeOK, derived.OutcomeCancelled, derived.OutcomeRefused, derived.OutcomeFailed}
	best := result{isError: true, outcome: derived.OutcomeFailed}
	for _, s := range g.byTrace[c.outer.TraceID()] {
		if above, _ := s.enclosing(); above == (logicalCall{outer: c.outer}) && s.logicalCall() == c {
			best.isError = best.isError && s.isError
			best.outcome = ranks[min(slices.Index(ranks, best.outcome), slices.Index(ranks, s.outcome()))]
		}
	}
	return best
}

// mayRetry reports whether the spans that a span calls are attempts.
func (g *graph) mayRetry(s *span) bool {
	called := 0
	for _, o := range g.byTrace[s.TraceID()] {
		if o.parent == s && o.isCalled() {
			called++
		}
	}
	return called > 1 && s.is(client)
}

// withoutCarriers takes attempts in the order of time. The last carrier of an RPC adds its result to the last such RPC.
func withoutCarriers(called []*span) (rest []*span) {
	lastBeside := func(s *span, fact derived.Facts) *span {
		for _, o := range slices.Backward(called) {
			if o.parent == s.parent && o.node() == s.node() && o.facts.Has(fact) {
				return o
			}
		}
		return nil
	}
	for _, s := range called {
		rpc := lastBeside(s, derived.RPC)
		carrier := lastBeside(s, derived.CarriesRPC)
		switch {
		case s == rpc && carrier != nil:
			rest = append(rest, s.with(carrier))
		case rpc == nil || !s.facts.Has(derived.CarriesRPC):
			rest = append(rest, s)
		}
	}
	return rest
}

func (s *span) system() string {
	if !s.is(client) {
		return ""
	}
	return cmp.Or(naming.SystemFamily(s.databaseSystem()), strings.ToLower(s.text("gen_ai.provider.name", "gen_ai.system")))
}

func (s *span) end() uint64 { return uint64(s.StartTimestamp()) + uint64(max(s.duration(), 0)) }

// byDuration puts a span after those that it encloses.
func byDuration(a, b *span) int {
	return cmp.Or(cmp.Compare(max(a.duration(), 0), max(b.duration(), 0)), byEnd(a, b))
}

func byEnd(a, b *span) int {
	return cmp.Or(cmp.Compare(a.end(), b.end()), cmp.Compare(b.StartTimestamp(), a.StartTimestamp()), cmp.Compare(a.scope.Name(), b.scope.Name()))
}

// isDatabaseError goes by the span's own status, which markRepeats does not change.
func (s *span) isDatabaseError() bool {
	return s.databaseSystem() != "" && s.Status().Code() == ptrace.StatusCodeError
}

func (s *span) databaseHost() string {
	if s.databaseSystem() == "" {
		return ""
	}
	return naming.ComparableHost(s.address())
}

// repeated returns the span for the call that a span only repeats, or nil.
func (g *graph) repeated(s *span) (call *span) {
	if s.system() == "" || g.isAboveDriver(s) {
		return nil
	}
	for _, o := range g.byTrace[s.TraceID()] {
		isSibling := o.ParentSpanID() == s.ParentSpanID() && o.service == s.service
		isOtherLibrary := o.system() == s.system() && o.scope.Name() != s.scope.Name()
		excess := o.end() - s.end()
		isPlausible := o.StartTimestamp()-s.StartTimestamp() <= 1e6 || excess <= uint64(max(o.duration(), 0))/2
		endsInTime := o.end() <= s.end() || s.StartTimestamp()%1e6 == 0 && excess < 1e6 && isPlausible
		isElsewhere := o.databaseHost() != "" && s.databaseHost() != "" && o.databaseHost() != s.databaseHost()
		isWithin := o.StartTimestamp() >= s.StartTimestamp() && endsInTime && byDuration(o, s) < 0
		if !isSibling || !isOtherLibrary || !isWithin || isElsewhere {
			continue
		}
		sharesError := func(o *span) bool { return s.isDatabaseError() && o.isDatabaseError() }
		if g.repeated(o) == nil && !g.isAboveDriver(o) && (call == nil || cmp.Or(trueFirst(sharesError(call), sharesError(o)), byEnd(o, call)) > 0) {
			call = o
		}
	}
	return call
}

// markRepeats gives a span the results of its repeats, which then count nothing.
func (g *graph) markRepeats(s *span) {
	if s.system() == "" {
		return
	}
	repeats := slices.DeleteFunc(slices.Clone(g.byTrace[s.TraceID()]), func(o *span) bool { return g.repeated(o) != s })
	slices.SortFunc(repeats, byDuration)
	r := s.result()
	for _, o := range repeats {
		g.answered[logicalCall{o, o.callee()}] = true
		r = r.and(o.result())
	}
	s.isError = r.isError
	if s.outcome() == derived.OutcomeOK {
		s.facts = s.facts.WithOutcome(r.outcome)
	}
}

func (s *span) serves() bool { return s.is(server) || s.facts.Has(derived.Serves) }

func (s *span) isOwnCall() bool {
	return s.is(server) && s.parent.node() == s.node() && s.parent.facts.Has(derived.CallsOwnHost)
}

func (s *span) isCalledFromOutside() bool { return s.isCalled() && !s.isOwnCall() }

// request returns the span with which the request of a span begins.
func (s *span) request() *span {
	if s.parent == nil || s.isCalledFromOutside() || s.is(consumer) {
		return s
	}
	above := s.parent.request()
	if s.serves() && !above.serves() {
		return s
	}
	return above
}

func (s *span) isWithinProcessing() bool {
	if !s.facts.Has(derived.Consumes) || s.parent == nil {
		return false
	}
	above := s.parent.request()
	return s.is(consumer) && above.is(consumer) && above.does("process")
}

// judgeRequests fails the requests of which a layer has failed, and then the calls that have timed out.
func (g *graph) judgeRequests(spans []*span) {
	hasFailedCall := map[*span]bool{}
	failed := slices.DeleteFunc(slices.Clone(spans), func(s *span) bool { return !s.failed() })
	unserved := slices.DeleteFunc(slices.Clone(spans), func(s *span) bool { return !s.facts.Has(derived.Refused | derived.Cancelled) })
	for _, s := range failed {
		if s.isCalledFromOutside() {
			hasFailedCall[s.parent.request()] = true
		}
		if s.is(client, producer) {
			hasFailedCall[s.request()] = true
		}
		isExcused := s.facts.Code() == 0 && slices.Contains(unserved, s.request())
		if s.serves() && !isExcused {
			s.request().fail()
		}
		if s.isWithinProcessing() && !s.isCalledFromOutside() {
			s.parent.request().fail()
		}
	}
	for _, s := range spans {
		isCancelled := s.is(client) && s.outcome() == derived.OutcomeCancelled
		saysTimeout := slices.Contains([]string{"504", "DEADLINE_EXCEEDED"}, s.request().facts.Code().String())
		isCancelled = isCancelled && (saysTimeout || s.facts.Code().String() != "CANCELLED")
		if isCancelled && s.request().failed() && !hasFailedCall[s.request()] {
			s.fail()
		}
	}
}

func (s *span) fail() { s.facts = s.facts.WithOutcome(derived.OutcomeFailed) }
