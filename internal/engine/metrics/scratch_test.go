package metrics

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// localMemory is an in-memory store that claims to be a local disk.
type localMemory struct{ enginetest.InMemory }

func (localMemory) Local() bool { return true }

// TestMetricsInUsedMemory counts a local block with a tiny cache, so that columns are decoded into reused
// buffers. It compares the result with that from cached columns.
func TestMetricsInUsedMemory(t *testing.T) {
	objects, meta := localBlock(t)
	open := func(o block.Objects, bytes int64) []storage.Batch { return openedBatches(t, o, meta, bytes) }
	count := func(ctx context.Context, query string, batches []storage.Batch) (*traceql.MetricsAnswer, error) {
		q, err := traceql.Parse(query)
		if err != nil {
			return nil, err
		}
		m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + uint64(time.Hour), Step: uint64(time.Minute), Exemplars: 100}, Options{})
		if err != nil {
			return nil, err
		}
		for _, b := range batches {
			if err := m.Observe(ctx, b, nil); err != nil {
				return nil, err
			}
		}
		return m.Answer(ctx)
	}
	stay, pass := open(objects, 1<<30), open(localMemory{objects}, 1<<10)
	var queries sync.WaitGroup
	for _, query := range []string{
		`{ } | rate() by (resource.service.name, name)`,
		`{ status = error } | rate()`,
		`{ } | quantile_over_time(duration, .5, .99) by (resource.service.name)`,
		`{ } | max_over_time(span.http.size) by (.http.status_code)`,
		`({ status = error } | rate()) / ({ } | rate())`,
		`{ } | avg_over_time(duration) by (rootName)`,
		`{ span.db.statement =~ ".*7" } | count_over_time() by (span.db.statement)`,
	} {
		queries.Go(func() {
			for range 2 {
				want, err := count(derivedtest.Context(t), query, stay)
				if err != nil {
					t.Errorf("%s: %v", query, err)
					return
				}
				got, err := count(derivedtest.Context(t), query, pass)
				if err != nil || len(want.Series) == 0 || !sameSeries(got, want) {
					t.Errorf("%s: %d series, %v; want %d, the same", query, len(got.Series), err, len(want.Series))
				}
			}
		})
	}
	queries.Wait()
}

// localBlock is a block of ten row groups.
func localBlock(t *testing.T) (enginetest.InMemory, *block.Meta) {
	t.Helper()
	set := traceqltest.ManySpans(t, 20_000, enginetest.Epoch)
	set.Seal()
	objects := enginetest.InMemory{}
	meta, err := block.Write(derivedtest.Context(t), objects, set, set.Order(), block.WriteOptions{Tenant: "t", ClusterID: "c", RowGroupRows: 2000})
	if err != nil {
		t.Fatal(err)
	}
	return objects, meta
}

// openedBatches are those of a block, with a cache of its own.
func openedBatches(t *testing.T, o block.Objects, meta *block.Meta, cacheBytes int64) []storage.Batch {
	t.Helper()
	cache, err := block.NewCache(cacheBytes, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cache.Close)
	b, err := block.Open(derivedtest.Context(t), o, meta, cache)
	if err != nil {
		t.Fatal(err)
	}
	parts, err := b.Parts(derivedtest.Context(t))
	if err != nil {
		t.Fatal(err)
	}
	return enginetest.BatchesOf(t, parts[0])
}

// TestMetricsReadIndexOnce counts spans with exemplars and a tiny cache. The trace table must be read
// once, not once per row group.
func TestMetricsReadIndexOnce(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // it may go when memory is collected
	objects, meta := localBlock(t)
	read := &countedMemory{localMemory: localMemory{objects}}
	batches := openedBatches(t, read, meta, 1<<10)
	if len(batches) < 8 {
		t.Fatalf("%d batches show nothing", len(batches))
	}
	q, err := traceql.Parse(`{ } | rate() by (resource.service.name)`)
	if err != nil {
		t.Fatal(err)
	}
	m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + uint64(time.Hour), Step: uint64(time.Minute), Exemplars: 100}, Options{})
	if err != nil {
		t.Fatal(err)
	}
	read.index.Store(0)
	for _, b := range batches {
		if err := m.Observe(derivedtest.Context(t), b, nil); err != nil {
			t.Fatal(err)
		}
	}
	if n, size := read.index.Load(), int64(len(objects[block.IndexObject].Bytes())); n == 0 || n > size {
		t.Errorf("read %d bytes of an index of %d", n, size)
	}
}

// countedMemory counts the bytes that are read of the index.
type countedMemory struct {
	localMemory
	index atomic.Int64
}

func (m *countedMemory) ReadRange(ctx context.Context, object string, off, length int64) ([]byte, error) {
	if object == block.IndexObject {
		m.index.Add(length)
	}
	return m.localMemory.ReadRange(ctx, object, off, length)
}

// sameSeries compares answers, in which numbers may be missing.
func sameSeries(a, b *traceql.MetricsAnswer) bool {
	return a != nil && fmt.Sprint(a.Series) == fmt.Sprint(b.Series)
}
