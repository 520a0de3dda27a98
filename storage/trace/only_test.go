package trace_test

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// TestOnly leaves spans out of traces: the others stay as they were, and what is on the
// wire is what the trace says.
func TestOnly(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	g := tracetest.New(rng, tracetest.Config{Traces: 3})
	traces, err := trace.AssembleAll(g.Request(), g.Request(), g.Request())
	if err != nil {
		t.Fatal(err)
	}
	for _, whole := range traces {
		for _, part := range []int{0, 5, 50, 100} { // of 100
			keep, want := make([]bool, len(whole.Spans)), []trace.Span{}
			for i := range keep {
				if keep[i] = rng.IntN(100) < part; keep[i] {
					want = append(want, whole.Spans[i])
				}
			}
			got := whole.Only(keep)
			if (got == whole) != (len(want) == len(whole.Spans)) || len(got.Spans) != len(want) {
				t.Fatalf("%d of %d spans, want %d", len(got.Spans), len(whole.Spans), len(want))
			}
			for i := range want {
				if !bytes.Equal(got.Spans[i].Raw, want[i].Raw) || got.Service(&got.Spans[i]) != whole.Service(&want[i]) {
					t.Fatalf("span %d differs", i)
				}
			}
			again, err := trace.Assemble(got.Wire())
			if len(want) == 0 {
				if len(got.Wire()) > 0 {
					t.Errorf("%d bytes without a span", len(got.Wire()))
				}
				continue
			}
			if err != nil || len(again.Resources) != len(got.Resources) || len(again.Scopes) != len(got.Scopes) || len(again.Spans) != len(got.Spans) {
				t.Fatalf("%v: read back it is another trace", err)
			}
		}
	}
}
