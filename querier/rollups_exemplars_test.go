package querier_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestRollupExemplars expects the longest span of each operation from any source, for no more operations
// than were requested.
func TestRollupExemplars(t *testing.T) {
	seed, found := testseed.New(t), 0
	for round := range 6 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		for change := range 25 {
			f.change()
			ctx, req := t.Context(), rollupstest.RandomRequest(rng, minutesBegin)
			if req.Subject, req.Exemplars = rollups.Operations, pick(rng, 2, 1000, 1000); rng.IntN(5) == 0 {
				ctx = redact.NewContext(ctx, redact.Parse("n1"))
			}
			if req.By&rollups.ByFacts != 0 { // a part of them may lack the longest span, which has another key by its layout
				req.Exemplars = 1000
			}
			got, err := f.querier.Rollups(ctx, tenant.Single, req)
			if err != nil || !got.Completeness.Complete() {
				t.Fatalf("round %d, change %d: %v, %+v", round, change, err, got)
			}
			want, err := f.traces(nil).Rollups(ctx, tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			got.Exemplars = rollupstest.ExemplarsWithoutLayout(got.Exemplars)
			wrong := slices.ContainsFunc(got.Exemplars, func(e rollups.Exemplar) bool { return !slices.Contains(want.Exemplars, e) })
			if wrong || len(got.Exemplars) != min(len(want.Exemplars), req.Exemplars) {
				t.Fatalf("round %d, change %d, %+v:\ngot  %v\nwant %v", round, change, req, got.Exemplars, want.Exemplars)
			}
			found += len(got.Exemplars)
		}
	}
	if found == 0 {
		t.Error("no request had any")
	}
}
