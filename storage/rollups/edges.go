package rollups

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// A span calls its child if the child belongs to another service, or if a CLIENT or PRODUCER span has a
// SERVER or CONSUMER child. A call is one edge, or two if it goes through a queue. A span whose peer sends
// no spans makes an edge to that peer.

func isCaller(kind int32) bool { return kind == kindClient || kind == kindProducer }

func isCall(parent, child *span) bool {
	return parent.service != child.service || kindsCall(parent.kind, child.kind)
}

func kindsCall(parent, child int32) bool {
	return isCaller(parent) && (child == kindServer || child == kindConsumer)
}

// EdgeFields returns the fields that CountEdges may read.
func EdgeFields(ctx context.Context) []storage.Field {
	return slices.Concat(SpanFields, []storage.Field{{Of: storage.OfParentID}}, peerFields, httpStatusFields[:], derived.WeightFields(ctx))
}

// CountEdges counts the calls in the traces of a batch. into returns the table for the trace at an index,
// or nil to skip the trace. After an error, the tables hold incomplete counts.
func CountEdges(ctx context.Context, b storage.Batch, into func(trace int) *Table) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	read, err := readColumns(storage.WithRowByRow(ctx), b, EdgeFields(ctx)[len(SpanFields):]...)
	if err != nil {
		return err
	}
	e := edgeCounter{columns: read, parents: tree.Parent, sent: map[sentMessage]bool{}}
	e.numberValues()
	check := storage.NewCancelCheck(ctx)
	for at := range traces.IDs {
		from, to := int(traces.First[at]), int(traces.First[at+1])
		if e.table = into(at); e.table == nil {
			continue
		}
		if err := check.Step(to - from); err != nil {
			return err
		}
		e.addTrace(from, to)
	}
	e.countWaiting()
	return read.err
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
	parents []uint32
	table   *Table
	sent    map[sentMessage]bool

	// These map a column's value numbers to a service number, to a kind, and to 1 for an error.
	services, kinds, errors numbered
	edges                   memo[edgeOf, *row]
	peerEdges               memo[peerEdgeOf, *row]

	// Scratch space.
	waiting     []waitingTraces
	waitingRows int
	rows        []int32
	nodes       []node
	ends        []int32        // indexes into nodes
	unpaired    []unpairedSpan // spans whose peer has no span
	picked      [1 + maxPeerColumns][]int32
}

// waitingTraces is a run of consecutive traces for one table that has not been counted yet.
type waitingTraces struct {
	table    *Table
	from, to int // rows
}

// node has the fields of a span that decide whether it is an end of an edge.
type node struct {
	service, kind int32
	failed        bool
	roles         uint8
	paired        uint8 // the roles in which the other end has a span
}

// The roles of a span. CLIENT and PRODUCER spans call. SERVER and CONSUMER spans are called.
const asCaller, asCalled = 1, 2

func newNode(service, kind int32) node {
	n := node{service: service, kind: kind}
	switch kind {
	case kindClient, kindProducer:
		n.roles = asCaller
	case kindServer, kindConsumer:
		n.roles = asCalled
	}
	return n
}

// sentMessage is a row that sent a message to a queue. It counts once, however many consumers receive the
// message.
type sentMessage struct {
	row   int
	queue string
}

// addTrace queues the rows of a trace to be counted in e.table. countWaiting flushes the queue.
func (e *edgeCounter) addTrace(from, to int) {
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
	nodes := e.readNodes()
	for _, w := range e.waiting {
		e.table = w.table
		e.countTraces(w.from, nodes[:w.to-w.from])
		nodes = nodes[w.to-w.from:]
	}
	e.countPeers()
	e.waiting, e.waitingRows = e.waiting[:0], 0
}

// countTraces counts the consecutive traces that start at row from. The CPU cannot predict which spans are
// ends of edges, so they are first collected without branches.
func (e *edgeCounter) countTraces(from int, nodes []node) {
	e.ends = slices.Grow(e.ends[:0], len(nodes))[:len(nodes)]
	ends, n, parents := e.ends, 0, e.parents[from:][:len(nodes)]
	for i, up := range parents {
		parent, child := &nodes[i-int(up)], &nodes[i] // a root is its own parent here, and does not call itself
		call := parent.roles & (child.roles >> 1)
		if parent.service != child.service {
			call = 1
		}
		parent.paired |= call * asCaller
		child.paired |= call * asCalled
		ends[n] = int32(i)
		n += int(call)
	}
	for _, i := range ends[:n] {
		up := i - int32(parents[i])
		e.countNodes(from+int(up), from+int(i), &nodes[up], &nodes[i])
	}
	n = 0
	for i := range nodes {
		alone := nodes[i].roles &^ nodes[i].paired
		ends[n] = int32(i)
		n += int((alone | alone>>1) & 1)
	}
	for _, i := range ends[:n] {
		if row := from + int(i); nodes[i].roles == asCaller || e.hasNoCaller(row, &nodes[i]) {
			if e.unpaired = append(e.unpaired, unpairedSpan{e.table, int32(row), nodes[i]}); len(e.unpaired) >= pickedRows {
				e.countPeers()
			}
		}
	}
}

// hasNoCaller reports whether a span without a caller will never get one. A span whose parent is missing
// may still get one.
func (e *edgeCounter) hasNoCaller(row int, n *node) bool {
	return n.kind == kindConsumer && e.parents[row] != 0 || !e.namesParent(row)
}

// countCall counts the call to the span in a row.
func (e *edgeCounter) countCall(row int, parent, child *span) {
	client, server := Node{Name: parent.service}, Node{Name: child.service}
	if child.kind != kindConsumer {
		e.table.row(Key{Client: client, Server: server}).countBothEnds(parent, child)
		return
	}
	// The producer's name for the queue takes precedence, so that its edge does not change when the
	// consumer's span arrives.
	sender, queue := row-int(e.parents[row]), Node{}
	if parent.kind == kindProducer {
		queue = queueOf(e.peerOf(sender))
	}
	if queue.Name == "" {
		queue = queueOf(e.peerOf(row))
	}
	if queue.Name == "" {
		e.table.row(Key{Client: client, Server: server, Connection: MessagingSystem}).countBothEnds(parent, child)
		return
	}
	e.table.row(Key{Client: queue, Server: server, Connection: MessagingSystem}).countOneEnd(child)
	if m := (sentMessage{sender, queue.Name}); !e.sent[m] {
		e.sent[m] = true
		e.table.row(Key{Client: client, Server: queue, Connection: MessagingSystem}).countOneEnd(parent)
	}
}

// countBothEnds counts a call in the minute in which the called span starts.
func (r *row) countBothEnds(caller, called *span) {
	// Samplers decide by the same randomness, so a call is kept if the end that is sampled less often is.
	p := r.count(call{called.start, max(caller.weight, called.weight), called.failed || caller.failed && isCaller(caller.kind), called.httpFailed})
	if p == nil {
		return
	}
	r.table.observe(&p.Durations, called.duration)
	if isCaller(caller.kind) {
		r.table.observe(&p.ClientDurations, caller.duration)
	}
}

// countOneEnd counts a call for which only one end has a span.
func (r *row) countOneEnd(s *span) {
	if p := r.count(call{s.start, s.weight, s.failed, s.httpFailed}); p != nil {
		r.table.observe(&p.Durations, s.duration)
		r.table.observe(&p.ClientDurations, s.duration)
	}
}
