package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/days"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// factsFleet has the same SERVER spans, one for each set of attributes, in a block of each of some formats.
func factsFleet(t *testing.T, formats []int, name string, attributes ...spans.Attributes) *fleet {
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	f.querier = newCaching(f.live, f.blocks, 64<<20)
	batch := spans.New()
	for n, a := range attributes {
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Name: name, Kind: ptrace.SpanKindServer, Start: minutesBegin, Service: "shop", Attributes: a})
	}
	for _, f.format = range formats {
		f.live.sets[0] = setOf(t, batch.OTLP())
		f.inLive[0] = [][]byte{batch.OTLP()}
		f.cutWith(0, nil, 0)
	}
	return f
}

// askFacts returns the series in the finest view, whose cached counts also serve other requests.
func (f *fleet) askFacts(subject rollups.Subject, exact bool) (series []rollups.Series, scans bool) {
	req := allMinutes(subject)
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

// A block of format 5 answers with guessed facts, and is scanned only for exact ones. A probe that is in two blocks
// counts once, and neither kind of answer comes from the cache for the other.
func TestFactsOfOlderBlocks(t *testing.T) {
	const exact = derived.HealthPath | derived.ProberAgent
	guessed := [rollups.Subjects]derived.Facts{derived.HealthPath | derived.Guessed, derived.Guessed}
	for _, formats := range [][]int{{6}, {5}, {5, 5}, {5, 6}, {6, 5}} {
		f := factsFleet(t, formats, "GET /healthz", spans.Attributes{"user_agent.original": "kube-probe/1.30"})
		isOld := slices.Contains(formats, 5)
		for subject := range rollups.Subject(rollups.Subjects) {
			for _, wantsExact := range []bool{false, true, false} {
				want := exact
				if !wantsExact && (formats[0] == 5 || isOld && subject == rollups.Edges) {
					want = guessed[subject]
				}
				got, scans := f.askFacts(subject, wantsExact)
				if len(got) != 1 || got[0].Facts != want || got[0].Total().Calls != 1 || scans != (wantsExact && isOld) {
					t.Errorf("formats %v, subject %d, exact %t: scans %t, %+v", formats, subject, wantsExact, scans, got)
				}
			}
		}
	}
}

func TestRevisionsAreBounded(t *testing.T) {
	const revisions = rollups.MaxRevisions + 3
	var list []spans.Attributes
	for n := range revisions + 1 { // the last is the busiest
		list = append(list, spans.Attributes{"component": "proxy", "istio.canonical_revision": fmt.Sprintf("v%03d", min(n, revisions-1))})
	}
	f := factsFleet(t, []int{6}, "ingress", list...)
	got, scans := f.askFacts(rollups.Operations, false)
	if scans || len(got) != 1+rollups.MaxRevisions || got[0].Revision != "" || got[0].Total().Calls != 3 || got[len(got)-1].Total().Calls != 2 {
		t.Errorf("scans %t, %d series from %+v to %+v", scans, len(got), got[0], got[len(got)-1])
	}
	got, _ = f.askFacts(rollups.Operations, true)
	if len(got) != revisions {
		t.Errorf("%d exact revisions, want %d", len(got), revisions)
	}
}

// The summary of a day with a block of format 5 has guessed facts, so it does not serve a request for exact ones.
func TestGuessedFactsOfDays(t *testing.T) {
	f := factsFleet(t, []int{5}, "GET /healthz", nil)
	f.note()
	from := rollups.Of(minutesBegin) / days.Minutes * days.Minutes
	for exact, want := range map[bool]derived.Facts{false: derived.HealthPath | derived.Guessed, true: derived.HealthPath} {
		got, err := f.querier.Rollups(t.Context(), tenant.Single, &rollups.Request{From: from, To: from + days.Minutes, Step: 60, By: rollups.ByFacts, ExactFacts: exact, Explain: true})
		if err != nil || len(got.Series) != 1 || got.Series[0].Facts != want || (countSteps(got.Plan, view.DayStep) == 0) != exact {
			t.Errorf("exact %t: %+v, %v", exact, got, err)
		}
	}
}

// Detection asks for the pods of all environments within a limit, and then for those of one service.
func TestPodsAreCountedOnce(t *testing.T) {
	f := factsFleet(t, nil, "")
	batch := spans.New()
	for n := range 18 {
		batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Kind: ptrace.SpanKind(n % 6), Start: minutesBegin,
			Service: "shop", Resource: spans.Attributes{"k8s.pod.name": fmt.Sprint("shop-", n/6)}})
	}
	f.format = 6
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
