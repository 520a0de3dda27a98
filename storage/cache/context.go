package cache

import "context"

type contextKey struct{}

// NewContext returns a context that carries c. A query passes its querier's cache down this way to
// code that outlives the query, such as the client of a remote process.
func NewContext(ctx context.Context, c *Cache) context.Context {
	return context.WithValue(ctx, contextKey{}, c)
}

// FromContext returns the cache in ctx. Outside of a query it returns nil, which stores nothing.
func FromContext(ctx context.Context) *Cache {
	c, _ := ctx.Value(contextKey{}).(*Cache)
	return c
}
