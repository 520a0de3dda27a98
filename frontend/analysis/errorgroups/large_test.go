package errorgroups

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// reconfigure gives the lab a new querier.
func (l *fixture) reconfigure(change func(*querier.Config)) {
	cfg := querier.DefaultConfig()
	change(&cfg)
	l.Querier = l.NewQuerier(cfg, querier.Options{})
	l.via = l.Querier
}

// failMany adds n failed spans with one resource, in traces of 5,000. They start 1 ms apart.
func (l *fixture) failMany(n int, from time.Duration, message func(i int) string) {
	for i := range n {
		l.spans++
		l.Next.Join(spans.Span{Trace: spans.TraceID(1 + (l.spans-1)/5000), ID: spans.ID(l.spans), Service: "cart",
			Start: l.start.Add(from + time.Duration(i)*time.Millisecond), Status: ptrace.StatusCodeError, Message: message(i)})
	}
}

// TestCountsAllErrors counts more errors than searches could, and more in one trace than a search returns.
func TestCountsAllErrors(t *testing.T) {
	l := newLab(t)
	for n := range 3 {
		l.failMany(70_000, time.Duration(n)*20*time.Minute, func(int) string { return "down" })
		l.Push("a", n < 2)
	}
	a := l.find(t.Context(), nil)
	if a.Spans != 210_000 || len(a.Groups) != 1 || a.Groups[0].Count != 210_000 || a.Groups[0].Points[20] != 60_000 || len(a.Cut) > 0 || a.CountedFrom != 0 {
		t.Errorf("%d spans in %d groups, cut %q", a.Spans, len(a.Groups), a.Cut)
	}
}

// TestDistinctMessagesInLittleMemory has more kinds of errors in a block than fit into the cache. They are all
// counted, and the answer holds a bounded number of groups.
func TestDistinctMessagesInLittleMemory(t *testing.T) {
	l := newLab(t)
	l.reconfigure(func(c *querier.Config) { c.CountsCacheBytes = 1 << 20 })
	l.failMany(10_000, 0, func(i int) string {
		if i%10 == 0 {
			return "frequent"
		}
		return "no user " + word(i)
	})
	l.Push("a", true)
	for range 2 {
		counting := &countingSpans{Querier: l.Querier}
		a := l.find(t.Context(), func(f *finder) { f.q, f.Before = counting, 0 })
		if len(a.Groups) != 2 || !a.Groups[0].Mixed || a.Groups[0].Count != 9000 || a.Groups[1].Count != 1000 || len(a.Cut) > 0 {
			t.Errorf("%d spans in %d groups, cut %q", a.Spans, len(a.Groups), a.Cut)
		}
		if counting.scanned == 0 {
			t.Error("the errors were cached, although they exceed the cache")
		}
	}
}

// TestMovingRanges asks one querier for many ranges, over blocks, live spans and duplicates. Its answers must equal
// those of searches, which cache no errors.
func TestMovingRanges(t *testing.T) {
	rnd, l := rand.New(rand.NewPCG(testseed.New(t), 0)), newLab(t)
	for n := range 5 {
		for range 60 {
			s := l.span(0, time.Duration(n*20-40)*time.Minute+time.Duration(rnd.Int64N(int64(30*time.Minute))), "cart", fmt.Sprint(n), "get")
			switch s.TraceState().FromRaw([]string{"", "ot=th:c"}[rnd.IntN(2)]); rnd.IntN(4) {
			case 0:
				throw(s, word(rnd.IntN(15)), fmt.Sprint("no item ", rnd.Int()), "")
			case 1:
				fail(s, word(rnd.IntN(3)))
			case 2:
				s.SetKind(ptrace.SpanKindServer)
				s.Attributes().PutInt([]string{"http.status_code", "http.response.status_code"}[rnd.IntN(2)], 498+rnd.Int64N(4))
			}
		}
		again := l.Next
		l.Push("a", n < 4)
		if n%2 == 0 {
			l.Next = again
		}
	}
	for range 12 {
		start, length := l.start.Add(time.Duration(rnd.IntN(80)-30)*time.Minute), time.Duration(1+rnd.IntN(70))*time.Minute
		var answers [2][]byte
		for i := range answers {
			answers[i], _ = json.Marshal(l.find(t.Context(), func(f *finder) {
				f.Start, f.End = start, start.Add(length)
				if i == 1 {
					bySearching(f)
				}
			}))
		}
		if string(answers[0]) != string(answers[1]) {
			t.Fatalf("%v from %v:\n%s\nwant\n%s", length, start.Sub(l.start), answers[0], answers[1])
		}
	}
}

// TestRefreshReadsNoBlock moves the range of a page, as a refresh of "Last hour" does.
func TestRefreshReadsNoBlock(t *testing.T) {
	l := newLab(t)
	l.failMany(100, -time.Minute, func(int) string { return "down" })
	l.failMany(100, 30*time.Minute, func(int) string { return "down" })
	l.Push("a", true)
	l.find(t.Context(), nil)
	counting := &countingSpans{Querier: l.Querier}
	a := l.find(t.Context(), func(f *finder) { f.q, f.Start, f.End = counting, f.Start.Add(time.Minute), f.End.Add(time.Minute) })
	if states(a) != "down ongoing" || a.Spans != 100 || counting.scanned != 0 {
		t.Errorf("%s, %d errors; %d spans were scanned", states(a), a.Spans, counting.scanned)
	}
}

// TestReadLimit reaches querier.max_read_bytes. The answer must have the newest errors, and say so.
func TestReadLimit(t *testing.T) {
	sixBlocks := func() *fixture {
		l := newLab(t)
		for n := range 6 {
			l.failMany(5000, time.Duration(n)*10*time.Minute, func(int) string { return "down" })
			l.Push("a", true)
		}
		return l
	}
	all, l := sixBlocks().find(t.Context(), func(f *finder) { f.Before = 0 }).Completeness.Bytes, sixBlocks()
	l.reconfigure(func(c *querier.Config) { c.Concurrency, c.MaxReadBytes = 1, setting.Bytes(all/2) })
	a := l.find(t.Context(), func(f *finder) { f.Before = 0 })
	counted := (l.start.Add(time.Hour).UnixMilli() - a.CountedFrom) / 600_000 * 5000
	if a.Spans == 0 || int64(a.Spans) != counted || a.Spans == 30_000 || !strings.Contains(strings.Join(a.Cut, ""), "max_read_bytes") {
		t.Errorf("%d spans from %d on, cut %q; want %d", a.Spans, a.CountedFrom, a.Cut, counted)
	}
}

// changedManifest shows a querier another manifest than the stored one.
type changedManifest struct {
	querier.Blocks
	change func(*manifest.State)
}

func (b *changedManifest) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	s, err := b.Blocks.View(ctx, id, atLeast)
	if err != nil || id.IsLogs() {
		return s, err
	}
	changed := *s
	b.change(&changed)
	return &changed, nil
}

// TestRedactedMessage checks that a cached block shows no exception message once that attribute is redacted.
func TestRedactedMessage(t *testing.T) {
	l := newLab(t)
	throw(l.span(0, time.Minute, "cart", "", "get"), "E", "wrong password swordfish", "")
	l.Push("a", true)
	blocks := &changedManifest{l.Blocks, func(*manifest.State) {}}
	l.via = querier.New(querier.DefaultConfig(), l.Live, blocks, querier.Options{})
	shows := func() bool {
		b, _ := json.Marshal(l.find(t.Context(), nil))
		return strings.Contains(string(b), "swordfish")
	}
	before := shows()
	blocks.change = func(s *manifest.State) {
		s.Tombstones = []manifest.Tombstone{{Seq: 1, ID: ulid.ULID{1}, Attribute: "event.exception.message", StartedBefore: 1 << 63}}
	}
	if !before || shows() || l.find(t.Context(), nil).Spans != 1 {
		t.Errorf("the message is shown before the redaction: %t, and after it: %t", before, shows())
	}
}

// TestThinnedBlocks counts the errors of a block of which retention rules have kept one trace in four.
func TestThinnedBlocks(t *testing.T) {
	l := newLab(t)
	l.failMany(10, 0, func(int) string { return "down" })
	l.Push("a", true)
	l.failMany(1, time.Minute, func(int) string { return "down" })
	l.Push("a", false)
	blocks := &changedManifest{l.Blocks, func(s *manifest.State) {
		thinned := *s.Blocks[0]
		thinned.Thinning = &block.Thinning{Share: block.WholeShare / 4, Weight: 4}
		s.Blocks = []*manifest.Entry{&thinned}
	}}
	for _, without := range [][]string{nil, {plan.CacheRule}} {
		l.via = querier.New(querier.DefaultConfig(), l.Live, blocks, querier.Options{WithoutRules: without})
		for range 2 {
			counting := &countingSpans{Querier: l.via}
			a := l.find(t.Context(), func(f *finder) { f.q = counting })
			if g := a.Groups[0]; g.Count != 41 || g.StoredCount != 11 || g.Points[0] != 40 || a.EstimatedSpans != 41 || !counting.estimated {
				t.Errorf("without %v: %+v, %+v", without, a, g)
			}
		}
	}
}

// countingSpans adds up the spans that a querier has scanned.
type countingSpans struct {
	Querier
	scanned   int64
	estimated bool // some answer was an estimate
}

func (q *countingSpans) StampTraces(ctx context.Context, id tenant.ID, r *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return call.StampTraces.Ask(ctx, q.Querier, id, r)
}

func (q *countingSpans) CountErrors(ctx context.Context, id tenant.ID, r *errorcount.Request) (*errorcount.Answer, error) {
	a, err := errorcount.Ask(ctx, q.Querier, id, r)
	if err == nil {
		q.scanned, q.estimated = q.scanned+a.Completeness.Spans, q.estimated || a.Completeness.Estimated
	}
	return a, err
}
