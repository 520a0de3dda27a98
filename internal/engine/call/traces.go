package call

import (
	"context"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Lists has the methods of a querier that return lists. frontend.Querier has their contract.
type Lists interface {
	// Search returns at most limit traces that match, newest first: start
	// descending, then ID ascending.
	Search(ctx context.Context, t tenant.ID, q *storage.Query, limit int) ([]storage.Summary, storage.Completeness, error)
	// Traces returns whole traces in the order of ids, with nil for a trace that does not exist. Blocks
	// outside within are skipped, so it must cover all of the traces.
	Traces(ctx context.Context, t tenant.ID, ids []trace.ID, within storage.TimeRange) ([]*trace.Trace, storage.Completeness, error)
	// Services returns the names of services, sorted.
	Services(context.Context, tenant.ID) ([]string, storage.Completeness, error)
	// Operations returns the operations of a service, sorted by name and kind.
	Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error)
}

// List is the answer of a kind that returns a list.
type List[T any] struct {
	List         []T
	Completeness storage.Completeness
}

func listOf[T any](list []T, c storage.Completeness, err error) (*List[T], error) {
	return &List[T]{list, c}, err
}

// ListBasis is Kind.Basis for a list without spans.
func ListBasis[T any](a *List[T]) Basis { return Basis{Sources: &a.Completeness} }

// Lookup is the request of Traces.
type Lookup struct {
	IDs    []trace.ID
	Within storage.TimeRange
}

// Traces looks up whole traces by their IDs.
var Traces = Define(Kind[Lookup, List[*trace.Trace]]{
	Name: "Traces",
	Compute: Method(func(q Lists, ctx context.Context, id tenant.ID, r *Lookup) (*List[*trace.Trace], error) {
		return listOf(q.Traces(ctx, id, r.IDs, r.Within))
	}),
	Basis: func(a *List[*trace.Trace]) Basis {
		b := ListBasis(a)
		for _, t := range a.List {
			if t != nil {
				b.Spans += int64(len(t.Spans))
			}
		}
		return b
	},
	Split: func(r *Lookup, _ Limits) (Split, error) { return Split{By: ByID, IDs: r.IDs}, nil },
})

type rowsSource interface {
	Rows(context.Context, tenant.ID, storage.TimeRange) (int64, error)
}

// Rows estimates how many spans a query over a time range reads.
var Rows = Define(Kind[storage.TimeRange, int64]{
	Name: "Rows",
	Compute: Method(func(q rowsSource, ctx context.Context, id tenant.ID, within *storage.TimeRange) (*int64, error) {
		n, err := q.Rows(ctx, id, *within)
		return &n, err
	}),
})
