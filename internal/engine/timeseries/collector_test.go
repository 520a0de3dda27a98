package timeseries

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
)

// pageOfSizes returns a page of series with one point each, whose value is also their label.
func pageOfSizes(t *testing.T, sizes []int64, l Limits) Page {
	t.Helper()
	k := NewCollector(nil, 1, l)
	for _, size := range sizes {
		label := traceql.Attribute{Name: "size", Value: traceql.Value{Type: traceql.Int, N: size}}
		s := Series{Labels: []traceql.Attribute{label}, Values: []float64{float64(size)}}
		if err := k.Add(t.Context(), s.candidate()); err != nil {
			t.Fatal(err)
		}
	}
	page, err := k.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return page
}

// Late spans add series before the end of the first page. The later pages must still have all the others.
func TestPagesAfterNewSeries(t *testing.T) {
	for added := range int64(12) {
		sizes := []int64{9, 8, 7, 6, 5, 4, 3, 2, 1}
		page := pageOfSizes(t, sizes, Limits{Series: 2})
		for n := range added {
			sizes = append(sizes, 100+n)
		}
		var later []int64
		for page.Next != nil {
			page = pageOfSizes(t, sizes, Limits{Series: 2, After: page.Next})
			for _, s := range page.Series {
				later = append(later, s.Labels[0].Value.N)
			}
		}
		slices.Sort(later)
		if page.LacksMemory || !slices.Equal(later[:min(7, len(later))], []int64{1, 2, 3, 4, 5, 6, 7}) {
			t.Errorf("after %d new series, the later pages have %v; memory is short: %t", added, later, page.LacksMemory)
		}
	}
}

func TestPageSaysThatMemoryIsShort(t *testing.T) {
	page := pageOfSizes(t, []int64{1, 2, 3, 4, 5, 6, 7, 8, 9}, Limits{Series: 8, Bytes: 1000})
	n := len(page.Series)
	if !page.LacksMemory || n == 0 || page.Series[0].Labels[0].Value.N != int64(10-n) {
		t.Errorf("want the largest series and LacksMemory: %+v", page)
	}
}
