package rollupstest

import (
	"slices"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file has the rules for the spans within a call to a database or a cache that name the same kind of peer.

func (s *span) statement() string { return s.text("db.query.text", "db.statement") }

// mapper returns the span for whose call a span sends a statement, or nil.
func (s *span) mapper() *span {
	above, ok := s.enclosing()
	if !ok || !s.isDatabaseClient() || s.callee().Kind != above.peer.Kind {
		return nil
	}
	outer := above.outer
	isAnother := s.statement() != outer.statement() && s.statement() != "" && outer.statement() != ""
	if s.scope.Name() != outer.scope.Name() || isAnother && above.peer.Kind == rollups.Database {
		return outer
	}
	return nil
}

// isAboveDriver reports whether a chain of calls to one system leads from a span down to one of another scope.
func (g *graph) isAboveDriver(s *span) bool {
	return slices.ContainsFunc(g.byTrace[s.TraceID()], func(o *span) bool {
		isInner := o.parent == s && o.service == s.service && o.databaseSystem() != "" && o.system() == s.system()
		return isInner && (o.scope.Name() != s.scope.Name() || g.isAboveDriver(o))
	})
}

// dropMappers lets the mappers above a driver's span count nothing.
func (g *graph) dropMappers(s *span) {
	mapper := s.mapper()
	if mapper != nil && mapper.scope.Name() == s.scope.Name() {
		return
	}
	if above, ok := s.enclosing(); ok && s.stage != derived.NoStage && s.isError {
		stage := s.asClient()
		if stage.isDatabaseClient() && stage.callee().Kind == above.peer.Kind && s.scope.Name() != above.outer.scope.Name() {
			mapper = above.outer
		}
	}
	for ; mapper != nil; mapper = mapper.mapper() {
		g.answered[logicalCall{mapper, mapper.callee()}] = true
	}
}

// dropRetried lets a failed statement count nothing if it is sent again.
func (g *graph) dropRetried(s *span) {
	if s.mapper() == nil || !s.failed() || s.statement() == "" {
		return
	}
	isRetry := func(o *span) bool {
		return o.mapper() == s.mapper() && o.callee() == s.callee() && o.statement() == s.statement() && o.StartTimestamp() > s.StartTimestamp()
	}
	if slices.ContainsFunc(g.byTrace[s.TraceID()], isRetry) {
		g.answered[logicalCall{s, s.callee()}] = true
	}
}
