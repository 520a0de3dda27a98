package rollups_test

import (
	"math/rand/v2"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// A service that exports later than its caller and its callee looks like a missing hop between them.
func TestLateSpansMakeNoFalseEdges(t *testing.T) {
	cfg := loadgen.DefaultConfig()
	cfg.Spans = 20_000
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	isLate := map[string]bool{"storefront": true, "edge": false} // the first passes some paths on
	all := columns.New("all", columns.DefaultOptions())
	arrived := columns.New("arrived", columns.DefaultOptions())
	for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
		for set, body := range map[*columns.Set][]byte{all: r.Body, arrived: withoutLateServices(t, rng, isLate, r.Body)} {
			if _, err := set.Append(body, uint64(r.Clock)); err != nil {
				t.Fatal(err)
			}
		}
	}
	want := directCalls(t, all)
	for edge, calls := range directCalls(t, arrived) {
		if calls > want[edge] {
			t.Errorf("%v has %v calls, and only %v once all spans have arrived", edge, calls, want[edge])
		}
	}
}

func withoutLateServices(t *testing.T, rng *rand.Rand, isLate map[string]bool, body []byte) []byte {
	traces, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(body)
	if err != nil {
		t.Fatal(err)
	}
	traces.ResourceSpans().RemoveIf(func(rs ptrace.ResourceSpans) bool {
		service := trace.ServiceName(rs.Resource().Attributes())
		if _, known := isLate[service]; !known {
			isLate[service] = rng.IntN(3) == 0
		}
		return isLate[service]
	})
	body, err = (&ptrace.ProtoMarshaler{}).MarshalTraces(traces)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

func directCalls(t *testing.T, set *columns.Set) map[[2]string]float64 {
	batches, err := set.Parts()[0].(storage.Scanner).Batches(derivedtest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	table := rollups.NewTable(rollups.Finest)
	for _, batch := range batches {
		if err := rollups.CountEdges(derivedtest.Context(t), batch, func(int) *rollups.Table { return table }); err != nil {
			t.Fatal(err)
		}
	}
	calls := map[[2]string]float64{}
	for _, s := range table.Series() {
		if s.Connection == rollups.Direct {
			calls[[2]string{s.Client.Name, s.Server.Name}] += s.Total().Calls
		}
	}
	return calls
}
