package querygrpc

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// upgrade gives the failures of a decoded answer their kinds, and removes what a namespace-restricted user
// must not see. A querier does both itself, but not those of all earlier releases.
func upgrade(ctx context.Context, b call.Basis) {
	if b.Sources == nil {
		return
	}
	for i, f := range b.Sources.Failed {
		b.Sources.Failed[i].Kind = kindOf(f)
	}
	reader := redact.FromContext(ctx)
	if reader == nil {
		return
	}
	*b.Sources = reader.Completeness(*b.Sources)
	if b.Inspected != nil {
		b.Inspected.Spans, b.Inspected.Traces = 0, 0
	}
	if b.Plan != nil {
		*b.Plan = nil
	}
}

// countWeighted is call.CountMetrics for a query with the hint extrapolate=true. It has its own method, because
// earlier releases ignore the hint.
var countWeighted = countNamed("CountWeightedMetrics")

// countDistinct is the same for count_distinct_over_time(). Earlier releases would call the query invalid, and no other
// querier would be tried.
var countDistinct = countNamed("CountDistinctMetrics")

func countNamed(method string) call.AnyKind {
	k := *call.CountMetrics
	k.Name = method
	return call.Define(k)
}

func countsDistinct(c call.Call) bool {
	return c.Kind == call.CountMetrics && c.Request.(*call.Count).Query.CountsDistinct()
}

func extrapolates(c call.Call) bool {
	return c.Kind == call.CountMetrics && c.Request.(*call.Count).Query.Extrapolates()
}

// These are call.Rollups for requests that need rollups.ByFormat5 and rollups.ByFacts. They have their own methods,
// because earlier releases ignore those fields, and the filter by environment.
var (
	rollupsOfFormat5 = rollupsNamed("RollupsWithEnvironments")
	rollupsOfFormat6 = rollupsNamed("RollupsWithFacts")
)

func rollupsNamed(method string) call.AnyKind {
	k := *call.Rollups
	k.Name = method
	return call.Define(k)
}

// kindOfRollups returns the oldest kind that can answer a call for rollups.
func kindOfRollups(c call.Call) call.AnyKind {
	r := c.Request.(*rollups.Request)
	switch {
	case r.By&rollups.ByFacts != 0:
		return rollupsOfFormat6
	case r.Environment != nil || r.By&rollups.ByFormat5 != 0:
		return rollupsOfFormat5
	}
	return call.Rollups
}

var (
	errNoWeights   = errors.New("it runs an earlier release that does not support with(extrapolate=true): upgrade the queriers")
	errNoDistinct  = errors.New("it runs an earlier release that does not support count_distinct_over_time(): upgrade the queriers")
	errOldFrontend = &traceql.RequestError{Field: "q", Reason: "with(extrapolate=true) is not supported by a frontend that runs an earlier release: upgrade the frontends"}
	errField       = errors.New("a frontend asks for a field that this querier does not know: update it")
)

// checkRelease refuses a call that a frontend of another release has sent, if it cannot be answered correctly.
func checkRelease(c call.Call) error {
	if extrapolates(c) { // that frontend cannot merge weighted counts
		return errOldFrontend
	}
	r, ok := c.Request.(*traceql.TagValuesRequest)
	if ok && (r.Field == nil || !r.Field.Known()) {
		return errField
	}
	return nil
}

// unimplemented reports whether a querier lacks the method that was called.
func unimplemented(err error) bool {
	gone := new(Unavailable)
	return errors.As(err, &gone) && status.Code(gone.Err) == codes.Unimplemented
}

// withoutMethod deals with the error of a querier that lacks the method for a call. By default that querier is
// unavailable, so that another one is tried.
func (c *Client) withoutMethod(ctx context.Context, q call.Call, err error) (any, error) {
	switch q.Kind {
	case call.Rollups:
		return c.askMinutes(ctx, q.Tenant, q.Request.(*rollups.Request))
	case rollupsOfFormat5:
		return nil, &Unavailable{c.name, rollups.ErrNoEnvironments}
	case rollupsOfFormat6:
		return nil, &Unavailable{c.name, rollups.ErrNoFacts}
	case call.CountErrors, call.StampTraces:
		return nil, errorcount.ErrUnsupported
	case call.SampleCalls:
		return nil, callsample.ErrUnsupported
	case countDistinct:
		return nil, &Unavailable{c.name, errNoDistinct}
	case countWeighted:
		return nil, &Unavailable{c.name, errNoWeights}
	}
	return nil, err
}
