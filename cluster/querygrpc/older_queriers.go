package querygrpc

import (
	"context"

	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// upgrade gives the failures of a decoded answer their kinds, and removes what a namespace-restricted user
// must not see. A querier does both itself, but not those of all earlier releases.
func upgrade(ctx context.Context, answer any) {
	reader := redact.FromContext(ctx)
	var c *storage.Completeness
	switch a := answer.(type) {
	case interface{ RestsOn() *traceql.Completeness }:
		all := a.RestsOn()
		c = &all.Completeness
		if reader != nil {
			all.Spans, all.Traces = 0, 0
		}
	case interface{ completeness() *storage.Completeness }:
		c = a.completeness()
	case *rollups.Answer:
		c = &a.Completeness
	default:
		return
	}
	for i, f := range c.Failed {
		c.Failed[i].Kind = kindOf(f)
	}
	if reader == nil {
		return
	}
	*c = reader.Completeness(*c)
	switch a := answer.(type) {
	case *traceql.SearchAnswer:
		a.Plan = nil
	case *wire.MetricsCount:
		a.Plan = nil
	case *rollups.Answer:
		a.Plan = nil
	}
}

func (a *answer[T]) completeness() *storage.Completeness { return &a.Completeness }
