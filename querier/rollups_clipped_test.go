package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// fleetOfLongBlock has one block with random spans in each of the ten hours before minutesBegin.
func fleetOfLongBlock(t *testing.T, rng *rand.Rand) *fleet {
	f := newFleet(t, rng)
	for hour := range 10 {
		f.inBlock[nil] = append(f.inBlock[nil], rollupstest.RandomSpans(rng, minutesBegin.Add(time.Duration(hour-10)*time.Hour), 3)...)
	}
	f.blocks.writeGroups(t, rng, setOf(t, slices.Concat(f.inBlock[nil]...)), 50, 0)
	return f
}

// What a querier has counted for a short range of a long block must not answer another range.
func TestShortRangesOfLongBlock(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	f := fleetOfLongBlock(t, rng)
	all := f.traces(nil)
	for range 30 {
		usual := rollupstest.RandomRequest(rng, minutesBegin)
		usual.Step = pick[uint32](rng, 1, 5, 60, 90)
		usual.Narrow = rng.IntN(2) == 0
		for range 3 {
			req := *usual
			req.From = rollups.Of(minutesBegin) - rollups.Minute(60*rng.IntN(11)+rng.IntN(2))
			req.To = req.From + rollups.Minute(req.Step*pick[uint32](rng, 1, 2, 30))
			got, err := f.querier.Rollups(t.Context(), tenant.Single, &req)
			if err != nil {
				t.Fatal(err)
			}
			if how := f.differs(t.Context(), &req, got, all); how != "" {
				t.Fatal(how)
			}
		}
	}
}

// The first short range of a long block is counted alone. For the second, all of the block is counted, which serves the others.
func TestLongBlockIsClippedOnce(t *testing.T) {
	f := fleetOfLongBlock(t, rand.New(rand.NewPCG(1, 0)))
	for name, attributes := range map[string][]storage.Field{"rollup": nil, "spans": {{Of: storage.OfSpan, Key: "code"}}} {
		q := newCaching(f.live, f.blocks, 64<<20)
		var cached []bool
		for _, hoursAgo := range []rollups.Minute{3, 3, 5, 7} {
			from := rollups.Of(minutesBegin) - 60*hoursAgo
			req := &rollups.Request{From: from, To: from + 60, Step: 1, By: rollups.ByService, Attributes: attributes, Narrow: true, Explain: true}
			got, err := q.Rollups(t.Context(), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			cached = append(cached, countSteps(got.Plan, plan.Cached.StepName()) > 0)
		}
		if want := []bool{false, true, false, true}; !slices.Equal(cached, want) {
			t.Errorf("%s: the cache answers %v, want %v", name, cached, want)
		}
	}
}

// The check for hangs counts the pods of five minutes, which move on in each round. All minutes of a long block would
// take too much memory.
func TestNarrowRangeThatMoves(t *testing.T) {
	for minutes, want := range map[int][]bool{40: {false, true, true, true}, 600: {false, false, false, false}} {
		rng := rand.New(rand.NewPCG(1, 0))
		f, batch := newFleet(t, rng), spans.New()
		for m := range minutes {
			for range m % 7 {
				batch.Add(spans.Span{Trace: spans.TraceID(rng.Uint64()), ID: spans.ID(1), Service: "web", Name: "GET",
					Start: minutesBegin.Add(time.Duration(m-minutes) * time.Minute), Resource: spans.Attributes{"k8s.pod.name": fmt.Sprint("web-", m%2)}})
			}
		}
		f.blocks.writeGroups(t, rng, setOf(t, batch.OTLP()), 50, 0)
		q := newCaching(f.live, f.blocks, 64<<20)
		var cached []bool
		for first, calls := range []float64{10, 15, 20, 18} { // five terms of 0, 1, ... 6, 0
			from := rollups.Of(minutesBegin) - rollups.Minute(minutes-first)
			req := &rollups.Request{From: from, To: from + 5, Step: 5, By: rollups.ByService, Attributes: ofResource("k8s.pod.name"), Narrow: true, Explain: true}
			got, err := q.Rollups(t.Context(), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			if len(got.Series) != 2 || got.Series[0].Total().Calls+got.Series[1].Total().Calls != calls {
				t.Errorf("from minute %d of %d: %+v, want %g calls in two pods", first, minutes, got.Series, calls)
			}
			cached = append(cached, countSteps(got.Plan, plan.Cached.StepName()) > 0)
		}
		if !slices.Equal(cached, want) {
			t.Errorf("a block of %d minutes: the cache answers %v, want %v", minutes, cached, want)
		}
	}
}
