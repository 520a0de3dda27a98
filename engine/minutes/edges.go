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
	return parent.service != child.service || isCaller(parent.kind) && (child.kind == kindServer || child.kind == kindConsumer)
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
			e.countTrace(from, to)
		}
	}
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

	// By span of the trace.
	spans         []span
	calls, called []bool
}

// sentMessage is a row that has put a message into a queue, which counts once however many take it.
type sentMessage struct {
	row   int
	queue string
}

func (e *edgeCounter) countTrace(from, to int) {
	n := to - from
	e.spans, e.calls, e.called = slices.Grow(e.spans[:0], n)[:n], slices.Grow(e.calls[:0], n)[:n], slices.Grow(e.called[:0], n)[:n]
	clear(e.calls)
	clear(e.called)
	for i := range e.spans { // parents come first
		e.spans[i] = e.span(from + i)
		if up := int(e.parents[from+i]); up != 0 && isCall(&e.spans[i-up], &e.spans[i]) {
			e.calls[i-up], e.called[i] = true, true
			e.countCall(from+i, &e.spans[i-up], &e.spans[i])
		}
	}
	for i := range e.spans {
		if s := &e.spans[i]; e.speaksAlone(from+i, i) {
			if k, ok := peerEdge(s.service, s.kind, e.peerOf(from+i)); ok {
				e.table.countOneEnd(k, s)
			}
		}
	}
}

// speaksAlone reports whether the other end of a span has no span. That of one which misses its parent
// may still come.
func (e *edgeCounter) speaksAlone(row, i int) bool {
	switch e.spans[i].kind {
	case kindClient, kindProducer:
		return !e.calls[i]
	case kindConsumer:
		return !e.called[i] && (e.parents[row] != 0 || !e.namesParent(row))
	case kindServer:
		return !e.called[i] && !e.namesParent(row)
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
		e.table.countBothEnds(Key{Client: client, Server: server}, parent, child)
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
		e.table.countBothEnds(Key{Client: client, Server: server, Connection: MessagingSystem}, parent, child)
		return
	}
	e.table.countOneEnd(Key{Client: queue, Server: server, Connection: MessagingSystem}, child)
	if m := (sentMessage{sender, queue.Name}); !e.sent[m] {
		e.sent[m] = true
		e.table.countOneEnd(Key{Client: client, Server: queue, Connection: MessagingSystem}, parent)
	}
}

// countBothEnds counts a call in the minute of the span that was called.
func (t *Table) countBothEnds(k Key, caller, called *span) {
	p := t.row(k).point(OfNanos(called.start))
	if p == nil {
		return
	}
	p.count(called.failed || caller.failed && isCaller(caller.kind))
	if t.view.Durations {
		p.Durations.Observe(called.duration)
		if isCaller(caller.kind) {
			p.ClientDurations.Observe(caller.duration)
		}
	}
}

// countOneEnd counts a call of which one span tells.
func (t *Table) countOneEnd(k Key, s *span) {
	if p := t.row(k).point(OfNanos(s.start)); p != nil {
		if p.count(s.failed); t.view.Durations {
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
