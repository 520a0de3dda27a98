package errorcount

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"sort"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// SpanKey identifies a span.
type SpanKey struct {
	Start uint64
	Trace trace.ID
	Span  trace.SpanID
}

// Compare orders spans by their starts, and then by their IDs.
func (k SpanKey) Compare(o SpanKey) int {
	if k.Start != o.Start {
		return cmp.Compare(k.Start, o.Start)
	}
	return cmp.Or(bytes.Compare(k.Trace[:], o.Trace[:]), bytes.Compare(k.Span[:], o.Span[:]))
}

// SpanSet is a list of spans in the order of SpanKey.Compare.
type SpanSet []SpanKey

// Has reports whether the set has a span.
func (s SpanSet) Has(k SpanKey) bool {
	_, found := slices.BinarySearchFunc(s, k, SpanKey.Compare)
	return found
}

// Between returns the spans that start in [first, last].
func (s SpanSet) Between(first, last uint64) SpanSet {
	s = s[sort.Search(len(s), func(i int) bool { return s[i].Start >= first }):]
	return s[:sort.Search(len(s), func(i int) bool { return s[i].Start > last })]
}

// leaveOut removes some spans from a list of indexes in c.rows. rows is c.rows as a set.
func (c *columns) leaveOut(ctx context.Context, b storage.Batch, rows storage.Bitmap, list []int, except SpanSet) ([]int, error) {
	if len(except) == 0 {
		return list, nil
	}
	idsOf, err := readIDs(ctx, b, rows)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list, func(i int) bool {
		id, span := idsOf(int(c.rows[i]))
		return except.Has(SpanKey{c.starts.at(i), id, span})
	}), nil
}
