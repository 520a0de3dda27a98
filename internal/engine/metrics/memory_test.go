package metrics

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func withBudget(t *testing.T, bytes setting.Bytes) context.Context {
	ctx, leave, err := memory.New(bytes, "some.key", nil, nil).Enter(derivedtest.Context(t), "t")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(leave)
	return ctx
}

// TestCounterGrowsWithinBudget counts one batch whose groups take 40 MB.
func TestCounterGrowsWithinBudget(t *testing.T) {
	spans := make([]enginetest.Span, 5000)
	for i := range spans {
		spans[i] = enginetest.Span{ID: byte(i), Name: fmt.Sprintf("%08000d", i), At: enginetest.At(time.Second + time.Duration(i))}
	}
	b := enginetest.BatchOf(t, spans)
	query := func() *Aggregator {
		return metricsOf(t, `{} | rate() by (name)`, func(r *traceql.MetricsRequest) { r.End, r.Step = enginetest.Hour+1000e9, 1e9 })
	}

	m, before := query(), heapInUse()
	ctx := withBudget(t, 64<<20)
	if err := m.Observe(ctx, b, nil); err != nil || memory.Of(ctx).Held() != 0 {
		t.Fatalf("%v; %d bytes are still charged, which the caller does", err, memory.Of(ctx).Held())
	}
	if took, said := int64(heapInUse()-before), m.MemoryUsed(); said < took*9/10 || said > took*12/10 {
		t.Errorf("it takes %d bytes, and says %d", took, said)
	}
	runtime.KeepAlive(m)

	m = query()
	if err := m.Observe(withBudget(t, 8<<20), b, nil); !errors.As(err, new(*memory.FullError)) || m.MemoryUsed() > 12<<20 {
		t.Errorf("with 8 MiB it has grown to %d bytes: %v", m.MemoryUsed(), err)
	}
}

// TestRemoteBytesAreCharged reads a block as if from object storage. Columns that are fetched together but
// turn out to be unneeded are charged until the step ends.
func TestRemoteBytesAreCharged(t *testing.T) {
	objects, meta := localBlock(t)
	held := map[bool]int64{}
	for _, remote := range []bool{false, true} {
		b := openedBatches(t, localMemory{objects}, meta, 1<<20)[0]
		if remote {
			b = openedBatches(t, objects, meta, 1<<20)[0]
		}
		ctx := withBudget(t, 64<<20)
		step, done := memory.Step(storage.WithFields(ctx, []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfStart}, {Of: storage.OfDuration}}))
		if _, err := b.Column(step, storage.Field{Of: storage.OfStart}); err != nil {
			t.Fatal(err)
		}
		held[remote] = memory.Of(step).Held()
		if done(); memory.Of(ctx).Held() != 0 {
			t.Errorf("%d bytes are held after the step", memory.Of(ctx).Held())
		}
		if remote && held[remote]-held[false] < b.Bytes(storage.Field{Of: storage.OfSpanID}) {
			t.Errorf("%d bytes were charged, and %d of a file", held[remote], held[false])
		}
	}
}

// The series of earlier passes stay in memory while the next one counts.
func TestSeriesAreChargedBetweenPasses(t *testing.T) {
	batches, _ := manyGroups(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	ctx := withBudget(t, 1<<30)
	passes := NewPasses(limited(t, `{} | rate() by (span.k)`, 0, false).query.request)
	var held []int64
	for pass := passes.Next(); pass != nil; pass = passes.Next() {
		m, err := New(pass, Options{MaxBytes: 20_000})
		if err != nil {
			t.Fatal(err)
		}
		answerOf(t, m, batches...)
		if err := errors.Join(passes.Add(ctx, m), passes.Charge(ctx)); err != nil {
			t.Fatal(err)
		}
		held = append(held, memory.Of(ctx).Held())
	}
	last := len(held) - 1
	least := int64(100 * len(passes.Answer().Series))
	if last < 2 || slices.Max(held) < least || held[last] != 0 {
		t.Errorf("bytes after each pass: %v, want them to reach %d and end with 0", held, least)
	}
}
