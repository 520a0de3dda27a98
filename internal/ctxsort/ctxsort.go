// Package ctxsort sorts long slices, and stops early if a context is cancelled.
package ctxsort

import (
	"context"
	"slices"
)

const (
	// short is the longest slice that is sorted without checking the context. That takes a few
	// milliseconds at most.
	short = 1 << 12
	// comparisons is the number of comparisons between two checks of the context. They take about a
	// millisecond.
	comparisons = 1 << 13
)

// Func is like slices.SortFunc. If ctx is done, it returns the context's error promptly and leaves the
// elements in an unspecified order.
func Func[S ~[]E, E any](ctx context.Context, list S, compare func(a, b E) int) error {
	if len(list) <= short {
		slices.SortFunc(list, compare)
		return ctx.Err()
	}
	left, over := comparisons, false
	slices.SortFunc(list, func(a, b E) int {
		if left--; left == 0 {
			left, over = comparisons, ctx.Err() != nil
		}
		if over {
			return 0 // a list of equal elements is sorted in one pass
		}
		return compare(a, b)
	})
	return ctx.Err()
}
