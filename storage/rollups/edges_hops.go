package rollups

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
)

// This file counts the calls of which a hop between the caller and the callee leaves no parent and child: the hop's own span
// never arrives, or the hop is a proxy whose callee has no span.

// rowRange has the rows of one trace.
type rowRange struct{ from, to int }

// hop is a call to an orphan. Both are indexes of nodes.
type hop struct{ caller, called int }

// targetFields have the derived.HopEnd.Target of a span, in order of preference.
var targetFields = func() (fields []storage.Field) {
	for _, key := range derived.HopTargetKeys {
		fields = append(fields, storage.Field{Of: storage.OfSpan, Key: key})
	}
	return fields
}()

// findHops pairs the orphans among some nodes with their callers, in those traces that have several roots.
func (e *edgeCounter) findHops(from int, nodes []node) (hops []hop) {
	for len(e.broken) > 0 && e.broken[0].from < from+len(nodes) {
		trace := e.broken[0]
		e.broken = e.broken[1:]
		hops = e.appendHops(hops, from, nodes, trace.from-from, trace.to-from)
	}
	for _, h := range hops {
		nodes[h.caller].paired |= asCaller
		nodes[h.called].paired |= asCalled
	}
	return hops
}

// appendHops takes the nodes of one trace, from first to before end.
func (e *edgeCounter) appendHops(hops []hop, from int, nodes []node, first, end int) []hop {
	var orphans []int
	for i := first; i < end; i += int(e.subtrees[from+i]) {
		if nodes[i].kind == kindServer && e.namesParent(from+i) {
			orphans = append(orphans, i)
		}
	}
	if len(orphans) == 0 {
		return hops
	}
	callers := e.unanswered(from, nodes, first, end, orphans)
	if len(callers) == 0 {
		return hops
	}
	orphans = slices.DeleteFunc(orphans, func(i int) bool { return e.hasLinks(from + i) }) // Links counts their calls
	order := func(a, b int) int { return e.compareEnds(from+a, from+b, &nodes[a], &nodes[b]) }
	slices.SortFunc(orphans, order)
	slices.SortFunc(callers, order)
	orphanAt := map[int]int{}
	var called, calling []derived.HopEnd
	for n, i := range orphans {
		orphanAt[i] = 1 + n
		called = append(called, e.hopEnd(from+i, &nodes[i]))
	}
	roots := e.rootsOf(from, first, end)
	for _, i := range callers {
		c := e.hopEnd(from+i, &nodes[i])
		c.Peer = e.names.Text(e.peerOf(from+i, nodes[i].kind).name)
		c.Below = orphanAt[roots[i-first]] - 1
		calling = append(calling, c)
	}
	for n, caller := range derived.PairHops(called, calling) {
		if caller >= 0 {
			hops = append(hops, hop{callers[caller], orphans[n]})
		}
	}
	return hops
}

// unanswered returns the nodes of a trace that may have called one of some orphans, and have no call below them. These are
// the outer CLIENT spans for other services, and the SERVER spans of proxies, some of which send no others.
func (e *edgeCounter) unanswered(from int, nodes []node, first, end int, orphans []int) (callers []int) {
	only := nodes[orphans[0]].service
	isMixed := slices.ContainsFunc(orphans, func(i int) bool { return nodes[i].service != only })
	nextCall := end // the first node from i on that calls a span
	nextClient := end
	for i := end - 1; i >= first; i-- {
		n := &nodes[i]
		below := i + int(e.subtrees[from+i])
		if n.paired&asCaller != 0 {
			nextCall = i
		}
		if n.kind == kindClient {
			nextClient = i
		}
		if nextCall < below || !isMixed && n.service == only {
			continue
		}
		facts := e.facts[from+i]
		isProxy := n.kind == kindServer && facts&(derived.Proxy|derived.LocalReply) == derived.Proxy && nextClient >= below
		if isProxy || n.kind == kindClient && n.inner == 0 && e.mayCallService(from+i) {
			callers = append(callers, i)
		}
	}
	return callers
}

func (c *columns) mayCallService(row int) bool {
	p := c.peerOf(row, kindClient)
	return p.name == 0 || p.kind == External
}

// rootsOf returns the root of each node of a trace.
func (e *edgeCounter) rootsOf(from, first, end int) (roots []int) {
	for i := first; i < end; i += int(e.subtrees[from+i]) {
		roots = append(roots, slices.Repeat([]int{i}, int(e.subtrees[from+i]))...)
	}
	return roots
}

// compareEnds orders two rows by their spans, so that the order of rows does not matter. It seldom reads their IDs.
func (e *edgeCounter) compareEnds(a, b int, nodeA, nodeB *node) int {
	if order := cmp.Compare(uint64(e.starts[a]), uint64(e.starts[b])); order != 0 {
		return order
	}
	idA, _ := e.spanID(storage.OfSpanID, a)
	idB, _ := e.spanID(storage.OfSpanID, b)
	endA := e.end(a, nodeA)
	endB := e.end(b, nodeB)
	return cmp.Or(bytes.Compare(idA[:], idB[:]), e.node(nodeA.service.vertex()).Compare(e.node(nodeB.service.vertex())), endA.compare(&endB))
}

func (e *edgeCounter) hopEnd(row int, n *node) derived.HopEnd {
	end := derived.HopEnd{Service: e.names.Text(n.service.name), Start: e.starts[row], Duration: max(e.durations[row], 0)}
	end.IsServerError = e.facts[row].Code().IsServerError()
	end.MayHaveLeft = e.facts[row].Has(derived.Failed | derived.Cancelled)
	for i := 0; i < len(targetFields) && end.Target == ""; i++ {
		if col := e.column(targetFields[i]); col != nil {
			end.Target = textAt(col, row)
		}
	}
	return end
}

// countHop counts the call to an orphan. The orphan stands for it in searches, because the caller names only an address.
func (e *edgeCounter) countHop(from int, nodes []node, h hop) {
	if nodes[h.caller].kind == kindClient {
		e.judged.setRepeat(from + h.caller)
	}
	e.countCall(from, nodes, h.caller, h.called)
}

// DenialCodes deny access, in HTTP and in gRPC. A proxy that checks tokens or policies answers so without a flag, and the span
// still names the callee.
var DenialCodes = []derived.Code{401, 403, 7, 16}

// countUnreached counts the SERVER spans of proxies that name a callee, and have no other span for that call. Those that have
// not failed count too, or else every call to a callee without spans would seem to fail.
func (e *edgeCounter) countUnreached(from int, nodes []node) {
	for i, facts := range e.facts[from:][:len(nodes)] {
		if !facts.Has(derived.Proxy) {
			continue
		}
		n := &nodes[i]
		if n.kind != kindServer || n.paired&asCaller != 0 || e.subtrees[from+i] > 1 || slices.Contains(DenialCodes, facts.Code()) {
			continue
		}
		upstream := e.first(from+i, naming.Upstream)
		if upstream == 0 || upstream == n.service.name || e.names.Text(upstream) == naming.Unnamed || e.isOwnReply(from+i) {
			continue
		}
		s := e.end(from+i, n)
		e.edge(from+i, n.service.vertex(), vertex{name: upstream, kind: External}, VirtualNode, &s, &s).countOneEnd(&s)
	}
}

func (c *columns) isOwnReply(row int) bool { return c.text(row, naming.Reply) == naming.OwnReply }

// callsNobody reports whether the CLIENT span of a proxy is no call. Its own failure is none of the callee. A gateway that
// has chosen no callee names only the site itself.
func (c *columns) callsNobody(row int, facts derived.Facts) bool {
	if !facts.Has(derived.Proxy) || c.first(row, naming.Reply) == 0 {
		return false
	}
	return facts.Has(derived.Failed) && c.isOwnReply(row) || c.first(row, naming.Upstream) == 0 && !c.namesParent(row)
}
