package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// longStore has a block for every four hours of 14 days.
type longStore struct {
	blocks *memoryBlocks
	end    time.Time
}

const (
	wholeDay             = 24 * time.Hour
	allDays              = 14 * wholeDay
	blockTime, perBlock  = 4 * time.Hour, 120
	countedByUserOfOrder = `{ span.order != "" } | count_over_time() by (span.user)`
)

func newLongStore(t *testing.T) *longStore {
	f := &longStore{blocks: newMemoryBlocks(nil), end: time.Date(1999, 12, 1, 0, 0, 0, 0, time.UTC)} // before a bubble's time
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for b := range int(allDays / blockTime) {
		batch := spans.New()
		for n := b * perBlock; n < (b+1)*perBlock; n++ {
			var order [16]uint64 // so that columns are most of a block, as in a large one
			for i := range order {
				order[i] = rng.Uint64()
			}
			batch.Join(spans.Span{Trace: spans.TraceID(uint64(n + 1)), ID: spans.ID(1), Service: "shop", Name: "buy",
				Start:      f.end.Add(-time.Minute - time.Duration(n)*blockTime/perBlock),
				Attributes: spans.Attributes{"user": fmt.Sprint(n % 7), "order": fmt.Sprintf("%x", order)}})
		}
		f.blocks.writeGroups(t, rng, lab.SetOf(t, batch, f.end.Add(-time.Duration(b)*blockTime)), perBlock/2, 0)
	}
	return f
}

// slowDown has reads take turns, and a second each.
func (f *longStore) slowDown() {
	disk := make(chan struct{}, 1)
	for _, o := range f.blocks.files {
		o.wait = func(ctx context.Context) {
			select {
			case disk <- struct{}{}:
				time.Sleep(time.Second)
				<-disk
			case <-ctx.Done():
			}
		}
	}
}

func (f *longStore) request(t *testing.T, back time.Duration) *traceql.MetricsRequest {
	return &traceql.MetricsRequest{Query: parse(t, countedByUserOfOrder), Start: uint64(f.end.Add(-back).UnixNano()), End: uint64(f.end.UnixNano()), Instant: true}
}

// count asks a new querier about the newest spans. It returns their number, and the bytes that were read.
func (f *longStore) count(ctx context.Context, t *testing.T, cfg querier.Config, back time.Duration) (a *traceql.MetricsAnswer, counted int, bytes int64, err error) {
	for _, o := range f.blocks.files {
		o.bytes.Store(0)
	}
	a, err = querier.New(cfg, sets{}, f.blocks, querier.Options{}).QueryMetrics(ctx, tenant.Single, f.request(t, back))
	for _, o := range f.blocks.files {
		bytes += o.bytes.Load()
	}
	for i := 0; err == nil && i < len(a.Series); i++ {
		counted += int(a.Series[i].Points[0].Value)
	}
	return a, counted, bytes, err
}

// mustFit fails the test unless all spans of a range are counted.
func (f *longStore) mustFit(ctx context.Context, t *testing.T, cfg querier.Config, back time.Duration) (bytes int64) {
	t.Helper()
	a, counted, bytes, err := f.count(ctx, t, cfg, back)
	if want := int(back / (blockTime / perBlock)); err != nil || !a.Complete() || counted != want {
		t.Fatalf("the last %v: %d spans, want %d: %v, %+v", back, counted, want, err, a)
	}
	return bytes
}

func refusalOf(t *testing.T, err error, key string) *traceql.RequestError {
	t.Helper()
	refused, ok := errors.AsType[*traceql.RequestError](err)
	if !ok || !strings.Contains(refused.Reason, key) {
		t.Fatalf("%v, want a refusal by %s", err, key)
	}
	return refused
}

func TestBytesBoundALongRange(t *testing.T) {
	f, cfg := newLongStore(t), querier.DefaultConfig()
	whole := f.mustFit(t.Context(), t, cfg, allDays)
	cfg.MaxReadBytes = setting.Bytes(whole * 11 / 10)
	f.mustFit(t.Context(), t, cfg, allDays)

	for _, c := range []struct{ days, concurrency int }{{3, 2}, {5, 2}, {10, 2}, {5, 16}, {10, 16}} {
		days := int64(c.days)
		cfg.MaxReadBytes, cfg.Concurrency = setting.Bytes(whole*days/14), c.concurrency
		_, _, read, err := f.count(t.Context(), t, cfg, allDays)
		refused := refusalOf(t, err, "querier.max_read_bytes")
		t.Logf("bytes for %d days: read %d of %d: %v", days, read, whole, err)
		if days == 3 && read > int64(cfg.MaxReadBytes)*3/4 {
			t.Errorf("a hopeless query has read %d of its %d bytes", read, cfg.MaxReadBytes)
		}
		if refused.Offer < time.Duration(days)*wholeDay/4 || !strings.Contains(refused.Reason, "; try the last ") {
			t.Errorf("with the bytes for %d days, %v is offered: %v", days, refused.Offer, err)
		}
		f.mustFit(t.Context(), t, cfg, refused.Offer)

		_, _, _, err = f.count(redact.NewContext(t.Context(), redact.Parse("other")), t, cfg, allDays)
		if refused, ok := errors.AsType[*traceql.RequestError](err); err != nil && (!ok || refused.Offer != wholeDay || strings.Contains(refused.Reason, "so far")) {
			t.Errorf("a restricted user learns what blocks cost: %v", err)
		}
	}
}

func TestTimeBoundsALongRange(t *testing.T) {
	f, cfg := newLongStore(t), querier.DefaultConfig()
	cfg.Concurrency = 1
	f.mustFit(t.Context(), t, cfg, allDays) // creates shared state outside the bubble
	testwait.Bubble(t, func(t *testing.T) {
		f.slowDown()
		began := time.Now()
		f.mustFit(t.Context(), t, cfg, allDays)
		perDay := time.Since(began) / 14
		within := func(ctx context.Context, d time.Duration) context.Context {
			ctx, cancel := context.WithTimeout(ctx, d)
			t.Cleanup(cancel)
			return ctx
		}
		restricted := redact.NewContext(t.Context(), redact.Parse("other"))
		f.mustFit(within(t.Context(), 20*perDay), t, cfg, allDays)

		began = time.Now()
		_, _, _, err := f.count(within(t.Context(), 7*perDay), t, cfg, allDays)
		refused := refusalOf(t, err, "frontend.query_timeout")
		if took := time.Since(began); took > 7*perDay/4 || refused.Offer < 2*wholeDay || !strings.HasSuffix(refused.Reason, " days of the range") {
			t.Errorf("after %v of %v, %v is offered: %v", took, 7*perDay, refused.Offer, err)
		}
		f.mustFit(within(t.Context(), 7*perDay), t, cfg, refused.Offer)
		for _, timeout := range []time.Duration{perDay, 5 * perDay} {
			_, _, _, err = f.count(within(restricted, timeout), t, cfg, allDays)
			if refused := refusalOf(t, err, "frontend.query_timeout"); refused.Offer != wholeDay {
				t.Errorf("a restricted user learns what blocks cost: %v", err)
			}
		}

		// A day is never refused for its time. It answers with the newest spans.
		a, counted, _, err := f.count(within(t.Context(), perDay*3/4), t, cfg, wholeDay)
		if err != nil || !a.OutOfTime() || counted == 0 || a.Offer() == 0 {
			t.Fatalf("a day without the time for it: %d spans, %v, %+v", counted, err, a)
		}
		f.mustFit(within(t.Context(), perDay*3/4), t, cfg, a.Offer())

		// Nor is a range that an operator has allowed.
		limited := cfg
		limited.MaxMetricsRange = allDays
		if a, counted, _, err = f.count(within(t.Context(), 7*perDay), t, limited, allDays); err != nil || !a.OutOfTime() || counted == 0 {
			t.Errorf("within querier.max_metrics_range: %d spans, %v", counted, err)
		}

		// Blocks that hang are named, and their time is not blamed on the range.
		list := f.blocks.list()
		for hung := 1; hung <= 2; hung++ {
			f.blocks.objects(list[2*hung].ID).hang.Store(true)
			a, counted, _, err = f.count(within(t.Context(), 200*perDay), t, cfg, allDays)
			if err != nil || len(a.Failed) != hung || counted != (len(list)-hung)*perBlock {
				t.Fatalf("%d blocks hang: %d spans, %v", hung, counted, err)
			}
		}
		f.blocks.objects(list[2].ID).hang.Store(false)
		f.blocks.objects(list[4].ID).hang.Store(false)

		// Nor is that of one slow read.
		f.blocks.objects(list[2].ID).read = sync.OnceFunc(func() { time.Sleep(10 * perDay) })
		f.mustFit(within(t.Context(), 40*perDay), t, cfg, allDays)
	})
}

// TestCachedBlocksAreNotForecast refreshes a dashboard that has time for its newest day, but not for all days.
func TestCachedBlocksAreNotForecast(t *testing.T) {
	f, cfg := newLongStore(t), querier.DefaultConfig()
	cfg.Concurrency = 1
	f.mustFit(t.Context(), t, cfg, allDays) // creates shared state outside the bubble
	testwait.Bubble(t, func(t *testing.T) {
		f.slowDown()
		q, req := querier.New(cfg, sets{}, f.blocks, querier.Options{}), f.request(t, allDays+wholeDay)
		req.Instant, req.Step, req.End = false, uint64(time.Hour), req.End-uint64(wholeDay)
		began := time.Now()
		if _, err := q.QueryMetrics(t.Context(), tenant.Single, req); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Since(began)/4)
		defer cancel()
		req.Start, req.End = req.Start+uint64(wholeDay), req.End+uint64(wholeDay)
		if a, err := q.QueryMetrics(ctx, tenant.Single, req); err != nil || !a.Complete() {
			t.Errorf("the refresh: %v, %+v", err, a)
		}
	})
}

func TestARefusalCountsOnce(t *testing.T) {
	f, cfg, reg := newLongStore(t), querier.DefaultConfig(), prometheus.NewRegistry()
	cfg.MaxReadBytes = setting.Bytes(f.mustFit(t.Context(), t, cfg, allDays) / 10)
	_, err := querier.New(cfg, sets{}, f.blocks, querier.Options{Registerer: reg}).QueryMetrics(t.Context(), tenant.Single, f.request(t, allDays))
	_ = refusalOf(t, err, "querier.max_read_bytes")
	if n := sumOf(t, reg, "clew_querier_queries_limited_total", ""); n != 1 {
		t.Errorf("counted %v times", n)
	}
}

func TestLimitOnTheRangeHolds(t *testing.T) {
	f, cfg := newLongStore(t), querier.DefaultConfig()
	if cfg.BackgroundRange() != wholeDay {
		t.Errorf("by default, rules read %v", cfg.BackgroundRange())
	}
	cfg.MaxMetricsRange = 3 * wholeDay
	_, _, read, err := f.count(t.Context(), t, cfg, 3*wholeDay+time.Hour)
	if refused := refusalOf(t, err, "querier.max_metrics_range"); read > 0 || refused.Offer != 3*wholeDay || cfg.BackgroundRange() != 3*wholeDay {
		t.Errorf("%d bytes read, %v offered, and rules read %v", read, refused.Offer, cfg.BackgroundRange())
	}
	f.mustFit(t.Context(), t, cfg, 3*wholeDay)
}
