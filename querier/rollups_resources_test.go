package querier_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/rollup"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func ofResource(keys ...string) (fields []storage.Field) {
	for _, key := range keys {
		fields = append(fields, storage.Field{Of: storage.OfResource, Key: key})
	}
	return fields
}

// randomResourcesRequest mostly has attributes and fields that summaries have.
func randomResourcesRequest(rng *rand.Rand) *rollups.Request {
	req := rollupstest.RandomRequest(rng, minutesBegin)
	for req.Subject != rollups.Operations {
		req = rollupstest.RandomRequest(rng, minutesBegin)
	}
	if rng.IntN(5) > 0 {
		req.By &^= rollups.ByName | rollups.ByClient | rollups.ByServer | rollups.ByConnection | rollups.ByStage
	}
	keys := []string{"service.version", "k8s.namespace.name", "service.namespace", pick(rng, "container.image.name", "container.image.name", "pod")}
	rng.Shuffle(len(keys), func(i, k int) { keys[i], keys[k] = keys[k], keys[i] })
	req.Attributes, req.Explain, req.Narrow = ofResource(keys[:1+rng.IntN(len(keys))]...), true, rng.IntN(3) == 0
	return req
}

func scansOf(a *rollups.Answer) int { return countSteps(a.Plan, "count") }

// TestResourceSummariesOracle compares rollups by resource attributes with brute force, while spans arrive late, twice
// and in differing copies, and are merged, expired and deleted. Summaries from before a change stay in the store.
func TestResourceSummariesOracle(t *testing.T) {
	seed, spared := testseed.New(t), 0
	for round := 0; round < effort.Size(t, 4, minutesRounds(t)) || spared == 0 && round < 100; round++ {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		withRestartsAndRareNames(f)
		f.varySpans(round)
		for change := range 25 {
			f.change()
			if rng.IntN(3) > 0 {
				f.summarize()
			}
			all, ctx, req := f.traces(nil), t.Context(), randomResourcesRequest(rng)
			if rng.IntN(6) == 0 {
				ctx = redact.NewContext(ctx, redact.Parse("n1"))
			}
			var scans []int
			for _, q := range []rollups.Source{f.querierWithout(plan.SummariesRule), f.querierWithout(), f.querier} {
				got, err := q.Rollups(ctx, tenant.Single, req)
				if err != nil || !got.Completeness.Complete() {
					t.Fatalf("round %d, change %d: %v, %+v", round, change, err, got)
				}
				if how := f.differs(ctx, req, got, all); how != "" {
					t.Fatalf("round %d, change %d, querier %d: %s", round, change, len(scans), how)
				}
				scans = append(scans, scansOf(got))
			}
			if scans[1] < scans[0] {
				spared++
			}
		}
	}
	if spared == 0 {
		t.Error("no summary has spared a scan")
	}
}

// withCanary returns a fleet with a summarized block, in which one of three pods of a service has another version.
func withCanary(t *testing.T) *fleet {
	f, batch := newFleet(t, rand.New(rand.NewPCG(1, 0))), spans.New()
	for n, version := range []string{"1.2", "1.3", "1.2"} {
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Service: "cart", Version: version, Name: "GET", Kind: ptrace.SpanKindServer,
			Start: minutesBegin.Add(time.Duration(n) * time.Minute), Duration: time.Second, TraceState: "ot=th:c", Resource: spans.Attributes{"k8s.pod.name": fmt.Sprint(n)}})
	}
	f.blocks.writeGroups(t, f.rng, setOf(t, batch.OTLP()), 0, 0)
	f.summarize()
	return f
}

// TestKeptResourceSummary reads the stored format, whose series have no fixed order. A missing file is written.
func TestKeptResourceSummary(t *testing.T) {
	f, file := withCanary(t), filepath.Join("testdata", string(rollup.ResourcesSummary.Kind))
	var name corrections.Name
	for n := range f.blocks.notes {
		if n.Kind == rollup.ResourcesSummary.Kind {
			name = n
		}
	}
	kept, err := os.ReadFile(file)
	if os.IsNotExist(err) {
		kept, _ = corrections.Decompress(f.blocks.notes[name], func(int64) error { return nil })
		t.Fatalf("%s was missing; writing it: %v", file, os.WriteFile(file, kept, 0o644))
	}
	for what, c := range map[string]struct {
		stored []byte
		scans  bool
	}{
		"new":       {f.blocks.notes[name], false},
		"kept":      {corrections.Compress(kept), false},
		"too large": {nil, true},
		"cut short": {corrections.Compress(kept[:len(kept)-3]), true},
	} {
		f.blocks.notes[name] = c.stored
		from := rollups.Of(minutesBegin)
		got, err := f.querierWithout().Rollups(t.Context(), tenant.Single, &rollups.Request{From: from, To: from + 3, Step: 1, By: rollups.ByService | rollups.ByOperation | rollups.ByFacts,
			Percentiles: true, Weighted: true, Attributes: ofResource("service.version"), Explain: true})
		if err != nil {
			t.Fatal(err)
		}
		var points []string
		for _, s := range got.Series {
			for _, p := range s.Points {
				points = append(points, fmt.Sprint(s.AttributeValues(), " ", p.Minute-from, " ", p.Calls, " ", p.Durations.Seconds()))
			}
		}
		scans := slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count" })
		if want := []string{"[1.2] 0 4 4", "[1.2] 2 4 4", "[1.3] 1 4 4"}; !slices.Equal(points, want) || scans != c.scans {
			t.Errorf("%s: %q by the plan %+v, want %q", what, points, got.Plan, want)
		}
	}
}
