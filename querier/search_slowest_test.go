package querier_test

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// blocksByHour has a block for each hour, with many row groups of traces that take up to a second.
type blocksByHour struct {
	*memoryBlocks
	traces map[trace.ID][]*oSpan
}

const hourlyGroups, hourlyGroupRows = 90, 100

// newBlocksByHour adds traces that cross from the third hour into the fourth, and some that pause for hours. Some
// fragments are stored twice, and some have only spans that end before they start.
func newBlocksByHour(t *testing.T, rng *rand.Rand, cache *block.Cache, paused int) *blocksByHour {
	const hours, hour = 7, uint64(time.Hour)
	h, byHour := &blocksByHour{newMemoryBlocks(cache), map[trace.ID][]*oSpan{}}, make([][]*oSpan, hours)
	add := func(starts ...uint64) {
		var id trace.ID
		binary.BigEndian.PutUint64(id[:], rng.Uint64()|1)
		for n, start := range starts {
			s := &oSpan{trace: id, id: [8]byte{7: byte(n + 1)}, parent: [8]byte{7: byte(pick(rng, n, n, n, 0, 9))}, service: pick(rng, "a", "b", ""),
				name: pick(rng, "get", "put"), status: pick(rng, 0, 0, 2), start: base + start, end: base + start + rng.Uint64N(5e8)}
			if n > 0 && rng.IntN(20) == 0 {
				s.end = base
			}
			s.attrs = []oAttr{{"hour", fmt.Sprint(start / hour)}, {"order", id.String()}}
			h.traces[id], byHour[start/hour] = append(h.traces[id], s), append(byHour[start/hour], s)
			if len(starts) == 2 && start/hour < hours-1 && start%hour > hour-1e9 && rng.IntN(4) == 0 {
				byHour[start/hour+1] = append(byHour[start/hour+1], s)
			}
		}
	}
	for n := range uint64(hours * hourlyGroups * hourlyGroupRows / 3) {
		start := n%hours*hour + rng.Uint64N(hour-1e9)
		add(start, start+rng.Uint64N(5e8), start+rng.Uint64N(5e8))
	}
	for range 17 {
		add(3*hour-1-rng.Uint64N(1e8), 3*hour+rng.Uint64N(1e8))
	}
	for range paused {
		add(rng.Uint64N(hour), 6*hour+rng.Uint64N(hour))
	}
	for _, spans := range byHour {
		h.writeGroups(t, rng, setOf(t, encode(t, spans)), hourlyGroupRows, hourlyGroupRows/2)
	}
	return h
}

// slowest returns the matching traces that last some time, by descending duration.
func (h *blocksByHour) slowest(least time.Duration, matches func([]*oSpan) bool) (keys []traceql.Key) {
	for id, spans := range h.traces {
		start, end := spans[0].start, uint64(0)
		for _, s := range spans {
			start, end = min(start, s.start), max(end, s.over())
		}
		if matches(spans) && end-start >= uint64(least) {
			keys = append(keys, traceql.Key{By: end - start, Start: start, ID: id})
		}
	}
	slices.SortFunc(keys, func(a, b traceql.Key) int { return (&traceql.OrderBy{Key: traceql.ByDuration}).Compare(&a, &b) })
	return keys
}

// firstPages returns the first pages of a search, and for how many blocks and spans the first one was evaluated.
func firstPages(t *testing.T, q *querier.Querier, text string, limit, n int) (found []traceql.TraceMatch, blocks int, spans int64) {
	t.Helper()
	req := &traceql.SearchRequest{Query: parse(t, text), Limit: limit, Explain: true}
	for page := range n {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, req)
		if err != nil || !a.Complete() {
			t.Fatal(text, err, a)
		}
		for _, step := range a.Plan {
			if page == 0 && step.Step == "match" {
				spans += step.Spans
			}
			if page == 0 && step.Step == search.SkipShortStep {
				blocks++
			}
		}
		found, req.After = append(found, a.Traces...), a.Next
		if a.Next == nil {
			break
		}
	}
	return found, blocks, spans
}

// TestSlowestOracle compares searches for long traces with brute force, with and without the bounds. The small cache
// has summaries made from pages, and the querier without a cache takes them from the trace tables.
func TestSlowestOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	cache, err := block.NewCache(4<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	h := newBlocksByHour(t, rng, cache, 5)
	for _, k := range h.slowest(0, func([]*oSpan) bool { return true })[:7] {
		if rng.IntN(3) == 0 {
			h.markDeleted(k.ID)
			delete(h.traces, k.ID)
		}
	}
	if rng.IntN(2) == 0 {
		h.buildTraceTable(t)
	}
	has := func(test func(*oSpan) bool) func([]*oSpan) bool {
		return func(spans []*oSpan) bool { return slices.ContainsFunc(spans, test) }
	}
	ofA, failed := has(func(s *oSpan) bool { return s.service == "a" }), has(func(s *oSpan) bool { return s.status == 2 })
	for _, c := range []struct {
		query   string
		least   time.Duration
		matches func([]*oSpan) bool
	}{
		{`{ }`, 0, has(func(*oSpan) bool { return true })},
		{`{ resource.service.name = "a" }`, 0, ofA},
		{`{ resource.service.name = "a" } && { status = error }`, 0, func(spans []*oSpan) bool { return ofA(spans) && failed(spans) }},
		{`{ status = error } | { trace:duration >= 1h }`, time.Hour, failed},
		{`{ trace:duration >= 1h || trace:duration > 970ms }`, 970*time.Millisecond + 1, has(func(*oSpan) bool { return true })},
	} {
		text, want := c.query+" | order by duration desc", h.slowest(c.least, c.matches)
		h.cache = cache
		got, _, _ := firstPages(t, querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{}), text, 4, 3)
		h.cache = nil
		plain, _, _ := firstPages(t, querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{WithoutRules: []string{plan.BoundsRule}}), text, 12, 1)
		if !reflect.DeepEqual(got, plain) || len(got) != min(len(want), 12) {
			t.Fatalf("%s: with the bounds\n%+v\nand without\n%+v", text, got, plain)
		}
		for i := range got {
			if got[i].ID != want[i].ID || got[i].End-got[i].Start != want[i].By {
				t.Errorf("%s: trace %d is %+v, want %+v", text, i, got[i].Summary, want[i])
			}
		}
	}
}

// The first round finds how long a trace must be. Later ones evaluate only the row groups that may have such a trace.
func TestSlowestSkipsBlocksAndRowGroups(t *testing.T) {
	const blockSpans = hourlyGroups * hourlyGroupRows
	for _, c := range []struct {
		paused      int
		query       string
		blocks      int   // whose index is read after the first round
		spans       int64 // at most
		withoutRule int64 // at least
	}{
		{4, `{ } | order by duration desc`, 1, blockSpans + 10*hourlyGroupRows, 7 * blockSpans},
		{4, `{ trace:duration > 3h }`, 2, 10 * hourlyGroupRows, 7 * blockSpans},
		// The traces that cross into the next block are measured, and cost no row group.
		{0, `{ trace:duration > 2s }`, 7, 0, 7 * blockSpans},
	} {
		h := newBlocksByHour(t, rand.New(rand.NewPCG(1, 2)), nil, c.paused)
		limit := 3
		if !strings.Contains(c.query, "order") {
			limit = 100
		}
		_, blocks, spans := firstPages(t, querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{}), c.query, limit, 1)
		_, _, all := firstPages(t, querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{WithoutRules: []string{plan.BoundsRule}}), c.query, limit, 1)
		if blocks != c.blocks || spans > c.spans || all < c.withoutRule {
			t.Errorf("%+v: %d blocks and %d spans, and %d spans without the rule", c, blocks, spans, all)
		}
	}
}

// A list from a sample says so. A value that is too rare for the sample is looked up in all spans.
func TestSampledValues(t *testing.T) {
	const maxSpans = 2000
	h := newBlocksByHour(t, rand.New(rand.NewPCG(1, 2)), nil, 0)
	q := querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{})
	values := func(name, filter string, maxSpans int64) *traceql.TagValuesAnswer {
		req := &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: name}, Filter: traceql.Matchers(filter), MaxSpans: maxSpans}
		a, err := q.TagValues(t.Context(), tenant.Single, req)
		if err != nil || !a.Complete() {
			t.Fatal(err, a)
		}
		return a
	}
	all, some := values("order", "", 0), values("order", "", maxSpans)
	if len(all.Values) != len(h.traces) || all.Truncated != "" {
		t.Errorf("%d of %d values, %q", len(all.Values), len(h.traces), all.Truncated)
	}
	if n := 3 * len(some.Values); n < maxSpans/2 || n > 2*maxSpans || !strings.Contains(some.Truncated, "sample") {
		t.Errorf("the values of %d spans, %q", n, some.Truncated)
	}
	if hours := values("hour", "", maxSpans); len(hours.Values) != 7 {
		t.Errorf("the sample has the hours %v", hours.Values)
	}
	rare := slices.IndexFunc(all.Values, func(v traceql.Value) bool {
		return !slices.ContainsFunc(some.Values, func(o traceql.Value) bool { return o.S == v.S })
	})
	found := values("order", fmt.Sprintf("{ span.order = %q }", all.Values[rare].S), maxSpans)
	if len(found.Values) != 1 || found.Truncated != "" {
		t.Errorf("a rare value: %v, %q", found.Values, found.Truncated)
	}
	names, err := q.TagNames(t.Context(), tenant.Single, &traceql.TagNamesRequest{Filter: traceql.Matchers(`{ name = "get" }`), MaxSpans: maxSpans})
	if err != nil || len(names.Scopes) == 0 || !strings.Contains(names.Truncated, "sample") {
		t.Errorf("names: %+v, %v", names, err)
	}
}

// Only the blocks whose own lists cannot answer are sampled.
func TestListedValuesAreNotSampled(t *testing.T) {
	const blockSpans = hourlyGroups * hourlyGroupRows
	h := newBlocksByHour(t, rand.New(rand.NewPCG(1, 2)), nil, 0)
	for _, c := range []struct {
		start    uint64
		maxSpans int64
		without  []string
		sampled  bool
	}{
		{0, 2000, nil, false},
		{base + uint64(time.Minute), blockSpans, nil, false}, // the first block is scanned
		{base + uint64(time.Minute), 2000, nil, true},
		{0, 2000, []string{plan.RollupRule}, true},
	} {
		q := querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{WithoutRules: c.without})
		a, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanName}, Start: c.start, MaxSpans: c.maxSpans})
		if err != nil || !a.Complete() || len(a.Values) != 2 || (a.Truncated != "") != c.sampled || !c.sampled && a.SourcesRead != 7 {
			t.Errorf("%+v: %+v, %v", c, a, err)
		}
	}
}

// A search whose conditions hold in different spans asks the value filters for a tag, and not for the service.
func TestTagAnywhereUsesValueFilter(t *testing.T) {
	h := newBlocksByHour(t, rand.New(rand.NewPCG(1, 2)), nil, 0)
	id := h.slowest(0, func(spans []*oSpan) bool { return spans[0].service == "a" })[0].ID
	text := fmt.Sprintf(`{ resource.service.name = "a" } && { %s }`, &traceql.Has{Key: new("order"), Value: id.String()})
	found, _, spans := firstPages(t, querier.New(querier.DefaultConfig(), sets{}, h, querier.Options{}), text, 10, 1)
	if len(found) != 1 || spans > 3*hourlyGroups*hourlyGroupRows {
		t.Errorf("%d traces among %d spans", len(found), spans)
	}
}
