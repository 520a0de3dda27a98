package rollupstest

import (
	"bytes"
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file has the rules for parents that never arrive, and for the callees that a proxy has not reached.

func (s *span) isWithin(o *span) bool { return s == o || s.parent != nil && s.parent.isWithin(o) }

// isInner reports whether only CLIENT and INTERNAL spans of its service lie between a span and a CLIENT or PRODUCER span.
func (s *span) isInner() bool {
	if s.parent == nil || s.isCalled() || !s.is(client, ptrace.SpanKindInternal, ptrace.SpanKindUnspecified) {
		return false
	}
	return s.parent.is(client, producer) || s.parent.isInner()
}

// mayCallOrphan reports whether a span may be the caller of one whose parent is missing.
func (g *graph) mayCallOrphan(s *span) bool {
	for _, o := range g.byTrace[s.TraceID()] {
		isAnswer := o != s && o.isCalled() || g.repeated(o) != nil
		if o.isWithin(s) && (isAnswer || s.is(server) && o.is(client)) {
			return false
		}
	}
	if s.is(server) {
		return s.facts.Has(derived.Proxy) && !s.facts.Has(derived.LocalReply)
	}
	return s.is(client) && !s.isInner() && (s.callee().Name == "" || s.callee().Kind == rollups.External)
}

func (s *span) hopEnd() derived.HopEnd {
	return derived.HopEnd{Service: s.service, Start: int64(s.StartTimestamp()), Duration: max(s.duration(), 0),
		IsServerError: s.ownFacts.Code() >= 500, MayHaveLeft: s.ownFacts.Has(derived.Failed | derived.Cancelled), Target: s.text(derived.HopTargetKeys...)}
}

// hops counts the calls to the orphans of a trace.
func (g *graph) hops(trace []*span) {
	trace = slices.SortedFunc(slices.Values(trace), func(a, b *span) int {
		idA := a.SpanID()
		idB := b.SpanID()
		return cmp.Or(cmp.Compare(a.StartTimestamp(), b.StartTimestamp()), bytes.Compare(idA[:], idB[:]), compare(a, b))
	})
	var orphans, callers []*span
	var called, calling []derived.HopEnd
	for _, s := range trace {
		if s.is(server) && s.parent == nil && !s.ParentSpanID().IsEmpty() && (s.hidden || s.Links().Len() == 0) {
			orphans = append(orphans, s)
			called = append(called, s.hopEnd())
		}
	}
	if orphans == nil {
		return
	}
	for _, s := range trace {
		if !g.mayCallOrphan(s) {
			continue
		}
		end := s.hopEnd()
		end.Below = slices.IndexFunc(orphans, s.isWithin)
		if s.is(client) {
			end.Peer = s.callee().Name
		}
		callers = append(callers, s)
		calling = append(calling, end)
	}
	for i, at := range derived.PairHops(called, calling) {
		if at >= 0 {
			g.answered[logicalCall{callers[at], callers[at].callee()}] = true
			g.between(callers[at], orphans[i], rollups.Direct)
		}
	}
}

func (s *span) isOwnReply() bool {
	return slices.Contains([]string{"NR", "RL", "UAEX"}, s.text("response_flags"))
}

// unreached counts the call of a proxy that has no span for it.
func (g *graph) unreached(s *span) {
	isDenied := slices.Contains([]string{"401", "403", "PERMISSION_DENIED", "UNAUTHENTICATED"}, s.ownFacts.Code().String())
	mayCall := s.is(server) && s.ownFacts.Has(derived.Proxy) && !isDenied
	hasChild := slices.ContainsFunc(g.byTrace[s.TraceID()], func(o *span) bool { return o.parent == s })
	if mayCall && !hasChild && !g.answered[logicalCall{s, s.callee()}] && !s.isOwnReply() && s.upstream() != s.service {
		g.alone(s.node(), rollups.Node{Name: s.upstream(), Kind: rollups.External}, s, 1)
	}
}

func (s *span) callsNobody() bool {
	if !s.facts.Has(derived.Proxy) || s.text("response_flags") == "" {
		return false
	}
	return s.failed() && s.isOwnReply() || s.text("upstream_cluster") == "" && s.ParentSpanID().IsEmpty()
}
