package engine

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// TestOrder has the order in which Tempo's engine puts the spans of a trace that came by their
// starts: a1 (b2 (c3 d4) b5 (c6)). Where it has another one, the line says so.
func TestOrder(t *testing.T) {
	ms := time.Millisecond
	b := enginetest.BatchOf(t, []enginetest.Span{
		{ID: 1, Name: "a", Takes: 10 * ms},
		{ID: 2, Parent: 1, Name: "b", At: 1, Takes: ms},
		{ID: 3, Parent: 2, Name: "c", At: 2, Takes: ms},
		{ID: 4, Parent: 2, Name: "d", At: 3, Takes: ms},
		{ID: 5, Parent: 1, Name: "b", At: 4, Takes: ms},
		{ID: 6, Parent: 5, Name: "c", At: 5, Takes: ms},
	})
	for _, c := range []struct {
		query string
		most  int
		want  string
	}{
		{`{ name = "c" } && { }`, 0, "c3 c6 a1 b2 d4 b5"}, // as Kiali asks
		{`{ } && { name = "c" }`, 3, "c3 c6 a1"},
		{`{ name = "d" } || { name = "a" }`, 0, "a1 d4"}, // as many on both sides
		{`{ name = "c" } || { name = "d" } || { name = "a" }`, 0, "a1 d4 c3 c6"},
		{`{ name = "c" } || { name = "none" }`, 0, "c3 c6"},
		{`{ name != "a" } && { name = "c" } | { name != "d" }`, 0, "c3 c6 b2 b5"},
		{`{ name = "c" } && { } | { name = "d" } || { name != "b" }`, 0, "d4 c3 c6 a1"},
		{`{ name = "a" } >> ({ name = "c" } && { })`, 0, "c3 c6 b2 d4 b5"},
		{`({ name = "c" } && { } | count() > 1) && ({ name =~ "b|c|d" })`, 0, "b2 c3 d4 b5 c6 a1"},
		{`{ name = "c" } && { } | coalesce()`, 2, "c3 c6"},
		{`{ name = "c" } && { } | by(name) | coalesce()`, 0, "a1 b2 c3 d4 b5 c6"}, // Tempo: part by part, in any order
		{`{ } | by(name) | { name = "c" && span:id = "0000000000000006" } || { }`, 0, "a1 b2 b5 c6 c3 d4"},
		{`{ name = "a" } > { name = "b" }`, 0, "b2 b5"},
		{`{ name = "a" } &> { name = "b" }`, 0, "b2 b5 a1"},
		{`{ } &> { }`, 0, "b2 b5 a1 c3 d4 c6"},
		{`{ name = "c" } && ({ name = "a" } &> { name = "b" })`, 0, "c3 c6 b2 b5 a1"},
		{`({ name = "a" } &> { name = "b" }) || { name =~ "a|b|c|d" }`, 0, "b2 b5 a1 c3 d4 c6"},
		{`{ name = "c" } &< { name = "b" }`, 0, "c3 b2 c6 b5"},
		{`{ name =~ "a|b" } &>> { name =~ "c|d" }`, 0, "c3 a1 b2 d4 c6 b5"}, // Tempo misses b2
		{`{ name = "c" } &<< { name = "a" }`, 2, "c3 a1"},
		{`{ } &~ { name = "d" }`, 0, "c3 d4"},
		{`{ name = "d" } &~ { }`, 0, "d4 c3"},
	} {
		p := compile(t, c.query, storage.TimeRange{})
		sets, err := p.Spansets(derivedtest.Context(t), b, []uint32{0}, c.most)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, set := range sets[0] {
			for _, s := range set.Spans {
				got = append(got, s.Name+string('0'+s.ID[7]))
			}
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s\n gives %s\n  want %s", c.query, got, c.want)
		}
	}
}

// TestOrderOfManyStages has so many stages that ranks would overflow without renumbering.
func TestOrderOfManyStages(t *testing.T) {
	trace := []enginetest.Span{{ID: 1, Name: "a"}}
	for id := 2; id <= 16; id++ {
		trace = append(trace, enginetest.Span{ID: byte(id), Parent: 1, At: time.Duration(id), Name: string("0123456789abcdef"[id%16])})
	}
	wire := enginetest.WireOf(t, trace)
	truth, err := traceqltest.Read(wire)
	if err != nil {
		t.Fatal(err)
	}
	var stages []string
	for i := range 90 {
		stages = append(stages, `{ name =~ "`+[]string{"[0-7]", "[02468ace]", "[014589cd]", "[0369cf]", "[12478a]"}[i%5]+`" } || { }`)
	}
	q, err := traceql.Parse(strings.Join(stages, " | "))
	if err != nil {
		t.Fatal(err)
	}
	r := &traceql.SearchRequest{Query: q, Limit: 10}
	got, want := search(t, []storage.Batch{enginetest.BatchOf(t, trace)}, r), truth.Search(r)
	got.Traces[0].Summary = want.Traces[0].Summary
	if diff := traceqltest.DiffSearch(got, want); diff != "" {
		t.Error(diff)
	}
}
