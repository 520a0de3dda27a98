package querier_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestClientLeaves cancels queries of every kind at random moments. Each must return the cancellation
// error and leave no goroutine running. The figure ql-cancel of `make bench` measures how long that takes.
func TestClientLeaves(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	cache, err := block.NewCache(1<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer cache.Close()
	blocks := newMemoryBlocks(cache)
	var large *columns.Set
	for n := range 3 {
		spans := make([]*oSpan, effort.Size(t, 4000, 20_000))
		for i := range spans {
			s := &oSpan{id: [8]byte{1, 2: byte(n), 5: byte(i >> 16), 6: byte(i >> 8), 7: byte(i)}, service: pick(rng, "a", "b"), name: pick(rng, "get", "put"), scope: "lib",
				start: base + uint64(rng.Int64N(int64(time.Minute))), attrs: []oAttr{{"user", fmt.Sprint("user ", rng.IntN(5000))}}}
			s.end = s.start + uint64(rng.IntN(1e9))
			s.trace = [16]byte{14: byte(i % 7), 15: 1} // large ones, in every place
			if i%2 == 0 {
				s.trace = [16]byte{0: byte(i >> 3), 1: byte(i >> 11), 15: byte(2 + n)}
			}
			spans[i] = s
		}
		if large = setOf(t, encode(t, spans)); n < 2 {
			blocks.writeGroups(t, rng, large, 1000, 0)
		}
	}
	q := newQuerier(sets{large}, blocks)
	kinds := map[string]func(context.Context) error{
		"trace": func(ctx context.Context) error {
			_, _, err := q.Trace(ctx, tenant.Single, trace.ID{15: 1}, storage.TimeRange{})
			return err
		},
		"search": func(ctx context.Context) error {
			_, _, err := q.Search(ctx, tenant.Single, &storage.Query{Operation: "get"}, 10_000)
			return err
		},
		"values": func(ctx context.Context) error {
			_, err := q.TagValues(ctx, tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeSpan, Name: "user"}})
			return err
		},
	}
	for _, text := range []string{`{ span.user =~ ".*77.*" }`, `{ } >> { name = "get" }`, `{ } | by(span.user) | count() > 1`, `{ } | order by duration desc`,
		`{ } | rate() by (name)`, `{ } | compare({ name = "get" })`} {
		kinds[text] = ask(t, q, text)
	}
	for kind, run := range kinds {
		began := time.Now()
		if err := run(t.Context()); err != nil {
			t.Fatalf("%s: %v", kind, err)
		}
		took := time.Since(began)
		for range effort.Size(t, 4, 12) {
			ctx, leave := context.WithCancel(t.Context())
			moment := time.AfterFunc(time.Duration(rng.Int64N(int64(took)+1)), leave)
			err := run(ctx)
			if moment.Stop(); err != nil && !errors.Is(err, context.Canceled) {
				t.Errorf("%s: %v", kind, err)
			}
			leave()
			testwait.NoError(t, fmt.Sprintf("nothing works on for %s, which ended with %v", kind, err), working)
		}
	}
}

// ask returns a search or a metrics query.
func ask(t *testing.T, q *querier.Querier, text string) func(context.Context) error {
	parsed, err := traceql.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return func(ctx context.Context) (err error) {
		if parsed.Metrics != nil {
			_, err = q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: parsed, Start: base, End: base + uint64(time.Minute), Step: uint64(time.Minute)})
		} else {
			_, err = q.SearchTraceQL(ctx, tenant.Single, &traceql.SearchRequest{Query: parsed, Limit: 10_000})
		}
		return err
	}
}

// working returns an error with the stacks of the querier's other goroutines, if there are any. A finished
// goroutine may take a moment to exit.
func working() error {
	buf := make([]byte, 1<<20)
	for _, g := range strings.Split(string(buf[:runtime.Stack(buf, true)]), "\n\n")[1:] {
		if strings.Contains(g, "clew/querier.") || strings.Contains(g, "clew/engine.") {
			return errors.New(g)
		}
	}
	return nil
}
