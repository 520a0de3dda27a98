package rollupstest

import (
	"cmp"
	"slices"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file follows the words of docs/analyses.md, and these finer rules.
//
// Nested CLIENT spans are one call, also with INTERNAL spans between them:
//   - If the outer span names no peer, it makes one call to each peer that the inner spans name. That call has also
//     failed if all of those inner spans have.
//   - A failed request is not counted if a later request below the same outer span reached the same service. A
//     request has failed here if its outcome is any but ok. From version 4 on, the same holds for the children of one
//     CLIENT span.
//   - An inner span is a call of its own if it names a database, a cache or a queue, and the outer span names another
//     kind of peer. mappers.go has the rules for two spans that both name a database, or both a cache.
//
// Messages:
//   - The span that counts a message also gives it its duration, status and weight.
//   - A CLIENT span without links sends nothing if its trace has a create span of the same service and queue.
//   - A process span replaces a receive span for one message if it links to the same producer span, or is that span's
//     child. It replaces the whole receive span if it is its child, links to it, or is in the same trace and names
//     the same queue.
//   - A send or process span replaces a create or receive span only if it starts at most ten minutes after that span,
//     or a minute before it.
//   - Nobody calls an INTERNAL span that settles a message, or the work that lies beside a run.
//   - If neither the producer nor the consumer names a queue, the edge goes directly from one service to the other.

const (
	server   = ptrace.SpanKindServer
	client   = ptrace.SpanKindClient
	producer = ptrace.SpanKindProducer
	consumer = ptrace.SpanKindConsumer
)

// kind returns the kind that the service graph sees.
func (s *span) kind() ptrace.SpanKind {
	if s.stage != derived.NoStage {
		return ptrace.SpanKindInternal
	}
	if s.standsForClient() {
		return client
	}
	if s.facts.Has(derived.Serves) && !s.ParentSpanID().IsEmpty() && !s.facts.Has(derived.RemoteParent) {
		return s.Kind()
	}
	return ptrace.SpanKind(derived.KindOf(s.facts, int32(s.Kind())))
}

func (s *span) standsForClient() bool {
	return s.Kind() != client && s.meant(dialect.Calls).Type != storage.None
}

func (s *span) is(kinds ...ptrace.SpanKind) bool { return slices.Contains(kinds, s.kind()) }

// asClient returns the call that a span with a stage prepares.
func (s *span) asClient() *span {
	call := &span{Span: ptrace.NewSpan(), hidden: s.hidden, meant: s.meant, rules: s.rules}
	s.CopyTo(call.Span)
	call.SetKind(client)
	return call
}

func (s *span) calls(o *span) bool {
	return s.node() != o.node() || s.is(client, producer) && o.is(server, consumer)
}

func (s *span) node() rollups.Node { return rollups.Node{Name: s.service, Namespace: s.namespace()} }

// alone counts n calls of which one span tells, if both ends have a name.
func (t *sum) alone(from, to rollups.Node, s *span, n int) {
	k := rollups.Key{Client: from, Server: to, Connection: rollups.VirtualNode}
	if from.Kind == rollups.Queue || to.Kind == rollups.Queue {
		k.Connection = rollups.MessagingSystem
	} else if to.Kind == rollups.Database || to.Kind == rollups.Cache {
		k.Connection = rollups.ToDatabase
	}
	for i := 0; i < n && from.Name != "" && to.Name != ""; i++ {
		t.count(k, s, s, nil, s.result())
	}
}

// between counts an edge of which two spans tell.
func (t *sum) between(from, to *span, by rollups.Connection) {
	k := rollups.Key{Client: from.node(), Server: to.node(), Connection: by}
	if from.is(client, producer) {
		t.count(k, to, from, nil, resultOfCall(from, to))
	} else {
		t.count(k, to, nil, from, resultOfCall(from, to))
	}
}

type spanID struct {
	trace pcommon.TraceID
	span  pcommon.SpanID
}

func (s *span) id() spanID { return spanID{s.TraceID(), s.SpanID()} }

// logicalCall is an outer span and a peer. Inner spans that have the same are one call.
type logicalCall struct {
	outer *span
	peer  rollups.Node
}

// graph counts the edges of all spans.
type graph struct {
	*sum
	byID    map[spanID][]*span
	byTrace map[pcommon.TraceID][]*span
	linking map[spanID][]*span // by the targets of their links

	answered map[logicalCall]bool
	sent     map[logicalCall]bool
	attempts map[*span][]*span // the spans that inner spans have called, by the outer span
}

func (t *sum) edges(spans []*span) {
	g := &graph{t, map[spanID][]*span{}, map[pcommon.TraceID][]*span{}, map[spanID][]*span{}, map[logicalCall]bool{}, map[logicalCall]bool{}, map[*span][]*span{}}
	for _, s := range spans {
		g.byID[s.id()], g.byTrace[s.TraceID()] = append(g.byID[s.id()], s), append(g.byTrace[s.TraceID()], s)
		for _, to := range s.links() {
			g.linking[to] = append(g.linking[to], s)
		}
	}
	for _, s := range spans {
		g.followLinks(s) // a link sees each span as it is by itself
	}
	for _, s := range spans {
		g.markRepeats(s)
	}
	g.judgeRequests(spans)
	for _, trace := range g.byTrace {
		g.hops(trace)
	}
	for _, s := range spans {
		if s.isCalled() {
			g.call(s)
		}
		if above, ok := s.enclosing(); ok && above.peer.Kind == rollups.External && s.isDatabaseClient() && s.callee().Name == above.peer.Name {
			g.answered[above] = true
		}
		g.dropMappers(s)
		g.dropRetried(s)
	}
	for outer, called := range g.attempts {
		g.retries(outer, called)
	}
	for _, s := range spans {
		g.peer(s)
		g.unreached(s)
	}
}

func (s *span) isCalled() bool { return s.parent != nil && s.parent.calls(s) }

func (s *span) isDatabaseClient() bool {
	return s.callee().Kind == rollups.Database || s.callee().Kind == rollups.Cache
}

// enclosing returns the call within which a CLIENT or INTERNAL span is.
func (s *span) enclosing() (logicalCall, bool) {
	if s.parent == nil || s.isCalled() || !s.is(client, ptrace.SpanKindInternal, ptrace.SpanKindUnspecified) {
		return logicalCall{}, false
	}
	if !s.parent.is(client, producer) {
		return s.parent.enclosing()
	}
	above := s.parent.logicalCall()
	return above, !above.outer.does("process") && (above.outer.is(client) || above.outer.queue() != "")
}

// logicalCall returns the call to which a span belongs.
func (s *span) logicalCall() logicalCall {
	above, ok := s.enclosing()
	switch own := s.callee(); {
	case !ok, s.queue() != "" && (!s.does("send") || !above.outer.produces()), s.isDatabaseClient() && own.Kind != above.peer.Kind, s.mapper() != nil:
		return logicalCall{s, own}
	case above.peer.Name == "":
		above.peer = own
	}
	return above
}

// call counts the call of a span by its parent.
func (g *graph) call(s *span) {
	c := s.parent.logicalCall()
	g.answered[c] = true
	switch from := c.outer; {
	case s.is(consumer) || s.consumes():
		g.deliver(from, s)
	case s.kind() <= ptrace.SpanKindInternal && s.facts.Has(derived.Settle), s.parent.is(producer) && s.parent.facts.Has(derived.Beside):
		if from.produces() && g.once(from, queue(from.queue())) {
			g.send(from)
		}
	case s.isOwnCall():
	case from != s.parent || g.mayRetry(from):
		g.attempts[from] = append(g.attempts[from], s)
	default:
		g.between(from, s, rollups.Direct)
	}
}

// once reports whether it is called for the first time with a span and a peer.
func (g *graph) once(s *span, to rollups.Node) bool {
	done := g.sent[logicalCall{s, to}]
	g.sent[logicalCall{s, to}] = true
	return !done
}

func (g *graph) deliver(from, s *span) {
	through := s.queue()
	switch {
	case from.produces():
		if through = from.queue(); g.once(from, queue(through)) {
			g.send(from)
		}
	case s.does("settle"), from.consumes() && from.node() == s.node():
	case through == "":
		g.between(from, s, rollups.MessagingSystem)
	case g.once(from, queue(through)):
		g.alone(from.node(), queue(through), from, 1)
	}
	g.process(s, through)
}

// send counts a send span without links.
func (g *graph) send(s *span) {
	created := s.is(client) && slices.ContainsFunc(g.byTrace[s.TraceID()], func(o *span) bool {
		return o.is(producer) && o.does("create") && o.node() == s.node() && o.queue() == s.queue()
	})
	if s.does("send") && len(s.links()) == 0 && !created {
		g.alone(s.node(), queue(s.queue()), s, s.messages())
	}
}

// process counts a process span without links, or a consumer that names no queue.
func (g *graph) process(s *span, through string) {
	if s.queue() == "" || s.does("process") && len(s.links()) == 0 {
		g.alone(queue(through), s.node(), s, s.messages())
	}
}

// retries counts the requests of one outer span.
func (g *graph) retries(outer *span, called []*span) {
	failed := func(s *span) bool { return resultOfCall(s.parent, s).outcome != derived.OutcomeOK }
	slices.SortFunc(called, func(a, b *span) int {
		return cmp.Or(cmp.Compare(a.StartTimestamp(), b.StartTimestamp()), trueFirst(failed(a), failed(b)), compare(a, b), compare(a.parent, b.parent),
			cmp.Compare(a.factsAsEnd(), b.factsAsEnd()), cmp.Compare(a.parent.factsAsEnd(), b.parent.factsAsEnd()))
	})
	called = withoutCarriers(called)
	for i, s := range called {
		switch {
		case i == len(called)-1 && s.parent.is(client):
			g.between(outer.with(s.parent), s, rollups.Direct)
		case i == len(called)-1:
			g.between(outer, s, rollups.Direct)
		case !failed(s) || !slices.ContainsFunc(called[i+1:], func(o *span) bool { return o.node() == s.node() }):
			g.between(s.parent, s, rollups.Direct)
		}
	}
}

func trueFirst(a, b bool) int {
	order := map[bool]int{false: 1}
	return order[a] - order[b]
}

// compare breaks ties between spans.
func compare(a, b *span) int {
	return cmp.Or(cmp.Compare(a.StartTimestamp(), b.StartTimestamp()), a.node().Compare(b.node()), cmp.Compare(a.kind(), b.kind()),
		cmp.Compare(max(a.duration(), 0), max(b.duration(), 0)), trueFirst(a.isError, b.isError), trueFirst(a.failed(), b.failed()), cmp.Compare(a.weight(), b.weight()),
		cmp.Compare(a.environment(), b.environment()))
}

// peer counts a span whose other end has no span.
func (g *graph) peer(s *span) {
	c := s.logicalCall()
	switch {
	case s.is(server) && s.ParentSpanID().IsEmpty() && !s.isCalled() && s.peerService() == "":
		g.alone(rollups.Node{Name: "user", Kind: rollups.User}, s.node(), s, 1)
	case s.is(server) && s.ParentSpanID().IsEmpty() && !s.isCalled():
		g.alone(rollups.Node{Name: s.peerService(), Kind: rollups.External}, s.node(), s, 1)
	case s.isWithinProcessing():
	case s.is(consumer) && !s.isCalled() && (s.parent != nil || s.ParentSpanID().IsEmpty()):
		g.process(s, s.queue())
	case !s.is(client, producer) || g.answered[c] || g.answered[logicalCall{outer: c.outer}]:
	case s.consumes():
		if !s.isCalled() {
			g.process(s, s.queue())
		}
	case !g.once(c.outer, c.peer):
	case c.peer != c.outer.callee():
		g.count(rollups.Key{Client: s.node(), Server: c.peer, Connection: rollups.VirtualNode}, c.outer, c.outer, nil, c.outer.result().and(g.bestOf(c)))
	case c.peer.Kind != rollups.Queue && c.outer.callsNobody():
	case c.peer.Kind != rollups.Queue:
		g.alone(s.node(), c.peer, c.outer, 1)
	default:
		g.send(c.outer)
	}
}
