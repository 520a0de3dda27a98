package querier_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// estimatesWithin is the factor by which a step may exceed its estimate, and by which all steps together
// may fall short of theirs. A read reaches the cache a moment later, so another step may read or estimate
// the same bytes again.
const estimatesWithin = 4

// TestExplain runs queries on a cold cache. Every step that reads must have an estimate close to what it
// read.
func TestExplain(t *testing.T) {
	const count, spansOfBlock = 3, 12_000
	rng := rand.New(rand.NewPCG(1, 1))
	blocks := newMemoryBlocks(nil)
	for n := range count {
		spans := make([]*oSpan, spansOfBlock)
		for i := range spans {
			id := i / 6
			s := &oSpan{id: [8]byte{0: byte(rng.IntN(256)), 1: byte(rng.IntN(256)), 3: byte(n), 5: byte(i >> 16), 6: byte(i >> 8), 7: byte(i)},
				service: pick(rng, "a", "b"), name: pick(rng, "get", "put", "list"), scope: "lib", start: base + uint64(rng.Int64N(int64(time.Minute)))}
			if s.trace = [16]byte{0: byte(id), 1: byte(id >> 8), 15: byte(n + 1)}; id%50 == 0 {
				s.trace[15] = 9 // in every block
			}
			s.end = s.start + uint64(rng.IntN(1e9))
			s.attrs = []oAttr{{"user", fmt.Sprint("user ", rng.IntN(5000))}}
			spans[i] = s
		}
		blocks.objects(blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 0, 0).ID).local = true
	}
	seen := map[string]bool{}
	check := func(text string, plan []traceql.PlanStep) {
		t.Helper()
		expected, read := int64(0), int64(0)
		for _, s := range plan {
			expected, read = expected+s.EstimatedBytes, read+s.Bytes
			t.Logf("%s: %s %s: expected %d bytes, read %d", text, s.Step, s.On, s.EstimatedBytes, s.Bytes)
			if s.Bytes == 0 {
				continue
			}
			seen[s.Step] = true
			if s.EstimatedBytes*estimatesWithin < s.Bytes {
				t.Errorf("%s: step %q %s: expected %d bytes, read %d", text, s.Step, s.On, s.EstimatedBytes, s.Bytes)
			}
		}
		if expected > read*estimatesWithin {
			t.Errorf("%s: expected %d bytes, read %d", text, expected, read)
		}
	}
	for _, text := range []string{
		`{ }`,
		`{ span.user = "user 7" }`,
		`{ duration > 999ms }`,
		`{ name = "get" } && { name = "put" } | select(span.user)`,
		`{ } | count() > 7`,
		`{ duration > 999ms } | order by duration desc`,
		`{ duration > 999ms } | order by errors`,
		`{ span.user != nil } | rate() by (resource.service.name)`,
		`{ name = "get" } && { name = "put" } | rate()`,
	} {
		cache, err := block.NewCache(64<<20, nil)
		if err != nil {
			t.Fatal(err)
		}
		blocks.cache = cache
		q := newQuerier(sets(nil), blocks)
		parsed := parse(t, text)
		if parsed.Metrics != nil {
			got, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parsed, Start: base, End: base + uint64(time.Minute), Step: uint64(time.Minute), Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			check(text, got.Plan)
		} else {
			got, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parsed, Limit: 1000, Explain: true})
			if err != nil || len(got.Traces) == 0 {
				t.Fatal(err, got)
			}
			check(text, got.Plan)
		}
		cache.Close()
	}
	for _, step := range []string{"read index", "compare trace IDs", "match", "match traces of several sources", "sum up traces", "read selected spans", "order traces", "count", "count traces of several sources"} {
		if !seen[step] {
			t.Errorf("no query reads in step %q", step)
		}
	}
}

// TestExplainRequests checks that a step shows its object storage requests and their price, except to
// namespace-restricted users.
func TestExplainRequests(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	spans := make([]*oSpan, 600)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{0: byte(i), 1: byte(i >> 8), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", scope: "lib", start: base, end: base + 1}
	}
	for _, local := range []bool{false, true} {
		blocks := newMemoryBlocks(nil)
		blocks.objects(blocks.writeGroups(t, rng, setOf(t, encode(t, spans)), 100, 0).ID).local = local
		for _, limited := range []bool{false, true} {
			ctx := t.Context()
			if limited {
				ctx = redact.NewContext(ctx, redact.Parse("n1"))
			}
			got, err := newQuerier(sets(nil), blocks).SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ name = "get" }`), Limit: 5, Explain: true})
			if err != nil {
				t.Fatal(err)
			}
			requests, dollars := int64(0), 0.0
			for _, s := range got.Plan {
				requests, dollars = requests+s.Requests, dollars+s.Dollars
			}
			if hidden := local || limited; hidden != (requests == 0) || hidden != (dollars == 0) || dollars > 1e-6*float64(requests) || requests > got.Gets && !hidden {
				t.Errorf("local %v, limited %v: %d requests for %g $, the answer took %d", local, limited, requests, dollars, got.Gets)
			}
		}
	}
}
