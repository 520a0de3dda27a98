package dialect

import (
	"math"
	"reflect"
	"slices"
	"testing"
)

func TestIDFollowsContent(t *testing.T) {
	rowsAfter := func(correct func(rows []Dialect)) []Dialect {
		rows := []Dialect{
			{Library: "one", When: []Test{has("a", "x", "y")}, Means: []Meaning{sets("b", "z"), reads("c", "d"), asError}},
			{Library: "two", When: []Test{isServer}, Means: []Meaning{is(Closed)}},
		}
		correct(rows)
		return rows
	}
	same := newTable(rowsAfter(func([]Dialect) {})).ID()
	if got := newTable(rowsAfter(func(r []Dialect) { r[0].Library, r[0].Shown = "other", "words" })).ID(); got != same {
		t.Errorf("a description has changed the ID from %d to %d", same, got)
	}
	seen := map[int]string{same: "nothing"}
	for name, correct := range map[string]func([]Dialect){
		"the order":         slices.Reverse[[]Dialect],
		"a tested key":      func(r []Dialect) { r[0].When[0].Field.Key = "e" },
		"a tested field":    func(r []Dialect) { r[1].When[0].Field = statusField },
		"the tested values": func(r []Dialect) { r[0].When[0].Values = []string{"x y"} },
		"a path":            func(r []Dialect) { r[0].When[0].Above = "url.path" },
		"a repetition":      func(r []Dialect) { r[0].When[0].Twice = true },
		"an inversion":      func(r []Dialect) { r[0].When[0].Not = true },
		"a given field":     func(r []Dialect) { r[1].Means[0] = is(Left) },
		"a given text":      func(r []Dialect) { r[0].Means[0].Value = text("w") },
		"a read key":        func(r []Dialect) { r[0].Means[1].Key = "e" },
		"a given number":    func(r []Dialect) { r[0].Means[2] = noError },
	} {
		id := newTable(rowsAfter(correct)).ID()
		if seen[id] != "" || id <= math.MaxUint16 || id > math.MaxInt32 {
			t.Errorf("a change of %s gives the ID %d, as does one of %q", name, id, seen[id])
		}
		seen[id] = name
	}
}

func TestDigestKnowsAllPartsOfARow(t *testing.T) {
	for part, want := range map[reflect.Type]int{reflect.TypeFor[Dialect](): 4, reflect.TypeFor[Test](): 5, reflect.TypeFor[Meaning](): 3} {
		if part.NumField() != want {
			t.Errorf("%s has other fields: add them to digestOf, and then to this test", part)
		}
	}
}
