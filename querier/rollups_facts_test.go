package querier_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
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

// A block of format 5 answers with guessed facts, and one of format 6 with outdated ones. Both are scanned only for exact
// facts. A probe that is in two blocks counts once, and no exact answer comes from the cache for an inexact one.
func TestFactsOfOlderBlocks(t *testing.T) {
	const exact = derived.HealthPath | derived.ProberAgent
	stored := map[int][rollups.Subjects]derived.Facts{
		5: {derived.HealthPath | derived.Guessed, derived.Guessed},
		6: {exact | derived.Outdated, exact | derived.Outdated},
		7: {exact, exact},
	}
	for _, formats := range [][]int{{7}, {6}, {5}, {5, 5}, {6, 6}, {5, 7}, {6, 7}, {7, 5}, {7, 6}} {
		f := factsFleet(t, formats, "GET /healthz", spans.Attributes{"user_agent.original": "kube-probe/1.30"})
		oldest := slices.Min(formats)
		for subject := range rollups.Subject(rollups.Subjects) {
			want := stored[oldest][subject]
			mustScan := false
			if subject == rollups.Operations { // the later block has the duplicate, which only a scan can leave out of old counts
				want = stored[formats[0]][subject]
				mustScan = len(formats) == 2 && formats[1] < 7
			}
			got, scans := f.askFacts(subject, false)
			if len(got) != 1 || got[0].Facts != want || got[0].Total().Calls != 1 || scans != mustScan {
				t.Errorf("formats %v, subject %d: scans %t, %+v", formats, subject, scans, got)
			}
			got, _ = f.askFacts(subject, true)
			if len(got) != 1 || got[0].Facts != exact || got[0].Total().Calls != 1 {
				t.Errorf("formats %v, subject %d, exact: %+v", formats, subject, got)
			}
		}
	}
}

// Django gives a 404 the error status, which format 6 stores as a failure. Only an answer with facts or edges
// can say that it is outdated, so no other may have it: not from the block, the summary of its day or the cache.
func TestOutdatedErrors(t *testing.T) {
	f := factsFleet(t, nil, "")
	batch := spans.New()
	batch.Add(spans.Span{Trace: spans.TraceID(1), ID: spans.ID(1), Name: "GET /a", Kind: ptrace.SpanKindServer, Start: minutesBegin, Service: "shop",
		Attributes: spans.Attributes{"http.response.status_code": 404}}).Status().SetCode(ptrace.StatusCodeError)
	f.format = 6
	f.live.sets[0] = setOf(t, batch.OTLP())
	f.inLive[0] = [][]byte{batch.OTLP()}
	f.cutWith(0, nil, 0)
	f.note()
	f.askFacts(rollups.Edges, false)
	from := rollups.Of(minutesBegin) / days.Minutes * days.Minutes
	for _, c := range []struct {
		req     rollups.Request
		errors  float64
		fromDay bool
	}{
		{rollups.Request{By: rollups.ByFacts, HTTPErrors: true}, 1, true},
		{rollups.Request{By: rollups.ByName}, 1, true}, // as span metrics ask
		{rollups.Request{HTTPErrors: true}, 0, false},
		{rollups.Request{By: rollups.ByFacts, HTTPErrors: true, ExactFacts: true}, 0, false},
		{rollups.Request{Subject: rollups.Edges, By: rollups.ByFacts, HTTPErrors: true}, 1, true},
		{rollups.Request{Subject: rollups.Edges, HTTPErrors: true, ExactFacts: true}, 0, false},
		{rollups.Request{Subject: rollups.Edges, HTTPErrors: true}, 1, true},
		{rollups.Request{Subject: rollups.Edges, HTTPErrors: true, ExactFacts: true}, 0, false},
	} {
		c.req.From = from
		c.req.To = from + days.Minutes
		c.req.Step = 60
		c.req.Explain = true
		got, err := f.querier.Rollups(t.Context(), tenant.Single, &c.req)
		if err != nil || len(got.Series) != 1 {
			t.Fatalf("%+v: %+v, %v", c.req, got, err)
		}
		if fromDay := countSteps(got.Plan, view.DayStep) > 0; got.Series[0].Total().Errors != c.errors || fromDay != c.fromDay {
			t.Errorf("%+v: %+v", c, got)
		}
		hasOutdatedEdges := c.req.Subject == rollups.Edges && !c.req.ExactFacts
		if !got.Completeness.Complete() || got.Completeness.Outdated != hasOutdatedEdges {
			t.Errorf("%+v: %+v", c, got.Completeness)
		}
	}
}

func TestRevisionsAreBounded(t *testing.T) {
	const revisions = rollups.MaxRevisions + 3
	var list []spans.Attributes
	for n := range revisions + 1 { // the last is the busiest
		list = append(list, spans.Attributes{"component": "proxy", "istio.canonical_revision": fmt.Sprintf("v%03d", min(n, revisions-1))})
	}
	f := factsFleet(t, []int{7}, "ingress", list...)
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
