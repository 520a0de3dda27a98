//go:build !race

// The race detector slows code down unevenly, so timings mean nothing under it.

package metrics

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/exactsum"
	"github.com/clewtrace/clew/internal/engine/quantiles"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// threadTime is the CPU time of this thread: other work on the machine does not count.
func threadTime() time.Duration {
	var u syscall.Rusage
	const thread = 1 // RUSAGE_THREAD
	if err := syscall.Getrusage(thread, &u); err != nil {
		panic(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// checkTimer is a context that measures how long one thread works between two checks of it.
type checkTimer struct {
	context.Context
	thread  int
	last    time.Duration
	longest time.Duration
	before  string // the place that was reached by then
}

func (l *checkTimer) Err() error {
	if syscall.Gettid() == l.thread {
		now := threadTime()
		if d := now - l.last; d > l.longest {
			l.longest = d
			buf := make([]byte, 2048)
			l.before = string(buf[:runtime.Stack(buf, false)])
		}
		l.last = threadTime()
	}
	return l.Context.Err()
}

// maxBetweenChecks is how long work may take between two checks on an ordinary machine. A query has
// a thread on each processor, and ends within 100 ms.
const maxBetweenChecks = 40 * time.Millisecond

// mayTake returns maxBetweenChecks, scaled up on a slow machine.
func mayTake() time.Duration {
	list := make([]uint64, 50_000)
	rng := rand.New(rand.NewPCG(1, 2))
	for i := range list {
		list[i] = rng.Uint64()
	}
	began := threadTime()
	slices.Sort(list)
	return max(maxBetweenChecks, 10*(threadTime()-began))
}

// checksOften fails the test if work runs for long without checking its context. Machine noise can inflate
// a measurement, so it tries several times.
func checksOften(t *testing.T, name string, work func(ctx context.Context) error) {
	t.Helper()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var l *checkTimer
	for range 5 {
		l = &checkTimer{Context: derivedtest.Context(t), thread: syscall.Gettid(), last: threadTime()}
		if err := work(l); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		_ = l.Err()
		t.Logf("%s: %v", name, l.longest)
		if l.longest <= mayTake() {
			return
		}
	}
	t.Errorf("%s works for %v without a check of its context, before\n%s", name, l.longest, l.before)
}

// manySeries returns large counts for a query with one attribute in by(), or for compare().
func manySeries(q *traceql.Query, series, points int) wire.MetricsPart {
	p, _ := q.Metrics.(*traceql.MetricsPipeline)
	if op, ok := q.Metrics.(*traceql.MetricsOp); ok {
		one := manySeries(&traceql.Query{Metrics: op.L}, series, points)
		if _, number := op.R.(*traceql.Literal); number {
			return one
		}
		return append(one, manySeries(&traceql.Query{Metrics: op.R}, series, points)...)
	}
	text := func(i int) traceql.Value {
		return traceql.Value{Type: traceql.String, S: fmt.Sprintf("a value of some length, number %d", i*7919%series)}
	}
	numbers := func(n int) []uint64 {
		out := make([]uint64, n)
		for i := range out {
			out[i] = uint64(i*31%1009 + 1)
		}
		return out
	}
	if p.Compare != nil {
		const values = 5000
		out := wire.CounterPart{}
		for f := range series / values {
			c := wire.ComparedPart{Field: traceql.Field{Scope: traceql.ScopeSpan, Name: fmt.Sprint("field ", f)}, Counts: numbers(2 * points * values), Totals: numbers(2 * points)}
			for i := range values {
				c.Values = append(c.Values, text(i))
			}
			out.Compared = append(out.Compared, c)
		}
		return wire.MetricsPart{out}
	}
	const buckets = 8 // of each quantile's histogram
	switch p.Func {
	case traceql.AvgOverTime:
		series /= 10 // each cell takes more
	case traceql.QuantileOverTime:
		series /= buckets
	}
	cells := series * points
	out := wire.CounterPart{Sparse: &wire.SparsePart{Groups: series, Cells: make([]byte, cells), Last: math.MaxUint64}}
	for i := range series {
		out.Sparse.Keys = datum.AppendKey(out.Sparse.Keys, new(text(i)))
	}
	switch p.Func {
	case traceql.QuantileOverTime:
		var h quantiles.Histogram
		for b := range int32(buckets) {
			h.Add(quantiles.BinAt(80+b, 0), 1)
		}
		for range cells {
			out.Sparse.Bins = h.Append(out.Sparse.Bins)
		}
		return wire.MetricsPart{out}
	case traceql.MaxOverTime:
		for i := range cells {
			out.Best = append(out.Best, float64(i))
		}
		return wire.MetricsPart{out}
	case traceql.AvgOverTime:
		for i := range cells {
			var s exactsum.Sum
			s.Add(math.Pi * float64(i+1))
			_, digits, _ := s.Export()
			out.Sums = append(out.Sums, wire.SumPart{Digits: digits})
		}
	}
	out.Spans = numbers(cells)
	return wire.MetricsPart{out}
}

// TestLooksWhileAnswering merges large counts and builds answers from them. Only memory limits their size,
// so every step must check the context.
func TestLooksWhileAnswering(t *testing.T) {
	effort.Require(t, effort.Full)
	series, seconds := 50_000, 4
	for _, text := range []string{
		`{ } | rate() by (span.user.id)`,
		`{ } | max_over_time(span.size) by (span.user.id)`,
		`{ } | avg_over_time(span.size) by (span.user.id)`,
		`{ } | quantile_over_time(duration, .5, .9, .99) by (span.user.id)`,
		`{ } | rate() by (span.user.id) | topk(5)`,
		`{ } | rate() by (span.user.id) > 1`,
		`({ } | rate() by (span.user.id)) * 2`,
		`({ } | rate() by (span.user.id)) / ({ } | rate() by (span.user.id))`,
		`{ } | compare({ status = error }, 1000)`,
	} {
		q, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		req := &traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + uint64(seconds)*uint64(time.Second), Step: uint64(time.Second), MaxSeries: math.MaxInt32}
		made, err := New(req, Options{})
		if err != nil {
			t.Fatal(err)
		}
		counted := manySeries(q, series, made.Steps().Points)
		checksOften(t, text, func(ctx context.Context) error {
			m, err := New(req, Options{MaxBytes: 4 << 30})
			if err != nil {
				return err
			}
			for range 2 { // the second one is added to the first
				if err := m.Add(ctx, counted); err != nil {
					return err
				}
			}
			if _, err := m.Part(ctx); err != nil {
				return err
			}
			a, err := m.Answer(ctx)
			if err == nil && len(a.Series) == 0 {
				err = fmt.Errorf("no series of %d", series)
			}
			if err != nil {
				return err
			}
			next := *req // behind the middle
			next.After = &traceql.SeriesKey{Nth: uint32(len(a.Series) / 2)}
			if m, err = New(&next, Options{MaxBytes: 4 << 30}); err != nil {
				return err
			}
			if err := m.Add(ctx, counted); err != nil {
				return err
			}
			_, err = m.Answer(ctx)
			return err
		})
	}
}

// TestLooksWhileReading checks that every kind of query checks its context often, on a block and on live
// columns.
func TestLooksWhileReading(t *testing.T) {
	effort.Require(t, effort.Full)
	spans := 100_000
	set := traceqltest.ManySpans(t, spans, enginetest.Epoch)
	for place, batches := range map[string][]storage.Batch{"live": enginetest.BatchesOf(t, set.Parts()[0]), "block": enginetest.BatchesOf(t, enginetest.BlockOf(t, set))} {
		for _, text := range []string{
			`{ span.db.statement =~ ".*WHERE [a-z]+ = 7.*" }`,
			`{ span.http.status_code * 2 > span.http.size }`,
			`{ } >> { duration > 1ms }`,
			`{ } | by(span.user.id) | count() > 1 | { } > { } | avg(duration) > 1ms`,
			`{ } | select(span.db.statement, span.user.id, resource.service.name)`,
		} {
			p := compile(t, text, storage.TimeRange{})
			checksOften(t, place+" "+text, func(ctx context.Context) error {
				for _, b := range batches {
					found, err := p.Match(ctx, b, nil)
					if err != nil {
						return err
					}
					if _, err = p.Spansets(ctx, b, found, 0); err != nil {
						return err
					}
				}
				return nil
			})
		}
		for _, text := range []string{
			`{ } | rate() by (span.user.id, name, span.http.size)`,
			`{ } | quantile_over_time(duration, .99) by (span.user.id)`,
			`{ } | compare({ status = error })`,
		} {
			q, err := traceql.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			req := &traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + uint64(time.Minute), Step: uint64(time.Minute) / 4, Exemplars: 100}
			checksOften(t, place+" "+text, func(ctx context.Context) error {
				m, err := New(req, Options{MaxBytes: 4 << 30})
				if err != nil {
					return err
				}
				for _, b := range batches {
					if err := m.Observe(ctx, b, nil); err != nil {
						return err
					}
				}
				_, err = m.Answer(ctx)
				return err
			})
		}
		for _, name := range []string{"user.id", "http.size"} {
			checksOften(t, place+" values of "+name, func(ctx context.Context) error {
				v, err := tags.NewValues(&traceql.Field{Scope: traceql.ScopeSpan, Name: name}, false, nil, storage.TimeRange{}, 0, 1<<30)
				if err != nil {
					return err
				}
				for _, b := range batches {
					fork := v.Fork()
					if err := fork.Observe(ctx, b, nil); err != nil {
						return err
					}
					if err := v.Merge(ctx, fork); err != nil {
						return err
					}
				}
				if len(v.Answer(ctx)) == 0 {
					return fmt.Errorf("no values")
				}
				return ctx.Err()
			})
		}
	}
}
