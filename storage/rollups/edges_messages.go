package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// A message can have five spans: create, send, receive, process and settle. It counts once into its queue,
// and once out of it for each consumer. A send or process span without links counts by itself, here. The
// others depend on spans of other traces, and are counted in links_messages.go.

// dependsOnLinks reports whether the messages of a span are counted by Links instead of CountEdges.
func (c *columns) dependsOnLinks(row int, r naming.Role) bool {
	return r == naming.Creates || r == naming.Receives || (r == naming.Sends || r == naming.Processes) && c.hasLinks(row)
}

// sentMessage is a row that sent a message to a queue. It counts once, however many consumers receive the
// message.
type sentMessage struct {
	row   int
	queue numbering.Name
}

// isFirst reports whether a message has not been counted yet, and records that it has.
func (e *edgeCounter) isFirst(m sentMessage) bool {
	counted := e.sent[m]
	e.sent[m] = true
	return !counted
}

// countDelivery counts the call to a span that consumes a message. own is the queue that this span names.
func (e *edgeCounter) countDelivery(sender, consumer int, parent, child *node, own peer) {
	var from peer
	if isCaller(parent.kind) {
		from = e.queueOf(sender, parent.kind)
	}
	queue := own
	switch {
	case from.role.Produces():
		// The producer's name for the queue takes precedence, so that its edge does not change when the
		// consumer's span arrives.
		if queue.name, queue.kind = from.name, Queue; e.isFirst(sentMessage{sender, from.name}) {
			e.countMessages(sender, parent, from)
		}
	case own.role == naming.Settles || from.role.Consumes() && parent.service == child.service: // the parent has sent nothing
	case own.name == 0:
		caller, called := e.end(sender, parent), e.end(consumer, child)
		e.countBetween(consumer, e.edge(sender, parent.service.vertex(), child.service.vertex(), MessagingSystem, &caller, &called), &caller, &called)
	case e.isFirst(sentMessage{sender, own.name}):
		s := e.end(sender, parent)
		e.edge(sender, parent.service.vertex(), own.vertex(), MessagingSystem, &s, &s).countOneEnd(&s)
	}
	if queue.name != 0 {
		e.countMessages(consumer, child, queue)
	}
}

// isHousekeeping reports whether a span is a worker's own step, such as fetching a job. Nobody has called it, even if it
// continues the trace of the job.
func (e *edgeCounter) isHousekeeping(row int, n *node) bool {
	return n.kind <= kindInternal && factsAt(e.facts, row).Has(derived.Settle)
}

// countMessages counts the messages of a span into a queue or out of it.
func (e *edgeCounter) countMessages(row int, n *node, queue peer) {
	if queue.role == naming.Settles || e.dependsOnLinks(row, queue.role) || queue.role == naming.Sends && n.kind == kindClient && e.isCreated(row, n, queue) {
		return
	}
	from, to := queue.vertex(), n.service.vertex()
	if queue.role == naming.Sends {
		from, to = to, from
	}
	s := e.end(row, n)
	e.edge(row, from, to, MessagingSystem, &s, &s).countBatch(&s, e.messages(row))
}

// createdMessages records for which queues the traces have create spans.
type createdMessages struct {
	searched map[int]bool // by the index of the trace
	found    map[creation]bool
}

type creation struct {
	trace   int
	service service
	queue   numbering.Name
}

// isCreated reports whether the trace of a send span has a create span of the same service and queue,
// which then stands for the message.
func (e *edgeCounter) isCreated(row int, n *node, queue peer) bool {
	at, _ := slices.BinarySearch(e.traces.First, uint32(row)+1)
	c := &e.created
	if at--; !c.searched[at] {
		if c.searched == nil {
			c.searched, c.found = map[int]bool{}, map[creation]bool{}
		}
		c.searched[at] = true
		for other := int(e.traces.First[at]); other < int(e.traces.First[at+1]); other++ {
			if e.sentKinds.At(other) != kindProducer {
				continue
			}
			if p := e.queueOf(other, kindProducer); p.role == naming.Creates {
				c.found[creation{at, service{numbering.Name(e.services.At(other)), numbering.Name(e.namespaces.At(other))}, p.name}] = true
			}
		}
	}
	return c.found[creation{at, n.service, queue.name}]
}

// countBatch is countOneEnd for each of the n messages of a span.
func (r *row) countBatch(s *span, n int64) {
	if n == 0 {
		return
	}
	c := call{start: s.start, weight: s.weight, failed: s.failed, duration: s.duration, client: s.duration, more: n - 1}
	c.setOutcome(s.facts)
	r.count(c)
}
