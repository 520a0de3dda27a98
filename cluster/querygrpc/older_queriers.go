package querygrpc

import (
	"context"

	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// hideStatistics removes from a decoded answer what a namespace-restricted user must not see. A querier
// does that itself, but releases up to bf2859b0 left it to the frontend.
func hideStatistics(ctx context.Context, answer any) {
	reader := redact.FromContext(ctx)
	if reader == nil {
		return
	}
	var c *storage.Completeness
	switch a := answer.(type) {
	case interface{ RestsOn() *traceql.Completeness }:
		all := a.RestsOn()
		c, all.Spans, all.Traces = &all.Completeness, 0, 0
	case interface{ completeness() *storage.Completeness }:
		c = a.completeness()
	}
	switch a := answer.(type) {
	case *traceql.SearchAnswer:
		a.Plan = nil
	case *wire.MetricsCount:
		a.Plan = nil
	case *rollups.Answer:
		c, a.Plan = &a.Completeness, nil
	}
	if c != nil {
		*c = reader.Completeness(*c)
	}
}

func (a *answer[T]) completeness() *storage.Completeness { return &a.Completeness }
