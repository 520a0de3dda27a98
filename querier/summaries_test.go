package querier_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/callsample"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/offline"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/redaction/redactiontest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// notesOf wants the summaries of some blocks.
type notesOf struct {
	notes
	blocks []ulid.ULID
}

func (n notesOf) Blocks() []ulid.ULID { return n.blocks }

// summarize stores the summaries of all blocks, as the compactor does. No query may run meanwhile.
func (f *fleet) summarize() { f.summarizeBy(nil) }

func (f *fleet) summarizeBy(rules *derived.Rules) {
	if f.blocks.notes == nil {
		f.blocks.notes = notes{}
	}
	to := notesOf{notes: f.blocks.notes}
	for _, e := range f.blocks.list() {
		to.blocks = append(to.blocks, e.ID)
	}
	if err := offline.StoreSummaries(derived.NewContext(f.t.Context(), rules), f.blocks, nil, tenant.Single, to); err != nil {
		f.t.Fatal(err)
	}
}

// withErrors gives the spans that a fleet will push messages, exceptions and statements.
func withErrors(f *fleet) {
	for n, b := range f.spans {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
		if err != nil {
			f.t.Fatal(err)
		}
		span := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
		if f.rng.IntN(3) == 0 {
			span.Status().SetCode(ptrace.StatusCodeError)
			span.Status().SetMessage(pick(f.rng, "", "refused", fmt.Sprint("no row ", n)))
		}
		for range pick(f.rng, 0, 0, 0, 1, 3) {
			event := span.Events().AppendEmpty().Attributes()
			event.PutStr("exception.type", pick(f.rng, "Timeout", "KeyError"))
			event.PutStr("exception.message", pick(f.rng, "gone", fmt.Sprint("user ", n)))
			event.PutStr("exception.stacktrace", pick(f.rng, "", "Error\n\tat shop.Cart.add(Cart.java:1)\nCaused by: java.io.IOException: reset"))
		}
		if f.rng.IntN(3) == 0 {
			span.SetKind(ptrace.SpanKindClient)
			span.Attributes().PutStr("db.system.name", "postgresql")
			span.Attributes().PutStr("db.query.text", fmt.Sprint("SELECT ", n))
		}
		f.spans[n], err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			f.t.Fatal(err)
		}
	}
}

var allErrors = errorkind.AnyError()

// randomErrorsRequest has the conditions of the pages, and some that summaries cannot answer.
func randomErrorsRequest(f *fleet) *errorcount.Request {
	rng := f.rng
	node := rollups.Node{Name: pick(rng, "example.com", "example.com", "postgresql", "localhost:81", "billing", "jobs"), Kind: pick(rng, rollups.External, rollups.Database, rollups.Queue)}
	req := &errorcount.Request{Where: allErrors, Stacks: true, Groups: 3000, Messages: 1000, Listed: 3000}
	for range rng.IntN(3) {
		req.Where = errorkind.And(req.Where, pick(rng, `resource.service.name = "a"`, `span:operation != "GET"`, `(kind = server || kind = consumer)`,
			`!(resource.service.namespace != "")`, `span:environment = "production"`, `span:environment = ""`, `resource.service.version = "1.0"`,
			`span:class =~ "call|root|wait"`, `span:class != "other"`,
			spanfilter.Naming(node), spanfilter.Naming(node), `span.server.address != nil`, `kind = client && span.url.full =~ ".*a@b"`, `span.code = 200`))
	}
	start := minutesBegin.Add(pick(rng, -time.Hour, time.Duration(rng.Int64N(int64(2*time.Minute)))))
	length := pick(rng, 5*time.Hour, 5*time.Hour, 3*time.Minute+time.Duration(rng.IntN(1e9)))
	req.Start, req.End, req.Step = uint64(start.UnixNano()), uint64(start.Add(length).UnixNano()), length/50
	for _, t := range f.traces(nil)[:rng.IntN(1+len(f.traces(nil)))*rng.IntN(2)] {
		s := pick(rng, t.Spans...)
		req.Except = append(req.Except, errorcount.SpanKey{Start: s.Start, Trace: t.ID, Span: s.ID})
	}
	slices.SortFunc(req.Except, errorcount.SpanKey.Compare)
	return req
}

// errorsOf prints the errors of a request, and when its groups last occur.
func errorsOf(ctx context.Context, t *testing.T, q *querier.Querier, req errorcount.Request) string {
	count := func() *errorcount.Answer {
		a, err := q.CountErrors(ctx, tenant.Single, &req)
		if err != nil || !a.Completeness.Complete() {
			t.Fatalf("%v, %+v", err, a)
		}
		if len(req.Except) > 0 {
			a, err = errorcount.Merge(&req, a.Parts())
		}
		if err != nil {
			t.Fatal(err)
		}
		return a
	}
	a := count()
	req.Known = append(a.Known, "unknown")
	for _, g := range a.Groups { // sums of weights depend on their order
		g.Extra = math.Round(g.Extra*1e3) / 1e3
		for i := range g.ExtraPoints {
			g.ExtraPoints[i] = math.Round(g.ExtraPoints[i]*1e3) / 1e3
		}
		for _, shares := range [][]errorcount.Share{g.Services, g.Operations, g.Versions} {
			for i := range shares {
				shares[i].Extra = math.Round(shares[i].Extra*1e3) / 1e3
			}
		}
	}
	return printedErrors(t, a) + printed(count().Last)
}

var postgres = rollups.Node{Name: "postgresql", Kind: rollups.Database}

// callsOf prints the calls of a request, or returns "" if the querier has no summaries for it.
func callsOf(ctx context.Context, t *testing.T, q *querier.Querier, req callsample.Request) string {
	a, err := q.SampleCalls(ctx, tenant.Single, &req)
	if err != nil || !a.Completeness.Complete() {
		t.Fatalf("%v, %+v", err, a)
	}
	if a.Until == req.Start {
		return ""
	}
	var lines []string
	for _, c := range a.Calls {
		lines = append(lines, fmt.Sprintln(c.Trace, c.Span, c.Start, c.Duration, c.Failed, c.OneIn, c.Weight, c.Service, c.Namespace, c.Operation, c.Facts, c.Endpoint, c.EndpointKind))
	}
	slices.Sort(lines)
	return fmt.Sprint(a.Until, lines)
}

// TestSummariesOracle compares answers from summaries with those from spans, while spans arrive late and twice, traces
// are deleted, attributes are redacted, and blocks are merged, expire and at last are thinned. Summaries that were
// stored before a change stay in the store.
func TestSummariesOracle(t *testing.T) {
	seed, spared, sampled := testseed.New(t), 0, 0
	for round := 0; round < effort.Size(t, 3, minutesRounds(t)) || (spared == 0 || sampled == 0) && round < 100; round++ {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		f.blocks.cache = nil // so that reads can be counted
		withRestartsAndRareNames(f)
		withSampling(f)
		withErrors(f)
		ids, warm := withSecrets(f), f.querierWithout()
		check := func(when string) {
			ctx := t.Context()
			if rng.IntN(6) == 0 {
				ctx = redact.NewContext(ctx, redact.Parse("n1"))
			}
			req, before := randomErrorsRequest(f), f.blockReads()
			want := errorsOf(ctx, t, f.querierWithout(plan.SummariesRule), *req)
			between := f.blockReads()
			cold := errorsOf(ctx, t, f.querierWithout(), *req)
			if f.blockReads()-between < between-before {
				spared++
			}
			if cold != want || errorsOf(ctx, t, warm, *req) != want {
				t.Fatalf("round %d, %s: %+v: got\n%s\nwant\n%s", round, when, req, cold, want)
			}

			calls := callsample.Request{Node: postgres, Environment: pick(rng, nil, nil, new("production"), new("")), Start: req.Start, End: req.End, MaxCalls: 1000, MaxScanned: 1 << 20}
			got, stored := callsOf(ctx, t, warm, calls), f.blocks.notes
			f.blocks.notes = notes{} // every summary is missing, so every block is scanned
			want = callsOf(ctx, t, f.querierWithout(), calls)
			f.blocks.notes = stored
			if got != want || callsOf(ctx, t, f.querierWithout(plan.SummariesRule), calls) != "" {
				t.Fatalf("round %d, %s: %+v: got\n%s\nwant\n%s", round, when, calls, got, want)
			}
			if len(got) > 100 {
				sampled++
			}
		}
		f.summarize()
		redacts := rng.IntN(3) == 0
		for change := range 10 {
			for range 1 + rng.IntN(4) {
				f.change()
			}
			if rng.IntN(3) > 0 {
				f.summarize()
			}
			all := f.traces(nil)
			switch {
			case change%4 != 3 || len(all) == 0:
			case redacts:
				keys := []string{"exception.message", "db.query.text", "service.version", "server.address"}
				f.blocks.markRedacted(redactiontest.RandomRule(rng, keys, ids, []uint64{math.MaxInt64}))
			default:
				f.deleted = append(f.deleted, pick(rng, all...).ID)
				f.blocks.markDeleted(f.deleted[len(f.deleted)-1])
			}
			check(fmt.Sprint("change ", change))
			check(fmt.Sprint("change ", change))
		}
		if !redacts && f.thin() > 0 {
			f.summarize()
			check("thinned")
		}
	}
	if spared == 0 || sampled == 0 {
		t.Errorf("summaries have spared reads for errors %d times, and have had calls %d times", spared, sampled)
	}
}

// failingCalls returns a fleet with two summarized blocks of failed calls, 40 each. The second repeats 10 of the first.
func failingCalls(t *testing.T) *fleet {
	f := newFleet(t, rand.New(rand.NewPCG(1, 0)))
	f.blocks.cache, f.far = nil, nil
	for _, from := range []uint64{1, 31} {
		batch := spans.New()
		for n := from; n < from+40; n++ {
			batch.Join(spans.Span{Trace: spans.TraceID(n), ID: spans.ID(n), Service: "cart", Name: "SELECT", Kind: ptrace.SpanKindClient, Status: ptrace.StatusCodeError,
				Start: minutesBegin.Add(time.Duration(n) * time.Second), Attributes: spans.Attributes{"db.system.name": "postgresql"}})
		}
		f.blocks.writeGroups(t, f.rng, setOf(t, batch.OTLP()), 8, 0)
	}
	f.blocks.updateDuplicateIndex(t)
	f.summarize()
	return f
}

// countFailingCalls asks a new querier for the errors and the calls of failingCalls. calls is -1 if it declines.
func (f *fleet) countFailingCalls(maxScanned int64, where, hint string) (errors int, calls float64) {
	start, end := uint64(minutesBegin.UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano())
	q := f.querierWithout()
	a, err := q.CountErrors(f.t.Context(), tenant.Single, &errorcount.Request{Where: errorkind.And(hint, allErrors, where), Hint: hint, Start: start, End: end,
		Step: time.Hour, Groups: 10, Messages: 10, Listed: 10})
	if err != nil || !a.Completeness.Complete() {
		f.t.Fatal(a, err)
	}
	sample, err := q.SampleCalls(f.t.Context(), tenant.Single, &callsample.Request{Node: postgres, Start: start, End: end, MaxCalls: 5, MaxScanned: maxScanned})
	if err != nil || len(sample.Calls) > 5 {
		f.t.Fatal(sample, err)
	}
	if sample.Until != end {
		calls = -1
	}
	for _, c := range sample.Calls {
		calls += c.Weight
	}
	return errorcount.Weighted(a.Spans, a.Extra), math.Round(calls)
}

func TestSummariesReadNoBlock(t *testing.T) {
	f := failingCalls(t)
	for _, c := range []struct {
		where, hint string
		scans       bool
	}{
		{"", "", false},
		{`resource.service.name = "cart" && span:operation = "SELECT" && kind = client && span:environment = ""`, "", false},
		{`span:class = "other"`, "", false},
		{spanfilter.Naming(postgres), "", false},
		{"kind = client && !" + spanfilter.Naming(rollups.Node{Name: "example.com", Kind: rollups.External}), "", false},
		{"", "status = error && statusMessage = nil", false},
		{"status = error && statusMessage = nil", "", true},
	} {
		before := f.blockReads()
		errors, calls := f.countFailingCalls(0, c.where, c.hint)
		if reads := f.blockReads() - before; errors != 70 || calls != 70 || (reads > 0) != c.scans {
			t.Errorf("%.100s: %d errors and %v calls, with %d reads of blocks", c.where+c.hint, errors, calls, reads)
		}
	}
}

func TestSummariesHaveTheWeightOfTheirBlock(t *testing.T) {
	f := failingCalls(t)
	for _, e := range f.blocks.list() {
		e.Thinning = &block.Thinning{Weight: 3}
	}
	errors, calls := f.countFailingCalls(0, "", "")
	if errors != 210 || calls != 210 {
		t.Errorf("%d errors and %v calls", errors, calls)
	}
}

func TestUnusableSummariesAreScanned(t *testing.T) {
	f := failingCalls(t)
	intact := maps.Clone(f.blocks.notes)
	for name, damage := range map[string]func(stored []byte) []byte{
		"too large":      func([]byte) []byte { return nil },
		"not compressed": func(stored []byte) []byte { return stored[:len(stored)/2] },
		"cut short": func(stored []byte) []byte {
			summary, _ := corrections.Decompress(stored, func(int64) error { return nil })
			return corrections.Compress(summary[:max(len(summary)-3, 0)])
		},
	} {
		for n, stored := range intact {
			f.blocks.notes[n] = damage(stored)
		}
		errors, calls := f.countFailingCalls(80, "", "")
		_, declined := f.countFailingCalls(79, "", "")
		if errors != 70 || calls != 70 || declined != -1 {
			t.Errorf("%s: %d errors and %v calls, and %v calls with too few spans to scan", name, errors, calls, declined)
		}
	}
}
