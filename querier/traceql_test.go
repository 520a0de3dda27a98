package querier_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestSearchTraceQL runs the same search as TraceQL and as conditions, for every placement of the spans.
func TestSearchTraceQL(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 6, 20) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		live, blocks := mix(t, rng, pushesOf(t, rng, spans), newCache(t, rng))
		q := newQuerier(live, blocks)
		for text, query := range map[string]storage.Query{
			`{}`:                                  {},
			`{ resource.service.name = "a" }`:     {Service: "a"},
			`{ name = "get" && duration >= 2ms }`: {Operation: "get", MinDuration: 2e6},
			`{ name = "get" } | count() > 0`:      {Operation: "get"},
			`{ resource.service.name = "b" && name = "put" } && { }`: {Service: "b", Operation: "put"},
		} {
			parsed, err := traceql.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			limit := pick(rng, 1, 3, 1000)
			got, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parsed, Limit: limit})
			if err != nil || !got.Complete() {
				t.Fatalf("round %d: %s: %v, %+v", round, text, err, got)
			}
			want, _, err := q.Search(t.Context(), tenant.Single, &query, limit)
			if err != nil {
				t.Fatal(err)
			}
			if len(got.Traces) != len(want) {
				t.Fatalf("round %d: %s: %d traces, want %d", round, text, len(got.Traces), len(want))
			}
			for i := range want {
				if got.Traces[i].ID != want[i].ID || got.Traces[i].Spans != want[i].Spans || len(got.Traces[i].Spansets) == 0 {
					t.Fatalf("round %d: %s: trace %d is %+v, want %+v", round, text, i, got.Traces[i], want[i])
				}
			}
		}
	}
}

// TestTags compares the names and values of attributes with those that spans have.
func TestTags(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 6, 20) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		spans := randomSpans(rng)
		live, blocks := mix(t, rng, pushesOf(t, rng, spans), newCache(t, rng))
		q := newQuerier(live, blocks)
		for _, text := range []string{"", `{ name = "get" }`} {
			want := map[traceql.Scope]map[string]bool{}
			values := map[string]bool{}
			add := func(scope traceql.Scope, list []oAttr) {
				for _, a := range list {
					if want[scope] == nil {
						want[scope] = map[string]bool{}
					}
					want[scope][a.key] = true
				}
			}
			for _, s := range spans {
				if text != "" && s.name != "get" {
					continue
				}
				add(traceql.ScopeSpan, s.attrs)
				add(traceql.ScopeResource, s.resource)
				if s.service != "" {
					add(traceql.ScopeResource, []oAttr{{"service.name", s.service}})
				}
				add(traceql.ScopeEvent, s.event)
				for _, a := range s.attrs {
					if a.key == "k1" {
						values[a.text()+fmt.Sprintf("%T", a.value)] = true
					}
				}
			}
			var filter *traceql.Filter
			if text != "" {
				parsed, err := traceql.Parse(text)
				if err != nil {
					t.Fatal(err)
				}
				filter = parsed.Pipeline.Stages[0].(*traceql.Filter)
			}
			names, err := q.TagNames(t.Context(), tenant.Single, &traceql.TagNamesRequest{Filter: filter})
			if err != nil || !names.Complete() {
				t.Fatalf("round %d: %v, %+v", round, err, names)
			}
			got := map[traceql.Scope]map[string]bool{}
			for _, s := range names.Scopes {
				got[s.Scope] = map[string]bool{}
				for _, n := range s.Names {
					got[s.Scope][n] = true
				}
			}
			if !reflect.DeepEqual(got, want) {
				t.Errorf("round %d: %s: names %v, want %v", round, text, got, want)
			}
			found, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: "k1"}, Filter: filter})
			if err != nil || len(found.Values) != len(values) {
				t.Errorf("round %d: %s: values %v, %v; want %v", round, text, found, err, values)
			}
		}
	}
}

// TestDistantFragments has a trace that matches only with both of its fragments, which are far apart in
// time. If one is unreadable, the trace must not displace a matching trace from the result.
func TestDistantFragments(t *testing.T) {
	span := func(id, span byte, after time.Duration) *oSpan {
		start := base + uint64(after)
		return &oSpan{trace: [16]byte{15: id}, id: [8]byte{7: span}, name: "get", start: start, end: start + 1e6}
	}
	rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
	blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(1, 1, 0), span(1, 2, 0), span(2, 1, time.Minute), span(3, 1, 90*time.Minute)})))
	late := blocks.write(t, rng, setOf(t, encode(t, []*oSpan{span(4, 1, 45*time.Hour), span(2, 2, 60*time.Hour)})))
	query, err := traceql.Parse(`{ } | count() > 1`)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []byte{2, 1} {
		got, err := newQuerier(sets{}, blocks).SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 1})
		if err != nil || len(got.Traces) != 1 || got.Traces[0].ID != [16]byte{15: want} || got.Complete() != (want == 2) {
			t.Errorf("%+v, %v; want trace %d", got, err, want)
		}
		blocks.objects(late.ID).fail.Store(true)
	}
}

// TestNewestFirstStopsEarly asks for a few of many traces, each in its own block. Blocks that cannot hold
// a newer trace must not be read.
func TestNewestFirstStopsEarly(t *testing.T) {
	rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
	const traces = 40
	size := int64(0)
	for n := range traces {
		start := base + uint64(n)*2*3600e9
		size += int64(blocks.write(t, rng, setOf(t, encode(t, []*oSpan{{trace: [16]byte{15: byte(n + 1)}, id: [8]byte{7: 1}, name: "get", start: start, end: start + 1e6}}))).Bytes())
	}
	for _, text := range []string{`{ name = "get" }`, `{ } | count() = 1`, `{ name = "get" } | order by start`} {
		query, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		got, err := newQuerier(sets{}, blocks).SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: query, Limit: 3})
		if err != nil || !got.Complete() || got.BlockBytes != size || len(got.Traces) != 3 || got.Traces[0].ID != [16]byte{15: traces} {
			t.Fatalf("%s: %v, %+v", text, err, got)
		}
		if early := got.SourcesRead <= 7 && got.SourcesPruned == traces-got.SourcesRead; early != (query.Pipeline.Order() == nil) {
			t.Errorf("%s: %d blocks read, %d not needed", text, got.SourcesRead, got.SourcesPruned)
		}
	}
}

// TestKnownValues asks for span and service names with cold caches. Each block may cost only the read of
// one short list.
func TestKnownValues(t *testing.T) {
	const each = 6000
	rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
	for n := range 3 {
		var spans []*oSpan
		for i := range each {
			start := base + uint64(n)*60e9 + uint64(i)
			spans = append(spans, &oSpan{trace: [16]byte{1: byte(i >> 8), 2: byte(i), 15: byte(n + 1)}, id: [8]byte{1}, service: fmt.Sprint("service ", n, i%3),
				name: fmt.Sprint("operation ", i%10), start: start, end: start + uint64(rng.IntN(1e9))})
		}
		blocks.objects(blocks.write(t, rng, setOf(t, encode(t, spans))).ID).local = false
	}
	q := newQuerier(sets(nil), blocks)
	for _, c := range []struct {
		field, filter string
		start         uint64
		values        int
		short         bool
	}{
		{"name", "", 0, 10, true},
		{"name", `{ resource.service.name = "service 0 1" }`, 0, 10, true},
		{"name", `{ resource.service.name = "service 0 1" && name = "operation 3" }`, 0, 1, true},
		{"name", `{ duration >= 0 }`, 0, 10, false},
		{"resource.service.name", "", 0, 9, true},
		{"resource.service.name", `{ name = "operation 3" }`, 0, 9, true},
		{"resource.service.name", "", base + 60e9, 6, true},
		{"resource.service.name", "", base + 60e9 + each - 1, 4, false}, // one span of the second block
	} {
		field, err := traceql.Parse("{ } | select(" + c.field + ")")
		if err != nil {
			t.Fatal(err)
		}
		got, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: field.Pipeline.Stages[1].(*traceql.Select).Fields[0], Filter: traceql.Matchers(c.filter), Start: c.start})
		if err != nil || !got.Complete() || len(got.Values) != c.values {
			t.Fatalf("%s of %s from %d: %+v, %v; want %d", c.field, c.filter, c.start, got, err, c.values)
		}
		if short := got.Gets <= 3*2 && got.Bytes < 3*10_000; short != c.short {
			t.Errorf("%s of %s from %d: %d reads of %d bytes", c.field, c.filter, c.start, got.Gets, got.Bytes)
		}
	}
}
