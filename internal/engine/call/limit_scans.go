package call

import (
	"context"
	"fmt"
	"time"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// LimitScans is for work that runs all the time. It refuses the metrics queries and rollups that read the spans of more than
// some time, as a querier does if querier.max_metrics_range is set. 0 means no limit. A tenant's own limit takes its
// place, and queriers apply that. querier is as for To, and l may be nil.
func LimitScans(querier any, most time.Duration, l *limits.Source) Methods {
	next := To(querier)
	return Methods{Runner: RunnerFunc(func(ctx context.Context, c Call) (any, error) {
		if most > 0 && l.Of(c.Tenant).Query.MaxMetricsRange == 0 {
			if asked := time.Duration(lengthOf(c.Request)); asked > most && readsSpans(c.Request) {
				return nil, &traceql.RequestError{Field: "end", Offer: most, Reason: fmt.Sprintf(
					"is %v after start, but the time range of a metrics query is limited to %v (querier.max_metrics_range): use a shorter time range", asked, most)}
			}
		}
		return next.Run(ctx, c)
	})}
}

// lengthOf returns the nanoseconds of a metrics query or of rollups, and 0 for any other request.
func lengthOf(request any) uint64 {
	switch r := request.(type) {
	case *traceql.MetricsRequest:
		return storage.TimeRange{Start: r.Start, End: r.End}.Length(time.Now())
	case *rollups.Request:
		return r.Within().Length(time.Now())
	}
	return 0
}

func readsSpans(request any) bool {
	switch r := request.(type) {
	case *traceql.MetricsRequest:
		m, err := metrics.New(r, metrics.Options{})
		return err != nil || plan.ReadsSpans(m.Needs(), plan.DefaultRules())
	case *rollups.Request:
		return r.ScansSpans() || r.Subject != rollups.Edges && len(r.Attributes) > 0
	}
	return false
}
