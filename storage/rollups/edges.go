package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
	"github.com/clewtrace/clew/storage/trace"
)

// A span calls its child if the child belongs to another service, or if a CLIENT or PRODUCER span has a
// SERVER or CONSUMER child. A call is one edge, or two if it goes through a queue. A span whose peer sends
// no spans makes an edge to that peer. A span with a stage counts like an INTERNAL span.
// docs/analyses.md has the main rules, and rollupstest/edges.go the others.
//
//	peers.go           the node that a span names, and what it does with messages
//	edges.go           calls within a trace
//	edges_nested.go    CLIENT spans within CLIENT spans, and retries
//	edges_mappers.go   a mapper's span above those of its driver
//	edges_repeats.go   siblings for one call to a database or a model
//	edges_hops.go      parents that never arrive, and callees that a proxy has not reached
//	outcomes.go        how a call has ended
//	edges_messages.go  messages that one trace can count
//	links*.go          whatever depends on other traces

func isCaller(kind int32) bool { return kind == kindClient || kind == kindProducer }

func isCall(parent, child *span) bool {
	return parent.service != child.service || kindsCall(parent.kind, child.kind)
}

func kindsCall(parent, child int32) bool {
	return isCaller(parent) && (child == kindServer || child == kindConsumer)
}

// EdgeFields returns the fields that CountEdges usually reads. It reads others on demand.
func EdgeFields(rules *derived.Rules) []storage.Field {
	return withFields(CallFields(rules), derived.FactFields())
}

// CallFields returns the fields that EachStoreCall usually reads.
func CallFields(rules *derived.Rules) []storage.Field {
	fields := slices.Concat(SpanFields, []storage.Field{{Of: storage.OfParentID}, namespaceField}, usualPeerFields, httpStatusFields[:], rules.WeightFields(),
		rules.EnvironmentFields(), []storage.Field{nameField})
	return withFields(fields, slices.Concat(derived.OutcomeFields(), providerFields, []storage.Field{scopeField}))
}

// usualPeerFields leaves out what few spans need, and the URLs, which are large.
var usualPeerFields = naming.FieldsOf(naming.PeerService, naming.Database, naming.DatabaseSystem, naming.MessagingSystem, naming.Template, naming.Destination,
	naming.Temporary, naming.Operation, naming.MessageCount, naming.Address)

// CountEdges counts the calls in the traces of a batch. into returns the table for the trace at an index,
// or nil to skip the trace. After an error, the tables hold incomplete counts.
func CountEdges(ctx context.Context, b storage.Batch, into func(trace int) *Table) error {
	rules, err := derived.FromContext(ctx)
	if err != nil {
		return err
	}
	read, err := readEnds(ctx, b, EdgeFields(rules)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	e, err := read.newEdgeCounter()
	if err != nil {
		return err
	}
	return e.count(into)
}

func (c *columns) newEdgeCounter() (*edgeCounter, error) {
	traces, err := storage.TraceIDsOf(c.ctx, c.batch)
	if err != nil {
		return nil, err
	}
	tree, err := c.batch.Tree(c.ctx)
	if err != nil {
		return nil, err
	}
	e := &edgeCounter{columns: c, traces: traces, parents: tree.Parent, subtrees: tree.Subtree, sent: map[sentMessage]bool{}}
	e.numberValues()
	return e, nil
}

func (e *edgeCounter) count(into func(trace int) *Table) error {
	check := storage.NewCancelCheck(e.ctx)
	for at := range e.traces.IDs {
		from := int(e.traces.First[at])
		to := int(e.traces.First[at+1])
		if e.table = into(at); e.table == nil {
			continue
		}
		if err := check.Step(to - from); err != nil {
			return err
		}
		e.addTrace(from, to)
	}
	e.countWaiting()
	for i := range e.edges.Entries { // only now, because folding removes rows
		e.edges.Entries[i].Key.table.foldIfGrown()
	}
	return e.err
}

// CountEdgesOf is CountEdges for the traces with the given IDs. It reads no columns of a batch that has
// none of them.
func CountEdgesOf(ctx context.Context, b storage.Batch, ids []trace.ID, into *Table) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil || !slices.ContainsFunc(ids, func(id trace.ID) bool { return slices.Contains(traces.IDs, id) }) {
		return err
	}
	return CountEdges(ctx, b, func(at int) *Table {
		if slices.Contains(ids, traces.IDs[at]) {
			return into
		}
		return nil
	})
}

// edgeCounter counts the edges of one batch.
type edgeCounter struct {
	*columns
	traces   *storage.TraceRows
	parents  []uint32
	subtrees []uint32
	table    *Table
	sent     map[sentMessage]bool
	created  createdMessages
	judged   judgements

	// These map a column's value numbers to names, and to 1 for an error.
	services, namespaces, errors numbering.Column
	edges                        numbering.Memo[edgeOf, *row]

	// Scratch space.
	waiting     []waitingTraces
	waitingRows int
	broken      []rowRange // those of the waiting traces that have several roots
	rows        []int32
	nodes       []node
	ends        []int32 // indexes into nodes
	picked      [4][]int32
	nested      nestedCalls
	requests    []request
}

// waitingTraces is a run of consecutive traces for one table that has not been counted yet.
type waitingTraces struct {
	table    *Table
	from, to int // rows
}

// node has the fields of a span that decide whether it is an end of an edge.
type node struct {
	service service
	kind    int32
	failed  bool  // the status is error
	imposed uint8 // the outcome that other spans have given it, if any; see impose
	sides   uint8
	paired  uint8 // the sides on which the span makes no edge to its peer
	inner   uint8 // 1 for a span within a CLIENT or PRODUCER span of its service
}

// service is a service by the names of its batch.
type service struct{ name, namespace numbering.Name }

// The sides of a call that a span can be. CLIENT and PRODUCER spans call. SERVER and CONSUMER spans are
// called. CLIENT and INTERNAL spans can be a part of the call of a span above them.
const asCaller, asCalled, asPart = 1, 2, 4

// callsAgain is set in node.paired if the span calls more than one child.
const callsAgain = 8

var sidesOfKind = [...]uint8{0: asPart, 1: asPart, kindServer: asCalled, kindClient: asCaller | asPart, kindProducer: asCaller, kindConsumer: asCalled}

// set is for a new node.
func (n *node) set(s service, kind int32) {
	n.service = s
	n.kind = kind
	if uint32(kind) < uint32(len(sidesOfKind)) {
		n.sides = sidesOfKind[kind]
	}
}

// addTrace queues the rows of a trace to be counted in e.table. countWaiting flushes the queue.
func (e *edgeCounter) addTrace(from, to int) {
	if from < to && int(e.subtrees[from]) < to-from {
		e.broken = append(e.broken, rowRange{from, to})
	}
	if last := len(e.waiting) - 1; last >= 0 && e.waiting[last].table == e.table && e.waiting[last].to == from {
		e.waiting[last].to = to
	} else {
		e.waiting = append(e.waiting, waitingTraces{e.table, from, to})
	}
	if e.waitingRows += to - from; e.waitingRows >= pickedRows {
		e.countWaiting()
	}
}

func (e *edgeCounter) countWaiting() {
	if e.waitingRows == 0 {
		return
	}
	e.readFacts()
	if e.err != nil {
		return
	}
	nodes := e.readNodes()
	for _, w := range e.waiting {
		e.table = w.table
		e.countTraces(w.from, nodes[:w.to-w.from])
		nodes = nodes[w.to-w.from:]
	}
	e.waiting, e.waitingRows = e.waiting[:0], 0
}

// countTraces counts the consecutive traces that start at row from. The CPU cannot predict which spans are
// ends of edges, so they are first collected without branches.
func (e *edgeCounter) countTraces(from int, nodes []node) {
	e.ends = slices.Grow(e.ends[:0], len(nodes))[:len(nodes)]
	ends, n, parents := e.ends, 0, e.parents[from:][:len(nodes)]
	var anyInner uint8
	for i, up := range parents {
		parent, child := &nodes[i-int(up)], &nodes[i] // a root is its own parent here, and does not call itself
		call := parent.sides & (child.sides >> 1) & 1
		if parent.service != child.service {
			call = 1
		}
		inner := (parent.sides | parent.inner) & (child.sides >> 2) &^ call & uint8(min(up, 1))
		child.inner, anyInner = inner, anyInner|inner
		parent.paired |= call*asCaller | parent.paired&call*callsAgain
		child.paired |= call * asCalled
		ends[n] = int32(i)
		n += int(call)
	}
	e.markRepeats(from, nodes)
	if e.dependOnRequests(from, nodes) {
		e.judgeRequests(from, nodes)
	}
	if e.judged != nil {
		e.judgeNodes(from, nodes)
	}
	for _, h := range e.findHops(from, nodes) {
		e.countHop(from, nodes, h)
	}
	e.nested.calls = e.nested.calls[:0]
	e.nested.attempts = e.nested.attempts[:0]
	if anyInner != 0 {
		e.findNested(from, nodes)
	}
	for _, i := range ends[:n] {
		e.countCall(from, nodes, int(i)-int(parents[i]), int(i))
	}
	e.countAdopted(from, nodes)
	e.countAttempts(from, nodes)
	if e.judged != nil {
		return
	}
	e.countUnreached(from, nodes)
	n = 0
	for i := range nodes {
		alone := nodes[i].sides &^ nodes[i].paired
		ends[n] = int32(i)
		n += int((alone | alone>>1) & 1)
	}
	for _, i := range ends[:n] {
		if row := from + int(i); nodes[i].sides&asCaller != 0 || e.hasNoCaller(row, &nodes[i]) {
			e.countPeer(row, &nodes[i])
		}
	}
}

// hasNoCaller reports whether a span without a caller will never get one. A span whose parent is missing
// may still get one.
func (e *edgeCounter) hasNoCaller(row int, n *node) bool {
	return n.kind == kindConsumer && e.parents[row] != 0 || !e.namesParent(row)
}

// countCall counts the call from one of the nodes to another. The first node is in row from.
func (e *edgeCounter) countCall(from int, nodes []node, up, at int) {
	parent, child := &nodes[up], &nodes[at]
	outer := up
	if parent.inner != 0 {
		outer = e.nested.answer(up, nodes)
	}
	mayRetry := parent.kind == kindClient && parent.paired&callsAgain != 0
	switch to := e.queueOf(from+at, child.kind); {
	case child.kind == kindConsumer || to.role.Consumes():
		child.paired |= asCaller
		e.countDelivery(from+outer, from+at, &nodes[outer], child, to)
	case e.isHousekeeping(from+at, child):
		e.judged.setRepeat(from + at)
		e.countDelivery(from+outer, from+at, &nodes[outer], child, peer{role: naming.Settles})
	case parent.kind == kindProducer && factsAt(e.facts, from+up).Has(derived.Beside): // the work of a run
		e.countDelivery(from+outer, from+at, &nodes[outer], child, peer{role: naming.Settles})
	case e.isOwnCall(from+up, parent, child):
		e.judged.setRepeat(from + at)
	case outer != up || mayRetry:
		e.judged.setRepeat(from + at) // unless countAttempts counts it
		a := attempt{outer, up, at, parent.service, child.service, e.end(from+up, parent), e.end(from+at, child)}
		a.caller.environment, a.called.environment = e.environment(from+up), e.environment(from+at) // they break ties
		e.nested.attempts = append(e.nested.attempts, a)
	default:
		caller, called := e.end(from+up, parent), e.end(from+at, child)
		e.countBetween(from+at, e.edge(from+up, parent.service.vertex(), child.service.vertex(), Direct, &caller, &called), &caller, &called)
	}
}

// countPeer counts a span whose other end has no span.
func (e *edgeCounter) countPeer(at int, n *node) {
	var r *row
	s := e.end(at, n)
	if n.kind == kindServer { // its addresses are its own, not its peer's
		caller := vertex{kind: User}
		if named := e.first(at, naming.PeerService); named != 0 {
			caller = vertex{name: named, kind: External}
		}
		r = e.edge(at, caller, n.service.vertex(), VirtualNode, &s, &s)
	} else if p := e.peerOf(at, n.kind); p.kind == Queue {
		e.countMessages(at, n, p)
	} else if p.name != 0 && !e.callsNobody(at, s.facts) {
		r = e.edge(at, n.service.vertex(), p.vertex(), p.connection(), &s, &s)
	}
	r.countOneEnd(&s)
}

// countBetween is countBothEnds for the called span in a row.
func (e *edgeCounter) countBetween(at int, r *row, caller, called *span) {
	if e.judged != nil {
		e.judged.set(at, outcomeOfCall(caller, called))
	}
	r.countBothEnds(caller, called)
}

// countBothEnds counts a call in the minute in which the called span starts.
func (r *row) countBothEnds(caller, called *span) {
	// Samplers decide by the same randomness, so a call is kept if the end that is sampled less often is.
	c := call{start: called.start, weight: max(caller.weight, called.weight), failed: called.failed, duration: called.duration, client: noDuration}
	if isCaller(caller.kind) {
		c.failed, c.client = c.failed || caller.failed, caller.duration
	}
	c.setOutcome(outcomeOfCall(caller, called))
	r.count(c)
}

// countOneEnd counts a call for which only one end has a span.
func (r *row) countOneEnd(s *span) { r.countBatch(s, 1) }
