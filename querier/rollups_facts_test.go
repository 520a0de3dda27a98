package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// factsFleet has the same SERVER spans, one for each set of attributes, in a block.
func factsFleet(t *testing.T, name string, attributes ...spans.Attributes) *fleet {
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	f.querier = newCaching(f.live, f.blocks, 64<<20)
	batch := spans.New()
	for n, a := range attributes {
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Name: name, Kind: ptrace.SpanKindServer, Start: minutesBegin, Service: "shop", Attributes: a})
	}
	f.live.sets[0] = setOf(t, batch.OTLP())
	f.inLive[0] = [][]byte{batch.OTLP()}
	f.cutWith(0, nil, 0)
	return f
}

// askFacts returns the series in the finest view, whose cached counts also serve other requests.
func (f *fleet) askFacts(exact bool) (series []rollups.Series, scans bool) {
	req := allMinutes(rollups.Operations)
	req.By = rollups.Finest.By
	req.Percentiles = true
	req.HTTPErrors = true
	req.Weighted = true
	req.ExactFacts = exact
	got, err := f.querier.Rollups(f.t.Context(), tenant.Single, req)
	if err != nil {
		f.t.Fatal(err)
	}
	return got.Series, slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count" })
}

func TestRevisionsAreBounded(t *testing.T) {
	const revisions = rollups.MaxRevisions + 3
	var list []spans.Attributes
	for n := range revisions + 1 { // the last is the busiest
		list = append(list, spans.Attributes{"component": "proxy", "istio.canonical_revision": fmt.Sprintf("v%03d", min(n, revisions-1))})
	}
	f := factsFleet(t, "ingress", list...)
	got, scans := f.askFacts(false)
	if scans || len(got) != 1+rollups.MaxRevisions || got[0].Revision != "" || got[0].Total().Calls != 3 || got[len(got)-1].Total().Calls != 2 {
		t.Errorf("scans %t, %d series from %+v to %+v", scans, len(got), got[0], got[len(got)-1])
	}
	got, _ = f.askFacts(true)
	if len(got) != revisions {
		t.Errorf("%d exact revisions, want %d", len(got), revisions)
	}
}

// Detection asks for the pods of all environments within a limit, and then for those of one service.
func TestPodsAreCountedOnce(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	f.querier = newCaching(f.live, f.blocks, 64<<20)
	batch := spans.New()
	for n := range 18 {
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Kind: ptrace.SpanKind(n % 6), Start: minutesBegin,
			Service: "shop", Resource: spans.Attributes{"k8s.pod.name": fmt.Sprint("shop-", n/6)}})
	}
	f.live.sets[0] = setOf(t, batch.OTLP())
	f.inLive[0] = [][]byte{batch.OTLP()}
	f.cutWith(0, nil, 0)
	for i, asked := range []rollups.Request{{MaxBytes: 1 << 20}, {Services: []string{"shop"}}} {
		req := allMinutes(rollups.Operations)
		req.By = rollups.ByService | rollups.ByKind
		req.Attributes = []storage.Field{{Of: storage.OfResource, Key: "k8s.pod.name"}}
		req.NoOutgoing = true
		req.MaxBytes = asked.MaxBytes
		req.Services = asked.Services
		got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		scans := slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count" })
		const pods = 3
		const kinds = 4
		if len(got.Series) != pods*kinds || scans != (i == 0) {
			t.Errorf("request %d: scans %t, %+v", i, scans, got.Series)
		}
	}
}
