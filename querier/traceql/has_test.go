package traceql_test

import (
	"strings"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
)

func TestHas(t *testing.T) {
	for _, text := range []string{
		`{ has("a \"b\"") }`,
		`{ .a = 1 && !has("x") || tag("", "=") }`,
		`{ has("x") && .a + 1 = 2 } | rate()`,
		`{ } | compare({ tag("a b", "7") }, 10)`,
	} {
		if q, err := traceql.Parse(text); err != nil || q.String() != text {
			t.Errorf("%s is read as %v: %v", text, q, err)
		}
	}
	for text, want := range map[string]string{
		`{ has(7) }`:                   "a quoted string",
		`{ has("a", "b") }`:            "expected `)`",
		`{ tag("a") }`:                 "expected `,`",
		`{ has = 1 }`:                  "unknown field",
		`{ has("a") = true }`:          "`=` cannot be used",
		`{ .a != (.b && has("a")) }`:   "`!=` cannot be used",
		`{ } | by(.a && has("a"))`:     "put it in braces",
		`{ } | max(tag("a", "b")) > 1`: "put it in braces",
	} {
		if _, err := traceql.Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}
