package affected

import (
	"strings"
	"testing"
)

func TestWhereSaysNoMoreThanTheSampleShows(t *testing.T) {
	for _, c := range []struct {
		operations string
		isAll      bool
		want       string
	}{
		{"a a", true, "all on a"},
		{"a a", false, "all or nearly all on a"},
		{"a b c", false, "all or nearly all on a, b and c"},
		{"a b c d", true, "mostly on a, b and c"},
		{"a b c d e f g", false, "on a and other endpoints"},
	} {
		var sample []Request
		for operation := range strings.FieldsSeq(c.operations) {
			sample = append(sample, Request{Service: "web", Operation: operation, Weight: 1})
		}
		if got := Of(sample, c.isAll, nil).Where(); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestCountIsNoLessThanItsList(t *testing.T) {
	list := &List{Customers: make([]Customer, 2), Omitted: 3}
	for stored, want := range map[int]int{4: 5, 5: 5, 6: 6} {
		if got := (&Summary{Customers: stored}).Recounted(list).Customers; got != want {
			t.Errorf("%d stored and 5 listed: got %d, want %d", stored, got, want)
		}
	}
}
