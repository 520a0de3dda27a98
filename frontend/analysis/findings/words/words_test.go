package words

import "testing"

func TestOnlyNamesHaveCapitalsWithinTitles(t *testing.T) {
	loss := Fact{"silent", []string{"Web"}}
	and := Fact{Kind: "and"}
	waits := Fact{"waits", []string{"", "Cart", "2 s"}}
	for want, facts := range map[string][]Fact{
		"Calls to Cart have 2 s more network or queue time":                {waits},
		"Web is silent; calls to Cart have 2 s more network or queue time": {loss, and, waits},
		"Web is silent; Cart gets no calls":                                {loss, and, {"noCalls", []string{"Cart"}}},
		"Web is silent; ":                                                  {loss, and, {Kind: "ofLaterRelease"}},
	} {
		if got := (Voice{}).Say(facts...); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
