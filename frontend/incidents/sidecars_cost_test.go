//go:build unix

package incidents

import (
	"fmt"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/block/blocktest"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// previews returns the spans of one service in some preview environments, each with a sidecar that names none.
func previews(n int, inNamespaces bool) *testspans.Batch {
	batch := testspans.New()
	for i := range n {
		name := fmt.Sprint("pr-", i)
		span := testspans.Span{Trace: testspans.TraceID(uint64(1 + i)), ID: testspans.ID(1), Service: "job." + name, Name: name, Kind: ptrace.SpanKindServer,
			Start: minute(float64(i % 50)), Duration: time.Millisecond, Attributes: testspans.Attributes{"component": "proxy", "istio.namespace": name}}
		batch.Join(span)
		span.ID = testspans.ID(2)
		span.Service = "job"
		span.Name = "GET /"
		span.Attributes = nil
		span.Resource = testspans.Attributes{"deployment.environment.name": name}
		if inNamespaces {
			span.Resource["service.namespace"] = name
		}
		batch.Join(span)
	}
	return batch
}

func TestCostOfSidecarsIsLinear(t *testing.T) {
	for _, inNamespaces := range []bool{false, true} {
		cost := func(n int) (seconds float64) {
			inShop(t, 1, func(t *testing.T, s *shop) {
				if _, err := s.live.Append(previews(n, inNamespaces).OTLP(), uint64(minute(60).UnixNano())); err != nil {
					t.Fatal(err)
				}
				seconds = blocktest.Least(t, 3, func() {
					r := findings.Request{Start: opening, End: minute(60), Now: minute(60), Causes: true}
					if _, err := (*Keeper)(nil).Findings(t.Context(), s.o.Querier, tenant.Single, r); err != nil {
						t.Fatal(err)
					}
				})
			})
			return seconds
		}
		few := cost(300)
		many := cost(3000)
		t.Logf("in namespaces %t: %.3f s and %.3f s", inNamespaces, few, many)
		if many > 20*few {
			t.Error("ten times the sidecars take over 20 times the CPU")
		}
	}
}
