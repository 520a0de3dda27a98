package querier_test

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// TestRestrictedUsersSeeNoStatistics checks final and intermediate answers while a block cannot be read. A
// namespace-restricted user learns that something is missing, but not what, nor what the query cost.
func TestRestrictedUsersSeeNoStatistics(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
	for n := range 8 {
		start := base + uint64(n)*2*3600e9
		e := blocks.writeGroups(t, rng, setOf(t, encode(t, []*oSpan{{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{7: 1}, name: "get", start: start, end: start + 1e6}})), 100, 0)
		blocks.objects(e.ID).fail.Store(n == 7)
	}
	start, end := base-1e9, base+20*3600e9
	for _, reader := range []*redact.Reader{nil, redact.Parse("n1")} {
		ctx, q := redact.NewContext(t.Context(), reader), newQuerier(sets(nil), blocks)
		hidden := func(c traceql.Completeness) bool {
			return c.Spans == 0 && c.Traces == 0 && reflect.DeepEqual(c.Completeness, redact.Parse("").Completeness(c.Completeness))
		}
		intermediate := map[string]int{}
		check := func(what string, c traceql.Completeness) {
			if intermediate[what]++; hidden(c) != (reader != nil) {
				t.Errorf("%s, restricted %v: %+v", what, reader != nil, c)
			}
		}

		found, err1 := q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ name = "get" }`), Limit: 100, Explain: true,
			Progress: func(a *traceql.SearchAnswer) { check("search", a.Completeness) }})
		counted, err2 := q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ duration > 1ns } | rate()`), Start: start, End: end, Step: 3600e9, Explain: true,
			Progress: func(a *traceql.MetricsAnswer) { check("metrics", a.Completeness) }})
		names, err3 := q.TagNames(ctx, tenant.Single, &traceql.TagNamesRequest{Start: start, End: end, Limit: 100,
			Progress: func(a *traceql.TagNamesAnswer) { check("names", a.Completeness) }})
		_, services, err4 := q.Services(ctx, tenant.Single)
		_, summaries, err5 := q.Search(ctx, tenant.Single, &storage.Query{}, 100)
		if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
			t.Fatal(err)
		}
		if intermediate["search"] == 0 || intermediate["metrics"] == 0 {
			t.Errorf("intermediate answers: %v", intermediate)
		}

		for i, c := range []traceql.Completeness{found.Completeness, counted.Completeness, names.Completeness, {Completeness: services}, {Completeness: summaries}} {
			if c.Complete() || hidden(c) != (reader != nil) {
				t.Errorf("answer %d, restricted %v: %+v", i, reader != nil, c)
			}
		}
		if (len(found.Plan) == 0) != (reader != nil) || (len(counted.Plan) == 0) != (reader != nil) {
			t.Errorf("restricted %v: plans of %d and %d steps", reader != nil, len(found.Plan), len(counted.Plan))
		}
	}
}
