package engine

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// structureBatch of the test below:
//
//	trace 1: 1 a ─┬ 2 b ─┬ 3 a ─ 4 b
//	              │      └ 5 c
//	              └ 6 b
//	trace 2: 1 b ─ 2 a, and 3 b whose parent is missing
func structureBatch(t testing.TB) storage.Batch {
	return enginetest.BatchOf(t,
		[]enginetest.Span{{ID: 1, Name: "a"}, {ID: 2, Parent: 1, Name: "b", At: 1}, {ID: 3, Parent: 2, Name: "a", At: 2},
			{ID: 4, Parent: 3, Name: "b", At: 3}, {ID: 5, Parent: 2, Name: "c", At: 4}, {ID: 6, Parent: 1, Name: "b", At: 5}},
		[]enginetest.Span{{ID: 1, Name: "b"}, {ID: 2, Parent: 1, Name: "a", At: 1}, {ID: 3, Parent: 99, Name: "b", At: 2}})
}

func TestStructure(t *testing.T) {
	b := structureBatch(t)
	for _, c := range []struct{ query, want string }{
		{`{ name = "a" } > { name = "b" }`, "1.2 1.4 1.6"},
		{`{ name = "a" } < { name = "b" }`, "1.2 2.1"},
		{`{ name = "a" } >> { name = "b" }`, "1.2 1.4 1.6"},
		{`{ name = "a" } << { name = "b" }`, "1.2 2.1"},
		{`{ name = "b" } ~ { name = "b" }`, "1.2 1.6"},
		{`{ name = "a" } ~ { name = "a" }`, ""},
		{`{ name = "c" } ~ { name = "a" }`, "1.3"},
		{`{ name = "a" } !> { name = "b" }`, "2.1 2.3"},
		{`{ name = "a" } !< { name = "b" }`, "1.4 1.6 2.3"},
		{`{ name = "a" } !>> { name = "b" }`, "2.1 2.3"},
		{`{ name = "a" } !<< { name = "b" }`, "1.4 1.6 2.3"},
		{`{ name = "b" } !~ { name = "b" }`, "1.4 2.1 2.3"},
		{`{ name = "c" } !>> { name = "a" }`, "1.1 1.3 2.2"}, // trace 2 has no c
		{`{ name = "b" } &> { name = "a" }`, "1.2 1.3 2.1 2.2"},
		{`{ name = "a" } &< { name = "c" }`, ""},
		{`{ name = "c" } &< { name = "b" }`, "1.2 1.5"},
		{`{ name = "a" } &>> { name = "c" }`, "1.1 1.5"},
		{`{ name = "c" } &<< { name = "a" }`, "1.1 1.5"},
		{`{ name = "c" } &~ { name = "a" }`, "1.3 1.5"},
		{`{ } >> { }`, "1.2 1.3 1.4 1.5 1.6 2.2"},
		{`{ } << { }`, "1.1 1.2 1.3 2.1"},

		{`{ name = "c" } && { name = "a" }`, "1.1 1.3 1.5"},
		{`{ name = "c" } || { name = "a" }`, "1.1 1.3 1.5 2.2"},
		{`{ name = "a" } | { duration = 0 } | { span:id = "0000000000000003" }`, "1.3"},
		{`({ name = "a" } | count() > 1) > { name = "b" }`, "1.2 1.4 1.6"},
		{`({ } | by(name) | count() = 2) >> { }`, "1.2 1.3 1.4 1.5 1.6 2.2"},
		{`{ } | by(name) | { name = "b" } ~ { name = "b" }`, "1.2 1.6"},
		{`{ } | by(name) | { name = "a" } >> { }`, "1.3"},
	} {
		if got := selected(t, b, c.query); got != c.want {
			t.Errorf("%s\n selects %q\n    want %q", c.query, got, c.want)
		}
	}
}

// TestStructureByPairs compares the operators with their definition, on random trees.
func TestStructureByPairs(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 1))
	var traces [][]enginetest.Span
	for range 40 {
		spans := []enginetest.Span{{ID: 1, Name: "a"}}
		for i := byte(2); i < byte(2+rng.IntN(30)); i++ {
			spans = append(spans, enginetest.Span{ID: i, Parent: byte(rng.IntN(int(i))), Name: string(rune('a' + rng.IntN(3))), At: time.Duration(rng.IntN(5))})
		}
		traces = append(traces, spans)
	}
	b := enginetest.BatchOf(t, traces...)
	tree, err := b.Tree(derivedtest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	parent := func(row int) int { return row - int(tree.Parent[row]) }
	below := func(row, top int) bool {
		for row != top && parent(row) != row {
			row = parent(row)
			if row == top {
				return true
			}
		}
		return false
	}
	relations := map[string]func(l, r int) bool{
		">":  func(l, r int) bool { return r != l && parent(r) == l },
		"<":  func(l, r int) bool { return r != l && parent(l) == r },
		">>": func(l, r int) bool { return below(r, l) },
		"<<": func(l, r int) bool { return below(l, r) },
		"~":  func(l, r int) bool { return l != r && parent(l) != l && parent(r) != r && parent(l) == parent(r) },
	}
	rows := func(query string) storage.Bitmap {
		out, err := compile(t, query, storage.TimeRange{}).SelectRows(derivedtest.Context(t), b, nil)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	left, right := rows(`{ name = "a" }`), rows(`{ name != "b" }`)
	for op, related := range relations {
		hit, not, both := storage.NewBitmap(b.Rows()), storage.NewBitmap(b.Rows()), storage.NewBitmap(b.Rows())
		for r := range right.Each {
			for l := range left.Each {
				if related(l, r) {
					hit.Set(r)
					both.Set(r)
					both.Set(l)
				}
			}
			if !hit.Has(r) {
				not.Set(r)
			}
		}
		for prefix, want := range map[string]storage.Bitmap{"": hit, "!": not, "&": both} {
			query := `{ name = "a" } ` + prefix + op + ` { name != "b" }`
			got := rows(query)
			for row := range b.Rows() {
				if got.Has(row) != want.Has(row) {
					t.Fatalf("seed %d: %s: row %d is selected: %t", seed, query, row, got.Has(row))
				}
			}
		}
	}
}
