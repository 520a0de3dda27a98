package traceqltest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Engine is the implementation under test. Nil functions are skipped.
type Engine struct {
	Search  func(context.Context, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	Metrics func(context.Context, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
	Values  func(context.Context, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
	Names   func(context.Context, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
}

// Querier answers the queries of a tenant. It is a querier.Querier, or a dispatcher that divides queries
// among several.
type Querier interface {
	SearchTraceQL(context.Context, tenant.ID, *traceql.SearchRequest) (*traceql.SearchAnswer, error)
	QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error)
	TagNames(context.Context, tenant.ID, *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error)
	TagValues(context.Context, tenant.ID, *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error)
}

// EngineOf returns an Engine that queries q as tenant.Single.
func EngineOf(q Querier) Engine { return EngineFor(q, tenant.Single) }

// EngineFor returns an Engine that queries q with the given ID, which may name several tenants.
func EngineFor(q Querier, id tenant.ID) Engine {
	return Engine{
		Search: func(ctx context.Context, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
			return q.SearchTraceQL(ctx, id, r)
		},
		Metrics: func(ctx context.Context, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
			return q.QueryMetrics(ctx, id, r)
		},
		Values: func(ctx context.Context, r *traceql.TagValuesRequest) (*traceql.TagValuesAnswer, error) {
			return q.TagValues(ctx, id, r)
		},
		Names: func(ctx context.Context, r *traceql.TagNamesRequest) (*traceql.TagNamesAnswer, error) {
			return q.TagNames(ctx, id, r)
		},
	}
}

// Place is a way to store spans. Put must be deterministic for a given state of rng.
type Place struct {
	Name string
	Put  func(t testing.TB, rng *rand.Rand, pushes [][]byte) Engine
}

// Run compares engines with the reference evaluator. It stores the same random spans in every place, and
// sends the same random requests to each. The answers of all places must also be bit-for-bit identical.
// Every other round has differing copies of spans.
// Run stops at the first place that differs, and reports a minimized case.
func Run(t *testing.T, seed uint64, rounds int, places ...Place) {
	t.Helper()
	runCases(t, seed, rounds, places, func(*rand.Rand, Set) []string { return nil })
}

// runCases implements Run. For each set, limit chooses the namespaces that the user may see, or nil for no
// restriction.
func runCases(t *testing.T, seed uint64, rounds int, places []Place, limit func(*rand.Rand, Set) []string) {
	t.Helper()
	t.Logf("seed %d", seed)
	cases, found := 0, 0
	for round := range rounds {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		set, asked := RandomSet(rng), newRequests(rng)
		sees := limit(rng, set)
		if round%2 == 1 {
			set = WithCopies(rng, set)
		}
		for _, place := range places {
			c := &caseOf{place: place, seed: rng.Uint64(), sees: sees}
			testseed.Part(t, func(t testing.TB) {
				n, withAnswer := c.check(t, set, asked)
				cases, found = cases+n, found+withAnswer
			})
			if t.Failed() {
				t.Fatalf("round %d of seed %d", round, seed)
			}
		}
	}
	t.Logf("%d cases compared, %d of them with something found", cases, found)
}

// requests are the queries that are sent to every place.
type requests struct {
	searches []*traceql.SearchRequest
	metrics  []*traceql.MetricsRequest
	values   []*traceql.TagValuesRequest
	names    []*traceql.TagNamesRequest
	answers  map[any]string // the first place's answer to each request
}

func newRequests(rng *rand.Rand) *requests {
	r := &requests{answers: map[any]string{}}
	for range 8 {
		r.searches = append(r.searches, RandomSearch(rng))
	}
	for range 4 {
		r.metrics = append(r.metrics, RandomMetrics(rng))
	}
	for range 3 {
		values, names := RandomTags(rng)
		r.values, r.names = append(r.values, values), append(r.names, names)
	}
	return r
}

// same describes how an answer differs from the first place's answer, or returns "".
func (r *requests) same(request, answer any) string {
	text := fmt.Sprintf("%+v", answer)
	if was, there := r.answers[request]; there && was != text {
		return fmt.Sprintf("the answer differs from that of the first place:\n%s\n%s", text, was)
	}
	r.answers[request] = text
	return ""
}

// check runs all requests and reports any differences. It returns the number of requests, and how many of
// them had results.
func (c *caseOf) check(t testing.TB, set Set, r *requests) (cases, found int) {
	t.Helper()
	d, e := c.put(t, set)
	count := func(something bool) {
		if cases++; something {
			found++
		}
	}
	for _, q := range r.searches {
		if e.Search == nil {
			break
		}
		diff, a := c.search(t, d, e, q)
		if diff == "" {
			diff = r.same(q, a.Traces)
		}
		if diff != "" {
			c.reportSearch(t, set, q, diff)
		}
		count(len(a.Traces) > 0)
	}
	for _, q := range r.metrics {
		if e.Metrics == nil {
			break
		}
		diff, a := c.metrics(t, d, e, q)
		if diff == "" {
			diff = r.same(q, a.Series)
		}
		if diff != "" {
			c.reportMetrics(t, set, q, diff)
		}
		count(len(a.Series) > 0)
	}
	for i := range r.values {
		if e.Values == nil || e.Names == nil {
			break
		}
		if diff := c.tags(t, d, e, r.values[i], r.names[i]); diff != "" {
			c.reportTags(t, set, r.values[i], r.names[i], diff)
		}
		count(true)
	}
	return cases, found
}

// caseOf is a place with the seed that makes filling it reproducible.
type caseOf struct {
	place Place
	seed  uint64
	sees  []string // the user's namespaces; nil means no restriction
}

func (c *caseOf) put(t testing.TB, set Set) (*Data, Engine) {
	t.Helper()
	pushes := set.OTLP()
	d, err := Read(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	e := c.place.Put(t, rand.New(rand.NewPCG(c.seed, 0)), pushes)
	if c.sees != nil {
		d.redact(c.sees)
		e = e.as(readerOf(c.sees))
	}
	return d, e
}

// search compares the first pages of a search with the evaluator's.
func (c *caseOf) search(t testing.TB, d *Data, e Engine, r *traceql.SearchRequest) (diff string, first *traceql.SearchAnswer) {
	next := *r
	for page := 1; ; page++ {
		early := map[trace.ID]traceql.TraceMatch{}
		own := next
		own.Progress = func(a *traceql.SearchAnswer) {
			for _, m := range a.Traces {
				if _, known := early[m.ID]; !known {
					early[m.ID] = m
				}
			}
		}
		a, err := e.Search(t.Context(), &own)
		if first == nil {
			first = a
		}
		switch {
		case err != nil:
			return "error: " + err.Error(), &traceql.SearchAnswer{}
		case !a.Complete() || a.Truncated != "":
			return fmt.Sprintf("incomplete: %+v", a.Completeness), first
		}
		if c.sees != nil && (a.Gets != 0 || a.Bytes != 0) {
			return fmt.Sprintf("read statistics are visible to a namespace-restricted user: %+v", a.Completeness), first
		}
		for _, m := range a.Traces { // clients such as Grafana keep the first version of a trace
			if first, ok := early[m.ID]; ok && fmt.Sprint(first) != fmt.Sprint(m) {
				return fmt.Sprintf("page %d: trace %s was %+v in a partial answer, and is %+v in the final answer", page, m.ID, first, m), a
			}
		}
		want := d.Search(&next)
		if diff := DiffSearch(a, want); diff != "" {
			return fmt.Sprintf("page %d: %s", page, diff), first
		}
		if a.Next == nil || page == 4 {
			return "", first
		}
		next.After = a.Next
	}
}

func (c *caseOf) metrics(t testing.TB, d *Data, e Engine, r *traceql.MetricsRequest) (string, *traceql.MetricsAnswer) {
	told, own := progressPoints{}, *r
	own.Progress = told.add
	a, err := e.Metrics(t.Context(), &own)
	switch {
	case err != nil:
		return "error: " + err.Error(), &traceql.MetricsAnswer{}
	case told.wrong(a) != "":
		return told.wrong(a), a
	case !a.Complete() || a.Truncated != "":
		return fmt.Sprintf("incomplete: %+v", a.Completeness), a
	}
	if diff := DiffMetrics(a, d.Metrics(r)); diff != "" {
		return diff, a
	}
	return inPages(t, e, r, a), a
}

// inPages fetches the series in pages, and checks that they equal the unpaged answer.
func inPages(t testing.TB, e Engine, r *traceql.MetricsRequest, whole *traceql.MetricsAnswer) string {
	want := whole.Series
	// A page may lack the series that limit the distinct counts of the whole, but has no other limits.
	pageOf := func(got *traceql.MetricsAnswer, series []traceql.Series) *traceql.MetricsAnswer {
		a := &traceql.MetricsAnswer{Series: series}
		a.Distinct.Approximate = got.Distinct.Approximate && whole.Distinct.Approximate
		a.Distinct.AtLeast = got.Distinct.AtLeast && whole.Distinct.AtLeast
		return a
	}
	page := *r
	page.Exemplars = 0
	page.MaxSeries = max(1, len(want)/2)
	for len(want) > page.MaxSeries {
		a, err := e.Metrics(t.Context(), &page)
		if err != nil || a.Next == nil || a.Truncated == "" {
			return fmt.Sprintf("%d series at a time: %+v, %v", page.MaxSeries, a, err)
		}
		own, rest := withLabelsOf(a.Series, want)
		if diff := DiffMetrics(a, pageOf(a, own)); diff != "" || len(own) != page.MaxSeries {
			return fmt.Sprintf("%d series at a time: %d of them; %s", page.MaxSeries, len(own), diff)
		}
		want = rest
		page.After = a.Next
	}
	if page.After == nil {
		return ""
	}
	a, err := e.Metrics(t.Context(), &page)
	if err != nil || a.Next != nil || a.Truncated != "" {
		return fmt.Sprintf("the last series: %+v, %v", a, err)
	}
	return DiffMetrics(a, pageOf(a, want))
}

// withLabelsOf divides sorted series into those that have the labels of a sorted page, and the rest.
func withLabelsOf(page, all []traceql.Series) (own, rest []traceql.Series) {
	for _, s := range all {
		if len(own) < len(page) && diffAttributes(page[len(own)].Labels, s.Labels) == "" {
			own = append(own, s)
		} else {
			rest = append(rest, s)
		}
	}
	return own, rest
}

func (c *caseOf) tags(t testing.TB, d *Data, e Engine, values *traceql.TagValuesRequest, names *traceql.TagNamesRequest) string {
	v, err := e.Values(t.Context(), values)
	if err != nil || !v.Complete() || v.Truncated != "" {
		return fmt.Sprintf("values: error %v, %+v", err, v)
	}
	n, err := e.Names(t.Context(), names)
	if err != nil || !n.Complete() || n.Truncated != "" {
		return fmt.Sprintf("names: error %v, %+v", err, n)
	}
	return diffValues(v, d.TagValues(values)) + diffNames(n, d.TagNames(names), names.Filter == nil && c.sees == nil)
}

func (c *caseOf) reportSearch(t testing.TB, set Set, r *traceql.SearchRequest, diff string) {
	t.Helper()
	fails := func(set Set, r *traceql.SearchRequest) string {
		d, e := c.put(t, set)
		diff, _ := c.search(t, d, e, r)
		return diff
	}
	if fails(set, r) != "" {
		small := *r
		small.Start, small.End, small.Limit, small.SpansPerSpanset = 0, 0, 1000, 0
		if fails(set, &small) != "" {
			r = &small
		}
		set = shrink(set, func(s Set) bool { return fails(s, r) != "" })
		r = simplify(r, func(r *traceql.SearchRequest) bool { return fails(set, r) != "" })
		set = shrink(set, func(s Set) bool { return fails(s, r) != "" })
		diff = fails(set, r)
	}
	t.Errorf("%s%s: %v\nfrom %d to %d, limit %d, %d spans\n%s\n%v", c.place.Name, c.reader(), r.Query, r.Start, r.End, r.Limit, r.SpansPerSpanset, diff, set)
}

func (c *caseOf) reportMetrics(t testing.TB, set Set, r *traceql.MetricsRequest, diff string) {
	t.Helper()
	fails := func(s Set) string {
		d, e := c.put(t, s)
		diff, _ := c.metrics(t, d, e, r)
		return diff
	}
	if fails(set) != "" {
		set = shrink(set, func(s Set) bool { return fails(s) != "" })
		diff = fails(set)
	}
	t.Errorf("%s%s: %v\nfrom %d to %d, step %d, instant %t\n%s\n%v", c.place.Name, c.reader(), r.Query, r.Start, r.End, r.Step, r.Instant, diff, set)
}

func (c *caseOf) reportTags(t testing.TB, set Set, v *traceql.TagValuesRequest, n *traceql.TagNamesRequest, diff string) {
	t.Helper()
	fails := func(s Set) string {
		d, e := c.put(t, s)
		return c.tags(t, d, e, v, n)
	}
	if fails(set) != "" {
		set = shrink(set, func(s Set) bool { return fails(s) != "" })
		diff = fails(set)
	}
	t.Errorf("%s%s: values of %v, names of %q, of %v\nfrom %d to %d\n%s\n%v", c.place.Name, c.reader(), v.Field, n.Scope, v.Filter, v.Start, v.End, diff, set)
}
