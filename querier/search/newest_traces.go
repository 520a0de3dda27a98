package search

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/clewtrace/clew/internal/ctxsort"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
)

// newestTraces keeps the newest of the candidates that it is offered, up to a limit.
type newestTraces struct {
	limit int
	after *split.Trace // if not nil, only traces that sort after this one are kept (paging)
	// above, if not 0, is the time down to which the search is complete. Older traces are dropped.
	above uint64
	list  []split.Trace // a heap with the oldest trace on top, once it has limit entries
}

// wants reports whether a candidate with this start time could be kept.
func (n *newestTraces) wants(start uint64) bool {
	return len(n.list) < n.limit || start >= n.list[0].Start
}

func (n *newestTraces) offer(c split.Trace) {
	switch {
	case n.after != nil && newer(&c, n.after) <= 0:
	case len(n.list) < n.limit:
		if n.list = append(n.list, c); len(n.list) == n.limit {
			for i := len(n.list)/2 - 1; i >= 0; i-- {
				n.down(i)
			}
		}
	case newer(&c, &n.list[0]) < 0:
		n.list[0] = c
		n.down(0)
	}
}

func (n *newestTraces) down(i int) {
	for {
		c := 2*i + 1
		if c >= len(n.list) {
			return
		}
		if c+1 < len(n.list) && newer(&n.list[c+1], &n.list[c]) > 0 {
			c++
		}
		if newer(&n.list[c], &n.list[i]) <= 0 {
			return
		}
		n.list[i], n.list[c] = n.list[c], n.list[i]
		i = c
	}
}

// sorted returns the traces, newest first.
func (n *newestTraces) sorted(ctx context.Context) ([]split.Trace, error) {
	if n.above > 0 {
		n.list = slices.DeleteFunc(n.list, func(c split.Trace) bool { return c.Start <= n.above })
	}
	if len(n.list) < radixFrom {
		slices.SortFunc(n.list, func(a, b split.Trace) int { return newer(&a, &b) })
		return n.list, nil
	}
	return sortNewest(ctx, n.list)
}

// radixFrom is the number of candidates from which the radix sort of sortNewest is faster.
const radixFrom = 2048

// sortNewest returns the candidates in the order of newer. It sorts by start, then those
// with equal starts by ID.
func sortNewest(ctx context.Context, list []split.Trace) ([]split.Trace, error) {
	top := uint64(0)
	for i := range list {
		top = max(top, list[i].Start)
	}
	keys := make([]ctxsort.Key, len(list))
	for i := range list {
		keys[i] = ctxsort.Key{Key: top - list[i].Start, Index: uint32(i)}
	}
	keys, err := ctxsort.Keys(ctx, keys)
	if err != nil {
		return nil, err
	}
	check, out := storage.NewCancelCheck(ctx), make([]split.Trace, len(list))
	for i := range keys {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		out[i] = list[keys[i].Index]
	}
	for from := 0; from < len(out); {
		to := from + 1
		for to < len(out) && keys[to].Key == keys[from].Key {
			to++
		}
		if to-from > 1 {
			if err := ctxsort.Func(ctx, out[from:to], func(a, b split.Trace) int { return newer(&a, &b) }); err != nil {
				return nil, err
			}
		}
		from = to
	}
	return out, nil
}

// selectNewest moves the n candidates with the largest starts to the front.
func selectNewest(m []split.Trace, n int) {
	// Traces arrive in runs that are sorted by time, so pivots from fixed positions would be bad every
	// time. The seed is fixed to keep the same traces each time when start times are equal.
	random := rand.NewPCG(1, 2)
	for lo, hi := 0, len(m); hi-lo > 1; {
		some := func() uint64 { return m[lo+int(random.Uint64()%uint64(hi-lo))].Start }
		a, b, c := some(), some(), some()
		pivot := max(min(a, b), min(max(a, b), c)) // their median
		i, j := lo, hi-1
		for i <= j {
			for m[i].Start > pivot {
				i++
			}
			for m[j].Start < pivot {
				j--
			}
			if i <= j {
				m[i], m[j] = m[j], m[i]
				i, j = i+1, j-1
			}
		}
		switch { // [lo, j] is not older than [i, hi); everything between equals the pivot
		case n <= j:
			hi = j + 1
		case n > i:
			lo = i
		default:
			return
		}
	}
}

// newer is the order of search results: start time descending, then trace ID.
func newer(a, b *split.Trace) int {
	if c := cmp.Compare(b.Start, a.Start); c != 0 {
		return c
	}
	return bytes.Compare(a.ID[:], b.ID[:])
}

// oldest returns the earliest start time in list.
func oldest(list []split.Trace) uint64 {
	start := uint64(math.MaxUint64)
	for i := range list {
		start = min(start, list[i].Start)
	}
	return start
}
