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
