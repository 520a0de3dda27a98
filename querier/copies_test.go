package querier_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// inCopies returns what a sender makes of some spans that reports a third of them more than once. The copies merge into
// the given spans: the last one lacks some values, which an earlier copy has, and overrules the others.
func inCopies(rng *rand.Rand, spans []*oSpan) (sent []*oSpan) {
	for _, s := range spans {
		if rng.IntN(3) > 0 {
			sent = append(sent, s)
			continue
		}
		last, early := *s, *s
		n := rng.IntN(len(s.attrs) + 1)
		last.attrs, early.attrs = s.attrs[:n], slices.Clone(s.attrs[n:])
		isShorter := s.end > s.start && rng.IntN(2) == 0
		if isShorter {
			early.end = pick(rng, 0, s.start, s.end-1)
			for _, a := range last.attrs {
				early.attrs = append(early.attrs, oAttr{a.key, "x"})
			}
		}
		if s.name == "" || rng.IntN(3) == 0 {
			last.name = ""
		} else if isShorter {
			early.name = pick(rng, "get", "put")
		}
		if s.status != 0 && isShorter {
			early.status, early.message = rng.IntN(3), ""
		}
		if rng.IntN(2) == 0 {
			last.event, last.parent = nil, [8]byte{}
			last.resource = slices.DeleteFunc(slices.Clone(s.resource), func(a oAttr) bool { return a.key != "k8s.namespace.name" })
		}
		sent = append(sent, &last, &early)
	}
	return sent
}

// TestCopiesInEveryPlace sends jobs when they start, when they end, and once more with only a late attribute.
func TestCopiesInEveryPlace(t *testing.T) {
	const jobs = 20
	var pushes [3][]*oSpan
	for n := range jobs {
		at := base + uint64(n)*1e9
		job := oSpan{trace: [16]byte{0: byte(12 * n), 15: 1}, id: [8]byte{1}, service: "jobs", kind: int(ptrace.SpanKindServer), start: at}
		started, ended, late, step := job, job, job, job
		started.name, started.attrs = "starting", []oAttr{{"queue", "slow"}}
		ended.name, ended.end, ended.status = "export", at+30e9, 2*(n%2)
		late.attrs = []oAttr{{"user", fmt.Sprint("u", n%4)}}
		step.id, step.parent, step.name, step.kind = [8]byte{2}, job.id, "step", int(ptrace.SpanKindInternal)
		pushes[0], pushes[1], pushes[2] = append(pushes[0], &started, &step), append(pushes[1], &ended), append(pushes[2], &late)
	}
	withCopiesInEveryPlace(t, pushes, func(t *testing.T, q anyQuerier) { checkJobs(t, q, jobs) })
}

func withCopiesInEveryPlace(t *testing.T, pushes [3][]*oSpan, check func(*testing.T, anyQuerier)) {
	for _, place := range []string{"one head", "three heads", "blocks and a head", "three blocks", "merged", "a block of 0.6.0"} {
		rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
		var live sets
		for n, spans := range pushes {
			switch set := setOf(t, encode(t, spans)); {
			case place == "a block of 0.6.0":
				if n == 0 {
					blocks.writeEarlier(t, rng, encode(t, slices.Concat(pushes[:]...)))
				}
			case place == "one head":
				live = sets{setOf(t, encode(t, slices.Concat(pushes[:]...)))}
			case place == "three heads", place == "blocks and a head" && n == 2:
				live = append(live, set)
			default:
				blocks.write(t, rng, set)
			}
		}
		for range 10 {
			if place == "merged" {
				blocks.merge(t, rng)
			}
		}
		t.Run(place, func(t *testing.T) { check(t, newQuerier(live, blocks)) })
		if len(blocks.list()) > 0 {
			t.Run(place+" in a bucket", func(t *testing.T) { check(t, newQuerier(live, inBucket{blocks})) })
		}
		if len(live) > 0 {
			t.Run(place+" over gRPC", func(t *testing.T) { check(t, newQuerier(overGRPC(t, live, nil), blocks)) })
		}
	}
}

// TestListsCompareOldBlocks has the copies of a span in the two oldest of many blocks.
func TestListsCompareOldBlocks(t *testing.T) {
	const later = 510
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	started := oSpan{trace: [16]byte{15: 1}, id: [8]byte{1}, service: "jobs", name: "starting", kind: 1, start: base}
	ended := started
	ended.name, ended.end = "export", base+1e9
	spans := []*oSpan{&started, &ended}
	for n := range uint64(later) {
		next := ended
		next.trace[0], next.trace[1], next.start, next.end = 1+byte(n>>8), byte(n), base+(n+1)*1e9, base+(n+2)*1e9
		spans = append(spans, &next)
	}
	for _, s := range spans {
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{s})))
	}
	q := newQuerier(sets{}, blocks)
	if ops, c, err := q.Operations(t.Context(), tenant.Single, "jobs"); err != nil || !c.Complete() || fmt.Sprint(ops) != "[{export 1}]" {
		t.Errorf("the list of operations is %v, without %v: %v", ops, c.Failed, err)
	}
	for _, maxSpans := range []int64{0, 1000} {
		names, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanName}, MaxSpans: maxSpans})
		if err != nil || !names.Complete() || len(names.Values) != 1 || names.Values[0].S != "export" {
			t.Errorf("the list of names is %+v, %v", names, err)
		}
	}
}

// TestOperationsOfOverlappingIngesters has no copies, so the lists count that were read while the sources were opened.
func TestOperationsOfOverlappingIngesters(t *testing.T) {
	var live sets
	for n, name := range []string{"export", "import"} {
		live = append(live, setOf(t, encode(t, []*oSpan{{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{1}, service: "jobs", name: name, kind: 1, start: base}})))
	}
	ops, c, err := newQuerier(overGRPC(t, live, nil), newMemoryBlocks(nil)).Operations(t.Context(), tenant.Single, "jobs")
	if err != nil || !c.Complete() || fmt.Sprint(ops) != "[{export 1} {import 1}]" {
		t.Errorf("the list of operations is %v, without %v: %v", ops, c.Failed, err)
	}
}

// TestCopiesOfATraceThatTheLeadTakes has copies of a root in two blocks, and its child in an ingester.
func TestCopiesOfATraceThatTheLeadTakes(t *testing.T) {
	started := oSpan{trace: [16]byte{15: 1}, id: [8]byte{1}, service: "jobs", name: "export", start: base}
	ended, step := started, started
	ended.end, step.id, step.parent, step.name = base+1e9, [8]byte{2}, started.id, "step"
	rng, blocks, live := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil), sets{setOf(t, encode(t, []*oSpan{&step}))}
	for _, s := range []*oSpan{&started, &ended} {
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{s})))
	}
	led := ledOver(workerOf(t, 0, newQuerier(live, blocks), nil), workerOf(t, 1, newQuerier(live, blocks), nil))
	for _, function := range []string{"count_over_time()", "compare({ status = error })"} {
		req := &traceql.MetricsRequest{Query: parse(t, "{ nestedSetParent < 0 } | "+function), Start: base - 1, End: base + 1e9, Instant: true}
		m, err := led.QueryMetrics(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		most := 0.0
		for _, s := range m.Series {
			most = max(most, s.Points[0].Value)
		}
		if most != 1 {
			t.Errorf("%s counts %v roots", function, most)
		}
	}
}

// TestCopiesOutsideRange has a login before the time range, which matches only once its copies are merged.
func TestCopiesOutsideRange(t *testing.T) {
	started := oSpan{trace: [16]byte{15: 1}, id: [8]byte{1}, service: "web", name: "login", start: base}
	ended, action := started, started
	started.attrs, ended.attrs, ended.end = []oAttr{{"user", "u1"}}, []oAttr{{"method", "key"}}, base+1e9
	action.id, action.parent, action.name, action.start = [8]byte{2}, started.id, "action", base+600e9
	withCopiesInEveryPlace(t, [3][]*oSpan{{&started}, {&ended}, {&action}}, func(t *testing.T, q anyQuerier) {
		req := &traceql.SearchRequest{Query: parse(t, `{ span.user = "u1" && span.method = "key" } >> { }`), Start: base + 300e9, End: base + 900e9, Limit: 10}
		if found, err := q.SearchTraceQL(t.Context(), tenant.Single, req); err != nil || len(found.Traces) != 1 {
			t.Errorf("found %+v, %v", found, err)
		}
	})
}

// TestCopyRevealsNoHiddenSpan has a restricted user send copies, in their own namespace, of spans that have none or another.
func TestCopyRevealsNoHiddenSpan(t *testing.T) {
	const key = "k8s.namespace.name"
	resources := [][]oAttr{nil, {{key, ""}}, {{key, int64(1)}}, {{key, "bank"}}}
	var pushes [3][]*oSpan
	for n, resource := range resources {
		hidden := oSpan{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{1}, service: "pay", name: "charge", start: base, end: base + 1e9}
		shorter, longer := hidden, hidden
		hidden.resource, hidden.attrs = resource, []oAttr{{"card", "secret"}}
		shorter.resource, shorter.end = []oAttr{{key, "mine"}}, base
		longer.resource, longer.end = shorter.resource, base+2e9
		pushes[0], pushes[1], pushes[2] = append(pushes[0], &hidden), append(pushes[1], &shorter), append(pushes[2], &longer)
	}
	withCopiesInEveryPlace(t, pushes, func(t *testing.T, q anyQuerier) {
		for user, want := range map[*redact.Reader]int{nil: len(resources), redact.Parse("mine"): 0} {
			ctx := redact.NewContext(t.Context(), user)
			const filter = `{ resource.k8s.namespace.name = "mine" && span.card = "secret" }`
			found, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, filter), Limit: 10})
			if err != nil || len(found.Traces) != want {
				t.Errorf("user %v finds %+v, %v; want %d traces", user, found, err, want)
			}
			m, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, filter+" | count_over_time() by (span.card)"), Start: base - 1, End: base + 1e9, Instant: true})
			if err != nil || len(m.Series) != min(want, 1) {
				t.Errorf("user %v counts %+v, %v", user, m, err)
			}
			for _, s := range pushes[0] {
				tr, _, err := q.Trace(ctx, tenant.Single, s.trace, storage.TimeRange{})
				if err != nil || len(tr.Spans) != 1 || bytes.Contains(tr.Wire(), []byte("secret")) != (user == nil) {
					t.Errorf("user %v, resource %v: %+v, %v", user, s.resource, tr, err)
				}
			}
		}
	})
}

func TestMergedSpanOfDeletedTraceDoesNotCount(t *testing.T) {
	started := oSpan{trace: [16]byte{15: 1}, id: [8]byte{1}, service: "jobs", name: "export", start: base}
	ended, rng, blocks := started, rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	ended.end = base + 1e9
	for _, s := range []*oSpan{&started, &ended} {
		blocks.write(t, rng, setOf(t, encode(t, []*oSpan{s})))
	}
	q := newCaching(sets{}, blocks, 1<<20)
	for _, want := range []int{1, 0} {
		a, err := q.Rollups(t.Context(), tenant.Single, allMinutes(rollups.Operations))
		if err != nil || len(a.Series) != want {
			t.Fatalf("%+v, %v; want %d series", a, err, want)
		}
		blocks.markDeleted(started.trace)
	}
}

func checkJobs(t *testing.T, q anyQuerier, jobs int) {
	ctx := t.Context()
	for filter, want := range map[string]int{
		`{ kind = server }`: jobs, `{ name = "starting" }`: 0, `{ kind = server && duration < 1s }`: 0, `{ span.queue = "slow" && duration = 30s }`: jobs,
		`{ span.queue = "slow" && span.user = "u1" }`: jobs / 4, `{ span.user != nil && status = error } > { name = "step" }`: jobs / 2,
	} {
		found, err := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, filter), Limit: 100, SpansPerSpanset: 3})
		if err != nil || len(found.Traces) != want {
			t.Errorf("%s finds %+v, %v; want %d traces", filter, found, err, want)
		}
		m, err := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, filter+" | count_over_time()"), Start: base - 1, End: base + uint64(time.Hour), Instant: true})
		if err != nil {
			t.Fatal(err)
		}
		if got := len(m.Series) > 0; got && m.Series[0].Points[0].Value != float64(want) || !got && want > 0 {
			t.Errorf("%s counts %+v, want %d", filter, m.Series, want)
		}
	}
	if ops, _, err := q.Operations(ctx, tenant.Single, "jobs"); err != nil || fmt.Sprint(ops) != "[{export 2} {step 1}]" {
		t.Errorf("the list of operations is %v, %v", ops, err)
	}
	for _, maxSpans := range []int64{0, 1000} {
		names, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanName}, MaxSpans: maxSpans})
		if err != nil || len(names.Values) != 2 || names.Values[0].S != "export" {
			t.Errorf("the list of names is %+v, %v", names, err)
		}
	}
	for query, want := range map[*storage.Query]int{{Operation: "starting"}: 0, {Operation: "export", Tags: []storage.Tag{{Key: "user", Value: "u1"}}}: jobs / 4} {
		if found, _, err := q.Search(ctx, tenant.Single, query, 100); err != nil || len(found) != want {
			t.Errorf("%+v finds %d traces, %v; want %d", query, len(found), err, want)
		}
	}
	a, err := q.Rollups(ctx, tenant.Single, &rollups.Request{From: rollups.Of(minutesBegin), To: rollups.Of(minutesBegin) + 60, Step: 60, By: rollups.ByName})
	if err != nil {
		t.Fatal(err)
	}
	got := ""
	for _, s := range a.Series {
		got += fmt.Sprintln(s.Name, s.Total().Calls, s.Total().Errors)
	}
	if want := fmt.Sprintf("export %d %d\nstep %d 0\n", jobs, jobs/2, jobs); got != want {
		t.Errorf("the operations are\n%swant\n%s", got, want)
	}
	tr, _, err := q.Trace(ctx, tenant.Single, trace.ID{15: 1}, storage.TimeRange{})
	if err != nil || len(tr.Spans) != 2 {
		t.Fatalf("%+v, %v", tr, err)
	}
	job := trace.Decode(tr).ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	if got := fmt.Sprint(job.Name(), job.Attributes().AsRaw()); got != "exportmap[queue:slow user:u0]" {
		t.Errorf("the trace has %s", got)
	}
}
