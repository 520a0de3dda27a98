package engine

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// TestSpansOracle selects spans of whole traces, with their relatives.
func TestSpansOracle(t *testing.T) {
	seed := testseed.New(t)
	some := 0
	for round := range enginetest.Rounds(t) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		set := traceqltest.RandomSet(rng).OTLP()
		truth, err := traceqltest.Read(set...)
		if err != nil {
			t.Fatal(err)
		}
		traces, err := trace.AssembleAll(set...)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			query := traceqltest.RandomSearch(rng).Query
			p, err := New(query.Pipeline, storage.TimeRange{})
			if err != nil {
				t.Fatal(err)
			}
			tr, with := traces[rng.IntN(len(traces))], Relatives{rng.IntN(4) - 1, rng.IntN(4) - 1}
			got, err := p.Spans(derivedtest.Context(t), tr, with)
			if err != nil {
				t.Fatal(err)
			}
			if want := truth.Selected(tr.ID, query.Pipeline, with.Ancestors, with.Descendants); !slices.Equal(got, want) {
				t.Fatalf("seed %d, round %d: %v of trace %s with %+v:\ngot  %v\nwant %v", seed, round, query, tr.ID, with, got, want)
			}
			if slices.Contains(got, true) && slices.Contains(got, false) {
				some++
			}
		}
	}
	if some < enginetest.Rounds(t) {
		t.Errorf("seed %d: only %d queries select some spans, and not all", seed, some)
	}
}
