package querier_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A querier that has just started subtracts duplicates without reading spans, once the compactor has stored their
// counts. It reads the spans if the stored counts are damaged.
func TestStoredDuplicates(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 0)))
	retried := callOfTrace(t, 1, false, time.Minute, time.Second)
	for _, spans := range [][][]byte{{retried, callOfTrace(t, 2, false, 0, time.Second)}, {retried, callOfTrace(t, 3, false, 2*time.Minute, time.Second)}} {
		f.blocks.writeGroups(t, f.rng, setOf(t, slices.Concat(spans...)), 100, 0)
		f.inBlock[nil] = append(f.inBlock[nil], spans...)
	}
	f.note()
	maps.DeleteFunc(f.blocks.notes, func(n corrections.Name, _ []byte) bool { return n.Kind != corrections.Duplicates })
	if len(f.blocks.notes) != 1 {
		t.Fatalf("stored: %v", f.blocks.notes)
	}
	for _, damaged := range []bool{false, true} {
		for n, counts := range f.blocks.notes {
			if damaged {
				f.blocks.notes[n] = append(counts, 1)
			}
		}
		req := allMinutes(rollups.Operations)
		got, err := newCaching(f.live, f.blocks, 1<<20).Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" {
			t.Error(how)
		}
		if slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count copies" }) != damaged {
			t.Errorf("damaged: %t, plan: %v", damaged, got.Plan)
		}
	}
}
