package rollups

import (
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/storage"
)

// Most spans are not an end of an edge, and most edges have been seen before. This file decides both from
// the value numbers of columns, without comparing strings.

func (e *edgeCounter) numberValues() {
	e.services, e.kinds = newNumbered(e.service, textNumbers()), newNumbered(e.kind, integer)
	e.errors = newNumbered(e.status, func(v storage.Value, _ bool) int32 {
		if v.Num == storage.StatusError {
			return 1
		}
		return 0
	})
}

// readNodes returns the nodes of the waiting rows.
func (e *edgeCounter) readNodes() []node {
	e.nodes = slices.Grow(e.nodes[:0], e.waitingRows)
	for _, w := range e.waiting {
		for row := w.from; row < w.to; row++ {
			if e.rows = append(e.rows, int32(row)); len(e.rows) == 2*pickedRows { // a trace may have millions of spans
				e.appendPickedNodes()
			}
		}
	}
	e.appendPickedNodes()
	return e.nodes
}

// appendPickedNodes appends the nodes of e.rows, and empties e.rows.
func (e *edgeCounter) appendPickedNodes() {
	if len(e.rows) == 0 {
		return
	}
	p := &e.picked
	p[0], p[1], p[2] = e.services.pick(e.rows, p[0]), e.kinds.pick(e.rows, p[1]), e.errors.pick(e.rows, p[2])
	for i := range e.rows {
		n := newNode(p[0][i], p[1][i])
		n.failed = p[2][i] != 0
		e.nodes = append(e.nodes, n)
	}
	e.rows = e.rows[:0]
}

// end returns the span in a row, without its service.
func (e *edgeCounter) end(row int, n *node) span {
	return span{kind: n.kind, failed: n.failed, start: uint64(e.starts[row]), duration: e.durations[row],
		weight: e.weight(row), httpFailed: n.kind == kindServer && e.httpFailed(row)}
}

// edgeOf identifies a direct edge in a table.
type edgeOf struct {
	table          *Table
	client, server int32
}

// countNodes counts the call from one row to another.
func (e *edgeCounter) countNodes(from, to int, parent, child *node) {
	if child.kind == kindConsumer {
		caller, called := e.span(from), e.span(to)
		e.countCall(to, &caller, &called)
		return
	}
	r, known := e.edges.of(edgeOf{e.table, parent.service, child.service}, mix(e.table.hash, parent.service, child.service))
	if !known {
		*r = e.table.row(Key{Client: Node{Name: valueAt(e.service, from).Text}, Server: Node{Name: valueAt(e.service, to).Text}})
	}
	caller, called := e.end(from, parent), e.end(to, child)
	(*r).countBothEnds(&caller, &called)
}

// peerEdgeOf identifies an edge to a peer in a table.
type peerEdgeOf struct {
	table         *Table
	service, kind int32
	values        [maxPeerColumns]int32 // 1 + the value number in each peer column
}

// maxPeerColumns is the limit on the number of keys in storage.PeerAttributes.
const maxPeerColumns = 16

// unpairedSpan is a span whose peer has no span.
type unpairedSpan struct {
	table *Table
	row   int32
	node
}

// maxCachedPeers limits the size of edgeCounter.peerEdges, because some columns give each row its own
// value number.
const maxCachedPeers = 2048

// countPeers counts the spans whose peer has no span.
func (e *edgeCounter) countPeers() {
	if len(e.unpaired) == 0 {
		return
	}
	rows, names := e.picked[0][:0], storage.PeerService+1 // a server span uses only this name
	for i := range e.unpaired {
		if rows = append(rows, e.unpaired[i].row); e.unpaired[i].kind != kindServer {
			names = len(storage.PeerAttributes)
		}
	}
	e.picked[0] = rows
	values, ofServers := e.picked[1:1], 0
	for name := range names {
		for _, c := range e.peerColumns(name) {
			values = values[:len(values)+1]
			values[len(values)-1] = storage.Pick(c, rows, values[len(values)-1])
		}
		if name == storage.PeerService {
			ofServers = len(values)
		}
	}
	for i := range e.unpaired {
		if a := &e.unpaired[i]; a.kind == kindServer {
			e.countPeer(a, values[:ofServers], i)
		} else {
			e.countPeer(a, values, i)
		}
	}
	e.unpaired = e.unpaired[:0]
}

// countPeer counts a span whose peer has the value numbers values[n][i].
func (e *edgeCounter) countPeer(a *unpairedSpan, values [][]int32, i int) {
	k, sum := peerEdgeOf{table: a.table, service: a.service, kind: a.kind}, uint64(0)
	for n, column := range values {
		k.values[n] = column[i] + 1
		sum += uint64(column[i]+1) * factors[n]
	}
	if len(e.peerEdges.entries) >= maxCachedPeers {
		e.peerEdges.clear()
	}
	r, known := e.peerEdges.of(k, mix(a.table.hash+sum, a.service, a.kind))
	if !known {
		*r = e.peerRow(a)
	}
	s := e.end(int(a.row), &a.node)
	(*r).countOneEnd(&s)
}

// peerRow returns the table row in which a span counts, or nil.
func (e *edgeCounter) peerRow(a *unpairedSpan) *row {
	if edge, ok := peerEdge(valueAt(e.service, int(a.row)).Text, a.kind, e.peerOf(int(a.row))); ok {
		return a.table.row(edge)
	}
	return nil
}

// factors are the multipliers for hashing a peer's value numbers. They are random for the same reason as
// mixer.
var factors = func() (out [maxPeerColumns]uint64) {
	for i := range out {
		out[i] = rand.Uint64() | 1
	}
	return out
}()
