package promeval

import (
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func TestInvalidTextIsFoundAsShown(t *testing.T) {
	e := engineOf(t, &source{calls: slices.Concat(spansAt("caf\xe9\xff", 1), spansAt("caf", 2), spansAt("b", 4))}, limits.Metrics{})
	for _, shown := range []string{"caf\ufffd", "caf\ufffd\ufffd"} {
		for matcher, want := range map[string]string{
			`service="NAME"`:    "{} 1",
			`service='NAME'`:    "{} 1",
			"service=`NAME`":    "{} 1",
			`service!="NAME"`:   "{} 6",
			`service=~"NAME|b"`: "{} 5",
			`service!~"NAME|b"`: "{} 2",
			`service="NAMEs"`:   "",
		} {
			selector := calls + "{" + strings.ReplaceAll(matcher, "NAME", shown) + "}"
			if got := graph(t, e, "# a lone `\nsum(increase("+selector+"[1m]))", 60, 60, 1); got != want {
				t.Errorf("%s: %q, want %q", selector, got, want)
			}
		}
		match, err := Parser.ParseMetricSelectors([]string{calls + `{service="` + shown + `"}`})
		if err != nil {
			t.Fatal(err)
		}
		if list, _, err := e.Series(t.Context(), tenant.Single, Listing{Match: match}); err != nil || len(list) != 1 {
			t.Errorf("the series of %s: %v, %v", shown, list, err)
		}
	}
}

func TestRepairedTextDoesNotHideTheSizeOfAQuery(t *testing.T) {
	if CheckSize(`a{b="`+"\ufffd"+`"}`+strings.Repeat("+1", maxOperators+1)) == nil {
		t.Error("the query is accepted")
	}
}
