package read

import (
	"context"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/block/formattest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// TestIdentities computes the identities of some rows from live columns and from blocks. Both must match
// the identities of the encoded spans.
func TestIdentities(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(effort.Rounds(t, 2, 6, 12)) {
		rng := rand.New(rand.NewPCG(seed, round))
		set := blocktest.RandomSet(t, seed+round, 60)
		opts := formattest.TestOptions()
		opts.RowGroupRows, opts.PageRows = 1+rng.IntN(1000), 1+rng.IntN(300)
		objects, meta := formattest.WriteSet(t, set, opts)
		b, err := Open(t.Context(), objects, meta, newTestCache(t, 1<<20))
		if err != nil {
			t.Fatal(err)
		}
		live := set.Parts()
		sources := live[:]
		inBlock, err := b.Parts(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range append(sources, inBlock...) {
			checkIdentities(t, rng, s)
		}
	}
}

func checkIdentities(t *testing.T, rng *rand.Rand, s storage.Source) {
	t.Helper()
	batches, err := s.(storage.Scanner).Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, b := range batches {
		traces, err := b.Traces(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		var rows []uint32
		of := map[uint32]trace.ID{}
		for i, id := range traces.IDs {
			for row := traces.First[i]; row < traces.First[i+1]; row++ {
				if rng.IntN(3) > 0 {
					rows, of[row] = append(rows, row), id
				}
			}
		}
		got, err := b.(storage.Identifier).Identities(t.Context(), trace.SameMeaning, rows)
		if err != nil || len(got) != len(rows) {
			t.Fatalf("%s: %d identities of %d rows, %v", s.Name(), len(got), len(rows), err)
		}
		want := map[trace.ID]map[[32]byte]int{}
		for i, row := range rows {
			id := of[row]
			if want[id] == nil {
				fragment, _, err := s.Fragment(t.Context(), nil, id)
				if want[id] = map[[32]byte]int{}; err != nil || tracetest.Identities(want[id], fragment) != nil {
					t.Fatal(id, err)
				}
			}
			if want[id][got[i]]--; want[id][got[i]] < 0 {
				t.Fatalf("%s: row %d: trace %s has no such span, or not as often", s.Name(), row, id)
			}
		}
		ctx, cancel := context.WithCancel(t.Context())
		if cancel(); len(rows) > 0 {
			if _, err := b.(storage.Identifier).Identities(ctx, trace.SameMeaning, rows); s.Name()[:5] == "block" && err == nil {
				t.Errorf("%s: identities for nobody", s.Name())
			}
		}
	}
}
