package metrics

import (
	"context"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// byColumn hides a batch's optional interfaces, so that it can only be read by column.
type byColumn struct{ storage.Batch }

func liveBatches(t *testing.T, s *columns.Set) []storage.Batch {
	t.Helper()
	parts := s.Parts()
	return append(enginetest.BatchesOf(t, parts[0]), enginetest.BatchesOf(t, parts[1])...)
}

// TestCounted checks that counting by row groupings and by column gives the same answers and exemplars.
func TestCounted(t *testing.T) {
	ctx, rng := derivedtest.Context(t), rand.New(rand.NewPCG(testseed.New(t), 0))
	many, paging, random, fine := 20_000, 3000, 10, time.Second
	if !effort.AtLeast(t, effort.Full) {
		many, paging, random, fine = 2000, 500, 3, 20*time.Second
	}
	rest := enginetest.PartsOf(t, traceqltest.ManySpans(t, many, enginetest.Epoch), block.WriteOptions{Promotion: block.Promotion{MaxColumns: 1, MinShare: 2, OperationShare: 2, OperationKeyShare: 2, ConventionShare: 2}})[0]
	lists := [][]storage.Batch{enginetest.BatchesOf(t, enginetest.BlockOf(t, traceqltest.ManySpans(t, many, enginetest.Epoch))), enginetest.BatchesOf(t, rest)}
	paged := enginetest.PartsOf(t, traceqltest.ManySpans(t, paging, enginetest.Epoch), block.WriteOptions{PageRows: 10})[0] // attributes are in few of many pages
	lists = append(lists, enginetest.BatchesOf(t, paged), liveBatches(t, traceqltest.ManySpans(t, paging, enginetest.Epoch)))
	start := []uint64{enginetest.Epoch, enginetest.Epoch, enginetest.Epoch, enginetest.Epoch}
	for range random {
		pushes, live := traceqltest.RandomSet(rng).OTLP(), columns.New("test", columns.DefaultOptions())
		for _, push := range pushes {
			if _, err := live.Append(push, traceqltest.Now); err != nil {
				t.Fatal(err)
			}
		}
		from := traceqltest.Now - uint64(time.Minute)
		lists, start = append(lists, enginetest.SmallBlock(t, rng, pushes), liveBatches(t, live)), append(start, from, from)
	}
	found := 0
	for i, batches := range lists {
		for _, query := range []string{`{} | compare({ status = error }, 1000)`, `{ kind = server } | compare({ duration > 1ms })`, `{ name != "x" } | compare({ kind = client }, 5)`, `{ name = "op-7" } | compare({ duration > 300ms })`} {
			for n, step := range []time.Duration{2 * time.Minute, fine, 2 * time.Minute, 2 * time.Minute} {
				limit := []int64{0, 0, 400_000, 150_000}[n] // with little memory, fields lose their values while others are counted
				q, err := traceql.Parse(query)
				if err != nil {
					t.Fatal(err)
				}
				req := &traceql.MetricsRequest{Query: q, Start: start[i], End: start[i] + uint64(2*time.Minute), Step: uint64(step), Exemplars: 100}
				var got [2][]traceql.Series
				for k := range got {
					m, err := New(req, Options{MaxBytes: limit})
					if err != nil {
						t.Fatal(err)
					}
					for _, b := range batches {
						if _, ok := b.(storage.Counted); !ok {
							t.Fatalf("%T cannot be counted by groups", b)
						}
						if k == 1 {
							b = byColumn{b}
						}
						if err := m.Observe(ctx, b, nil); err != nil {
							t.Fatal(err)
						}
					}
					got[k] = answerOf(t, m)
				}
				found += len(got[0])
				if a, b := fmt.Sprintf("%+v", got[0]), fmt.Sprintf("%+v", got[1]); a != b { // some are NaN
					for n := range min(len(got[0]), len(got[1])) {
						if a, b := fmt.Sprintf("%+v", got[0][n]), fmt.Sprintf("%+v", got[1][n]); a != b {
							t.Fatalf("%s, a point each %v: by groups %s\nby column %s", query, step, a, b)
						}
					}
					t.Fatalf("%s, a point each %v: %d series by groups, %d by column", query, step, len(got[0]), len(got[1]))
				}
			}
		}
		for _, f := range []traceql.Field{{Name: "a"}, {Intrinsic: traceql.SpanName}, {Scope: traceql.ScopeSpan, Name: "http.route"}, {Scope: traceql.ScopeResource, Name: "service.name"}} {
			var got [2][]traceql.Value
			for k := range got {
				v, err := tags.NewValues(&f, true, nil, storage.TimeRange{}, 0, 1<<30)
				if err != nil {
					t.Fatal(err)
				}
				for _, b := range batches {
					if k == 1 {
						b = byColumn{b}
					}
					if err := v.Observe(ctx, b, nil); err != nil {
						t.Fatal(err)
					}
				}
				got[k] = v.Answer(ctx)
			}
			if fmt.Sprint(got[0]) != fmt.Sprint(got[1]) {
				t.Errorf("%v: %v, by column %v", f, got[0], got[1])
			}
		}
	}
	if found == 0 {
		t.Error("no query found anything")
	}
}

// TestCompareLosesValuesMeanwhile makes a field with a few long values overflow because of a field with
// many short ones, while both are counted in one pass.
func TestCompareLosesValuesMeanwhile(t *testing.T) {
	traces := make([][]enginetest.Span, 20)
	for i := range traces {
		traces[i] = make([]enginetest.Span, 100)
		for k := range traces[i] {
			traces[i][k] = enginetest.Span{ID: byte(k + 1), Name: "x", At: time.Second, Attrs: map[string]any{"long": strings.Repeat("x", 2000) + fmt.Sprint(k%20), "many": 100*i + k}}
		}
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(enginetest.WireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	t.Run("live", func(t *testing.T) { losesValuesMeanwhile(t, liveBatches(t, set)) })
	t.Run("block", func(t *testing.T) {
		losesValuesMeanwhile(t, enginetest.BatchesOf(t, enginetest.PartsOf(t, set, block.WriteOptions{Promotion: block.Promotion{MaxColumns: 1, MinShare: 2, OperationShare: 2, OperationKeyShare: 2, ConventionShare: 2}})[0]))
	})
}

func losesValuesMeanwhile(t *testing.T, batches []storage.Batch) {
	q, err := traceql.Parse(`{} | compare({ status = error })`)
	if err != nil {
		t.Fatal(err)
	}
	m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + 10e9, Instant: true}, Options{MaxBytes: 200_000})
	if err != nil {
		t.Fatal(err)
	}
	lost := 0
	for _, s := range answerOf(t, m, batches...) {
		if name := s.Labels[1].Name; s.Labels[0].Value.S == traceql.ErrorTooManyValues && (name == "span.long" || name == "span.many") {
			lost++
		}
		if s.Labels[0].Value.S == traceql.MetaBaselineTotal && s.Points[0].Value != 2000 {
			t.Errorf("%s on %v spans, want 2000", s.Labels[1].Name, s.Points[0].Value)
		}
	}
	if lost != 2 {
		t.Errorf("%d fields have lost their values, want 2", lost)
	}
}

// weighed is a batch that is read by column, and samples the heap size meanwhile.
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

// TestCompareOfKeysWithIDs has as many attribute keys as spans. The memory kept per key must not grow with
// the number of rows, shapes or resources.
func TestCompareOfKeysWithIDs(t *testing.T) {
	const n, bytesOfSpan = 2000, 4000
	traces := make([][]enginetest.Span, n/100)
	for i := range n {
		key := map[string]any{"item." + strconv.Itoa(i): true}
		traces[i/100] = append(traces[i/100], enginetest.Span{ID: byte(1 + i%100), Name: "x", At: time.Second, Attrs: key, Resource: key})
	}
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(enginetest.WireOf(t, traces...), 0); err != nil {
		t.Fatal(err)
	}
	q, err := traceql.Parse(`{} | compare({ status = error })`)
	if err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string]storage.Batch{"live": liveBatches(t, set)[0], "block": enginetest.BatchesOf(t, enginetest.BlockOf(t, set))[0]} {
		m, err := New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + 10e9, Instant: true}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		before, w := heapInUse(), &weighed{Batch: b}
		if err := m.Observe(derivedtest.Context(t), w, nil); err != nil || w.columns < 2*n {
			t.Fatalf("%s: %d columns are read: %v", name, w.columns, err)
		}
		if held := max(w.most, before) - before; held > n*bytesOfSpan {
			t.Errorf("%s: %d bytes are held for each span", name, held/n)
		}
	}
}
