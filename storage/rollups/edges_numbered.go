package rollups

import (
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// Most spans are not an end of an edge, and most edges have been seen before. This file decides both from
// the value numbers of columns, without comparing strings. Its loops fill structs in place: a copy right after their
// fields were stored stalls the CPU.

func (e *edgeCounter) numberValues() {
	e.services, e.namespaces = e.names.Numbered(e.service, naming.StringOf), e.names.Numbered(e.column(namespaceField), naming.StringOf)
	e.errors = numbering.NewColumn(e.status, func(v storage.Value, _ bool) int32 {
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
	p[0] = e.services.Pick(e.rows, p[0])
	p[1] = e.sentKinds.Pick(e.rows, p[1])
	p[2] = e.errors.Pick(e.rows, p[2])
	p[3] = e.namespaces.Pick(e.rows, p[3])
	for i, row := range e.rows {
		if e.hasStage(int(row)) {
			p[1][i] = kindInternal
		} else if e.standsForClient(int(row)) {
			p[1][i] = kindClient
		} else if facts := factsAt(e.facts, int(row)); facts.Has(derived.Serves | derived.Produces | derived.Consumes) {
			p[1][i] = e.kindWith(facts, int(row), p[1][i])
		}
		e.nodes = append(e.nodes, node{})
		n := &e.nodes[len(e.nodes)-1]
		n.set(service{numbering.Name(p[0][i]), numbering.Name(p[3][i])}, p[1][i])
		n.failed = p[2][i] != 0
	}
	e.rows = e.rows[:0]
}

// end returns the span in a row, without its service and its environment.
func (e *edgeCounter) end(row int, n *node) (s span) {
	e.readFacts()
	s.kind = n.kind
	s.failed = n.failed
	s.start = uint64(e.starts[row])
	s.duration = e.durations[row]
	s.weight = e.weight(row)
	s.facts = e.factsOfEnd(n.judged(factsAt(e.facts, row)), row, &s)
	return s
}

// vertex is a Node by the names of its batch.
type vertex struct {
	name, namespace numbering.Name
	kind            NodeKind
}

func (s service) vertex() vertex { return vertex{s.name, s.namespace, Service} }
func (p peer) vertex() vertex    { return vertex{name: p.name, kind: p.kind} }

func (c *columns) node(v vertex) Node {
	if v.kind == User {
		return userNode
	}
	return Node{Name: c.names.Text(v.name), Kind: v.kind, Namespace: c.names.Text(v.namespace)}
}

// edgeOf identifies an edge in a table.
type edgeOf struct {
	table          *Table
	client, server vertex
	environment    numbering.Name
	facts          derived.Facts
	direct         bool // the kinds of the nodes decide among the other connections
}

// edge returns the row of an edge in the current table, or nil if its view excludes the edge. The edge
// has the environment of the span in row owner.
func (e *edgeCounter) edge(owner int, client, server vertex, by Connection, caller, called *span) *row {
	if e.judged != nil {
		return nil
	}
	facts := factsOfCall(caller, called, client == server)
	environment := numbering.Name(e.environments.At(owner))
	hash := numbering.Mix(e.table.hash+uint64(environment)<<24+uint64(facts)<<26, int32(client.name^client.namespace<<16), int32(server.name^server.namespace<<16))
	r, known := e.edges.Of(edgeOf{e.table, client, server, environment, facts, by == Direct}, hash)
	if !known {
		*r = e.table.row(Key{Client: e.node(client), Server: e.node(server), Connection: by, Environment: e.names.Text(environment), Facts: facts})
	}
	return *r
}
