package querier_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// stepOf returns a span of a session that starts in some minute. Its parent is the span with the number before.
func stepOf(session, number byte, name string, minute uint64) *oSpan {
	start := base + minute*60e9 + 30e9
	return &oSpan{trace: [16]byte{15: session}, id: [8]byte{7: number}, parent: [8]byte{7: number - 1}, service: "admin", name: name,
		start: start, end: start + 1e9, attrs: []oAttr{{"step", name}}}
}

// spansFound returns how many spans a search returns in the minutes [from, to), and how many a metrics query counts.
func spansFound(t *testing.T, q *querier.Querier, query string, from, to uint64) (returned, counted int) {
	t.Helper()
	start, end := base+from*60e9, base+to*60e9
	found, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, query), Start: start, End: end, Limit: 100})
	if err != nil || !found.Complete() {
		t.Fatal(query, found, err)
	}
	for _, m := range found.Traces {
		returned += m.Spansets[0].Matched
	}
	a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: parse(t, query+" | count_over_time()"), Start: start, End: end, Instant: true})
	if err != nil || !a.Complete() {
		t.Fatal(query, a, err)
	}
	return returned, int(a.Series[0].Points[0].Value)
}

// TestRangeHidesNoRelative has a session whose login lies before the time range, and whose logout lies after it.
func TestRangeHidesNoRelative(t *testing.T) {
	login, action, logout := stepOf(1, 1, "login", 0), stepOf(1, 2, "action", 10), stepOf(1, 3, "logout", 20)
	for place, sources := range map[string][][]*oSpan{"together": {{login, action, logout}}, "apart": {{login}, {action}, {logout}}, "partly": {{login, logout}, {action}}} {
		for inBlocks := range len(sources) + 1 {
			rng, blocks, live := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil), sets{}
			for _, spans := range sources[:inBlocks] {
				blocks.write(t, rng, setOf(t, encode(t, spans)))
			}
			for _, spans := range sources[inBlocks:] {
				live = append(live, setOf(t, encode(t, spans)))
			}
			q := newQuerier(live, blocks)
			for query, want := range map[string]int{
				`{ name = "login" } >> { name = "action" }`:  1,
				`{ name = "login" } !>> { name = "action" }`: 0,
				`{ span.step = "login" } >> { }`:             1,
				`{ span.step = "logout" } << { }`:            1,
				`{ span.step = "logout" } !< { }`:            0,
				`{ span.step = "login" } &>> { }`:            1,
				`{ name = "action" } >> { }`:                 0,
				`{ name = "logout" } && { name = "action" }`: 1,
				`{ name = "logout" } && { name = "login" }`:  0,
				`{ } | count() = 3`:                          1,
				`{ } | count() = 1`:                          0,
				`{ parent.span.step = "login" }`:             1,
				`{ rootName = "login" }`:                     1,
			} {
				if returned, counted := spansFound(t, q, query, 5, 15); returned != want || counted != want {
					t.Errorf("%s, %d sources are blocks: %s returns %d spans and counts %d, want %d", place, inBlocks, query, returned, counted, want)
				}
			}
		}
	}
}

// TestOnlyCandidatesAreReadOutsideRange has a block of logins before the time range, and two blocks in it. They
// continue each of those sessions, and share other traces.
func TestOnlyCandidatesAreReadOutsideRange(t *testing.T) {
	var logins, first, second []*oSpan
	for n := byte(1); n <= 20; n++ {
		name := "browse"
		if n <= 3 {
			name = "action"
		}
		logins = append(logins, stepOf(n, 1, "login", 0))
		first = append(first, stepOf(n, 2, name, 10), stepOf(100+n, 1, "start", 10))
		second = append(second, stepOf(100+n, 2, "action", 11))
	}
	// store returns a querier without caches, and the number of reads of the block of logins.
	store := func() (*querier.Querier, *atomic.Int64) {
		rng, blocks := rand.New(rand.NewPCG(1, 2)), newMemoryBlocks(nil)
		outside := blocks.objects(blocks.write(t, rng, setOf(t, encode(t, logins))).ID)
		blocks.write(t, rng, setOf(t, encode(t, first)))
		blocks.write(t, rng, setOf(t, encode(t, second)))
		blocks.buildTraceTable(t)
		outside.gets.Store(0)
		return newQuerier(sets{}, blocks), &outside.gets
	}
	start, end := base+5*60e9, base+15*60e9
	for _, c := range []struct {
		query         string
		found, joined int  // spans
		mayRead       bool // at least the value filter of the block outside the range
	}{
		{`{ name = "action" }`, 23, 0, false},
		{`{ span.step = "login" } >> { name = "absent" }`, 0, 0, false},
		{`{ span.step = "login" && name = "login" } >> { name = "action" }`, 3, 6, true},
		{`{ span.step = "login" } >> { }`, 20, 40, true},
		{`{ span.step = "absent" } >> { }`, 0, 0, true},
	} {
		q, reads := store()
		a, err := q.QueryMetrics(t.Context(), tenant.Single,
			&traceql.MetricsRequest{Query: parse(t, c.query+" | count_over_time()"), Start: start, End: end, Instant: true, Explain: true})
		if err != nil || !a.Complete() {
			t.Fatal(c.query, a, err)
		}
		joined := 0
		for _, s := range a.Plan {
			if s.Step == exec.SplitStep {
				joined += int(s.Spans)
			}
		}
		if found := int(a.Series[0].Points[0].Value); found != c.found || joined != c.joined {
			t.Errorf("%s counts %d spans and joins %d, want %d and %d", c.query, found, joined, c.found, c.joined)
		}
		if gets := reads.Load(); !c.mayRead && gets > 0 {
			t.Errorf("%s reads the block outside the range %d times", c.query, gets)
		}
	}

	// A search sums up the traces that it returns, so these return none that began before the range.
	for query, want := range map[string]int{`{ name = "start" }`: 20, `{ span.step = "login" }`: 0, `{ span.step = "login" } >> { name = "absent" }`: 0} {
		q, reads := store()
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, query), Start: start, End: end, Limit: 100})
		if err != nil || len(a.Traces) != want || reads.Load() > 0 {
			t.Errorf("%s finds %v with %d reads outside the range, want %d traces and no read: %v", query, a, reads.Load(), want, err)
		}
	}
	q, reads := store()
	values, err := q.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: "step"}, Start: start, End: end, Limit: 100})
	if err != nil || len(values.Values) != 3 || reads.Load() > 0 {
		t.Errorf("found the values %v with %d reads outside the range, want three and no read: %v", values, reads.Load(), err)
	}
}

// relatingQueries mostly have their most selective condition on spans that they do not return.
var relatingQueries = []string{
	`{ span.user = "rare" } >> { }`,
	`{ span.user = "rare" } << { name = "get" }`,
	`{ span.user = "rare" } && { status = error }`,
	`{ name = "put" && status = error } &> { }`,
	`{ name = "put" && status = error } ~ { } | sum(duration) > 1s`,
	`({ span.user = "rare" } && { }) | { name = "put" }`,
	`({ span.user = "rare" } > { }) || { duration > 1900ms }`,
	`{ span.user = "rare" } !>> { name = "get" }`,
	`{ name = "get" } | sum(duration) > 2s`,
	`{ } | by(name) | count() > 2 | coalesce()`,
}

// TestRelativesOracle compares with brute force while a window moves over traces that pause for minutes. The queriers
// keep their caches.
func TestRelativesOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Rounds(t, 3, 9, 300) {
		t.Run(fmt.Sprint("round ", round), func(t *testing.T) {
			if round%3 == 2 {
				useSegments(t, 3, 4)
			}
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			truth, live, blocks := pausedTraces(t, rng)
			if round%3 == 1 {
				blocks.buildTraceTable(t)
			}
			recent := pick[querier.Recent](rng, live, overGRPC(t, live, pushdown.Evaluate))
			one := newQuerier(recent, blocks)
			several := bothOver(workerOf(t, 1, newQuerier(recent, blocks), nil), workerOf(t, 2, newQuerier(recent, blocks), nil))
			for _, query := range relatingQueries {
				from := base + uint64(rng.IntN(4*60))*1e9
				for _, q := range []anyQuerier{one, one, one, pick(rng, several...)} {
					from += uint64(rng.IntN(60)) * 1e9
					within := storage.TimeRange{Start: from, End: from + uint64(30+rng.IntN(180))*1e9}
					compareRelatives(t, rng, q, truth, query, within)
					compareEnumerated(t, one, truth, query, within)
				}
			}
		})
	}
}

// pausedTraces returns eight minutes of spans. Each minute is a source, and the last two are live.
func pausedTraces(t *testing.T, rng *rand.Rand) (truth *traceqltest.Data, live sets, blocks *memoryBlocks) {
	blocks = newMemoryBlocks(newCache(t, rng))
	var pushes [][]byte
	for fleet := (&pausingFleet{rng: rng}); fleet.minute < 8; fleet.minute++ {
		spans := fleet.spans(25, 2)
		for _, s := range spans {
			if s.attrs = []oAttr{{"user", "common"}}; fleet.minute%3 == 1 && rng.IntN(3) == 0 { // value filters rule out the other blocks
				s.attrs = []oAttr{{"user", "rare"}}
			}
		}
		push := encode(t, spans)
		if pushes = append(pushes, push); fleet.minute < 6 {
			blocks.write(t, rng, setOf(t, push))
		} else {
			live = append(live, setOf(t, push))
		}
	}
	truth, err := traceqltest.Read(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	return truth, live, blocks
}

// compareRelatives asks a query as a search, as a brief search, and as a metrics query.
func compareRelatives(t *testing.T, rng *rand.Rand, q anyQuerier, truth *traceqltest.Data, query string, within storage.TimeRange) {
	t.Helper()
	check := func(req fmt.Stringer, err error, diff func() string) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", req, err)
		}
		if d := diff(); d != "" {
			t.Fatalf("%s from %v to %v: %s", req, time.Duration(within.Start-base), time.Duration(within.End-base), d)
		}
	}
	ordered := &traceql.SearchRequest{Query: parse(t, query+pick(rng, "", "", " | order by duration", " | order by errors")), Start: within.Start, End: within.End, Limit: pick(rng, 2, 100)}
	found, err := q.SearchTraceQL(t.Context(), tenant.Single, ordered)
	check(ordered.Query, err, func() string { return traceqltest.DiffSearch(found, truth.Search(ordered)) })

	brief := &traceql.SearchRequest{Query: parse(t, query), Start: within.Start, End: within.End, Limit: 100, Only: &traceql.TraceFilter{MaxHash: math.MaxUint64, Brief: true}}
	found, err = q.SearchTraceQL(t.Context(), tenant.Single, brief)
	check(brief.Query, err, func() string {
		if got, want := spansByTrace(found), spansByTrace(truth.Search(brief)); !maps.Equal(got, want) {
			return fmt.Sprintf("a brief search finds %v, want %v", got, want)
		}
		return ""
	})

	chart := &traceql.MetricsRequest{Query: parse(t, query+" | count_over_time() by (name)"), Start: within.Start, End: within.End, Step: 20e9, Instant: rng.IntN(4) == 0}
	counted, err := q.QueryMetrics(t.Context(), tenant.Single, chart)
	check(chart.Query, err, func() string { return traceqltest.DiffMetrics(counted, truth.Metrics(chart)) })
}

func spansByTrace(a *traceql.SearchAnswer) map[trace.ID]int {
	out := map[trace.ID]int{}
	for _, m := range a.Traces {
		out[m.ID] = m.Spansets[0].Matched
	}
	return out
}

// compareEnumerated checks the traces that a deletion would take.
func compareEnumerated(t *testing.T, q *querier.Querier, truth *traceqltest.Data, query string, within storage.TimeRange) {
	t.Helper()
	got := map[trace.ID]bool{}
	round, err := q.Enumerate(t.Context(), tenant.Single, parse(t, query), &search.Enumeration{Within: within, For: time.Hour, Found: func(_ context.Context, ids []trace.ID) error {
		for _, id := range ids {
			got[id] = true
		}
		return nil
	}})
	if err != nil || !round.Last {
		t.Fatal(query, round, err)
	}
	want := truth.Search(&traceql.SearchRequest{Query: parse(t, query), Start: within.Start, End: within.End, Limit: 1000}).Traces
	if len(got) != len(want) || slices.ContainsFunc(want, func(m traceql.TraceMatch) bool { return !got[m.ID] }) {
		t.Fatalf("%s in %v lists %v, want the traces of %v", query, within, got, want)
	}
}
