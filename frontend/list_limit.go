package frontend

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage"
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
func (f *Frontend) LimitNames(q Querier) Querier {
	next := call.To(q)
	run := func(ctx context.Context, c call.Call) (any, error) {
		answer, err := next.Run(ctx, c)
		if err != nil {
			return answer, err
		}
		switch c.Kind {
		case call.Services:
			a := answer.(*call.List[string])
			a.List, _ = LimitList(ctx, f, a.List, ListLimit[string]{What: "services", Bytes: serviceBytes})
		case call.Operations:
			a := answer.(*call.List[storage.Operation])
			a.List, _ = LimitList(ctx, f, a.List, ListLimit[storage.Operation]{What: "operations", Bytes: operationBytes})
		}
		return answer, nil
	}
	return call.Methods{Runner: call.RunnerFunc(run)}
}

func serviceBytes(s *string) int { return len(*s) + len(`"",`) }

func operationBytes(o *storage.Operation) int {
	return len(o.Name) + len(`{"name":"","spanKind":"producer"},`)
}
