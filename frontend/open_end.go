package frontend

import (
	"context"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// AheadHeader says how far in the future the spans of a result may be, because of clock skew.
const AheadHeader = "Clew-Ahead"

// clockTolerance is how far a client's timestamp may be from the current time and still mean "now".
const clockTolerance = time.Minute

// OpenEnd adjusts the end of a client's time range, in nanoseconds since the Unix epoch. Clients send the
// current time for ranges such as "the last hour". Such an end is extended, so that the range includes
// spans with future timestamps.
func OpenEnd(end uint64, now time.Time) uint64 {
	at := uint64(max(now.UnixNano(), 0))
	if end+uint64(clockTolerance) < at || end > at+uint64(clockTolerance) {
		return end
	}
	return end + uint64(storage.Ahead)
}

// matchAll selects all spans.
var matchAll = func() *traceql.Query {
	q, err := traceql.Parse("{}")
	if err != nil {
		panic(err) // a constant
	}
	return q
}()

// LatestEnd is like OpenEnd for charts, which should not extend into the future without data. It returns
// the current time, or the end of the newest trace if that is later. It reads no block unless spans have
// future timestamps.
func LatestEnd(ctx context.Context, ql TraceQL, id tenant.ID, now time.Time) (uint64, error) {
	at := uint64(max(now.UnixNano(), 0))
	a, err := ql.SearchTraceQL(ctx, id, &traceql.SearchRequest{Query: matchAll, Start: at + 1, End: at + uint64(storage.Ahead), Limit: 1, SpansPerSpanset: 1})
	if err != nil {
		return 0, err
	}
	for i := range a.Traces {
		at = max(at, min(a.Traces[i].End, at+uint64(storage.Ahead)))
	}
	return at, nil
}
