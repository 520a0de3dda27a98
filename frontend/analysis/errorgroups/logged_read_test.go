package errorgroups

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// outage pushes n failed requests that each log an exception, spread over some time. As in real traffic, the order of
// their IDs is not that of their times.
func (l *fixture) outage(n int, from, length time.Duration, flush bool) {
	var records []recordtest.Record
	for i := range n {
		l.spans++
		s := l.Next.Join(spans.Span{Trace: spans.TraceID(l.spans * 0x9e3779b97f4a7c15), ID: spans.ID(l.spans), Service: "cart", Name: "get",
			Start: l.start.Add(from + length*time.Duration(i)/time.Duration(n)), Status: ptrace.StatusCodeError})
		records = append(records, logged(s, "E", fmt.Sprint("no order ", l.spans), priceStack))
		if len(records) == 4000 || i == n-1 {
			l.log(false, records...)
			l.Push("a", flush && i == n-1)
			records = nil
		}
	}
}

// work counts what the queries of a request have cost.
type work struct {
	// decoded is the number of rows whose batches a search has had to decode, and returned the number of traces in
	// search results.
	decoded, returned int
	// stamped is the number of spans and log records that were scanned for stamps.
	stamped int64
}

// measure returns the answer and the work of a request. It takes the batches of a search from the stamps of its traces.
func (l *fixture) measure(change func(*finder)) (a *Answer, w work) {
	next := call.To(l.via)
	counting := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		answer, err := next.Run(ctx, c)
		switch a := answer.(type) {
		case *traceql.SearchAnswer:
			if only := c.Request.(*traceql.SearchRequest).Only; only != nil && only.MaxSpans > 0 { // it asks whether the records are many
				break
			}
			w.returned += len(a.Traces)
			w.decoded += l.rowsInBatchesOf(c, a)
		case *errorcount.StampAnswer:
			w.stamped += a.Completeness.Spans
		}
		return answer, err
	})
	return l.find(l.Context(), func(f *finder) {
		f.q = call.Methods{Runner: counting}
		change(f)
	}), w
}

func (l *fixture) rowsInBatchesOf(c call.Call, found *traceql.SearchAnswer) (rows int) {
	all, err := l.NewQuerier(querier.DefaultConfig(), querier.Options{}).StampTraces(l.Context(), c.Tenant, &errorcount.StampRequest{Where: "true", Start: 1, End: 1 << 63, Limit: 1 << 20})
	if err != nil {
		l.Fatal(err)
	}
	batchOf := map[trace.ID]uint64{}
	rowsOf := map[uint64]int{}
	for _, s := range all.Stamps {
		batchOf[s.Trace] = s.Batch
		rowsOf[s.Batch] += s.Spans
	}
	for i := range found.Traces {
		batch := batchOf[found.Traces[i].ID]
		rows += rowsOf[batch]
		delete(rowsOf, batch)
	}
	return rows
}

// Decoding is what a search costs. With pages that are chosen by time, each page would decode all batches.
func TestLoggedExceptionsCostInProportion(t *testing.T) {
	cost := func(n int) int {
		l := newLab(t)
		l.outage(n, 0, time.Hour, true)
		a, w := l.measure(func(f *finder) { f.Before = 0 })
		if want := fmt.Sprint("E|no order <*>|Price.java ", n); summary(a.Groups) != want || w.returned != 2*n {
			t.Errorf("%s from %d traces, want %s", summary(a.Groups), w.returned, want)
		}
		return w.decoded
	}
	few := cost(4000)
	many := cost(40_000)
	t.Logf("%d and %d rows", few, many)
	if many > 12*few {
		t.Errorf("4,000 logged exceptions have %d rows decoded, and ten times as many %d", few, many)
	}
}

// sameAnswer compares an answer with that of a request without a cache.
func (l *fixture) sameAnswer(when string, got *Answer, change func(*finder)) {
	l.Helper()
	want, _ := l.measure(func(f *finder) {
		change(f)
		f.Cache = nil
	})
	a, errA := json.Marshal([]any{got, got.LoggedIn})
	b, errB := json.Marshal([]any{want, want.LoggedIn})
	if errA != nil || errB != nil || string(a) != string(b) {
		l.Errorf("%s: %.2000s\nwant %.2000s", when, a, b)
	}
}

func TestRefreshReadsOnlyWhatIsNew(t *testing.T) {
	l := newLab(t)
	joined := cache.New(1<<20, nil)
	var moved time.Duration
	request := func(f *finder) {
		f.Cache = joined
		f.Before = 0
		f.Start = f.Start.Add(moved)
		f.End = f.End.Add(moved)
	}
	refresh := func(when string, wantTraces int) {
		t.Helper()
		a, w := l.measure(request)
		if w.returned != 2*wantTraces { // its records, and its spans
			t.Errorf("%s: searches have returned %d traces, want twice %d", when, w.returned, wantTraces)
		}
		l.sameAnswer(when, a, request)
	}
	l.outage(200, 0, 50*time.Minute, true)
	refresh("at first", 200)
	moved = 5 * time.Minute
	l.outage(10, time.Hour, time.Minute, false)
	refresh("with new requests", 10)

	helper := l.span(0, 30*time.Minute, "cart", "", "price")
	helper.SetParentSpanID(spans.ID(1 << 40))
	l.log(false, logged(helper, "E", "late", ""))
	id := helper.TraceID()
	l.Push("a", true)
	refresh("after a flush, with an exception that looks handled", 1)

	parent := l.span(0, 30*time.Minute, "cart", "", "get")
	parent.SetTraceID(id)
	parent.SetSpanID(spans.ID(1 << 40))
	fail(parent, "")
	second := logged(parent, "E", "later", "")
	l.Push("a", false)
	refresh("with its failed parent", 1)
	l.log(false, second)
	refresh("with its second record", 1)

	moved = -20 * time.Minute
	refresh("with an older example", 1)
}

// TestRefreshOfUnchangedBlocks has the default lookback, which asks the same blocks for other traces.
func TestRefreshOfUnchangedBlocks(t *testing.T) {
	l := newLab(t)
	l.outage(20, -40*time.Minute, 10*time.Minute, false)
	l.outage(100, 0, 50*time.Minute, true)
	joined := cache.New(1<<20, nil)
	var moved time.Duration
	request := func(f *finder) {
		f.Cache = joined
		f.Start = f.Start.Add(moved)
		f.End = f.End.Add(moved)
	}
	l.measure(request)
	for range 3 {
		a, w := l.measure(request)
		if w.stamped != 0 || moved == 0 && w.returned != 0 {
			t.Errorf("%s later: %+v", moved, w)
		}
		l.sameAnswer(moved.String(), a, request)
		moved += 2 * time.Minute
	}
	l.outage(5, time.Hour, time.Minute, true)
	a, w := l.measure(request)
	if w.stamped != 3*5 { // their spans, and their records for the range and for the lookback period
		t.Errorf("with 5 new requests: %+v", w)
	}
	l.sameAnswer("with new requests", a, request)
}

func TestRefreshWithGaps(t *testing.T) {
	isStamps := func(c call.Call) bool { return c.Kind == call.StampTraces }
	for name, c := range map[string]struct {
		lacksBlock    func(call.Call) bool
		rowsOfTrace   int
		wantReadAgain int
	}{
		"a block that always fails":        {func(call.Call) bool { return true }, 10, 0},
		"a block that fails in the search": {func(c call.Call) bool { return !isStamps(c) }, 10, 2},
		"a trace that is too large":        {func(call.Call) bool { return false }, 1, 0},
	} {
		l := newLab(t)
		s := l.span(0, time.Minute, "cart", "", "get")
		fail(s, "")
		l.log(false, logged(s, "E", "first", ""), logged(s, "E", "second", ""))
		l.Push("a", true)
		l.via = call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, asked call.Call) (any, error) {
			answer, err := call.To(l.Querier).Run(ctx, asked)
			if err == nil && c.lacksBlock(asked) {
				asked.Kind.BasisOf(answer).Sources.Failed = []storage.FailedSource{storage.Failure("block 1", io.ErrUnexpectedEOF)}
			}
			return answer, err
		})}
		joined := cache.New(1<<20, nil)
		request := func(f *finder) {
			f.Cache = joined
			f.Before = 0
			f.joinedOfTrace = c.rowsOfTrace
		}
		l.measure(request)
		a, w := l.measure(request)
		if w.returned != c.wantReadAgain {
			t.Errorf("%s: searches have returned %d traces, want %d", name, w.returned, c.wantReadAgain)
		}
		l.sameAnswer(name, a, request)
	}
}

// withTombstone shows a querier a tombstone in the manifest of one tenant.
type withTombstone struct {
	querier.Blocks
	of        tenant.ID
	tombstone manifest.Tombstone
}

func (b withTombstone) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	s, err := b.Blocks.View(ctx, id, atLeast)
	if err != nil || id != b.of {
		return s, err
	}
	changed := *s
	changed.LastTombstone = 1
	changed.Tombstones = []manifest.Tombstone{b.tombstone}
	return &changed, nil
}

// TestCachedTracesFollowChanges makes a change that hides a text. Meanwhile, the stamps may come from a querier that
// knows of it, and the records and the spans from one that does not.
func TestCachedTracesFollowChanges(t *testing.T) {
	l := newLab(t)
	s := l.span(1, time.Minute, "cart", "", "GET /carts/ann")
	fail(s, "")
	l.log(false, logged(s, "E", "wrong password swordfish", priceStack))
	l.Push("a", true)
	knowing := func(of tenant.ID, tombstone manifest.Tombstone) call.Runner {
		tombstone.Seq = 1
		return call.To(querier.New(querier.DefaultConfig(), l.Live, withTombstone{l.Blocks, of, tombstone}, querier.Options{}))
	}
	rules, err := derived.Compile(derived.Config{OperationPatterns: []string{"/carts/{user}"}})
	if err != nil {
		t.Fatal(err)
	}
	withRules := call.To(querier.New(querier.DefaultConfig(), l.Live, l.Blocks, querier.Options{Derived: func(tenant.ID) *derived.Rules { return rules }}))
	deletion := manifest.Tombstone{Traces: []trace.ID{trace.ID(spans.TraceID(1))}}
	companion := tenant.ID("a").Logs()
	for name, c := range map[string]struct {
		after  call.Runner
		hidden string
	}{
		"a redaction of the record": {knowing(companion, manifest.Tombstone{Attribute: "event.exception.message", StartedBefore: 1 << 63}), "swordfish"},
		"a deletion of the record":  {knowing(companion, deletion), "swordfish"},
		"a deletion of the trace":   {knowing("a", deletion), "swordfish"},
		"a change of rules":         {withRules, "/carts/ann"},
	} {
		before := call.To(l.Querier)
		meanwhile := call.RunnerFunc(func(ctx context.Context, asked call.Call) (any, error) {
			if asked.Kind == call.StampTraces {
				return c.after.Run(ctx, asked)
			}
			return before.Run(ctx, asked)
		})
		joined := cache.New(1<<20, nil)
		shows := func(r call.Runner) bool {
			l.via = call.Methods{Runner: r}
			b, _ := json.Marshal(l.find(t.Context(), func(f *finder) { f.Cache = joined }))
			return strings.Contains(string(b), c.hidden)
		}
		if !shows(before) {
			t.Errorf("before %s, the answer lacks %q", name, c.hidden)
		}
		shows(meanwhile)
		if shows(c.after) {
			t.Errorf("after %s, the answer has %q", name, c.hidden)
		}
	}
}

func TestHungBlockOfRecordsIsNamed(t *testing.T) {
	l := newLab(t)
	l.outage(1, 0, time.Minute, true)
	l.via = call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		answer, err := call.To(l.Querier).Run(ctx, c)
		if err == nil && c.Tenant.IsLogs() {
			c.Kind.BasisOf(answer).Sources.Failed = []storage.FailedSource{storage.Failure("hung", storage.ErrHung), storage.Failure("healthy", storage.ErrAbandoned)}
		}
		return answer, err
	})}
	failed := l.find(t.Context(), nil).Completeness.Failed
	if len(failed) != 1 || failed[0].Name != "hung" {
		t.Errorf("%+v", failed)
	}
}

func TestCachedTracesFollowWhatQueriesSee(t *testing.T) {
	l := newLab(t)
	s := l.span(0, time.Minute, "cart", "", "get")
	fail(s, "")
	throw(s, "E", "wrong password swordfish", "")
	l.log(false, logged(s, "E", "wrong password swordfish", priceStack))
	l.Push("a", true)
	blocks := &changedManifest{l.Blocks, func(*manifest.State) {}}
	l.via = querier.New(querier.DefaultConfig(), l.Live, blocks, querier.Options{})
	joined := cache.New(1<<20, nil)
	ask := func(ctx context.Context) (text string, count int) {
		a := l.find(ctx, func(f *finder) { f.Cache = joined })
		b, _ := json.Marshal(a)
		return string(b), max(a.EstimatedSpans, a.Spans)
	}
	if text, _ := ask(t.Context()); !strings.Contains(text, "Price.java") {
		t.Fatal(text)
	}
	if text, _ := ask(redact.NewContext(t.Context(), redact.Parse("cart"))); strings.Contains(text, "Price.java") {
		t.Errorf("a user sees the record of another namespace: %s", text)
	}
	blocks.change = func(s *manifest.State) {
		thinned := *s.Blocks[0]
		thinned.Thinning = &block.Thinning{Share: block.WholeShare / 4, Weight: 4}
		s.Blocks = []*manifest.Entry{&thinned}
	}
	if _, count := ask(t.Context()); count != 4 {
		t.Errorf("a span with the weight 4 counts %d times", count)
	}
	blocks.change = func(s *manifest.State) {
		s.LastTombstone = 1
		s.Tombstones = []manifest.Tombstone{{Seq: 1, ID: ulid.ULID{1}, Attribute: "event.exception.message", StartedBefore: 1 << 63}}
	}
	if text, _ := ask(t.Context()); strings.Contains(text, "swordfish") {
		t.Errorf("after the redaction: %s", text)
	}
}

// TestLoggedExceptionsOutOfTime lets each query of the join in turn run out of time, in both ways in which a querier says so.
func TestLoggedExceptionsOutOfTime(t *testing.T) {
	l := newLab(t)
	l.outage(4, 0, time.Minute, true)
	const queries = 3 + 2*2*2 // the number of records, the stamps, and for each of two pages the records and the spans, with a last search that is empty
	for late := range 2 * queries {
		joined := cache.New(1<<20, nil)
		n := 0
		slow := call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
			answer, err := call.To(l.Querier).Run(ctx, c)
			if c.Kind == call.CountErrors {
				return answer, err
			}
			n++
			switch {
			case n-1 != late/2:
			case late%2 == 0:
				return nil, fmt.Errorf("query block 1: %w", context.DeadlineExceeded)
			default:
				c.Kind.BasisOf(answer).Sources.Failed = []storage.FailedSource{storage.Failure("block 1", storage.ErrAbandoned)}
			}
			return answer, err
		})
		request := func(f *finder) {
			f.q = call.Methods{Runner: slow}
			f.Cache = joined
			f.Before = 0
			f.MaxTraces = 2
		}
		a := l.find(t.Context(), request)
		if len(a.Cut) != 1 || !strings.Contains(a.Cut[0], "ran out of time") || !a.Completeness.Complete() || a.Spans != 4 {
			t.Errorf("query %d: %d spans, %q, %+v", late/2, a.Spans, a.Cut, a.Completeness)
		}
		n = queries
		a = l.find(t.Context(), request)
		if summary(a.Groups) != "E|no order <*>|Price.java 4" || len(a.Cut) > 0 {
			t.Errorf("after query %d was late: %s, %q", late/2, summary(a.Groups), a.Cut)
		}
	}
}

// TestRecordsAtAnyTime has failed requests whose records lie far outside the range, in blocks and live.
func TestRecordsAtAnyTime(t *testing.T) {
	l := newLab(t)
	for i, off := range []time.Duration{0, 2 * time.Hour, -5 * time.Hour, 13 * time.Hour, -30 * 24 * time.Hour, 3 * 24 * time.Hour} {
		for _, at := range []time.Duration{time.Minute, -3 * time.Hour} { // the second is outside the range
			s := l.span(0, at, "cart", "", "get")
			fail(s, "")
			r := logged(s, "E", "no order", "")
			r.Time = l.start.Add(at + off)
			l.log(i%2 == 0, r)
		}
	}
	l.Push("a", true)
	for name, change := range map[string]func(*finder){
		"few records":     func(*finder) {},
		"many records":    func(f *finder) { f.scannedRecords = 2 },
		"many exceptions": func(f *finder) { f.joinedTraces, f.OnlyFailures = 8, true },
	} {
		a := l.find(t.Context(), change)
		if len(a.Groups) != 1 || a.Groups[0].Type != "E" || a.Groups[0].Count != 6 || a.Groups[0].State == New || len(a.Cut) > 0 {
			t.Errorf("%s: %s, %q", name, summary(a.Groups), a.Cut)
		}
	}
}

// TestHandledExceptionsAtAnyTime has successful requests, of which one has logged its exception by a clock in local time.
func TestHandledExceptionsAtAnyTime(t *testing.T) {
	l := newLab(t)
	for _, off := range []time.Duration{0, -5 * time.Hour} {
		r := logged(l.span(0, time.Minute, "cart", "", "get"), "E", "no cache", "")
		r.Time = l.start.Add(time.Minute + off)
		l.log(true, r)
	}
	for range 10 {
		l.span(0, time.Minute, "cart", "", "get")
	}
	l.Push("a", true)
	for name, c := range map[string]struct {
		change func(*finder)
		count  int
		cut    string
	}{
		"few records":       {func(*finder) {}, 2, ""},
		"many records":      {func(f *finder) { f.scannedRecords = 2 }, 2, ""},
		"many traces too":   {func(f *finder) { f.scannedRecords, f.joinedTraces = 2, 8 }, 1, nearRecordsOnly},
		"many exceptions":   {func(f *finder) { f.joinedTraces = 1 }, 1, nearRecordsOnly},
		"only for failures": {func(f *finder) { f.scannedRecords, f.OnlyFailures = 2, true }, 1, ""},
	} {
		if a := l.find(t.Context(), c.change); len(a.Handled) != 1 || a.Handled[0].Count != c.count || a.HandledCut != c.cut || len(a.Cut) > 0 {
			t.Errorf("%s: %s, %q, %q", name, summary(a.Handled), a.HandledCut, a.Cut)
		}
	}
}

// TestGroupAtOddTimesIsNotCalledNew has a group whose earlier request lies beyond the failed traces that are looked at.
func TestGroupAtOddTimesIsNotCalledNew(t *testing.T) {
	l := newLab(t)
	for _, at := range []time.Duration{time.Minute, -30 * time.Minute} {
		s := l.span(0, at, "cart", "", "get")
		fail(s, "")
		r := logged(s, "E", "no order", "")
		r.Time = l.start.Add(at + 13*time.Hour)
		l.log(true, r)
	}
	for range 10 {
		fail(l.span(0, -20*time.Minute, "cart", "", "put"), "other")
	}
	l.Push("a", true)
	a := l.find(t.Context(), func(f *finder) { f.scannedRecords, f.joinedTraces, f.OnlyFailures = 2, 8, true })
	if len(a.Groups) != 1 || a.Groups[0].Type != "E" || a.Groups[0].State != Unknown || len(a.Cut) != 1 {
		t.Errorf("%s, %s, %q", summary(a.Groups), states(a), a.Cut)
	}
}

// BenchmarkLogged asks for the errors of an outage in which each request logs an exception.
func BenchmarkLogged(b *testing.B) {
	for _, flush := range []bool{true, false} {
		for _, n := range []int{5000, 50_000} {
			l := newLab(b)
			l.outage(n, 0, time.Hour, flush)
			for _, joined := range []*cache.Cache{nil, cache.New(64<<20, nil)} {
				b.Run(fmt.Sprintf("blocks=%t/n=%d/refresh=%t", flush, n, joined != nil), func(b *testing.B) {
					withCache := func(f *finder) { f.Cache = joined }
					l.find(b.Context(), withCache)
					for b.Loop() {
						l.find(b.Context(), withCache)
					}
				})
			}
		}
	}
}
