package rollups_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// Each batch has one trace, so that most are judged without their edges.
func TestStoreCallsAgreeWithEdges(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	at := time.Unix(1_700_000_000, 0)
	outcomes := map[string]int{}
	for round := range 3000 {
		set := columns.New("live", columns.DefaultOptions())
		for _, span := range rollupstest.RandomSpans(rng, at, 1) {
			if _, err := set.Append(span, uint64(at.UnixNano())); err != nil {
				t.Fatal(err)
			}
		}
		batches, err := set.Parts()[0].(storage.Scanner).Batches(derivedtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		if len(batches) == 0 { // the clock of the trace is far off
			continue
		}
		ofEdges, err := rollups.CallOutcomes(derivedtest.Context(t), batches[0], nil)
		if err != nil {
			t.Fatal(err)
		}
		err = rollups.EachStoreCall(derivedtest.Context(t), batches[0], func(call *rollups.StoreCall) {
			want := storage.ValueAt(ofEdges, call.Row).Text
			outcomes[want]++
			if want == string(derived.RoleRepeat) || call.Failed != (want == string(derived.OutcomeFailed)) {
				t.Errorf("round %d: got %+v, and edges judge it as %q", round, call, want)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	if len(outcomes) != 4 {
		t.Errorf("the calls lack an outcome: %v", outcomes)
	}
}
