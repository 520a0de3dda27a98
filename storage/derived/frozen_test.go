package derived

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/dialect"
	"github.com/clewtrace/clew/storage/versions"
)

// mixedSpans returns spans whose names and attributes are joined from the pieces that the rules look for.
func mixedSpans(rng *rand.Rand, n int) []example {
	pick := func(list string) string {
		all := strings.Split(list, "|")
		return all[rng.IntN(len(all))]
	}
	path := func() (p string) {
		for range 1 + rng.IntN(4) {
			p += pick("/|/|/|/|/|/|/|-|(/|") + pick("api|users|errors|Home|alice|7|404|12345|2024-01|v1.2|a.png|a@b.co|?q=1|ü|550e8400-e29b-41d4-a716-446655440000|"+
				"{id}|{id?}|:name|{controller=Home}|{action}|:controller|*|**|{*rest}|(.*)|[...slug]|(?P<y>[0-9]{4})|{|)")
		}
		return p
	}
	spans := make([]example, n)
	for i := range spans {
		route, word := path(), pick("acme-7b-2024-05|Report2024|inbox.7|users|gpt-4o-2024-08-06|import a.csv")
		name := pick("GET |GET |GET |HTTP POST |get||chat |send |query |SELECT * FROM t WHERE a = 5 AND b = ") + pick(route+"|"+route+"|"+path()+"|"+word+"|")
		attributes := attrs{}
		for range rng.IntN(4) {
			attributes[pick("http.route|http.route|url.template")] = pick(route + "|" + route + "|" + path())
			attributes[pick("url.path|http.target")] = pick("/|/Basket|/api/Basket/7|" + path())
			attributes[pick("http.method|rpc.method|rpc.service|graphql.operation.name|db.query.summary|db.sql.table|"+
				"messaging.destination.template|messaging.destination.name|gen_ai.request.model|gen_ai.tool.name")] = word
		}
		spans[i] = example{name: strings.TrimSpace(name), attributes: attributes}
	}
	return spans
}

var mixedPatterns = []string{"/users/{name}", `(import|export) \S+$ => \1 {file}`, `^GET /Home.* => $0`}

// TestEarlierGenerationIsFrozen compares with what this test has printed in release 1f598f6c. Never change
// these values: that release reads the blocks and answers the queries of a cluster that writes format 4.
func TestEarlierGenerationIsFrozen(t *testing.T) {
	checkFrozen(t, 4, []frozen{
		{Config{}, `cfb5dcf163074417 1/1 `},
		{Config{OperationPatterns: mixedPatterns}, `542538730c46aba4 1-9c00146a0a64c88c/1 {"operation_patterns":["/users/{name}","(import|export) \\S+$ =\u003e \\1 {file}","^GET /Home.* =\u003e $0"]}`},
		{Config{WeightAttribute: "SampleRate"}, `cfb5dcf163074417 1/1-650d9a0dd93bc4be {"weight_attribute":".SampleRate","weight_attribute_is":"one_in_n"}`},
	})
}

// TestGenerationOfFormat5IsFrozen does the same for release 5d311dea, which writes format 5.
func TestGenerationOfFormat5IsFrozen(t *testing.T) {
	checkFrozen(t, 5, []frozen{
		{Config{}, `c502c02c2e6a289d 2/1/1 `},
		{Config{OperationPatterns: mixedPatterns}, `c1ebc4185915f0a6 2-9c00146a0a64c88c/1/1 {"operation_patterns":["/users/{name}","(import|export) \\S+$ =\u003e \\1 {file}","^GET /Home.* =\u003e $0"]}`},
		{Config{WeightAttribute: "SampleRate"}, `c502c02c2e6a289d 2/1-650d9a0dd93bc4be/1 {"weight_attribute":".SampleRate","weight_attribute_is":"one_in_n"}`},
	})
}

// TestGenerationOfFormat6IsFrozen does the same for release 03fa2427, which writes format 6.
func TestGenerationOfFormat6IsFrozen(t *testing.T) {
	checkFrozen(t, 6, []frozen{
		{Config{}, `c502c02c2e6a289d 3/1/1 `},
		{Config{OperationPatterns: mixedPatterns}, `c1ebc4185915f0a6 3-9c00146a0a64c88c/1/1 {"operation_patterns":["/users/{name}","(import|export) \\S+$ =\u003e \\1 {file}","^GET /Home.* =\u003e $0"]}`},
		{Config{WeightAttribute: "SampleRate"}, `c502c02c2e6a289d 3/1-650d9a0dd93bc4be/1 {"weight_attribute":".SampleRate","weight_attribute_is":"one_in_n"}`},
	})
}

// TestGenerationOfFormat7IsFrozen does the same for release 4d53d9ba, which writes format 7 with version 2 of the dialects.
func TestGenerationOfFormat7IsFrozen(t *testing.T) {
	checkFrozen(t, 7, []frozen{
		{Config{}, `c502c02c2e6a289d 4.2/1/1 `},
		{Config{OperationPatterns: mixedPatterns}, `c1ebc4185915f0a6 4.2-9c00146a0a64c88c/1/1 {"operation_patterns":["/users/{name}","(import|export) \\S+$ =\u003e \\1 {file}","^GET /Home.* =\u003e $0"]}`},
		{Config{WeightAttribute: "SampleRate"}, `c502c02c2e6a289d 4.2/1-650d9a0dd93bc4be/1 {"weight_attribute":".SampleRate","weight_attribute_is":"one_in_n"}`},
	})
}

// frozen has what a release gives for a configuration: a digest of the operations of mixedSpans, the ID of the
// rules, and their text.
type frozen struct {
	config Config
	want   string
}

func checkFrozen(t *testing.T, blockFormat int, cases []frozen) {
	t.Helper()
	for _, c := range cases {
		rules, err := Compile(c.config)
		if err != nil {
			t.Fatal(err)
		}
		rules = rules.For(versions.Set{Block: blockFormat, Dialects: dialect.FirstReleased})
		spans, all, results := mixedSpans(rand.New(rand.NewPCG(5, 6)), 10_000), newSpans(), sha256.New()
		for i, e := range spans {
			spans[i].want = SpanOperation(rules, all.add(t, e.name, e.attributes, nil))
			fmt.Fprintln(results, spans[i].want)
		}
		if got := fmt.Sprintf("%.8x %s %s", results.Sum(nil), rules.ID(), rules.String()); got != c.want {
			t.Errorf("\n got %s\nwant %s", got, c.want)
		}
		check(t, rules, spans)
	}
}
