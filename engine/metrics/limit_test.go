package metrics

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/engine/enginetest"
	"github.com/clewtrace/clew/engine/wire"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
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

// TestGroupsInLittleMemory counts more groups than fit. The first groups in label order must be complete,
// whatever the order of the spans and however they are divided among goroutines and processes.
func TestGroupsInLittleMemory(t *testing.T) {
	seed := testseed.New(t)
	rng, ctx := rand.New(rand.NewPCG(seed, 0)), t.Context()
	cut := map[string]int{}
	for range 12 {
		var batches []storage.Batch
		traces := 0
		for range 2 + rng.IntN(6) {
			list := make([][]enginetest.Span, traces, traces+4) // other traces than those before
			for range 1 + rng.IntN(4) {
				spans := make([]enginetest.Span, 1+rng.IntN(80))
				for i := range spans {
					attrs := map[string]any{"v": rng.IntN(1000)}
					if rng.IntN(9) == 0 {
						attrs["v"] = rng.Float64() * 1000
					}
					switch key := strings.Repeat("k", rng.IntN(30)) + fmt.Sprint(rng.IntN(40)); rng.IntN(8) {
					case 0:
					case 1:
						attrs["k"] = rng.IntN(50)
					default:
						attrs["k"] = key
					}
					spans[i] = enginetest.Span{ID: byte(i + 1), Name: fmt.Sprint("op", rng.IntN(3)), At: enginetest.At(time.Duration(rng.IntN(20)) * time.Second), Takes: time.Duration(1 + rng.IntN(1e9)), Attrs: attrs}
				}
				list, traces = append(list, spans), traces+1
			}
			batches = append(batches, enginetest.BatchOf(t, list...))
		}
		for _, query := range []string{
			`{} | rate() by (span.k)`, `{} | count_over_time() by (name, span.k)`, `{} | avg_over_time(span.v) by (span.k)`, `{} | max_over_time(span.v) by (span.k, name)`,
			`{} | quantile_over_time(duration, .5, .9) by (span.k)`, `{} | histogram_over_time(span.v) by (span.k, name)`,
			`({} | rate() by (span.k)) / ({} | sum_over_time(duration) by (span.k))`,
		} {
			m := limited(t, query, 10_000+rng.Int64N(60_000), true)
			observe := func(to *Aggregator, b storage.Batch) {
				t.Helper()
				if err := to.Observe(ctx, b, nil); err != nil {
					t.Fatalf("%s: %v", query, err)
				}
			}
			answer := func(of *Aggregator) *traceql.MetricsAnswer {
				t.Helper()
				a, err := of.Answer(ctx)
				if err != nil {
					t.Fatalf("%s: %v", query, err)
				}
				for _, c := range of.counts {
					exact, sum := c.(*seriesCounter), int64(0)
					for _, b := range exact.bytesOfGroups() {
						sum += b
					}
					if sum != exact.MemoryUsed() || sum > exact.query.maxBytes {
						t.Fatalf("%s: groups take %d bytes, and %d are counted, of %d", query, sum, exact.MemoryUsed(), exact.query.maxBytes)
					}
				}
				return a
			}
			once, total := m.Fork(), m.Fork()
			for _, b := range batches {
				observe(once, b)
			}
			want := answer(once)
			forks := []*Aggregator{m.Fork(), m.Fork()}
			for _, i := range rng.Perm(len(batches)) {
				f := forks[rng.IntN(2)]
				observe(f, batches[i])
				switch rng.IntN(3) {
				case 0:
					part, err := f.Part(ctx)
					if err != nil {
						t.Fatal(err)
					}
					sent, err := wire.Encoding.Marshal(part)
					if err != nil {
						t.Fatal(err)
					}
					part = nil
					if err := wire.Decoding.Unmarshal(sent, &part); err != nil {
						t.Fatal(err)
					}
					if err := total.Add(ctx, part); err != nil {
						t.Fatal(err)
					}
					*f = *m.Fork()
				case 1:
					if err := total.Merge(ctx, f); err != nil {
						t.Fatal(err)
					}
				}
			}
			for _, f := range forks {
				if err := total.Merge(ctx, f); err != nil {
					t.Fatal(err)
				}
			}
			if got := answer(total); !reflect.DeepEqual(got, want) {
				t.Fatalf("%s: in parts\n%s\n%s\nat once\n%s\n%s", query, got.Truncated, text(got.Series), want.Truncated, text(want.Series))
			}
			full := limited(t, query, 1<<30, false)
			for _, b := range batches {
				observe(full, b)
			}
			all := answer(full)
			if all.Truncated != "" || (want.Truncated == "") != (len(all.Series) == len(want.Series)) || len(all.Series) < len(want.Series) {
				t.Fatalf("%s: %d of %d series, truncated: %q", query, len(want.Series), len(all.Series), want.Truncated)
			}
			if got, want := text(want.Series), text(all.Series[:len(want.Series)]); got != want {
				t.Fatalf("%s: the first series are\n%s\nwant\n%s", query, got, want)
			}
			if want.Truncated != "" {
				cut[query]++
			}
		}
	}
	if len(cut) != 7 {
		t.Errorf("answers were a part of: %v; want some of each query", cut)
	}
}

// TestTooMuchToCount expects an error if the request does not allow a partial answer, if the query has no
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
		`{} | count_over_time() by (span.k)`: {200, true},
	} {
		m := limited(t, query, c.bytes, c.partial)
		err := m.Observe(context.Background(), b, nil)
		if err == nil {
			_, err = m.Answer(context.Background())
		}
		var bad *traceql.RequestError
		if !errors.As(err, &bad) || !strings.Contains(bad.Reason, "querier.max_memory_bytes") {
			t.Errorf("%s: %v, want an error that names the limit", query, err)
		}
	}
}
