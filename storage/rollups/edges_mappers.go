package rollups

import (
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/rollups/numbering"
)

// A mapper, such as an ORM, may have a CLIENT span above the spans of its driver. It often lacks the host, and one of its
// calls may take several statements. So the driver's spans are the calls, and the mapper's span is a repeat.
// edges_repeats.go has the mappers whose spans are beside the driver's.

func (p peer) isStore() bool { return p.kind == Database || p.kind == Cache }

// beginStatement makes an inner CLIENT span a call of its own, if it is a driver's, or if it has another statement than the
// call above it, as when a mapper loads a relation. It reports whether it has. p is the peer of the span.
func (e *edgeCounter) beginStatement(from int, nodes []node, i int, p peer) bool {
	c := &e.nested
	above := c.callOf[i]
	call := &c.calls[above-1]
	if !p.isStore() || p.kind != call.peer.kind {
		return false
	}
	switch {
	case e.scopeOf(from+i) != e.scopeOf(from+call.outer):
		e.dropMappers(from, nodes, above)
	case p.kind == Cache: // its client sends the commands of a handshake within the first call
		return false
	case !areDifferent(e.statementOf(from+i), e.statementOf(from+call.outer)):
		return false
	}
	c.begin(i, &nodes[i], p)
	c.calls[len(c.calls)-1].mapper = above
	return true
}

func areDifferent(a, b string) bool { return a != b && a != "" && b != "" }

// noteFailedStage makes a repeat of a mapper whose driver gets no connection, and so sends no statement. The stage has that
// failure, under the driver's name for the database.
func (e *edgeCounter) noteFailedStage(from int, nodes []node, i int) {
	above := e.nested.callOf[i]
	call := &e.nested.calls[above-1]
	if call.peer.isStore() && e.scopeOf(from+i) != e.scopeOf(from+call.outer) && e.peerOf(from+i, kindClient).kind == call.peer.kind {
		e.dropMappers(from, nodes, above)
	}
}

// dropMappers makes repeats of a call and of its mappers. at is 1 + the index of the call.
func (e *edgeCounter) dropMappers(from int, nodes []node, at int32) {
	for at != 0 && !e.nested.calls[at-1].isMapper {
		call := &e.nested.calls[at-1]
		call.isMapper = true
		e.dropCall(from, nodes, call.outer)
		at = call.mapper
	}
}

func (e *edgeCounter) dropCall(from int, nodes []node, i int) {
	nodes[i].paired |= asCaller
	e.judged.setRepeat(from + i)
}

// sentStatement is what the attempts to send one statement have in common.
type sentStatement struct {
	mapper int32
	peer   numbering.Name
	text   string
}

// dropRetried makes a repeat of each failed statement that is sent again for the same call of a mapper. Go's database/sql
// does so after a bad connection, and for every query that its driver must prepare first.
func (e *edgeCounter) dropRetried(from int, nodes []node) {
	var failed []*nestedCall
	for i := range e.nested.calls {
		if call := &e.nested.calls[i]; call.mapper != 0 && nodes[call.outer].outcome(e.facts[from+call.outer]) == derived.Failed {
			failed = append(failed, call)
		}
	}
	if len(failed) == 0 {
		return
	}
	statementOf := func(call *nestedCall) sentStatement {
		return sentStatement{call.mapper, call.peer.name, e.statementOf(from + call.outer)}
	}
	lastStart := map[sentStatement]uint64{}
	for i := range e.nested.calls {
		if call := &e.nested.calls[i]; call.mapper != 0 {
			s := statementOf(call)
			lastStart[s] = max(lastStart[s], uint64(e.starts[from+call.outer]))
		}
	}
	for _, call := range failed {
		if s := statementOf(call); s.text != "" && lastStart[s] > uint64(e.starts[from+call.outer]) {
			e.dropCall(from, nodes, call.outer)
		}
	}
}

var statementFields = []storage.Field{{Of: storage.OfSpan, Key: "db.query.text"}, {Of: storage.OfSpan, Key: "db.statement"}}

// statementOf returns the text of a span's statement. The texts are large, so few rules may ask for them.
func (c *columns) statementOf(row int) string {
	if c.statements == nil {
		for _, f := range statementFields {
			c.statements = append(c.statements, c.meantColumn(f))
		}
	}
	for i := 0; i < len(c.statements) && c.err == nil; i++ {
		if text := textAt(c.statements[i], row); text != "" {
			return text
		}
	}
	return ""
}

func (c *columns) scopeOf(row int) int32 {
	if c.scopes.Source == nil {
		c.scopes = c.names.Numbered(c.column(scopeField), naming.StringOf)
	}
	return c.scopes.At(row)
}
