package traceql

import (
	"strings"
	"testing"
)

func TestInEnvironment(t *testing.T) {
	for text, want := range map[string]string{
		`{ }`:                                    `{ E }`,
		`{ .a = 1 || .b = 2 } | count() > 1`:     `{ (.a = 1 || .b = 2) && E } | count() > 1`,
		`{ .a = 1 } !>> ({ } | count() > 1)`:     `{ .a = 1 && E } !>> ({ E } | count() > 1)`,
		`by(name) | { .a = 1 }`:                  `{ E } | by(name) | { .a = 1 }`,
		`({ .a = 1 } | rate()) / ({ } | rate())`: `({ .a = 1 && E } | rate()) / ({ E } | rate())`,
		`{ E && .a = 1 } | order by duration`:    `{ E && .a = 1 } | order by duration`,
		`{ E || .a = 1 }`:                        `{ (E || .a = 1) && E }`,
		`{ span:environment = "" }`:              `{ span:environment = "" && E }`,
	} {
		parse := func(text string) *Query {
			q, err := Parse(strings.ReplaceAll(text, "E", `span:environment = "a\"b"`))
			if err != nil {
				t.Fatal(err)
			}
			return q
		}
		q := parse(text)
		if got := q.InEnvironment(`a"b`).String(); got != parse(want).String() || q.String() != parse(text).String() {
			t.Errorf("%s became %s, and the original is now %s", text, got, q)
		}
	}
}
