package frontend

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// The APIs of Jaeger and Zipkin have lists without a limit parameter. Their length depends on the
// cardinality of the data, such as span names with an ID in them, so frontend.max_list_bytes bounds them.

// TruncatedHeader says what frontend.max_list_bytes has left out of a list.
const TruncatedHeader = "Clew-Truncated"

// ListLimit describes a list for LimitList.
type ListLimit[T any] struct {
	What string // the entries, in the plural
	// Bytes estimates the size of an entry in the response.
	Bytes func(*T) int
	// Calls, if not nil, ranks the entries. Otherwise the first entries stay.
	Calls func(*T) float64
}

// LimitList returns the entries that fit into frontend.max_list_bytes, at least one, in their original
// order. If it leaves some out, it sets TruncatedHeader on the response of ctx and returns the same text.
// It does not modify list.
func LimitList[T any](ctx context.Context, f *Frontend, list []T, l ListLimit[T]) (kept []T, truncated string) {
	size, most := 0, int(f.cfg.MaxListBytes)
	for i := range list {
		size += l.Bytes(&list[i])
	}
	if size <= most || len(list) == 1 {
		return list, ""
	}
	order := make([]int, len(list))
	for i := range order {
		order[i] = i
	}
	which := "last"
	if l.Calls != nil {
		which = "least called"
		slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(l.Calls(&list[b]), l.Calls(&list[a])) })
	}
	for size > most && len(order) > 1 {
		size -= l.Bytes(&list[order[len(order)-1]])
		order = order[:len(order)-1]
	}
	slices.Sort(order)
	kept = make([]T, len(order))
	for i, at := range order {
		kept[i] = list[at]
	}
	truncated = fmt.Sprintf("truncated: the %d %s of %d %s are left out, because the response would be larger than %s (frontend.max_list_bytes): narrow the request, or raise that limit",
		len(list)-len(kept), which, len(list), l.What, f.cfg.MaxListBytes)
	if q, ok := ctx.Value(queryKey{}).(*query); ok {
		q.truncated = truncated
		q.setHeader(TruncatedHeader, truncated)
	}
	return kept, truncated
}

// Truncated returns what LimitList has left out of the response of ctx, or an empty string.
func Truncated(ctx context.Context) string {
	if q, ok := ctx.Value(queryKey{}).(*query); ok {
		return q.truncated
	}
	return ""
}

// LimitNames returns q with LimitList applied to its services and operations.
func (f *Frontend) LimitNames(q Querier) Querier { return limitedNames{q, f} }

type limitedNames struct {
	Querier
	f *Frontend
}

func (q limitedNames) Services(ctx context.Context, t tenant.ID) ([]string, storage.Completeness, error) {
	list, c, err := q.Querier.Services(ctx, t)
	list, _ = LimitList(ctx, q.f, list, ListLimit[string]{What: "services", Bytes: func(s *string) int { return len(*s) + len(`"",`) }})
	return list, c, err
}

func (q limitedNames) Operations(ctx context.Context, t tenant.ID, service string) ([]storage.Operation, storage.Completeness, error) {
	list, c, err := q.Querier.Operations(ctx, t, service)
	list, _ = LimitList(ctx, q.f, list, ListLimit[storage.Operation]{What: "operations", Bytes: func(o *storage.Operation) int {
		return len(o.Name) + len(`{"name":"","spanKind":"producer"},`)
	}})
	return list, c, err
}
