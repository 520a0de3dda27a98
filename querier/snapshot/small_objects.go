package snapshot

import (
	"context"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/tenant"
)

// inStore is implemented by Blocks that lie in a store.
type inStore interface {
	Store() backend.Store
	// Prefetch starts to read the manifests that View will need.
	Prefetch(ctx context.Context, id tenant.ID)
}

// Remote reports whether reading a block means waiting for a bucket.
func (e *Env) Remote() bool {
	from, ok := e.Blocks.(inStore)
	return ok && !from.Store().Local()
}

// prefetchSmallObjects requests what a query would otherwise wait for in turn, after the manifest of its first tenant:
// the overrides, the other manifests, and for a lookup those of the log records.
func (e *Env) prefetchSmallObjects(ctx context.Context, req Request) {
	from, ok := e.Blocks.(inStore)
	if !ok {
		return
	}
	if e.Limits.Stale(req.Tenant) {
		go e.Limits.Of(req.Tenant)
	}
	if req.Tenant.Many() {
		from.Prefetch(ctx, req.Tenant)
	}
	if req.Kind == "trace" && !req.Tenant.IsLogs() {
		from.Prefetch(ctx, req.Tenant.Logs())
	}
}
