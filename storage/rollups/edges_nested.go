package rollups

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// The client of a database, a queue or an RPC often has a span for the logical call, and below it a CLIENT
// span for each request that it takes. Together they are one call: to the service that answers a request,
// or else to the peer of the outer span. A proxy retries within one CLIENT span, which is then both outer and inner.

// nestedCalls has the calls with inner spans among some nodes. All positions are indexes into those nodes.
type nestedCalls struct {
	calls    []nestedCall
	callOf   []int32 // by node: 1 + an index into calls, or 0
	adopted  map[adoption]int32
	attempts []attempt
}

// nestedCall is an outer span with the inner spans that belong to it.
type nestedCall struct {
	outer    int
	peer     peer
	encloses bool // inner spans may belong to it
	answered bool
	isMapper bool // the spans of its driver stand for it
	// mapper is 1 + the index of the call to a database for which this one sends a statement.
	mapper int32
	// within is 1 + the index of a call whose outer span names no peer, if this is its call to a peer that an
	// inner span names.
	within int32
	// best has the best status and the best outcome among the inner spans that name this peer. An outer span that
	// names no peer often sets no status either.
	best span
	// last is the one of these spans that starts last. A search finds the call by it.
	last int
}

type adoption struct {
	call int32
	peer peer
}

// attempt is a request of an inner span that a service has answered.
type attempt struct {
	outer, inner, answer int
	client, server       service
	caller, called       span
}

// findNested assigns each inner node to a call. Parents come before their children.
func (e *edgeCounter) findNested(from int, nodes []node) {
	c := &e.nested
	c.callOf = slices.Grow(c.callOf[:0], len(nodes))[:len(nodes)]
	clear(c.callOf)
	clear(c.adopted)
	for i := range nodes {
		if nodes[i].inner == 0 {
			continue
		}
		up := i - int(e.parents[from+i])
		if c.callOf[up] == 0 {
			c.begin(up, &nodes[up], e.peerOf(from+up, nodes[up].kind))
		}
		c.callOf[i] = c.callOf[up]
		if nodes[i].failed && e.hasStage(from+i) {
			e.noteFailedStage(from, nodes, i)
		}
		if nodes[i].kind != kindClient {
			continue
		}
		p := e.peerOf(from+i, kindClient)
		if e.beginStatement(from, nodes, i, p) {
			continue
		}
		c.addClient(i, nodes, p, func() span { return e.end(from+i, &nodes[i]) })
		if c.calls[c.callOf[i]-1].outer != i {
			e.judged.setRepeat(from + i) // unless countAdopted lets it stand for the call
		}
	}
	e.dropRetried(from, nodes)
}

// begin makes a node the outer span of a new call.
func (c *nestedCalls) begin(i int, n *node, p peer) {
	// The spans below a process span are the work of the application.
	encloses := p.role != naming.Processes && (n.kind == kindClient || p.name != 0)
	c.calls = append(c.calls, nestedCall{outer: i, peer: p, encloses: encloses, answered: n.paired&asCaller != 0})
	c.callOf[i] = int32(len(c.calls))
}

// addClient decides whether an inner CLIENT span belongs to the call above it. end returns that span.
func (c *nestedCalls) addClient(i int, nodes []node, p peer, end func() span) {
	above := c.callOf[i]
	switch call := &c.calls[above-1]; {
	case !call.encloses, p.kind == Queue && (p.role != naming.Sends || !call.peer.role.Produces()):
		c.begin(i, &nodes[i], p)
		return
	case p.isStore() && p.kind != call.peer.kind:
		if call.peer.kind == External && call.peer.name == p.name { // the inner span knows more about the same peer
			call.answered = true
			nodes[call.outer].paired |= asCaller
		}
		c.begin(i, &nodes[i], p)
		return
	case call.peer.name == 0 && p.name != 0:
		key := adoption{above, p}
		if c.adopted[key] == 0 {
			if c.adopted == nil {
				c.adopted = map[adoption]int32{}
			}
			c.calls = append(c.calls, nestedCall{outer: call.outer, peer: p, encloses: true, within: above, best: span{failed: true, facts: derived.Failed}})
			c.adopted[key] = int32(len(c.calls))
		}
		c.callOf[i] = c.adopted[key]
		c.calls[c.callOf[i]-1].addRequest(i, end())
	}
	nodes[i].paired |= asCaller
}

// addRequest updates best and last. Among the outcomes, ok is best and failed is worst.
func (c *nestedCall) addRequest(i int, s span) {
	if s.start >= c.best.start {
		c.best.start = s.start
		c.last = i
	}
	c.best.failed = c.best.failed && s.failed
	outcome := s.facts & callOutcomes
	if outcome == 0 || c.best.facts != 0 && outcome > c.best.facts {
		c.best.facts = outcome
	}
}

// answer records that an inner node has called a span. It returns the node that stands for the caller.
func (c *nestedCalls) answer(i int, nodes []node) (outer int) {
	call := &c.calls[c.callOf[i]-1]
	if !call.encloses {
		return i
	}
	call.answered = true
	nodes[call.outer].paired |= asCaller
	return call.outer
}

// countAdopted counts the calls to peers that only inner spans name.
func (e *edgeCounter) countAdopted(from int, nodes []node) {
	c := &e.nested
	for i := range c.calls {
		if call := &c.calls[i]; call.within != 0 && !call.answered && !c.calls[call.within-1].answered {
			s := e.end(from+call.outer, &nodes[call.outer])
			s.absorb(&call.best)
			e.judged.set(from+call.last, s.facts)
			e.edge(from+call.outer, nodes[call.outer].service.vertex(), call.peer.vertex(), call.peer.connection(), &s, &s).countOneEnd(&s)
		}
	}
}

// calledService is a service that a span has called, once or more.
type calledService struct {
	caller int
	server service
}

// countAttempts counts the last attempt of each call, and the earlier ones that were not retried.
func (e *edgeCounter) countAttempts(from int, nodes []node) {
	attempts := e.nested.attempts
	slices.SortFunc(attempts, func(a, b attempt) int { return cmp.Or(cmp.Compare(a.outer, b.outer), e.compareAttempts(&b, &a)) })
	attempts = withoutCarriers(attempts)
	later := map[calledService]bool{}
	for i := range attempts { // the last attempt of each call comes first
		a := &attempts[i]
		caller, row := a.caller, from+a.inner
		if i == 0 || attempts[i-1].outer != a.outer {
			row = from + a.outer
			caller = e.end(row, &nodes[a.outer])
			if isCaller(a.caller.kind) {
				caller.absorb(&a.caller)
			}
		} else if a.failed() && later[calledService{a.outer, a.server}] {
			continue // it was retried
		}
		if i+1 < len(attempts) && attempts[i+1].outer == a.outer {
			later[calledService{a.outer, a.server}] = true
		}
		e.countBetween(from+a.answer, e.edge(row, a.client.vertex(), a.server.vertex(), Direct, &caller, &a.called), &caller, &a.called)
	}
}

// withoutCarriers removes the spans of an HTTP server that only carry an RPC, if a sibling is the span of that RPC. The
// first span of an RPC in the list absorbs the first of its carriers.
func withoutCarriers(attempts []attempt) []attempt {
	isCarrier := func(a attempt) bool { return a.called.facts.Has(derived.CarriesRPC) }
	if !slices.ContainsFunc(attempts, isCarrier) {
		return attempts
	}
	rpcs := map[calledService]*span{}
	for i := range slices.Backward(attempts) {
		if a := &attempts[i]; a.called.facts.Has(derived.RPC) {
			rpcs[calledService{a.inner, a.server}] = &a.called
		}
	}
	absorbed := map[calledService]bool{}
	for _, a := range attempts {
		key := calledService{a.inner, a.server}
		if isCarrier(a) && rpcs[key] != nil && !absorbed[key] {
			rpcs[key].absorb(&a.called)
			absorbed[key] = true
		}
	}
	return slices.DeleteFunc(attempts, func(a attempt) bool { return isCarrier(a) && absorbed[calledService{a.inner, a.server}] })
}

// failed reports whether the outcome is any but ok.
func (a *attempt) failed() bool { return outcomeOfCall(&a.caller, &a.called) != 0 }

// compareAttempts orders attempts by time. It breaks ties by everything that is counted, so that the order
// of rows does not matter.
func (e *edgeCounter) compareAttempts(a, b *attempt) int {
	if a.called.start != b.called.start {
		return cmp.Compare(a.called.start, b.called.start)
	}
	return cmp.Or(failedFirst(a.failed(), b.failed()), e.node(a.server.vertex()).Compare(e.node(b.server.vertex())),
		a.called.compare(&b.called), a.caller.compare(&b.caller), cmp.Compare(a.called.facts, b.called.facts), cmp.Compare(a.caller.facts, b.caller.facts))
}

// compare orders spans by their start times, then by their other fields except facts. Those must break only the last
// ties, so that the same spans are always chosen.
func (s *span) compare(o *span) int {
	return cmp.Or(cmp.Compare(s.start, o.start), s.service.Compare(o.service), cmp.Compare(s.kind, o.kind), cmp.Compare(s.duration, o.duration),
		failedFirst(s.failed, o.failed), failedFirst(s.facts.Has(derived.Failed), o.facts.Has(derived.Failed)), cmp.Compare(s.weight, o.weight), cmp.Compare(s.environment, o.environment))
}

func failedFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
