package retention

import (
	"strings"
	"testing"
	"time"
)

// All lists of up to two rules are tried, on traces that match each set of their queries.
func TestLengthenKeepsTracesLonger(t *testing.T) {
	const byDefault = 14 * time.Hour
	var rules []Rule
	for _, query := range []string{"a", "b"} {
		for _, hours := range []time.Duration{1, 30, 90} {
			rules = append(rules, Rule{Query: query, Retention: hours * time.Hour, Share: All}, Rule{Query: query, Retention: hours * time.Hour, Share: All / 4})
		}
	}
	lists := [][]Rule{nil}
	for _, first := range rules {
		lists = append(lists, []Rule{first})
		for _, second := range rules {
			if first.Query != second.Query || first.Share < second.Share {
				lists = append(lists, []Rule{first, second})
			}
		}
	}
	// left returns the share of some traces that a list still keeps at an age: the first rule that matches wins.
	left := func(list []Rule, matched string, age time.Duration) (share uint32) {
		taken := uint32(0)
		for _, r := range append(list[:len(list):len(list)], Rule{Retention: byDefault, Share: All}) {
			if !strings.Contains(matched, r.Query) || r.Share <= taken {
				continue
			}
			if r.Retention > age {
				share += r.Share - taken
			}
			taken = r.Share
		}
		return share
	}
	for _, base := range lists {
		for _, more := range lists {
			got := Lengthen(base, more, byDefault)
			for _, matched := range []string{"", "a", "b", "ab"} {
				for _, age := range []time.Duration{0, 2 * time.Hour, 20 * time.Hour, 40 * time.Hour} {
					least := left(base, matched, age)
					kept := left(got, matched, age)
					isExact := kept == max(least, left(more, matched, age))
					if kept < least || base == nil && !isExact {
						t.Fatalf("%v and %v give %v, which keeps %d of the traces %q at %s", base, more, got, kept, matched, age)
					}
				}
			}
		}
	}
}
