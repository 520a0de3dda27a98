package minutes

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// A span calls its child if that has another service, or if a CLIENT or PRODUCER has a SERVER or
// CONSUMER under it. A call is an edge, or two if it goes through a queue. A span that speaks with
// somebody who has no span makes an edge with its peer. The indexes of blocks go by the same rules
// (storage/block/indexer); early ones know nothing of the queues of calls.

func isCaller(kind int32) bool { return kind == kindClient || kind == kindProducer }

func isCall(parent, child *span) bool {
	return parent.service != child.service || kindsCall(parent.kind, child.kind)
}

func kindsCall(parent, child int32) bool {
	return isCaller(parent) && (child == kindServer || child == kindConsumer)
}

// EdgeFields are what CountEdges may read.
var EdgeFields = slices.Concat(SpanFields, edgeExtras)

var edgeExtras = append([]storage.Field{{Of: storage.OfParentID}}, peerFields...)

// CountEdges counts the calls in traces of a batch, each trace in the table that into returns for its
// place; nil leaves it out. After an error the tables have a part.
func CountEdges(ctx context.Context, b storage.Batch, into func(trace int) *Table) error {
	return countEdges(ctx, b, into, false)
}

// CountConsumers is CountEdges for the calls of CONSUMER spans alone, which AddCalls leaves out.
func CountConsumers(ctx context.Context, b storage.Batch, into func(trace int) *Table) error {
	kinds, _, ok := b.Domain(storage.Field{Of: storage.OfKind})
	if ok && !slices.ContainsFunc(kinds, func(v storage.Value) bool { return v.Num == kindConsumer }) {
		return nil
	}
	return countEdges(ctx, b, into, true)
}

func countEdges(ctx context.Context, b storage.Batch, into func(int) *Table, consumersAlone bool) error {
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	tree, err := b.Tree(ctx)
	if err != nil {
		return err
	}
	var more []storage.Field
	if !consumersAlone {
		more = edgeExtras
	}
	c, err := readColumns(storage.WithRowByRow(ctx), b, more...)
	if err != nil {
		return err
	}
	e := edgeCounter{columns: c, parents: tree.Parent, sent: map[sentMessage]bool{}}
	var consumers storage.Bitmap
	if consumersAlone {
		consumers = c.ofKind(kindConsumer)
	} else {
		e.numberValues()
	}
	check := storage.NewCancelCheck(ctx)
	for at := range traces.IDs {
		from, to := int(traces.First[at]), int(traces.First[at+1])
		if consumersAlone && consumers.CountRange(from, to) == 0 {
			continue
		}
		if e.table = into(at); e.table == nil {
			continue
		}
		if err := check.Step(to - from); err != nil {
			return err
		}
		if consumersAlone {
			e.countConsumers(from, to, consumers)
		} else {
			e.addTrace(from, to)
		}
	}
	e.countWaiting()
	return c.err
}

// ofKind returns the rows of the spans of a kind.
func (c *columns) ofKind(kind uint64) storage.Bitmap {
	set, rows := make([]uint8, c.kind.Values()), c.batch.Rows()
	for i := range set {
		if c.kind.Value(i).Num == kind {
			set[i] = 1
		}
	}
	all, out := storage.NewBitmap(rows), storage.NewBitmap(rows)
	all.SetRange(0, rows)
	c.kind.Select(set, all, out)
	return out
}

// edgeCounter counts the traces of a batch, one after the other.
type edgeCounter struct {
	*columns
	parents []uint32
	table   *Table
	sent    map[sentMessage]bool

	// By the number of a value: that of a service among the distinct ones, a kind, 1 for an error.
	services, kinds, errors numbered

	waiting  []waitingTrace
	rows     []int32        // of these
	nodes    []node         // the same
	unpaired []unpairedSpan // those of them whose other end has no span
	picked   [1 + maxPeerColumns][]int32

	edges memo[edgeOf, *row]
	peers memo[peerEdgeOf, *row]
}

// waitingTrace is one that is counted with the next ones.
type waitingTrace struct {
	table *Table
	rows  int
}

// node is what it takes to know of a span whether it is an end of an edge.
type node struct {
	service, kind         int32
	failed, calls, called bool
}

// sentMessage is a row that has put a message into a queue, which counts once however many take it.
type sentMessage struct {
	row   int
	queue string
}

// addTrace has the rows of a trace counted in e.table, at the latest by countWaiting.
func (e *edgeCounter) addTrace(from, to int) {
	e.waiting = append(e.waiting, waitingTrace{e.table, to - from})
	rows := e.rows
	for row := from; row < to; row++ {
		rows = append(rows, int32(row))
	}
	if e.rows = rows; len(rows) >= pickedRows {
		e.countWaiting()
	}
}

func (e *edgeCounter) countWaiting() {
	if len(e.rows) == 0 {
		return
	}
	e.readNodes()
	at := 0
	for _, t := range e.waiting {
		e.table = t.table
		e.countTrace(int(e.rows[at]), e.nodes[at:at+t.rows])
		at += t.rows
	}
	e.countPeers()
	e.waiting, e.rows = e.waiting[:0], e.rows[:0]
}

// countTrace counts the trace that begins at a row.
func (e *edgeCounter) countTrace(from int, nodes []node) {
	for i, up := range e.parents[from:][:len(nodes)] {
		if up == 0 {
			continue
		}
		if p, n := &nodes[i-int(up)], &nodes[i]; p.service != n.service || kindsCall(p.kind, n.kind) {
			p.calls, n.called = true, true
			e.countNodes(from+i-int(up), from+i, p, n)
		}
	}
	for i := range nodes {
		if !e.isUnpaired(from+i, &nodes[i]) {
			continue
		}
		if e.unpaired = append(e.unpaired, unpairedSpan{e.table, int32(from + i), nodes[i]}); len(e.unpaired) >= pickedRows {
			e.countPeers()
		}
	}
}

// isUnpaired reports whether the other end of a span has no span. That of one which misses its parent
// may still come.
func (e *edgeCounter) isUnpaired(row int, n *node) bool {
	switch n.kind {
	case kindClient, kindProducer:
		return !n.calls
	case kindConsumer:
		return !n.called && (e.parents[row] != 0 || !e.namesParent(row))
	case kindServer:
		return !n.called && !e.namesParent(row)
	}
	return false
}

func (e *edgeCounter) countConsumers(from, to int, consumers storage.Bitmap) {
	for row := from; row < to; row++ {
		if up := int(e.parents[row]); up != 0 && consumers.Has(row) {
			if parent, child := e.span(row-up), e.span(row); isCall(&parent, &child) {
				e.countCall(row, &parent, &child)
			}
		}
	}
}

// countCall counts the call of the span in a row.
func (e *edgeCounter) countCall(row int, parent, child *span) {
	client, server := Node{Name: parent.service}, Node{Name: child.service}
	if child.kind != kindConsumer {
		e.table.row(Key{Client: client, Server: server}).countBothEnds(parent, child)
		return
	}
	// The producer's name of the queue comes first: its edge is then the same before the consumer came.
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

// countBothEnds counts a call in the minute of the span that was called.
func (r *row) countBothEnds(caller, called *span) {
	p := r.point(OfNanos(called.start))
	if p == nil {
		return
	}
	p.count(called.failed || caller.failed && isCaller(caller.kind))
	if r.table.view.Durations {
		p.Durations.Observe(called.duration)
		if isCaller(caller.kind) {
			p.ClientDurations.Observe(caller.duration)
		}
	}
}

// countOneEnd counts a call of which one span tells.
func (r *row) countOneEnd(s *span) {
	if p := r.point(OfNanos(s.start)); p != nil {
		if p.count(s.failed); r.table.view.Durations {
			p.Durations.Observe(s.duration)
			p.ClientDurations.Observe(s.duration)
		}
	}
}

func (p *Point) count(failed bool) {
	if p.Calls++; failed {
		p.Errors++
	}
}
