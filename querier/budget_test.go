package querier_test

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// TestBudget sets the read limit below what queries need. A search must either return the newest traces
// that it is sure of and report the truncation, or be refused. A metrics query must be refused.
func TestBudget(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	blocks := newMemoryBlocks(nil)
	for n := range 6 { // one after the other in time
		g := tracetest.New(rng, tracetest.Config{Traces: 200, Now: base + uint64(n)*3600e9})
		set := columns.New("set", columns.DefaultOptions())
		for range 20 {
			if _, err := set.Append(g.Request(), base+uint64(n)*3600e9); err != nil {
				t.Fatal(err)
			}
		}
		blocks.write(t, rng, set)
	}
	query, err := traceql.Parse(`{ span:duration > 0 && name != "nobody" }`)
	if err != nil {
		t.Fatal(err)
	}
	rate, err := traceql.Parse(`{ } | quantile_over_time(duration, .9) by (name)`)
	if err != nil {
		t.Fatal(err)
	}
	search := &traceql.SearchRequest{Query: query, Limit: 1 << 20, Explain: true}
	whole, err := newQuerier(sets{}, blocks).SearchTraceQL(t.Context(), tenant.Single, search)
	if err != nil || whole.Truncated != "" || len(whole.Plan) == 0 {
		t.Fatalf("%v, %+v", err, whole)
	}
	partial, refused := 0, 0
	for share := range 20 {
		cfg := querier.DefaultConfig()
		cfg.MaxReadBytes = setting.Bytes(whole.Bytes * int64(share) / 20)
		q := querier.New(cfg, sets{}, blocks, querier.Options{})
		got, err := q.SearchTraceQL(t.Context(), tenant.Single, search)
		var bad *traceql.RequestError
		switch {
		case errors.As(err, &bad):
			refused++
		case err != nil:
			t.Fatal(err)
		case got.Truncated == "" && len(got.Traces) < len(whole.Traces):
			t.Errorf("%d traces of %d, and the answer is said to be whole", len(got.Traces), len(whole.Traces))
		case len(got.Traces) == 0 || !reflect.DeepEqual(got.Traces, whole.Traces[:len(got.Traces)]):
			t.Errorf("%d traces are not the newest ones", len(got.Traces))
		case got.Truncated != "" && (got.Next == nil || got.Next.ID != got.Traces[len(got.Traces)-1].ID):
			t.Errorf("an answer that was cut short goes on behind %+v", got.Next)
		default:
			partial++
		}
		_, err = q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: rate, Start: base - 1e9, End: base + 7*3600e9, Step: 3600e9})
		if share < 5 && !errors.As(err, &bad) {
			t.Errorf("a metrics query with %d bytes: %v", cfg.MaxReadBytes, err)
		}
	}
	t.Logf("%d answers in part, %d refused", partial, refused)
	if partial == 0 || refused == 0 {
		t.Error("one of both never happened")
	}
}

// TestMemoryBudget asks for more spans than one answer may hold, and for exactly as many, with the spans
// in blocks and in live columns.
func TestMemoryBudget(t *testing.T) {
	const pushes, traces, each = 3, 2000, 2
	rng := rand.New(rand.NewPCG(1, 2))
	var all []*columns.Set
	for push := range pushes {
		var spans []*oSpan
		for i := range traces * each {
			s := &oSpan{trace: [16]byte{1: byte(i / each >> 8), 2: byte(i / each), 15: 1}, id: [8]byte{byte(push), byte(i % each), 1},
				service: "a", name: "get", scope: "lib", start: base, end: base + 1, attrs: []oAttr{{"user", "x"}}}
			if i/each%2 == 0 { // in one place alone
				s.trace[14] = byte(push)
			}
			spans = append(spans, s)
		}
		all = append(all, setOf(t, encode(t, spans)))
	}
	blocks := newMemoryBlocks(nil)
	for _, set := range all[1:] {
		blocks.write(t, rng, set)
	}
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 1 << 20
	q := querier.New(cfg, sets{all[0]}, blocks, querier.Options{})
	query, err := traceql.Parse(`{ name = "get" } | select(span.user)`)
	if err != nil {
		t.Fatal(err)
	}
	for most, ok := range map[int]bool{0: false, 1: true} {
		got, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 1 << 18, SpansPerSpanset: most})
		var bad *traceql.RequestError
		if ok && (err != nil || len(got.Traces) != traces/2*(pushes+1)) || !ok && (!errors.As(err, &bad) || !strings.Contains(err.Error(), "spss")) {
			t.Errorf("%d spans of each trace: %v", most, err)
		}
	}

	// The limit applies to a list of whole traces. A single trace is always returned, however large.
	found, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 1000})
	if err != nil {
		t.Fatal(err)
	}
	ids := make([]trace.ID, len(found.Traces))
	for i := range ids {
		ids[i] = found.Traces[i].ID
	}
	cfg.MaxMemoryBytes = 100
	q = querier.New(cfg, sets{all[0]}, blocks, querier.Options{})
	var bad *traceql.RequestError
	if _, _, err := q.Traces(t.Context(), tenant.Single, ids, storage.TimeRange{}); !errors.As(err, &bad) {
		t.Errorf("%d whole traces in 100 bytes: %v", len(ids), err)
	}
	if got, _, err := q.Traces(t.Context(), tenant.Single, ids[:1], storage.TimeRange{}); err != nil || got[0] == nil {
		t.Errorf("one trace: %v", err)
	}
}
