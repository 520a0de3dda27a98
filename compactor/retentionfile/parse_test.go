package retentionfile

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/retention"
)

func TestSpellings(t *testing.T) {
	want, err := Parse([]byte("rules:\n  - query: '{ status = error }'\n    share: 5%\n    retention: 14d\n"))
	if r := want.Of("a"); err != nil || len(r) != 1 || r[0].Share != 50_000 || r[0].Retention != 14*24*time.Hour {
		t.Fatal(r, err)
	}
	for _, text := range []string{
		"\ufeffrules:\r\n- query: \"{status=error}\"\r\n  share: 0.05\r\n  retention: 2w\r\n",
		`{"rules": [{"query": "{ status = error }", "share": "5 %", "retention": "336h"}]}`,
		"tenants:\n  a:\n    - query: |\n        { status\n          = error }\n      share: '.05'\n      retention: 13d24h\n",
	} {
		if got, err := Parse([]byte(text)); err != nil || !slices.Equal(got.Of("a"), want.Of("a")) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestTenants(t *testing.T) {
	f, err := Parse([]byte("rules: [{query: '{}', retention: 1d}]\ntenants: {own: [{query: '{}', retention: Forever}], none: []}"))
	if err != nil || f.Of("other")[0].Retention != 24*time.Hour || f.Of("own")[0].Retention != retention.Forever || len(f.Of("none")) > 0 {
		t.Error(f, err)
	}
	if f, err := Parse([]byte("# no rules yet\n")); err != nil || len(f.Of("a")) > 0 {
		t.Error(f, err)
	}
}

func TestBadRules(t *testing.T) {
	one := func(rule string) string { return "rules: [{" + rule + "}]" }
	for text, want := range map[string]string{
		one("retention: 1d"):                                  "rule 1: query: is missing",
		one("query: '{ status = }', retention: 1d"):           "rule 1: query: ",
		one("query: '{ name =~ \"(\" }', retention: 1d"):      "rule 1: query: ",
		one("query: '{} | rate()', retention: 1d"):            "is a metrics query",
		one("query: '{} with (sample=true)', retention: 1d"):  "has hints",
		one("query: { status = error }, retention: 1d"):       "needs quotes",
		one("query: '{}'"):                                    "retention: is missing",
		one("query: '{}', retention: 0"):                      "write forever",
		one("query: '{}', retention: -1d"):                    "retention: ",
		one("query: '{}', retention: 13m"):                    "m means minutes",
		one("query: '{}', retention: 30"):                     "is not a duration",
		one("query: '{}', retention: 1d, share: 5"):           "write 5% or 0.05",
		one("query: '{}', retention: 1d, share: 0%"):          "is not a share",
		one("query: '{}', retention: 1d, share: NaN"):         "is not a share",
		one("query: '{}', retention: 1d, share: '0,5'"):       "is not a share",
		one("query: '{}', retention: 1d, sample: 5%"):         "unknown key rules[0].sample",
		"- {query: '{}', retention: 1d}":                      "want keys with values",
		"tenants: {'a/b': []}":                                "tenants: ",
		"tenants: {a: [{query: '{}', retention: 1s}]}":        "tenant a, rule 1: retention",
		"rules: [" + strings.Repeat("{}, ", MaxRules+1) + "]": "at most 50",

		one("query: '{}', retention: 3d}, {query: '{}', share: 5%, retention: 30d"):             "rule 2: never applies",
		one("query: '{true}', retention: 3d}, {query: '{ status = error }', retention: 30d"):    "move it above rule 1",
		one("query: '{name=\"a\"}', retention: 3d}, {query: '{ name = \"a\" }', retention: 9d"): "rule 2: never applies",
	} {
		if f, err := Parse([]byte(text)); f != nil || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}
