package join_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

const now = 1_700_000_000_000_000_000

// source is a source with other batches than its own.
type source struct {
	storage.Source
	batches []storage.Batch
}

func (s source) Batches(context.Context) ([]storage.Batch, error) { return s.batches, nil }

// Summaries tells which trace an ordinal is.
func (s source) Summaries(ctx context.Context, ordinals []uint32) ([]storage.Summary, error) {
	t, err := s.batches[0].Traces(ctx)
	out := make([]storage.Summary, len(ordinals))
	for i, o := range ordinals {
		out[i].ID = t.IDs[o]
	}
	return out, err
}

// TestTraces spreads traces over several sets, and checks that the joined batch agrees with the assembled
// traces on every span.
func TestTraces(t *testing.T) {
	seed := testseed.New(t)
	joined := 0
	for round := range 20 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		g := tracetest.New(rng, tracetest.Config{Traces: 1 + rng.IntN(20), Now: now, Distinct: round%2 == 0, Copies: round%4 == 3})
		sets := make([]*columns.Set, 1+rng.IntN(4))
		for i := range sets {
			sets[i] = columns.New("set", columns.DefaultOptions())
		}
		var sent [][]byte
		for range 60 {
			b := g.Request()
			sent = append(sent, b)
			if _, err := sets[rng.IntN(len(sets))].Append(b, now); err != nil {
				t.Fatal(err)
			}
		}
		all, err := trace.AssembleAll(sent...)
		if err != nil {
			t.Fatal(err)
		}
		fragments := map[trace.ID][]join.Fragment{}
		for _, s := range sets {
			for _, p := range s.Parts() {
				batches, err := p.(storage.Scanner).Batches(t.Context())
				if err != nil {
					t.Fatal(err)
				}
				for _, b := range batches {
					part, err := join.Open(t.Context(), b, b)
					if err != nil {
						t.Fatal(err)
					}
					rows, _ := b.Traces(t.Context())
					for i, id := range rows.IDs {
						fragments[id] = append(fragments[id], join.Fragment{Part: part, Trace: uint32(i)})
					}
				}
			}
		}
		list := make([][]join.Fragment, len(all))
		for i, tr := range all {
			list[i] = fragments[tr.ID]
		}
		b, withCopies, err := join.Traces(t.Context(), list)
		if err != nil || len(withCopies) > 0 && round%4 != 3 {
			t.Fatal(withCopies, err)
		}
		rows, err := b.Traces(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		want := make([]*trace.Trace, len(rows.IDs))
		for i, id := range rows.IDs {
			want[i] = all[slices.IndexFunc(all, func(tr *trace.Trace) bool { return tr.ID == id })]
		}
		if joined += len(want); len(want)+len(withCopies) != len(all) {
			t.Fatalf("%d traces are joined and %d left out, of %d", len(want), len(withCopies), len(all))
		}
		if len(want) == 0 {
			continue
		}
		rowstest.Check(t, []source{{sets[0].Parts()[0], []storage.Batch{b}}}, want)
	}
	t.Logf("%d traces joined", joined)
	if joined == 0 {
		t.Error("no trace was joined")
	}
}
