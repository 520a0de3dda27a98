package metrics

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// limited compiles a metrics query with a memory limit.
func limited(t *testing.T, query string, bytes int64, partial bool) *Aggregator {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Hour, End: enginetest.Hour + 20e9, Step: 10e9, Exemplars: 50, MaxSeries: 1 << 20, Partial: partial}, Options{MaxBytes: bytes})
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return m
}

// countInParts counts batches in any order, on forks that are merged or sent as from another process.
func countInParts(ctx context.Context, rng *rand.Rand, total *Aggregator, batches []storage.Batch) error {
	forks := []*Aggregator{total.Fork(), total.Fork()}
	for _, i := range rng.Perm(len(batches)) {
		f := forks[rng.IntN(2)]
		err := f.Observe(ctx, batches[i], nil)
		if way := rng.IntN(3); err == nil && way == 0 {
			err = send(ctx, f, total)
			*f = *total.Fork()
		} else if err == nil && way == 1 {
			err = total.Merge(ctx, f)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(total.Merge(ctx, forks[0]), total.Merge(ctx, forks[1]))
}

func send(ctx context.Context, from, to *Aggregator) error {
	part, err := from.Part(ctx)
	if err != nil {
		return err
	}
	sent, err := wire.Encoding.Marshal(part)
	if err != nil {
		return err
	}
	var received wire.MetricsPart
	if err := wire.Decoding.Unmarshal(sent, &received); err != nil {
		return err
	}
	return to.Add(ctx, received)
}

// inPasses answers a request with a memory limit, and returns the number of passes.
func inPasses(ctx context.Context, rng *rand.Rand, req *traceql.MetricsRequest, bytes int64, batches []storage.Batch) (*traceql.MetricsAnswer, int, error) {
	passes := NewPasses(req)
	n := 0
	for pass := passes.Next(); pass != nil; pass = passes.Next() {
		m, err := New(pass, Options{MaxBytes: bytes})
		if err != nil {
			return nil, n, err
		}
		if err := countInParts(ctx, rng, m, batches); err != nil {
			return nil, n, err
		}
		for c := range m.seriesCounters {
			if c.MemoryUsed() > bytes {
				return nil, n, fmt.Errorf("a counter takes %d bytes of %d", c.MemoryUsed(), bytes)
			}
		}
		if err := passes.Add(ctx, m); err != nil {
			return nil, n, err
		}
		if err := passes.Charge(ctx); err != nil {
			return nil, n, err
		}
		n++
	}
	return passes.Answer(), n, nil
}

// manyGroups returns batches in which span.k has about 1,000 values, and span.v has many ties.
func manyGroups(t *testing.T, rng *rand.Rand) (batches []storage.Batch, truth *traceqltest.Data) {
	var pushes [][]byte
	for n := range 4 {
		traces := make([][]enginetest.Span, 10*n, 10*n+10) // other traces than those before
		for range 10 {
			spans := make([]enginetest.Span, 60)
			for i := range spans {
				attrs := map[string]any{"v": pickOf[any](rng, 1, 2, 3, 0.1, rng.IntN(1000))}
				if rng.IntN(8) > 0 {
					attrs["k"] = pickOf[any](rng, rng.IntN(50), strings.Repeat("k", rng.IntN(30))+fmt.Sprint(rng.IntN(40)))
				}
				spans[i] = enginetest.Span{ID: byte(i + 1), Name: fmt.Sprint("op", rng.IntN(3)), Attrs: attrs,
					At: enginetest.At(time.Duration(rng.IntN(20)) * time.Second), Takes: time.Duration(1 + rng.IntN(1e9)),
					TraceState: pickOf(rng, "", "", "ot=th:8", "ot=th:4")}
			}
			traces = append(traces, spans)
		}
		batches = append(batches, enginetest.BatchOf(t, traces...))
		pushes = append(pushes, enginetest.WireOf(t, traces...))
	}
	truth, err := traceqltest.Read(pushes...)
	if err != nil {
		t.Fatal(err)
	}
	return batches, truth
}

// TestGroupsInLittleMemory counts more groups than fit, and compares the answers with a brute-force evaluation.
func TestGroupsInLittleMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	batches, truth := manyGroups(t, rng)
	for _, query := range []string{
		`{} | rate() by (span.k)`,
		`{} | count_over_time() by (name, span.k) | topk(7)`,
		`{} | count_over_time() by (span.k) | bottomk(7)`,
		`{} | avg_over_time(span.v) by (span.k) < 3 | topk(20) | bottomk(5)`,
		`{} | max_over_time(span.v) by (span.k, name) | bottomk(30)`,
		`{} | count_distinct_over_time(span.v) by (span.k) | topk(9)`,
		`{} | quantile_over_time(duration, .5, .9) by (span.k) | topk(10)`,
		`{} | histogram_over_time(span.v) by (span.k, name) | topk(10)`,
		`({ name = "op1" } | rate() by (span.k)) / ({} | sum_over_time(duration) by (span.k)) | topk(4)`,
		`({} | rate() by (span.k) | topk(8)) / ({} | rate())`,
		`({} | rate() by (span.k) | topk(80)) - ({} | max_over_time(span.v) by (span.k) | topk(300)) | bottomk(9)`,
	} {
		req := limited(t, query+pickOf(rng, "", extrapolate), 0, false).query.request
		req.Step = pickOf[uint64](rng, 2e9, 10e9)
		req.Instant = rng.IntN(4) == 0
		req.Exemplars = rng.IntN(3)
		got, passes, err := inPasses(derivedtest.Context(t), rng, req, 35_000+rng.Int64N(5_000), batches)
		if err != nil || got.Truncated != "" || passes < 2 {
			t.Fatalf("%s: %d passes: %v, %+v", req.Query, passes, err, got)
		}
		if diff := traceqltest.DiffMetrics(got, truth.Metrics(req)); diff != "" {
			t.Errorf("%s, step %d, instant %t: %s", req.Query, req.Step, req.Instant, diff)
		}
	}
}

// TestExemplarsInLittleMemory expects those of a query that has room for all.
func TestExemplarsInLittleMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	batches, _ := manyGroups(t, rng)
	for _, query := range []string{`{} | rate() by (span.k) | topk(1)`, `{} | quantile_over_time(duration, 1) by (span.k) | topk(1)`} {
		m := limited(t, query, 1<<30, true)
		want := answerOf(t, m, batches...)
		got, _, err := inPasses(derivedtest.Context(t), rng, m.query.request, 50_000, batches)
		hasExemplars := slices.ContainsFunc(want, func(s traceql.Series) bool { return len(s.Exemplars) > 0 })
		if err != nil || !hasExemplars || !reflect.DeepEqual(got.Series, want) {
			t.Errorf("%s: %v\ngot  %+v\nwant %+v", query, err, got, want)
		}
	}
}

// A pipeline without by() takes the same memory in every pass. It must not make each pass narrower than the last.
func TestPassesBesideLargeTotal(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	batches, _ := manyGroups(t, rng)
	passesWith := func(total string) int {
		req := limited(t, `({} | rate() by (span.k, name)) / ({} | `+total+`) | topk(3)`, 0, false).query.request
		req.Instant = true
		req.Exemplars = 0
		ctx, cancel := context.WithTimeout(derivedtest.Context(t), time.Minute) // the passes might never end
		defer cancel()
		_, passes, err := inPasses(ctx, rng, req, 17_000, batches)
		if err != nil {
			t.Fatalf("%s: %d passes: %v", total, passes, err)
		}
		return passes
	}
	small := passesWith(`rate()`)
	large := passesWith(`count_distinct_over_time(duration)`) // its sketch takes 16 KiB
	if small < 2 || large > small+2 {
		t.Errorf("%d passes beside a small total, and %d beside a large one", small, large)
	}
}

// Without by(), a second pass would have no more room for exemplars than the first.
func TestNoPassForExemplarsThatCannotFit(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	batches, _ := manyGroups(t, rng)
	req := limited(t, `{} | histogram_over_time(duration)`, 0, false).query.request
	got, passes, err := inPasses(derivedtest.Context(t), rng, req, 3_000, batches)
	if err != nil || passes != 1 || len(got.Series[0].Exemplars) > 0 {
		t.Errorf("%d passes: %+v, %v", passes, got, err)
	}
}

// TestPassesEndInTime gives a query the time for one pass.
func TestPassesEndInTime(t *testing.T) {
	batches, _ := manyGroups(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	ctx, cancel := context.WithTimeout(derivedtest.Context(t), time.Hour)
	defer cancel()
	for _, isPartial := range []bool{true, false} {
		passes := NewPasses(limited(t, `{} | rate() by (span.k) | topk(3)`, 0, isPartial).query.request)
		m, err := New(passes.Next(), Options{MaxBytes: 20_000})
		if err != nil {
			t.Fatal(err)
		}
		answerOf(t, m, batches...)
		passes.began = passes.began.Add(-40 * time.Minute)
		err = passes.Add(ctx, m)
		if isPartial && err == nil && passes.Next() == nil {
			err = errors.New(passes.Answer().Truncated)
		}
		isRefused := errors.As(err, new(*traceql.RequestError))
		if isRefused == isPartial || !strings.Contains(fmt.Sprint(err), "there was time to count only about") {
			t.Errorf("partial %t: %v", isPartial, err)
		}
	}
}

// TestPageHasImportantSeries cuts a chart of latencies, whose slowest and busiest groups have the last labels.
func TestPageHasImportantSeries(t *testing.T) {
	var spans []enginetest.Span
	add := func(name string, takes time.Duration, n int) {
		for range n {
			spans = append(spans, enginetest.Span{ID: byte(len(spans) + 1), Name: name, At: enginetest.At(time.Second), Takes: takes})
		}
	}
	for i := range 50 {
		add(fmt.Sprint("a", i), time.Second, 2)
	}
	add("y slow", time.Minute, 1)
	add("z busy", time.Millisecond, 30)
	m := metricsOf(t, `{} | quantile_over_time(duration, .99) by (name)`, func(r *traceql.MetricsRequest) { r.MaxSeries = 2 })
	if err := m.Observe(derivedtest.Context(t), enginetest.BatchOf(t, spans), nil); err != nil {
		t.Fatal(err)
	}
	a, err := m.Answer(derivedtest.Context(t))
	if err != nil || !strings.HasPrefix(a.Truncated, "there are 52 series") {
		t.Fatalf("%+v, %v", a, err)
	}
	if got := a.Series[0].Labels[0].Value.S + ", " + a.Series[1].Labels[0].Value.S; got != "y slow, z busy" {
		t.Errorf("the first page has %s", got)
	}
}

// TestPageFollowsTheMeasure has room for one of two groups: a steady one, and one with a single slow span.
func TestPageFollowsTheMeasure(t *testing.T) {
	spans := []enginetest.Span{{ID: 1, Name: "rare", At: enginetest.At(time.Second), Takes: 4 * time.Second}}
	for i := range 30 {
		spans = append(spans, enginetest.Span{ID: byte(i + 2), Name: "steady", At: enginetest.At(time.Duration(i+1) * time.Second), Takes: 200 * time.Millisecond})
	}
	for query, want := range map[string]string{
		`{} | max_over_time(duration) by (name)`:                                        "rare",
		`{} | avg_over_time(duration) by (name)`:                                        "rare",
		`{} | quantile_over_time(duration, .95) by (name)`:                              "rare",
		`({} | sum_over_time(duration) by (name)) / ({} | count_over_time() by (name))`: "rare",
		`{} | min_over_time(duration) by (name) | bottomk(2)`:                           "steady",
		`{} | sum_over_time(duration) by (name)`:                                        "steady",
		`({} | sum_over_time(duration) by (name)) * 1000`:                               "steady",
	} {
		m := metricsOf(t, query, func(r *traceql.MetricsRequest) { r.End, r.Step, r.MaxSeries = enginetest.Hour+40e9, 1e9, 1 })
		if err := m.Observe(derivedtest.Context(t), enginetest.BatchOf(t, spans), nil); err != nil {
			t.Fatal(err)
		}
		a, err := m.Answer(derivedtest.Context(t))
		if err != nil || len(a.Series) != 1 || a.Series[0].Labels[0].Value.S != want {
			t.Errorf("%s: %+v, %v; want %s", query, a, err, want)
		}
	}
}

// TestTooMuchToCount expects an error if the request is not counted in passes, if the query has no
// by(), or if even one group is too large.
func TestTooMuchToCount(t *testing.T) {
	spans := make([]enginetest.Span, 200)
	for i := range spans {
		spans[i] = enginetest.Span{ID: byte(i + 1), At: enginetest.At(time.Second), Takes: time.Duration(1) << (i % 40), Attrs: map[string]any{"k": fmt.Sprintf("%0100d", i)}}
	}
	b := enginetest.BatchOf(t, spans)
	for query, c := range map[string]struct {
		bytes   int64
		partial bool
	}{
		`{} | rate() by (span.k)`:            {10_000, false},
		`{} | histogram_over_time(duration)`: {1_000, true},
		`{} | count_over_time() by (span.k)`: {100, true},
	} {
		m := limited(t, query, c.bytes, c.partial)
		err := m.Observe(derivedtest.Context(t), b, nil)
		if err == nil {
			_, err = m.Answer(derivedtest.Context(t))
		}
		var bad *traceql.RequestError
		if !errors.As(err, &bad) || !strings.Contains(bad.Reason, "querier.max_memory_bytes") {
			t.Errorf("%s: %v, want an error that names the limit", query, err)
		}
	}
}
