package main

import (
	"context"
	"runtime"
	"runtime/pprof"
	"testing"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// requestsWithNames returns traffic with plain names, with IDs in all names, or with IDs that look like words.
// It is all of one service, because rollups have a fixed cost for the first names of each.
func requestsWithNames(t *testing.T, kind string, spans int64) (out []loadgen.Request) {
	cfg := loadgen.DefaultConfig()
	if cfg.Spans = spans; kind == "ids" {
		cfg.IDsInNames, cfg.IDsWithoutRoute = 1, 0.5
	}
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	n := 0
	for r, ok := g.Next(nil); ok; r, ok = g.Next(nil) {
		td, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(r.Body)
		if err != nil {
			t.Fatal(err)
		}
		for _, rs := range td.ResourceSpans().All() {
			rs.Resource().Attributes().PutStr("service.name", "shop")
			for _, ss := range rs.ScopeSpans().All() {
				for _, s := range ss.Spans().All() {
					if n++; kind == "words" {
						s.SetName(s.Name() + " for " + wordOf(n))
					}
				}
			}
		}
		if r.Body, err = (&ptrace.ProtoMarshaler{}).MarshalTraces(td); err != nil {
			t.Fatal(err)
		}
		out = append(out, r)
	}
	return out
}

// wordOf returns a different word for each number.
func wordOf(n int) string {
	var word []byte
	for ; n > 0; n /= 50 {
		word = append(word, "gklmnprstv"[n%10], "aeiou"[n/10%5])
	}
	return string(word)
}

// TestNamesTakeNoAllocations guards the cost of a name for each span: no step from ingest to a merge may
// allocate for each name. CLEW_BENCH_BLOCK sets the number of spans, and profiles have the labels names and
// step.
func TestNamesTakeNoAllocations(t *testing.T) {
	spans := envInt("CLEW_BENCH_BLOCK", 40_000)
	plain := map[string]uint64{}
	for _, kind := range []string{"plain", "ids", "words"} {
		requests, set := requestsWithNames(t, kind, spans), columns.New("live", columns.DefaultOptions())
		objects := new(blockInMemory)
		var meta *block.Meta
		for _, step := range []struct {
			name string
			run  func(context.Context) error
		}{
			{"append", func(context.Context) (err error) {
				for i := 0; i < len(requests) && err == nil; i++ {
					_, err = set.Append(requests[i].Body, uint64(requests[i].Clock))
				}
				return err
			}},
			{"count", func(ctx context.Context) error {
				table := rollups.NewTable(rollups.View{By: rollups.ByService | rollups.ByOperation, Step: 60})
				batches, err := set.Parts()[0].(storage.Scanner).Batches(ctx)
				for i := 0; i < len(batches) && err == nil; i++ {
					rows := storage.NewBitmap(batches[i].Rows())
					rows.SetRange(0, batches[i].Rows())
					err = rollups.CountOperations(derived.NewContext(ctx, nil), batches[i], rows, nil, table)
				}
				return err
			}},
			{"write", func(ctx context.Context) (err error) {
				set.Seal()
				meta, err = block.Write(ctx, objects, set, set.Order(), block.WriteOptions{ID: ulid.Make(), Tenant: tenant.Single, ClusterID: "c"})
				return err
			}},
			{"merge", func(ctx context.Context) error {
				b, err := block.Open(ctx, objects, meta, nil)
				if err == nil {
					next := func() (ulid.ULID, block.Output, error) { return ulid.Make(), new(blockInMemory), nil }
					_, err = block.Merge(ctx, []*block.Block{b}, next, block.MergeOptions{Tenant: tenant.Single, ClusterID: "c", Level: 1})
				}
				return err
			}},
		} {
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			pprof.Do(t.Context(), pprof.Labels("names", kind, "step", step.name), func(ctx context.Context) {
				if err := step.run(ctx); err != nil {
					t.Fatal(err)
				}
			})
			runtime.ReadMemStats(&after)
			objects := after.Mallocs - before.Mallocs
			t.Logf("%s, %s: %d allocations, %d bytes for each span", kind, step.name, objects, (after.TotalAlloc-before.TotalAlloc)/uint64(spans))
			if kind == "plain" {
				plain[step.name] = objects
			} else if objects > plain[step.name]+uint64(spans)/2 {
				t.Errorf("%s, %s: %d allocations for %d spans, but %d with plain names", kind, step.name, objects, spans, plain[step.name])
			}
		}
	}
}
