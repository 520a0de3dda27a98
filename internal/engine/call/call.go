// Package call carries a query of any kind from an API to the querier that computes it.
//
// A Kind describes one sort of query. The layers on the way know only that description, and each is one Runner
// around the next:
//
//	frontend.InEnvironment restricts it to the environment of the request
//	frontend.Instrument    records the cost for metrics and the log
//	frontend.WithLimits    applies the tenant's limits
//	frontend/archived      adds archived traces
//	frontend/dispatch      in a cluster, shards the query and merges the answers
//	internal/cluster/querygrpc      carries it to another process
//
// To add a kind, follow CountErrors. No layer changes:
//
//  1. Pass its description to Define in this package, as errors.go does, with Method for Kind.Compute.
//  2. Give the querier the method that computes it, as querier/errors.go does. runKind there needs Kind.Basis.
//  3. In its route, call Kind.Ask with the API's querier.
//
// A wrapper around that querier must be a Runner. A struct that embeds an interface hides all other kinds.
package call

import (
	"context"

	"github.com/clewtrace/clew/storage/tenant"
)

// Call is one query.
type Call struct {
	Kind   AnyKind
	Tenant tenant.ID
	// Request is a pointer to the request type of the kind. The tenant's limits may narrow it in place, so that
	// the caller can continue a search in the range that was used.
	Request any
	// Progress, if not nil, receives interim answers. It replaces the callback in the request.
	Progress func(answer any)
}

// Runner answers calls of all kinds. The answer is a pointer to the answer type of the kind. With an error, it is
// nil or has only its Basis.
type Runner interface {
	Run(ctx context.Context, c Call) (answer any, err error)
}

// RunnerFunc is a function as a Runner.
type RunnerFunc func(context.Context, Call) (any, error)

// Run implements Runner.
func (f RunnerFunc) Run(ctx context.Context, c Call) (any, error) { return f(ctx, c) }

// To returns querier if it is a Runner. Otherwise it returns a Runner that calls the querier's method for each
// kind.
func To(querier any) Runner {
	if r, ok := querier.(Runner); ok {
		return r
	}
	return RunnerFunc(func(ctx context.Context, c Call) (any, error) { return c.Kind.compute(ctx, querier, c) })
}
