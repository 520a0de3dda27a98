package dispatch_test

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// TestMinutesOfQueriers compares what one process and several queriers count with brute force: for spans
// that came more than once, traces whose parts lie in blocks and in memory, and readers of some namespaces.
func TestMinutesOfQueriers(t *testing.T) {
	seed, found, at := testseed.New(t), 0, time.Unix(0, int64(traceqltest.Now))
	for round := range 6 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		pushes := rollupstest.RandomSpans(rng, at, 8)
		all, err := trace.AssembleAll(pushes...)
		if err != nil {
			t.Fatal(err)
		}
		in := put(t, rng, pushes)
		for name, q := range map[string]rollups.Source{"one process": ask(in), "several queriers": several(t, rng, in)} {
			for range 4 {
				req := rollupstest.RandomRequest(rng, at)
				for _, reader := range []*redact.Reader{nil, redact.Parse("n1")} {
					ctx := redact.NewContext(t.Context(), reader)
					got, err := q.Rollups(ctx, tenant.Single, req)
					if err != nil || !got.Completeness.Complete() {
						t.Fatalf("%s: %v, %+v", name, err, got)
					}
					want, _ := rollupstest.Traces(all).Rollups(ctx, tenant.Single, req)
					if len(want.Series)+len(got.Series) > 0 && !reflect.DeepEqual(rollupstest.Comparable(req, got.Series, want.Series), want.Series) {
						t.Fatalf("round %d, %s, a reader of %v, %+v:\ngot  %+v\nwant %+v", round, name, reader, req, got.Series, want.Series)
					}
					found += len(want.Series)
				}
			}
		}
	}
	if found == 0 {
		t.Error("nothing was counted in all rounds")
	}
}
