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

// leaveOut removes the rows of some spans.
func (c *columns) leaveOut(ctx context.Context, b storage.Batch, rows storage.Bitmap, except SpanSet) error {
	if len(except) == 0 {
		return nil
	}
	idsOf, err := readIDs(ctx, b, rows)
	if err != nil {
		return err
	}
	c.rows = slices.DeleteFunc(c.rows, func(row int) bool {
		id, span := idsOf(row)
		return except.Has(SpanKey{storage.ValueAt(c.starts, row).Num, id, span})
	})
	return nil
}
