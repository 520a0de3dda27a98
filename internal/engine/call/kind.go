package call

import (
	"context"
	"fmt"
	"maps"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// Kind is all that the layers know of one sort of query, with the request Q and the answer A. Processes exchange
// both by the names of their fields. Only Name and Compute are required.
type Kind[Q, A any] struct {
	// Name is the gRPC method.
	Name string
	// Compute has a querier of this process answer a request. See Method.
	Compute func(ctx context.Context, querier any, id tenant.ID, req *Q) (*A, error)
	Fields  func(*Q) Fields
	// Progress returns the request's callback for interim answers.
	Progress func(*Q) *func(*A)
	Basis    func(*A) Basis
	// Split says how several queriers share a request. Without it, one querier answers.
	Split func(*Q, Limits) (Split, error)
}

// Fields points to the parts of a request that the layers read or change. Each may be nil.
type Fields struct {
	// Start and End are the time range to which limits.query.max_range applies. Set both or neither.
	Start, End *uint64
	// Results is the number of traces that is asked for. If it exceeds limits.query.max_results, the request is
	// refused, unless MayReturnFewer is set.
	Results        *int
	MayReturnFewer bool
	// Shard is needed if the request is split ByScan.
	Shard *storage.Shard
	// Query or Filter is the request's syntax tree, which travels as text. Give its field the tag json:"-".
	Query  **traceql.Query
	Filter **traceql.Filter
	// Condition is the TraceQL condition of a request without a syntax tree. Environment is the filter of one
	// without TraceQL. A kind that has none of these four fields cannot be asked for one environment.
	Condition   *string
	Environment **string
}

// Basis points to the parts of an answer that say what it rests on. Each may be nil.
type Basis struct {
	Sources *storage.Completeness
	// Inspected is the struct that contains Sources, if the answer has the statistics of TraceQL.
	Inspected *traceql.Completeness
	Plan      *[]storage.PlanStep
	// Spans counts the spans that were inspected, or else those that are returned.
	Spans int64
}

// Inspected returns the Basis of an answer with the statistics of TraceQL. plan may be nil.
func Inspected(c *traceql.Completeness, plan *[]storage.PlanStep) Basis {
	return Basis{Sources: &c.Completeness, Inspected: c, Plan: plan, Spans: c.Spans}
}

// Method returns the Kind.Compute that calls a method of the querier. S is an interface with that method.
func Method[S, Q, A any](method func(S, context.Context, tenant.ID, *Q) (*A, error)) func(context.Context, any, tenant.ID, *Q) (*A, error) {
	return func(ctx context.Context, querier any, id tenant.ID, req *Q) (*A, error) {
		source, ok := querier.(S)
		if !ok {
			return nil, fmt.Errorf("bug: %T cannot answer a %T", querier, req)
		}
		return method(source, ctx, id, req)
	}
}

var defined = map[string]AnyKind{}

// Define has all queriers serve a kind over gRPC. Call it to initialize a package variable.
func Define[Q, A any](k Kind[Q, A]) *Kind[Q, A] {
	if defined[k.Name] != nil {
		panic("two kinds of queries have the name " + k.Name)
	}
	defined[k.Name] = &k
	return &k
}

// Defined returns the kinds that Define has got, by name.
func Defined() map[string]AnyKind { return maps.Clone(defined) }

// Ask runs a query. querier is a Runner, or has the method that computes the kind.
func (k *Kind[Q, A]) Ask(ctx context.Context, querier any, id tenant.ID, req *Q) (*A, error) {
	c := Call{Kind: k, Tenant: id, Request: req}
	if k.Progress != nil && *k.Progress(req) != nil {
		progress := *k.Progress(req)
		c.Progress = func(answer any) { progress(answer.(*A)) }
	}
	answer, err := To(querier).Run(ctx, c)
	typed, _ := answer.(*A) // there may be none with an error
	return typed, err
}
