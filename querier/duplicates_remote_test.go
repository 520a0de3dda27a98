package querier_test

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// fetchedParts are the sources of an ingester.
type fetchedParts struct {
	parts   []storage.Source
	fetched *atomic.Int64 // traces
}

func (s fetchedParts) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	for _, p := range s.parts {
		r.Sources = append(r.Sources, fetchedPart{p.(storage.Scanner), s.fetched})
	}
	return r, 0
}

type fetchedPart struct {
	storage.Scanner
	fetched *atomic.Int64
}

func (p fetchedPart) Fragment(ctx context.Context, dst []byte, id trace.ID) ([]byte, bool, error) {
	p.fetched.Add(1)
	return p.Scanner.Fragment(ctx, dst, id)
}

// TestDuplicatesInIngesters counts spans that are in a listed block and also in the blocks and live
// columns of an ingester, as after a crash. This ingester does not send span
// identities, so traces are fetched for the comparison. While the columns grow, a trace is fetched at most
// twice, because the source that holds the duplicates may change.
func TestDuplicatesInIngesters(t *testing.T) {
	const each = 60
	rng := rand.New(rand.NewPCG(1, 1))
	spans := make([]*oSpan, 2*each)
	for i := range spans {
		spans[i] = &oSpan{trace: [16]byte{0: byte(i), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", start: base + uint64(i%7), end: base + 10}
	}
	listed, local, staged := newMemoryBlocks(nil), newMemoryBlocks(nil), fetchedParts{fetched: new(atomic.Int64)}
	listed.write(t, rng, setOf(t, encode(t, spans[:each])))
	for _, from := range []int{each / 2, each} {
		b, err := local.Open(tenant.Single, local.writeGroups(t, rng, setOf(t, encode(t, spans[from:from+each])), each/3, 0))
		if err != nil {
			t.Fatal(err)
		}
		part, _ := b.Part(false)
		staged.parts = append(staged.parts, part)
	}
	live := setOf(t, encode(t, spans[each/4:each+each/4]))
	staged.parts = append(staged.parts, live.Parts()[0])
	q := newQuerier(overGRPC(t, staged, nil), listed)
	var first int64
	for n := range 12 {
		// Add a new trace. In the last round, a trace with duplicates gets a new span too.
		more := []*oSpan{{trace: [16]byte{0: byte(n), 15: 2}, id: [8]byte{7: 1}, service: "a", name: "get", start: base, end: base + 10}}
		if n == 11 {
			more = append(more, &oSpan{trace: spans[each/4].trace, id: [8]byte{7: 2}, service: "a", name: "get", start: base, end: base + 10})
		}
		if _, err := live.Append(encode(t, more), base); err != nil {
			t.Fatal(err)
		}
		spans = append(spans, more...)
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time()`), Start: base - 1, End: base + 1e9, Instant: true})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		if got := int(m.Series[0].Points[0].Value); got != len(spans) {
			t.Errorf("query %d: %d spans, want %d", n, got, len(spans))
		}
		if n == 0 {
			first = staged.fetched.Load()
		}
	}
	if all := staged.fetched.Load(); first < each || all > 2*first+1 {
		t.Errorf("%d traces fetched by the first query, and %d by all", first, all)
	}
}

// TestIngestersIdentifySpans puts client spans in a block, and their duplicates and servers with the same
// IDs in an ingester. Counting and joining them must not fetch any trace.
func TestIngestersIdentifySpans(t *testing.T) {
	const traces = 50
	var clients, servers []*oSpan
	for i := range traces {
		client := oSpan{trace: [16]byte{0: byte(i), 15: 1}, id: [8]byte{7: 1}, service: "a", name: "get", kind: 3, start: base, end: base + 10}
		server := client
		server.service, server.kind = "b", 2
		clients, servers = append(clients, &client), append(servers, &server)
	}
	listed := newMemoryBlocks(nil)
	listed.write(t, rand.New(rand.NewPCG(1, 1)), setOf(t, encode(t, clients)))
	live := fetchedParts{[]storage.Source{setOf(t, encode(t, append(servers, clients...))).Parts()[0]}, new(atomic.Int64)}
	q := newQuerier(overGRPC(t, live, pushdown.Evaluate), listed)
	for query, want := range map[string]float64{`{ }`: 2 * traces, `{ kind = client } > { kind = server }`: traces} {
		m, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query+` | count_over_time()`), Start: base - 1, End: base + 1e9, Instant: true})
		if err != nil || !m.Complete() {
			t.Fatal(m, err)
		}
		if got, fetched := m.Series[0].Points[0].Value, live.fetched.Load(); got != want || fetched > 0 {
			t.Errorf("%s: %v spans, want %v; %d traces were fetched", query, got, want, fetched)
		}
	}
}
