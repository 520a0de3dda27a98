package minutes

import "github.com/clewtrace/clew/storage"

// Most spans are no end of an edge, and most edges were met before. Both is told by the numbers that
// values have in their columns, without looking at texts.

// numbered has a number for each value of a column, which is worked out when it is first asked for.
type numbered struct {
	column storage.Column
	known  []int64 // by 1 + Column.Number: twice the number, plus 1; 0: not known
	of     func(storage.Value) int32
}

func newNumbered(c storage.Column, of func(storage.Value) int32) numbered {
	return numbered{c, make([]int64, c.Values()+1), of}
}

func (n *numbered) at(row int) int32 {
	known := &n.known[n.column.Number(row)+1]
	if *known == 0 {
		*known = int64(n.of(valueAt(n.column, row)))<<1 | 1
	}
	return int32(*known >> 1)
}

func (e *edgeCounter) numberValues() {
	services := map[string]int32{}
	e.services = newNumbered(e.service, func(v storage.Value) int32 {
		n, ok := services[v.Text]
		if !ok {
			n = int32(len(services))
			services[v.Text] = n
		}
		return n
	})
	e.kinds = newNumbered(e.kind, func(v storage.Value) int32 { return int32(v.Num) })
	e.errors = newNumbered(e.status, func(v storage.Value) int32 {
		if v.Num == storage.StatusError {
			return 1
		}
		return 0
	})
}

// end returns a span without its service.
func (e *edgeCounter) end(row int, n *node) span {
	return span{kind: n.kind, failed: e.errors.at(row) != 0, start: uint64(e.starts[row]), duration: e.durations[row]}
}

// edgeOf is a direct edge in a table.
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

// peerEdgeOf is an edge with a peer in a table.
type peerEdgeOf struct {
	table         *Table
	service, kind int32
	values        [16]int32 // of the columns of storage.PeerAttributes
}

// maxPeersMet bounds edgeCounter.peers: in some columns each row has a number of its own.
const maxPeersMet = 2048

// countPeer counts a span that speaks alone.
func (e *edgeCounter) countPeer(at int, n *node) {
	k, hash, names, i := peerEdgeOf{table: e.table, service: n.service, kind: n.kind}, mix(e.table.hash, n.service, n.kind), len(storage.PeerAttributes), 0
	if n.kind == kindServer {
		names = storage.PeerService + 1
	}
	for name := range names {
		for _, c := range e.peerColumns(name) {
			if k.values[i] = int32(c.Number(at)); k.values[i] >= 0 {
				hash = mix(hash, int32(i), k.values[i])
			}
			i++
		}
	}
	if len(e.peers.entries) >= maxPeersMet {
		e.peers.entries = e.peers.entries[:0]
		clear(e.peers.slots)
	}
	r, known := e.peers.of(k, hash)
	if !known {
		if edge, ok := peerEdge(valueAt(e.service, at).Text, n.kind, e.peerOf(at)); ok {
			*r = e.table.row(edge)
		}
	}
	s := e.end(at, n)
	(*r).countOneEnd(&s)
}
