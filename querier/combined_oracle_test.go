package querier_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// truth is what brute force knows of a fleet, for one user.
type truth struct {
	ctx        context.Context
	restricted bool
	traces     rollupstest.Traces // not redacted
	data       *traceqltest.Data  // redacted
	unthinned  *truth             // before retention rules removed traces, or nil if they have not
	// metrics has the answers so far. Brute force is slow, and several queriers get the same request.
	metrics map[*traceql.MetricsRequest]*traceql.MetricsAnswer
}

func (w *truth) metricsAnswer(req *traceql.MetricsRequest) *traceql.MetricsAnswer {
	if w.metrics[req] == nil {
		w.metrics[req] = w.data.Metrics(req)
	}
	return w.metrics[req]
}

// diffCounts compares an answer that counts spans. After a thinning, an exact answer also counts the removed
// spans. An estimate counts either them or only the traces that are kept, whose weight is 1.
func (w *truth) diffCounts(estimated bool, diff func(*truth) string) string {
	switch {
	case w.unthinned == nil && estimated:
		return "the answer is an estimate, although nothing is thinned"
	case w.unthinned == nil:
		return diff(w)
	}
	how := diff(w.unthinned)
	if how == "" || !estimated {
		return how
	}
	if ofKept := diff(w); ofKept != "" {
		return "against all traces: " + how + "\nagainst the kept ones: " + ofKept
	}
	return ""
}

func truthOf(f *fleet, namespaces []string) *truth {
	w := &truth{ctx: f.t.Context(), restricted: namespaces != nil, traces: f.traces(nil), metrics: map[*traceql.MetricsRequest]*traceql.MetricsAnswer{}}
	if w.restricted {
		w.ctx = redact.NewContext(w.ctx, redact.Parse(strings.Join(namespaces, ",")))
	}
	var wire [][]byte
	for _, t := range w.traces {
		wire = append(wire, t.Wire())
	}
	var err error
	if w.data, err = traceqltest.ReadAs(namespaces, wire...); err != nil {
		f.t.Fatal(err)
	}
	return w
}

// probe asks a querier one question, and says how the answer differs from the truth.
type probe struct {
	name string
	ask  func(w *truth, q anyQuerier) (diff string, steps []traceql.PlanStep)
}

func differ(got, want any, c storage.Completeness, err error) string {
	if err != nil || !c.Complete() {
		return fmt.Sprintf("error %v, missing %v", err, c.Failed)
	}
	if printed(got) != printed(want) {
		return fmt.Sprintf("got\n%+v\nwant\n%+v", got, want)
	}
	return ""
}

func (f *fleet) metricsProbe(req *traceql.MetricsRequest) probe {
	return probe{fmt.Sprintf("%v %+v", req.Query, req), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
		a, err := q.QueryMetrics(w.ctx, tenant.Single, req)
		if err != nil || !a.Complete() {
			return fmt.Sprintf("%v, %+v", err, a), nil
		}
		for _, s := range a.Series {
			for _, e := range s.Exemplars {
				if text := printed(e); slices.ContainsFunc(f.deleted, func(id trace.ID) bool { return strings.Contains(text, id.String()) }) {
					return "an exemplar is of a deleted trace: " + text, nil
				}
			}
		}
		if w.unthinned != nil && a.Estimated && req.Step%uint64(time.Minute) != 0 {
			return "", a.Plan // the rollups of removed spans cannot say in which step a span started
		}
		return w.diffCounts(a.Estimated, func(w *truth) string { return traceqltest.DiffMetrics(a, w.metricsAnswer(req)) }), a.Plan
	}}
}

func (f *fleet) rollupsProbe(req *rollups.Request) probe {
	req.Explain = true
	return probe{fmt.Sprintf("rollups %+v", req), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
		a, err := q.Rollups(w.ctx, tenant.Single, req)
		if err != nil || !a.Completeness.Complete() {
			return fmt.Sprintf("%v, %+v", err, a), nil
		}
		return w.diffCounts(a.Completeness.Estimated, func(w *truth) string { return f.differs(w.ctx, req, a, w.traces) }), a.Plan
	}}
}

// randomProbes returns a question of every kind.
func randomProbes(f *fleet) []probe {
	rng := f.rng
	start := uint64(minutesBegin.Add(pick(rng, -time.Hour, -time.Hour, 0, 2*time.Minute)).UnixNano())
	end := start + uint64(pick(rng, 3*time.Minute, 2*time.Hour, 5*time.Hour, 5*time.Hour))
	selection := func() string {
		return pick(rng, `{ }`, `{ status = error }`, `{ span.code != nil }`, `{ resource.pod = "p1" }`, `{ } >> { kind = server }`, `{ } | count() > 2`, `{ nestedSetParent < 0 }`, `{ trace:duration > 10s }`)
	}
	var weighted []probe // each differs from another probe only in the hint, so they must not share cached counts
	metrics := func(text string) probe {
		req := &traceql.MetricsRequest{Query: parse(f.t, text), Start: start, End: end, Step: uint64(pick(rng, time.Minute, time.Minute, 100*time.Second)), Instant: rng.IntN(4) == 0, Exemplars: pick(rng, 0, 0, 20), Explain: true}
		hinted := *req
		hinted.Query = parse(f.t, text+extrapolate)
		weighted = append(weighted, f.metricsProbe(&hinted))
		return f.metricsProbe(req)
	}
	counts := func(subject rollups.Subject) probe {
		req := rollupstest.RandomRequest(rng, minutesBegin)
		for req.Subject != subject {
			req = rollupstest.RandomRequest(rng, minutesBegin)
		}
		return f.rollupsProbe(req)
	}
	search := &traceql.SearchRequest{Query: parse(f.t, selection()+pick(rng, ``, ``, ` | order by duration desc`)), Start: start, End: end, Limit: pick(rng, 3, 100)}
	conditions := &storage.Query{Start: start, End: end, Service: pick(rng, "", "a")}
	promQL := pick(rng, `sum by (service, span_name) (increase(traces_spanmetrics_calls_total[5m]))`, `increase(traces_service_graph_request_total[10m])`,
		`histogram_quantile(0.9, sum by (le) (rate(traces_spanmetrics_latency_bucket[1h])))`)
	filter := pick(rng, nil, nil, parse(f.t, `{ kind = client }`).Pipeline.Stages[0].(*traceql.Filter), parse(f.t, `{ trace:rootService = "a" }`).Pipeline.Stages[0].(*traceql.Filter))
	field := parse(f.t, `{ } | select(`+pick(rng, "name", "resource.service.name", "resource.pod", "span.only")+`)`).Pipeline.Stages[1].(*traceql.Select).Fields[0]
	probes := []probe{
		metrics(pick(rng, `{ }`, `{ status = error }`) + pick(rng, ` | rate() by (name)`, ` | count_over_time() by (resource.service.name, kind)`, ` | quantile_over_time(duration, 0.5)`)),
		metrics(selection() + pick(rng, ` | rate() by (resource.pod)`, ` | count_over_time() by (trace:rootService)`, ` | histogram_over_time(duration)`, ` | max_over_time(duration)`, ` | avg_over_time(duration)`)),
		metrics(selection() + ` | compare({ status = error })`),
		counts(rollups.Operations),
		counts(rollups.Edges),
		{promQL, func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			evaluate := func(from rollups.Source) *promeval.Result {
				r, err := promeval.New(promeval.DefaultConfig(), promeval.Options{Source: from}).Range(w.ctx, tenant.Single, promQL, minutesBegin, minutesBegin.Add(10*time.Minute), 2*time.Minute)
				if err != nil {
					f.t.Fatal(err)
				}
				return r
			}
			got := evaluate(q)
			return w.diffCounts(got.Completeness.Estimated, func(w *truth) string {
				return differ(got.Value.String(), evaluate(w.traces).Value.String(), got.Completeness, nil)
			}), nil
		}},
		{fmt.Sprintf("%v %+v", search.Query, search), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			a, err := q.SearchTraceQL(w.ctx, tenant.Single, search)
			if err != nil || !a.Complete() {
				return fmt.Sprintf("%v, %+v", err, a), nil
			}
			return traceqltest.DiffSearch(a, w.data.Search(search)), nil
		}},
		{fmt.Sprintf("search %+v", conditions), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			got, c, err := q.Search(w.ctx, tenant.Single, conditions, 4)
			return differ(got, w.search(conditions, 4), c, err), nil
		}},
		{"lookup", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			ids, want := slices.Clone(f.deleted), make([][]string, len(f.deleted))
			for _, t := range w.traces[:min(3, len(w.traces))] {
				seen, err := redact.FromContext(w.ctx).Trace(w.ctx, t)
				if err != nil {
					f.t.Fatal(err)
				}
				ids, want = append(ids, t.ID), append(want, linesOf(seen))
			}
			found, c, err := q.Traces(w.ctx, tenant.Single, ids, storage.TimeRange{})
			got := make([][]string, len(ids))
			for n, t := range found {
				if t != nil {
					got[n] = linesOf(t)
				}
			}
			return differ(got, want, c, err), nil
		}},
		{fmt.Sprintf("values of %v in %v", field, filter), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			req := &traceql.TagValuesRequest{Field: field, Filter: filter, End: end}
			a, err := q.TagValues(w.ctx, tenant.Single, req)
			if err != nil {
				return err.Error(), nil
			}
			return differ(a.Values, w.data.TagValues(req).Values, a.Completeness.Completeness, nil), nil
		}},
		{fmt.Sprintf("names in %v", filter), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			req := &traceql.TagNamesRequest{Filter: filter}
			a, err := q.TagNames(w.ctx, tenant.Single, req)
			if err != nil {
				return err.Error(), nil
			}
			return differ(a.Scopes, w.data.TagNames(req).Scopes, a.Completeness.Completeness, nil), nil
		}},
		{"services and operations", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			want := w.operations()
			services, c, err := q.Services(w.ctx, tenant.Single)
			if diff := differ(services, slices.Sorted(maps.Keys(want)), c, err); diff != "" {
				return diff, nil
			}
			got, c, err := q.Operations(w.ctx, tenant.Single, "a")
			return differ(got, want["a"], c, err), nil
		}},
	}
	return slices.Concat(probes, weighted, f.longProbes(1))
}

func (w *truth) search(q *storage.Query, limit int) (out []storage.Summary) {
	for _, t := range w.traces {
		for i := range t.Spans {
			if s := &t.Spans[i]; s.Start >= q.Start && s.Start < q.End && (q.Service == "" || t.Service(s) == q.Service) {
				out = append(out, storage.Summarize(t))
				break
			}
		}
	}
	slices.SortFunc(out, func(a, b storage.Summary) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return out[:min(limit, len(out))]
}

func (w *truth) operations() map[string][]storage.Operation {
	out := map[string][]storage.Operation{}
	for _, t := range w.traces {
		for i := range t.Spans {
			s := &t.Spans[i]
			out[t.Service(s)] = append(out[t.Service(s)], storage.Operation{Name: s.Name(), Kind: uint8(s.Kind)})
		}
	}
	for service, list := range out {
		slices.SortFunc(list, func(a, b storage.Operation) int {
			return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind))
		})
		out[service] = slices.Compact(list)
	}
	return out
}

// withRestartsAndRareNames changes the spans that a fleet will push. Its pods restart again and
// again, with new names and versions. Some traces get a service, a span name and an attribute that
// no other trace has, so that deleting them must remove those from every list.
func withRestartsAndRareNames(f *fleet) {
	for n, b := range f.spans {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(b)
		if err != nil {
			f.t.Fatal(err)
		}
		rs := td.ResourceSpans().At(0)
		resource, span := rs.Resource().Attributes(), rs.ScopeSpans().At(0).Spans().At(0)
		if generation := n / 15; generation > 0 && f.rng.IntN(4) > 0 {
			resource.PutStr("pod", fmt.Sprint("p1-", generation))
			resource.PutStr("service.version", fmt.Sprint("1.", generation/2))
		}
		if rare := "only-" + span.TraceID().String(); f.rng.IntN(5) == 0 {
			span.SetName(rare)
			span.Attributes().PutStr("only", rare)
			if span.Attributes().PutBool(rare, true); f.rng.IntN(2) == 0 {
				resource.PutStr("service.name", rare)
			}
		}
		if f.spans[n], err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td); err != nil {
			f.t.Fatal(err)
		}
	}
}

// TestCombinedOracle compares every kind of query with brute force, while spans arrive late and
// twice, pods restart, traces are deleted, and blocks are cut, merged, expire and at last are
// thinned. It asks as namespace-restricted users too. One querier has all rules of the planner, and
// each of the others lacks one, so no rule may change an exact answer.
func TestCombinedOracle(t *testing.T) {
	seed, steps := testseed.New(t), map[string]int{}
	rules := plan.DefaultRules()
	// At the full tier, each rule is left out twice. Further rounds follow until every case has occurred.
	rounds := effort.Size(t, 2, oracleRounds(t, 2, len(rules), 1000))
	full := effort.AtLeast(t, effort.Full)
	for round := 0; round < rounds || full && missingStep(steps) != ""; round++ {
		if round == rounds+30 {
			t.Fatalf("with tombstones and all rules, no query has taken the step %q", missingStep(steps))
		}
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleetOfRound(t, rng, round)
		withRestartsAndRareNames(f)
		withSampling(f)
		f.blocks.notes = notes{}
		queriers := map[string]*querier.Querier{"all rules": f.querierWithout()}
		for _, r := range []plan.Rule{rules[round%len(rules)], rules[(round+2)%len(rules)]} {
			queriers["without "+r.Name] = f.querierWithout(r.Name)
		}
		probes := randomProbes(f)
		check := func(when string, w *truth) {
			for name, q := range queriers {
				for _, p := range probes {
					diff, taken := p.ask(w, q)
					if diff != "" {
						t.Fatalf("round %d, %s, %s, user of %v, deleted %v: %s: %s", round, when, name, redact.FromContext(w.ctx), f.deleted, p.name, diff)
					}
					for _, s := range taken {
						if len(f.deleted) > 0 {
							steps[name+": "+s.Step]++
						}
					}
				}
			}
		}
		for change := range 8 {
			for range 1 + rng.IntN(4) {
				f.change()
			}
			if all := f.traces(nil); len(all) > 1 && rng.IntN(2) == 0 {
				f.deleted = append(f.deleted, pick(rng, all...).ID)
				f.blocks.markDeleted(f.deleted[len(f.deleted)-1])
			}
			if rng.IntN(3) == 0 {
				f.note()
			}
			check(fmt.Sprint("change ", change), truthOf(f, pick(rng, nil, nil, []string{"n1"}, []string{"n1", "n2"})))
		}

		unthinned := truthOf(f, nil)
		if f.thin() == 0 {
			continue
		}
		w := truthOf(f, nil)
		w.unthinned = unthinned
		check("thinned", w)
		f.blocks.buildTraceTable(t)
		f.note()
		check("thinned and indexed", w)
	}
	for rule, step := range stepsOfRules {
		if n := steps["without "+rule+": "+step]; n > 0 {
			t.Errorf("with tombstones, the step %q was taken %d times without the rule %q", step, n, rule)
		}
	}
}

// stepsOfRules has the steps of a plan that only one rule of the planner causes.
var stepsOfRules = map[string]string{plan.RollupRule: "count from the index", plan.DaysRule: view.DayStep, plan.CacheRule: "count from memory", plan.CorrectionsRule: "read corrections"}

// missingStep returns a step that TestCombinedOracle must see and has not seen yet, or "".
func missingStep(steps map[string]int) string {
	for _, step := range append(slices.Sorted(maps.Values(stepsOfRules)), "count removed spans") {
		if steps["all rules: "+step] == 0 {
			return step
		}
	}
	return ""
}

// querierWithout returns another querier of the fleet, whose planner lacks some rules.
func (f *fleet) querierWithout(rules ...string) *querier.Querier {
	var recent querier.Recent = f.live
	if f.far != nil {
		recent = remoteRecent{recent, f.far}
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = 100 * 365 * 24 * time.Hour
	return querier.New(cfg, recent, f.blocks.inRound(f.round), querier.Options{WithoutRules: rules})
}
