package derived

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestKeepsOperation(t *testing.T) {
	for name, operation := range map[string]string{
		"GET /users/{id}": "GET /users/{id}", "GET /health": "GET /health", "GET": "GET", "charge card": "charge card",
		"SELECT": "SELECT users", "SELECT * FROM t WHERE a = 5": "SELECT * FROM t WHERE a = ?", "send orders": "send orders",
	} {
		if !(*Rules)(nil).KeepsOperation(name, operation) {
			t.Errorf("%q with the operation %q would be counted again", name, operation)
		}
	}
	seed := testseed.New(t)
	for _, patterns := range [][]string{nil, mixedPatterns} {
		rules, all := mustCompile(t, Config{OperationPatterns: patterns}), newSpans()
		kept, changed := 0, 0
		for _, e := range mixedSpans(rand.New(rand.NewPCG(seed, 8)), 15_000) {
			s := all.add(t, e.name, e.attributes, nil)
			earlier := SpanOperation(rules.ForFormat(4), s)
			newest := SpanOperation(rules, s)
			keeps := rules.KeepsOperation(e.name, earlier)
			switch {
			case keeps && earlier != newest:
				t.Fatalf("%q with %v: the operation changes from %q to %q", e.name, e.attributes, earlier, newest)
			case keeps:
				kept++
			case earlier != newest:
				changed++
			}
		}
		if kept < 300 || changed < 300 {
			t.Errorf("%d operations are kept and %d change: too few to show anything", kept, changed)
		}
	}
}

func TestLiteralsOfDialectsAreCountedAgain(t *testing.T) {
	all := newSpans()
	for _, e := range []example{
		{name: "SELECT a FROM t WHERE b = $$ann$$"},
		{name: "SELECT q'[ann]' FROM dual"},
		{name: "SAVEPOINT trx7"},
		{name: "SELECT " + strings.Repeat("a, ", maxOperationBytes/3) + "$$ann$$ FROM t", attributes: attrs{"db.query.summary": "SELECT t"}},
		{name: "SELECT a FROM t WHERE b = 5", attributes: attrs{"db.query.summary": "SELECT $$ann$$ FROM t"}},
	} {
		s := all.add(t, e.name, e.attributes, nil)
		earlier := SpanOperation(defaults.ForFormat(4), s)
		newest := SpanOperation(defaults, s)
		if earlier == newest || defaults.KeepsOperation(e.name, earlier) {
			t.Errorf("%.80q had the operation %.80q, has %.80q, and is not counted again", e.name, earlier, newest)
		}
	}
}
