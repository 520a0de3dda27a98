package clewapi_test

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// textsOfValue are the ways to write a value down, or its elements.
func textsOfValue(v any) (out []string) {
	switch v := v.(type) {
	case string:
		return []string{v}
	case int64:
		return []string{fmt.Sprint(v)}
	case float64:
		if v-v == 0 {
			return []string{strconv.FormatFloat(v+0, 'f', -1, 64)}
		}
	case []byte:
		return []string{hex.EncodeToString(v)}
	case []any:
		for _, e := range v {
			out = append(out, textsOfValue(e)...)
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			out = append(out, textsOfValue(v[key])...)
		}
	}
	return out
}

// valuesOfSpan returns what a reader sees of a span, by where it stands.
func valuesOfSpan(s *traceqltest.Span, namespace string) map[string][]string {
	out := map[string][]string{"span:id": {hex.EncodeToString(s.ID[:])}, "span:name": {s.Name}}
	whole := namespace == "" || slices.Contains(s.Resource, traceqltest.Attribute{Key: "k8s.namespace.name", Value: namespace})
	add := func(scope string, list []traceqltest.Attribute) {
		for _, a := range list {
			if key := scope + a.Key; whole || key == "resource.service.name" || key == "resource.k8s.namespace.name" {
				out[key] = append(out[key], textsOfValue(a.Value)...)
			}
		}
	}
	add("span.", s.Attributes)
	add("resource.", s.Resource)
	add("instrumentation.", s.ScopeAttr)
	for _, e := range s.Events {
		add("event.", e.Attributes)
	}
	for _, l := range s.Links {
		add("link.", l.Attributes)
	}
	if whole {
		out["span:statusMessage"] = []string{s.Message}
	}
	return out
}

// searchedTrace is a trace with the spans that fit.
type searchedTrace struct {
	id         string
	start, end uint64
	spans      []*traceqltest.Span
}

// tracesByForce returns the traces of which a span starts within a time and fits, in order.
func tracesByForce(set traceqltest.Set, within storage.TimeRange, slowest bool, fits func(*traceqltest.Span) bool) (out []*searchedTrace) {
	all := map[[16]byte]*searchedTrace{}
	for _, s := range slices.Concat(set...) {
		t := all[s.Trace]
		if t == nil {
			t = &searchedTrace{id: hex.EncodeToString(s.Trace[:]), start: s.Start}
			all[s.Trace] = t
		}
		t.start, t.end = min(t.start, s.Start), max(t.end, s.Start, s.End)
		if s.Start >= within.Start && s.Start < within.End && !slices.Contains(t.spans, s) && fits(s) {
			t.spans = append(t.spans, s)
		}
	}
	out = slices.DeleteFunc(slices.Collect(maps.Values(all)), func(t *searchedTrace) bool { return len(t.spans) == 0 })
	slices.SortFunc(out, func(a, b *searchedTrace) int {
		if slowest && a.end-a.start != b.end-b.start {
			return cmp.Compare(b.end-b.start, a.end-a.start)
		}
		return cmp.Or(cmp.Compare(b.start, a.start), cmp.Compare(a.id, b.id))
	})
	return out
}

// randomListing returns the parameters that /search and /find share.
func randomListing(rng *rand.Rand) (v url.Values, within storage.TimeRange, limit int, slowest bool) {
	within = storage.TimeRange{Start: traceqltest.Now - uint64(10*24*time.Hour), End: traceqltest.Now + uint64(time.Hour)}
	if rng.IntN(3) == 0 {
		within = storage.TimeRange{Start: traceqltest.Now + 1e9, End: traceqltest.Now + 3e9}
	}
	limit, slowest = []int{1, 3, 20}[rng.IntN(3)], rng.IntN(2) == 0
	v = url.Values{"start": {fmt.Sprint(within.Start)}, "end": {fmt.Sprint(within.End)}, "limit": {fmt.Sprint(limit)}}
	if slowest {
		v.Set("sort", "slowest")
	}
	return v, within, limit, slowest
}

// checkListed compares an answer with the traces that match, and with the first span that fits of each.
func checkListed(t *testing.T, what string, got searchReply, want []*searchedTrace, limit int) {
	t.Helper()
	if len(got.Traces) != min(limit, len(want)) || len(want) > limit && !got.More || got.Error != "" {
		t.Fatalf("%s: %d traces, want %d of %d\n%s", what, len(got.Traces), min(limit, len(want)), len(want), got.raw)
	}
	for i, g := range got.Traces {
		w := want[i]
		first := slices.MinFunc(w.spans, func(a, b *traceqltest.Span) int {
			return cmp.Or(cmp.Compare(a.Start, b.Start), slices.Compare(a.ID[:], b.ID[:]))
		})
		if g.TraceID != w.id || g.Duration != float64(w.end-w.start)/1e9 || g.Match != nil && (g.Match.SpanID != hex.EncodeToString(first.ID[:]) || g.Match.Of > len(w.spans)) {
			t.Fatalf("%s: trace %d is %+v with %+v, want %s of %d ns with span %x of %d", what, i, g, g.Match, w.id, w.end-w.start, first.ID, len(w.spans))
		}
	}
}

func searchRounds(t *testing.T) int { return effort.Size(t, 1, 3) }

// TestFindOracle pastes values of spans, in any case, and compares traces, spans and keys with a loop
// over all spans; for readers who see all, and for those of a namespace.
func TestFindOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for round := range searchRounds(t) {
		set := searchedSpans(rng, 1300)
		lab := newSearchLab(t, set, func() bool { return round == 0 || round > 1 && rng.IntN(2) == 0 })
		seen := map[string]map[*traceqltest.Span]map[string][]string{"": {}, "shop": {}}
		for namespace, values := range seen {
			for _, s := range slices.Concat(set...) {
				values[s] = valuesOfSpan(s, namespace)
			}
		}
		for range 30 {
			push := set[rng.IntN(len(set))]
			if rng.IntN(2) == 0 {
				push = set[len(set)-1-rng.IntN(2)]
			}
			values := seen[""][push[rng.IntN(len(push))]]
			texts := values[slices.Sorted(maps.Keys(values))[rng.IntN(len(values))]]
			// Small numbers are IDs of these traces as well, which TestFindTraces is about.
			if len(texts) == 0 || texts[0] == "" || len(strings.TrimLeft(texts[0], "0")) < 3 && strings.Trim(texts[0], "0123456789abcdef-") == "" {
				continue
			}
			text, namespace := texts[0], []string{"", "", "shop"}[rng.IntN(3)]
			places := func(s *traceqltest.Span) (out []string) {
				for key, list := range seen[namespace][s] {
					if slices.ContainsFunc(list, func(v string) bool { return strings.EqualFold(v, text) }) {
						out = append(out, key)
					}
				}
				return out
			}
			v, within, limit, slowest := randomListing(rng)
			v.Set("text", []string{text, strings.ToUpper(text) + "\r\n", ` "` + text + `"`}[rng.IntN(3)])
			want := tracesByForce(set, within, slowest, func(s *traceqltest.Span) bool { return len(places(s)) > 0 })
			keys := map[string]bool{}
			for _, tr := range want[:min(limit, len(want))] {
				for _, s := range tr.spans {
					for _, key := range places(s) {
						keys[key] = true
					}
				}
			}
			for api := range lab.apis {
				got, what := lab.ask(api, "find", v, namespace), fmt.Sprintf("%s, %v, reader %q", api, v, namespace)
				checkListed(t, what, got, want, limit)
				gotKeys := map[string]bool{}
				for _, k := range got.Keys {
					gotKeys[k.Key] = strings.EqualFold(k.Value, text)
				}
				if !maps.Equal(gotKeys, keys) && !slices.ContainsFunc(want, func(t *searchedTrace) bool { return len(t.spans) > 20 }) {
					t.Fatalf("%s: found under %+v, want %v", what, got.Keys, keys)
				}
			}
		}
	}
}

// TestSearchOracle holds the search to Jaeger's, which other tests compare with brute force, and its
// slowest to a loop over all traces. There are more of them than the querier orders at once.
func TestSearchOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for round := range searchRounds(t) {
		plain := 100
		if round == 1 {
			plain = 9000
		}
		set := searchedSpans(rng, plain)
		lab := newSearchLab(t, set, func() bool { return rng.IntN(2) == 0 })
		pick := func(list ...string) string { return list[rng.IntN(len(list))] }
		for i := range 30 {
			v, within, limit, slowest := randomListing(rng)
			q := storage.Query{Start: within.Start, End: within.End}
			if i > 5 {
				q.Service, q.Operation = pick("", "", "s1", "s2", "unknown-service"), pick("", "", "get")
				q.MinDuration, q.MaxDuration = time.Duration(rng.IntN(2))*time.Millisecond, time.Duration(rng.IntN(2))*3*time.Millisecond
			}
			if i > 12 {
				q.Tags = [][]storage.Tag{{{Key: pick("a", "b", "c"), Value: pick("x", "y", "", "1", "0.5", "true", `["x","y"]`)}}, {{Key: "error", Value: pick("true", "false")}},
					{{Key: "span.kind", Value: "server"}}, {{Key: "otel.scope.name", Value: "lib"}}, {{Key: "user name", Value: "Ärger-7"}}, {{Key: "rare=0", Value: "Ord-1"}}}[max(0, rng.IntN(9)-3)]
				tags, _ := json.Marshal(map[string]string{q.Tags[0].Key: q.Tags[0].Value})
				v.Set("tags", string(tags))
			}
			maps.Copy(v, url.Values{"service": {q.Service}, "operation": {q.Operation}, "minDuration": {q.MinDuration.String()}, "maxDuration": {q.MaxDuration.String()}})
			jaeger, _, err := lab.querier.Search(t.Context(), tenant.Single, &q, 1<<20)
			if err != nil {
				t.Fatal(err)
			}
			matches := map[[16]byte]bool{}
			for _, s := range jaeger {
				matches[s.ID] = true
			}
			want := tracesByForce(set, within, slowest, func(s *traceqltest.Span) bool { return matches[s.Trace] })
			for api := range lab.apis {
				got := lab.ask(api, "search", v, "")
				for k := range got.Traces {
					if m := got.Traces[k].Match; q.Service != "" && m.Service != q.Service {
						t.Fatalf("%s, %v: found by a span of %s", api, v, m.Service)
					}
					got.Traces[k].Match = nil // Jaeger's search does not tell
				}
				checkListed(t, fmt.Sprint(api, v), got, want, limit)
			}
		}
	}
}

// TestSlowestInLittleMemory: the slowest of some of the traces would be a wrong answer.
func TestSlowestInLittleMemory(t *testing.T) {
	set := searchedSpans(rand.New(rand.NewPCG(testseed.New(t), 0)), 400)
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 16 << 10
	small := newSearchLab(t, set, func() bool { return false }).with(cfg)
	for _, c := range []struct {
		query                 string
		longerThan            time.Duration
		mayRefuse, mustRefuse bool
	}{
		{query: "{ } | order by duration asc", mayRefuse: true, mustRefuse: true},
		{query: "{ } | order by duration", longerThan: -1, mayRefuse: true}, // one plan keeps only the slowest so far
		{query: "{ duration > 950ms } | order by duration", longerThan: 950 * time.Millisecond},
	} {
		q, err := traceql.Parse(c.query)
		if err != nil {
			t.Fatal(err)
		}
		got, err := small.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: q, Limit: 1, SpansPerSpanset: 1})
		if c.mayRefuse && err != nil && strings.Contains(err.Error(), "querier.max_memory_bytes") {
			continue
		}
		if err != nil || c.mustRefuse {
			t.Fatalf("%s: %v, want it refused: %t", c.query, err, c.mustRefuse)
		}
		want := tracesByForce(set, storage.TimeRange{End: math.MaxUint64}, true, func(s *traceqltest.Span) bool {
			return time.Duration(max(s.Start, s.End)-s.Start) > c.longerThan
		})
		if len(got.Traces) != 1 || got.Traces[0].ID.String() != want[0].id {
			t.Errorf("%s: got %+v, want trace %s", c.query, got.Traces, want[0].id)
		}
	}
}

// ticketLab has two traces: one of shop, with a span of pay; and one with a short ID that is a value of the first.
func ticketLab(t *testing.T) *searchLab {
	type attrs = []traceqltest.Attribute
	of := func(namespace string) attrs {
		return attrs{{Key: "service.name", Value: namespace}, {Key: "k8s.namespace.name", Value: namespace}}
	}
	id, now := [16]byte{0xab, 15: 0xcd}, traceqltest.Now
	cuts := 0
	return newSearchLab(t, traceqltest.Set{
		{{Trace: id, ID: [8]byte{1}, Start: now, End: now + 9, Resource: of("shop"), Attributes: attrs{{Key: "order.id", Value: int64(4711)}, {Key: "request", Value: strings.Repeat("e", 32)}}},
			{Trace: id, ID: [8]byte{2}, Parent: [8]byte{1}, Start: now + 1, End: now + 2, Resource: of("pay"), Attributes: attrs{{Key: "card", Value: "secret-1"}, {Key: "retries", Value: "4711"},
				{Key: "url.path", Value: "/parcels/PK-77120/label"}}}},
		{{Trace: [16]byte{14: 0x47, 15: 0x11}, ID: [8]byte{3}, Start: now, End: now + 1, Resource: of("pay"), Attributes: attrs{{Key: "card", Value: "secret-2"}, {Key: "url.full", Value: "http://pay/?card=secret-3"}}}},
	}, func() bool { cuts++; return cuts == 1 })
}

func ticket(text string) url.Values {
	return url.Values{"text": {text}, "start": {fmt.Sprint(traceqltest.Now)}, "end": {fmt.Sprint(traceqltest.Now + 1e9)}}
}

func TestFindTraces(t *testing.T) {
	lab := ticketLab(t)
	const id, short = "ab0000000000000000000000000000cd", "00000000000000000000000000004711"
	for text, want := range map[string]string{
		strings.ToUpper(id):                    "is " + id + ": " + id,
		"00-" + id + "-0200000000000000-01":    "is " + id + ": " + id + " at 0200000000000000",
		"00-" + id + "-0900000000000000-01":    "is " + id + ": " + id,
		"0200000000000000":                     "is : " + id + " at 0200000000000000 span:id",
		strings.Repeat("e", 32):                "is : " + id + " at 0100000000000000 span.request",
		"4711":                                 "is " + short + ": " + short + " " + id + " at 0100000000000000 span.order.id span.retries",
		"dd.trace_id=0000000018193":            "is " + short + ": " + short,
		"ab000000-0000-0000-0000-0000000000cd": "is " + id + ": " + id,
		id + "/144115188075855872;o=1":         "is " + id + ": " + id + " at 0200000000000000",
		"144115188075855872":                   "is : " + id + " at 0200000000000000 span:id",
		"trace_id=" + strings.Repeat("f", 32) + " linked_trace_id=" + id: "is " + id + ": " + id,
		"Parcel #PK-7712":                     "is :",
		"Parcel #pk-77120":                    "is : " + id + " at 0200000000000000 url.path",
		"retries=4711":                        "is : " + id + " at 0200000000000000 span.retries",
		"order_id=4711":                       "is : " + id + " at 0100000000000000 span.order.id span.retries",
		`nothing") || has("4711`:              "is :",
		"http://clew/trace/" + id[1:] + "1?a": "is :",
	} {
		for api := range lab.apis {
			a := lab.ask(api, "find", ticket(text), "")
			got := "is " + a.TraceID + ":"
			for _, tr := range a.Traces {
				if got += " " + tr.TraceID; tr.Match != nil {
					got += " at " + tr.Match.SpanID
				}
			}
			for _, k := range a.Keys {
				got += " " + k.Key
			}
			if _, err := traceql.Parse(a.Query); got != want || err != nil {
				t.Errorf("%s, %s: %s, want %s; query %s: %v", api, text, got, want, a.Query, err)
			}
		}
	}
	// A long range is not searched for parts of URLs, and the answer says how to do that.
	long := ticket("PK-77120")
	long.Set("start", fmt.Sprint(traceqltest.Now-uint64(48*time.Hour)))
	skipped := lab.ask("one process", "find", long, "")
	if len(skipped.Traces) > 0 || skipped.URLQuery == "" {
		t.Errorf("two days: %s", skipped.raw)
	}
	long.Set("q", skipped.URLQuery)
	if a := lab.ask("one process", "search", long, ""); len(a.Traces) != 1 || a.Traces[0].TraceID != id {
		t.Errorf("%s finds %s", skipped.URLQuery, a.raw)
	}
	if a := lab.ask("cluster", "find", url.Values{"text": {id}}, ""); a.TraceID != id {
		t.Errorf("a trace of another time is not found by its ID: %s", a.raw)
	}
	for route, wrong := range map[string][]url.Values{
		"find":   {{"text": {" \n"}}, {"text": {strings.Repeat("x", 9000)}}},
		"search": {{"limit": {"0"}}, {"sort": {"fastest"}}, {"tags": {"a=b"}}, {"minDuration": {"5"}}, {"value": make([]string, 9)}},
	} {
		for _, v := range wrong {
			if a := lab.ask("one process", route, v, ""); !strings.Contains(a.Error, slices.Collect(maps.Keys(v))[0]) {
				t.Errorf("%s %.50v: %s, want an error that names the parameter", route, v, a.raw)
			}
		}
	}
}

// TestFindHidden: a value that only hidden spans have is answered as one that none has, headers included.
func TestFindHidden(t *testing.T) {
	lab := ticketLab(t)
	for api := range lab.apis {
		for _, hidden := range []string{"secret-1", "secret-2", "card=secret-1", "secret-3"} {
			if a := lab.ask(api, "find", ticket(hidden), "pay"); len(a.Traces) != 1 {
				t.Errorf("%s: %s is not found by who may: %s", api, hidden, a.raw)
			}
			absent := strings.ReplaceAll(hidden, "secret", "public")
			got, want := lab.ask(api, "find", ticket(hidden), "shop").raw, lab.ask(api, "find", ticket(absent), "shop").raw
			if strings.ReplaceAll(got, "secret", "public") != want {
				t.Errorf("%s: %s\nwant as %s", api, got, want)
			}
		}
	}
}

// TestHasCounted: metrics count by has() and tag() as well, and never from the minutes, which do not know them.
func TestHasCounted(t *testing.T) {
	lab := ticketLab(t)
	for text, want := range map[string]float64{`has("4711")`: 2, `!has("4711")`: 1, `tag("card", "secret-1")`: 1, `has("4711") && has("SECRET-1") || has("secret-2")`: 2} {
		q, err := traceql.Parse("{ " + text + " } | count_over_time()")
		if err != nil {
			t.Fatal(err)
		}
		hour := uint64(time.Hour)
		from := traceqltest.Now / hour * hour
		a, err := lab.querier.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: q, Start: from, End: from + hour, Step: hour})
		if err != nil {
			t.Fatal(err)
		}
		got := 0.0
		for _, s := range a.Series {
			for _, p := range s.Points {
				got += p.Value
			}
		}
		if got != want {
			t.Errorf("%s: %v spans, want %v", text, got, want)
		}
	}
}

// TestFindByLowerHalf pastes what Datadog logs of a 128-bit ID: its lower half, in decimal.
func TestFindByLowerHalf(t *testing.T) {
	want := trace.ID{0: 0xab, 8: 0x11, 15: 0x22}
	lab := newSearchLab(t, traceqltest.Set{{
		{Trace: want, ID: [8]byte{1}, Start: traceqltest.Now, End: traceqltest.Now + 1},
		{Trace: [16]byte{0: 0x11, 7: 0x22, 15: 1}, ID: [8]byte{2}, Start: traceqltest.Now + 1, End: traceqltest.Now + 2},
	}}, func() bool { return true })
	for api := range lab.apis {
		for _, text := range []string{"dd.trace_id=1224979098644774946", "1224979098644774946", "X-B3-TraceId: 1100000000000022"} {
			if a := lab.ask(api, "find", ticket(text), ""); a.TraceID != want.String() {
				t.Errorf("%s, %s: %s", api, text, a.raw)
			}
		}
	}
}
