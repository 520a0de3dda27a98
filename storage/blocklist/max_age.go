package blocklist

import (
	"context"
	"time"
)

type maxAgeKey struct{}

// WithMaxAge lets the queries of a context plan with a cached manifest of up to the given age. Background
// work uses it for idle tenants, which would otherwise cost one request to the store per query.
//
// Such a query still finds new spans, because an ingester reports that it has flushed to a newer manifest
// version than the query has. It may miss other changes: retention, imports, and the last blocks of
// ingesters that have left the ring.
func WithMaxAge(ctx context.Context, age time.Duration) context.Context {
	return context.WithValue(ctx, maxAgeKey{}, age)
}

// MaxAge returns the age that WithMaxAge has set, or 0.
func MaxAge(ctx context.Context) time.Duration {
	age, _ := ctx.Value(maxAgeKey{}).(time.Duration)
	return age
}
