package querier_test

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/redaction/redactiontest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// markRedacted adds a tombstone for an attribute. Merges apply it from then on.
func (s *memoryBlocks) markRedacted(r redactiontest.Rule) {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := *s.state
	next.Version++
	next.Tombstones = append(slices.Clip(next.Tombstones), manifest.Tombstone{Seq: uint64(len(next.Tombstones) + 1), ID: ulid.Make(),
		Attribute: r.String(), Traces: r.Traces, StartedBefore: r.StartedBefore})
	s.state, s.redactions = &next, append(s.redactions, redactiontest.Rules{r}.List()...)
}

// recordClean records in the manifest which blocks need no rewrite, as a compactor does. No query may be running.
func (s *memoryBlocks) recordClean(t *testing.T) {
	if slices.ContainsFunc(s.state.Tombstones, func(m manifest.Tombstone) bool { return m.Attribute == "" }) {
		return // these merges do not apply deletions
	}
	for _, e := range s.list() {
		b, err := s.Open(tenant.Single, e)
		if err != nil {
			t.Fatal(err)
		}
		parts, _ := b.Parts(t.Context())
		if !slices.ContainsFunc(parts, func(p storage.Source) bool {
			affected, err := s.redactions.Affects(t.Context(), p)
			return affected || err != nil
		}) {
			e.AppliedTombstones = uint64(len(s.state.Tombstones))
		}
	}
}

// withSecrets gives the spans that a fleet will push the attribute "secret", in all scopes. It returns their
// traces.
func withSecrets(f *fleet) (ids []trace.ID) {
	for n, b := range f.spans {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
		if err != nil {
			f.t.Fatal(err)
		}
		resource := td.ResourceSpans().At(0)
		scope := resource.ScopeSpans().At(0)
		span := scope.Spans().At(0)
		places := []pcommon.Map{resource.Resource().Attributes(), scope.Scope().Attributes(), span.Attributes(), span.Attributes()}
		for range f.rng.IntN(3) {
			places = append(places, span.Events().AppendEmpty().Attributes())
		}
		for _, link := range span.Links().All() {
			places = append(places, link.Attributes())
		}
		for _, m := range places {
			if f.rng.IntN(3) == 0 {
				m.PutStr("secret", pick(f.rng, "hunter2", "hunter2", "of-"+span.TraceID().String()))
			}
		}
		if f.rng.IntN(4) == 0 {
			span.SetName("GET") // its operation comes from http.route
			span.Attributes().PutStr("http.route", pick(f.rng, "/hunter", "/other"))
		}
		if f.spans[n], err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td); err != nil {
			f.t.Fatal(err)
		}
		if id := trace.ID(span.TraceID()); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// redactedTruth is truthOf after brute force has applied some rules to all that was pushed.
func redactedTruth(f *fleet, rules redactiontest.Rules, namespaces []string) *truth {
	clean := &fleet{t: f.t, deleted: f.deleted}
	for _, t := range f.traces(nil) {
		clean.inLive[0] = append(clean.inLive[0], rules.Apply(f.t, t.Wire()))
	}
	return truthOf(clean, namespaces)
}

// probesOfSecrets returns questions of every kind about the attributes that are redacted.
func probesOfSecrets(f *fleet) (probes []probe) {
	start, end := uint64(minutesBegin.Add(-time.Hour).UnixNano()), uint64(minutesBegin.Add(5*time.Hour).UnixNano())
	secret := func() string {
		return pick(f.rng, ".", "span.", "span.", "resource.", "event.", "link.", "instrumentation.") + "secret"
	}
	for _, text := range []string{
		`{ ` + secret() + pick(f.rng, ` = "hunter2" }`, ` =~ "of-.*" }`, ` != nil }`, ` = nil }`),
		`{ } | select(span.secret, resource.secret, event.secret, link.secret, instrumentation.secret, span:operation)`,
		pick(f.rng, `{ span:operation = "GET /hunter" }`, `{ .secret != nil } >> { }`, `{ } | by(span.secret)`),
	} {
		req := &traceql.SearchRequest{Query: parse(f.t, text), Start: start, End: end, Limit: 100}
		probes = append(probes, probe{text, func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			a, err := q.SearchTraceQL(w.ctx, tenant.Single, req)
			if err != nil || !a.Complete() {
				return fmt.Sprintf("%v, %+v", err, a), nil
			}
			return traceqltest.DiffSearch(a, w.data.Search(req)), nil
		}})
	}
	for _, text := range []string{`{ } | count_over_time()`, `{ } | rate() by (` + secret() + `)`, `{ } | rate() by (span:operation)`, `{ } | count() > 1 | rate() by (span.secret)`} {
		req := &traceql.MetricsRequest{Query: parse(f.t, text), Start: start, End: end, Step: uint64(time.Minute), Exemplars: pick(f.rng, 0, 10)}
		probes = append(probes, probe{text, func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			a, err := q.QueryMetrics(w.ctx, tenant.Single, req)
			if err != nil || !a.Complete() {
				return fmt.Sprintf("%v, %+v", err, a), nil
			}
			return traceqltest.DiffMetrics(a, w.data.Metrics(req)), nil
		}})
	}
	values := &traceql.TagValuesRequest{Field: parse(f.t, `{ } | select(`+secret()+`)`).Pipeline.Stages[1].(*traceql.Select).Fields[0]}
	tagged := &storage.Query{Start: start, End: end, Tags: []storage.Tag{{Key: "secret", Value: "hunter2"}}}
	where := func(condition string) *traceql.SearchRequest {
		return &traceql.SearchRequest{Query: parse(f.t, "{ "+condition+" }"), Start: start, End: end, Limit: 100}
	}
	const asTag = `span.secret = "hunter2" || resource.secret = "hunter2" || event.secret = "hunter2" || instrumentation.secret = "hunter2"`
	matching, withLinks, anywhere := where(asTag), where(asTag+` || link.secret = "hunter2"`), where(`has("hunter2")`)
	idsOf := func(a *traceql.SearchAnswer) (ids []trace.ID) {
		for _, t := range a.Traces {
			ids = append(ids, t.ID)
		}
		return ids
	}
	return append(probes, probe{"values of " + values.Field.String(), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
		a, err := q.TagValues(w.ctx, tenant.Single, values)
		if err != nil {
			return err.Error(), nil
		}
		return differ(a.Values, w.data.TagValues(values).Values, a.Completeness.Completeness, nil), nil
	}}, probe{"has()", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
		a, err := q.SearchTraceQL(w.ctx, tenant.Single, anywhere)
		if err != nil {
			return err.Error(), nil
		}
		return differ(idsOf(a), idsOf(w.data.Search(withLinks)), a.Completeness.Completeness, nil), nil
	}}, probe{"Jaeger's search by tag", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
		found, c, err := q.Search(w.ctx, tenant.Single, tagged, 100)
		var got []trace.ID
		for _, s := range found {
			got = append(got, s.ID)
		}
		return differ(got, idsOf(w.data.Search(matching)), c, err), nil
	}})
}

// TestRedactedAttributesOracle compares every kind of query with brute force while attributes are redacted.
// Meanwhile spans arrive late and twice, with the attribute, and merges remove it from some of the blocks. One
// querier answers all questions, so its cache must never show an attribute again.
func TestRedactedAttributesOracle(t *testing.T) {
	seed := testseed.New(t)
	keys := []string{"secret", "secret", "secret", "secret", "secret", "http.route", "peer.service", "server.address", "messaging.destination.name",
		"http.response.status_code", "k8s.namespace.name", "service.namespace", "service.version", "pod"}
	times := []uint64{uint64(minutesBegin.Add(2 * time.Minute).UnixNano()), uint64(minutesBegin.Add(time.Hour).UnixNano()), math.MaxInt64}
	for round := range effort.Size(t, 2, minutesRounds(t)/6) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		if round%2 == 1 {
			f.far = remotetest.New(t, pushdown.Evaluate)
		}
		f.blocks.notes = notes{}
		ids, q := withSecrets(f), f.querierWithout()
		probes := append(randomProbes(f), probesOfSecrets(f)...)
		var rules redactiontest.Rules
		for change := range 10 {
			for range 1 + rng.IntN(4) {
				f.change()
			}
			if change%3 == 1 {
				rules = append(rules, redactiontest.RandomRule(rng, keys, ids, times))
				f.blocks.markRedacted(rules[len(rules)-1])
			}
			switch rng.IntN(4) {
			case 0:
				f.note()
			case 1: // a client sends everything again after its blocks were rewritten
				f.cut()
				f.merge()
				f.blocks.recordClean(t)
				f.spans = append(slices.Clone(f.pushed[rng.IntN(1+len(f.pushed)):]), f.spans...)
				f.push()
			case 2:
				if f.cut(); len(f.blocks.list()) > 0 {
					f.blocks.buildTraceTable(t)
				}
			}
			w := redactedTruth(f, rules, pick(rng, nil, nil, nil, []string{"n1"}))
			for _, p := range probes {
				if diff, _ := p.ask(w, q); diff != "" {
					t.Fatalf("round %d, change %d, restricted %t, rules %+v: %s: %s", round, change, w.restricted, rules, p.name, diff)
				}
			}
		}
	}
}

// secretTrace returns a call from a to b, with the attribute secret on both spans and their resources.
func secretTrace(t *testing.T, id trace.ID, start uint64) []byte {
	td := ptrace.NewTraces()
	for n, service := range []string{"a", "b"} {
		r := td.ResourceSpans().AppendEmpty()
		r.Resource().Attributes().PutStr("service.name", service)
		r.Resource().Attributes().PutStr("secret", "hunter2")
		s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID(id))
		s.SetSpanID(pcommon.SpanID{byte(n + 1)})
		s.SetParentSpanID(pcommon.SpanID{byte(n)})
		s.SetStartTimestamp(pcommon.Timestamp(start))
		s.SetEndTimestamp(pcommon.Timestamp(start + 1))
		s.Attributes().PutStr("secret", "hunter2")
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// TestDuplicateOfARedactedSpan sends a trace again after its block was rewritten, and follows the duplicate
// through every place: live here or in another process, in a block, in the duplicate index, and merged.
func TestDuplicateOfARedactedSpan(t *testing.T) {
	id, attribute := trace.ID{7}, redaction.Attribute{Key: "secret"}
	for _, rule := range []redactiontest.Rule{{Attribute: attribute, Traces: []trace.ID{id}}, {Attribute: attribute, StartedBefore: base + 1}} {
		for _, remote := range []bool{false, true} {
			f := newFleet(t, rand.New(rand.NewPCG(1, 0)))
			if f.far = nil; remote {
				f.far = remotetest.New(t, pushdown.Evaluate)
			}
			q := f.querierWithout()
			check := func(when string) {
				t.Helper()
				for _, text := range []string{`{ } | count_over_time() by (.secret)`, `{ } | count() > 0 | count_over_time() by (.secret)`} {
					a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, text), Start: base - 1e9, End: base + 1e9, Step: 2e9, Instant: true})
					if err != nil || len(a.Series) != 1 || a.Series[0].Points[0].Value != 2 || strings.Contains(printed(a), "hunter2") {
						t.Errorf("%+v, remote %t, %s: %s: %v, %s", rule, remote, when, text, err, printed(a))
					}
				}
				found, _, err := q.Trace(t.Context(), tenant.Single, id, storage.TimeRange{})
				if err != nil || len(found.Spans) != 2 || strings.Contains(string(found.Wire()), "hunter2") {
					t.Errorf("%+v, remote %t, %s: lookup: %v, %q", rule, remote, when, err, found.Wire())
				}
				if sums, _, err := q.Search(t.Context(), tenant.Single, &storage.Query{}, 10); err != nil || len(sums) != 1 || sums[0].Spans != 2 {
					t.Errorf("%+v, remote %t, %s: summaries: %v, %+v", rule, remote, when, err, sums)
				}
			}
			f.blocks.write(t, f.rng, setOf(t, secretTrace(t, id, base)))
			f.blocks.markRedacted(rule)
			check("before the rewrite")
			f.blocks.merge(t, f.rng)
			f.blocks.recordClean(t)
			if f.blocks.list()[0].AppliedTombstones != 1 {
				t.Fatal("the rewritten block still has the attribute")
			}
			f.live.sets[0] = setOf(t, secretTrace(t, id, base))
			check("live")
			f.blocks.write(t, f.rng, f.live.sets[0])
			f.live.sets[0] = setOf(t, nil)
			f.blocks.buildTraceTable(t)
			check("in a block")
			for len(f.blocks.list()) > 1 {
				f.blocks.merge(t, f.rng)
			}
			if check("merged"); f.blocks.list()[0].Normal.Rows != 2 {
				t.Errorf("the merged block has %d rows", f.blocks.list()[0].Normal.Rows)
			}
		}
	}
}

// TestRedactionCostsOnlyItsBlocks checks that only a block with the attribute loses its rollups, and only until
// it is rewritten, and that live spans without it are still counted by their ingester.
func TestRedactionCostsOnlyItsBlocks(t *testing.T) {
	id, attribute := trace.ID{9}, redaction.Attribute{Key: "secret"}
	for _, rule := range []redactiontest.Rule{{Attribute: attribute, Traces: []trace.ID{id, {1, 1}}}, {Attribute: attribute, StartedBefore: base + 1}} {
		blocks, rng := hourlyBlocks(t, 3), rand.New(rand.NewPCG(1, 0))
		blocks.write(t, rng, setOf(t, secretTrace(t, id, base)))
		blocks.markRedacted(rule)
		from := rollups.Of(minutesBegin.Add(-7 * time.Hour).Truncate(time.Hour))
		scanned := func() (n int) {
			a, err := newQuerier(sets{}, blocks).Rollups(t.Context(), tenant.Single, &rollups.Request{Subject: rollups.Edges, From: from, To: from + 540, Step: 60, Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			return len(blocks.list()) - len(slices.DeleteFunc(a.Plan, func(s traceql.PlanStep) bool { return s.Step != "count from the index" }))
		}
		if n := scanned(); n != 1 {
			t.Errorf("%+v: %d blocks were scanned, want 1", rule, n)
		}
		for len(blocks.list()) > 1 {
			blocks.merge(t, rng)
		}
		if n := scanned(); n != 0 {
			t.Errorf("%+v: %d blocks were scanned after the rewrite", rule, n)
		}

		evaluated := make(chan struct{}, 100)
		far := remotetest.New(t, func(ctx context.Context, batches []storage.Batch, request []byte) ([]byte, error) {
			evaluated <- struct{}{}
			return pushdown.Evaluate(ctx, batches, request)
		})
		newer := setOf(t, secretTrace(t, trace.ID{10}, base+1))
		a, err := newQuerier(remoteRecent{sets{newer}, far}, blocks).QueryMetrics(t.Context(), tenant.Single,
			&traceql.MetricsRequest{Query: parse(t, `{ span.secret = "hunter2" } | count_over_time()`), Start: base - 1e9, End: base + 1e9, Step: 2e9, Instant: true})
		if err != nil || len(a.Series) != 1 || a.Series[0].Points[0].Value != 2 || len(evaluated) == 0 {
			t.Errorf("%+v: a newer trace: %v, %s, %d pushdowns", rule, err, printed(a), len(evaluated))
		}
	}
}
