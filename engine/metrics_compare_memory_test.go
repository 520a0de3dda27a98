package engine

import (
	"context"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
)

// weighed is a batch that is read by column, and notes the heap that is in use now and then.
type weighed struct {
	storage.Batch
	columns int
	most    uint64
}

func heapInUse() uint64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return m.HeapAlloc
}

func (b *weighed) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if b.columns++; b.columns%500 == 0 {
		b.most = max(b.most, heapInUse())
	}
	return b.Batch.Column(ctx, f)
}

// TestCompareOfKeysWithIDs has as many keys as spans. Nothing may stay for each key that is as long as the
// rows, the shapes or the resources are many.
func TestCompareOfKeysWithIDs(t *testing.T) {
	const n, bytesOfSpan = 2000, 4000
	traces := make([][]span, n/100)
	for i := range n {
		key := map[string]any{"item." + strconv.Itoa(i): true}
		traces[i/100] = append(traces[i/100], span{id: byte(1 + i%100), name: "x", at: time.Second, attrs: key, resource: key})
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(wireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	q, err := traceql.Parse(`{} | compare({ status = error })`)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string]storage.Batch{"live": liveBatches(t, set)[0], "block": batchesOf(t, blockOf(t, set))[0]} {
		m, err := NewMetrics(&traceql.MetricsRequest{Query: q, Start: epoch, End: epoch + 10e9, Instant: true}, MetricsOptions{})
		if err != nil {
			t.Fatal(err)
		}
		before, w := heapInUse(), &weighed{Batch: b}
		if err := m.Observe(t.Context(), w, nil); err != nil || w.columns < 2*n {
			t.Fatalf("%s: %d columns are read: %v", name, w.columns, err)
		}
		if held := max(w.most, before) - before; held > n*bytesOfSpan {
			t.Errorf("%s: %d bytes are held for each span", name, held/n)
		}
	}
}
