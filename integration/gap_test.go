package integration

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestNoGapNoDouble queries continuously while blocks are cut, uploaded, merged and deleted, both in the
// process that does this and outside it. Every result must be complete and contain each previously
// acknowledged span once.
func TestNoGapNoDouble(t *testing.T) {
	deletions := effort.Rounds(t, 16.0, 16, 500) // the inputs of a merge
	seed := testseed.New(t)
	for _, where := range []string{"folder", "S3"} {
		t.Run(where, func(t *testing.T) {
			t.Parallel()
			cfg := compactor.DefaultConfig()
			// Queries use a manifest that is up to 5 s old, and ingesters serve new blocks for the same
			// time.
			cfg.Interval, cfg.Grace = time.Second, 8*time.Second
			var bucket *s3test.Server
			if where == "S3" {
				bucket = s3test.Start(t)
			}
			w := &watch{lab: openLab(t, t.TempDir(), bucket, cfg), Traffic: harness.NewTraffic()}
			w.run(deletions, rand.New(rand.NewPCG(seed, 0)))
		})
	}
}

// run queries until the given number of blocks has been deleted.
func (w *watch) run(deletions float64, rng *rand.Rand) {
	t := w.t
	began := time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var wg sync.WaitGroup
	wg.Go(func() {
		if err := w.Push(ctx, time.Millisecond, w.send); err != nil {
			t.Errorf("push: %v", err)
		}
	})
	wg.Go(func() {
		for ctx.Err() == nil {
			if err := w.in.Flush(ctx); err != nil && ctx.Err() == nil {
				t.Errorf("flush: %v", err)
			}
			time.Sleep(5 * time.Millisecond)
		}
	})
	queriers := []*querier.Querier{w.q, w.apart()}
	for w.metric("clew_compactor_deleted_blocks_total") < deletions && !t.Failed() {
		for n := range 20 {
			w.q = queriers[n%2]
			for _, ask := range []func(context.Context, *rand.Rand) error{w.byID, w.search, w.counts, w.operations} {
				if err := ask(ctx, rng); err != nil {
					t.Error(err)
				}
			}
		}
	}
	cancel()
	wg.Wait()
	_, acked := w.Pushes()
	t.Logf("%v: %d spans acknowledged, %v blocks written, %v merges, %v blocks deleted; %d traces asked for by ID, %d found by searches, %d spans counted",
		time.Since(began).Round(time.Second), acked*harness.SpansPerPush, w.metric("clew_storage_blocks_written_total"), w.metric("clew_compactor_merges_total"), w.metric("clew_compactor_deleted_blocks_total"), w.ids, w.found, w.counted)
	if w.ids == 0 || w.found == 0 || w.counted == 0 || w.names == 0 {
		t.Error("nothing was asked for")
	}
}

// watch compares query results with the expected ones.
type watch struct {
	*lab
	*harness.Traffic
	ids, found, counted, names int // answers that were right: traces, traces in searches, spans in metrics, lists of operations
}

func complete(c *storage.Completeness) error {
	if !c.Complete() {
		return fmt.Errorf("an answer says that it lacks something: %+v", *c)
	}
	return nil
}

func (w *watch) byID(ctx context.Context, rng *rand.Rand) error {
	k, ok := w.Any(rng)
	if !ok {
		return nil
	}
	owed := w.Owed(k)
	tr, c, err := w.q.Trace(ctx, tenant.Single, w.ID(k), storage.TimeRange{})
	if err == nil {
		err = complete(&c)
	}
	if err != nil {
		return err
	}
	var spans []*tracepb.Span
	if tr != nil {
		var data tracepb.TracesData
		if err := proto.Unmarshal(tr.Wire(), &data); err != nil {
			return err
		}
		spans = harness.SpansIn(&data)
	}
	w.ids++
	if v := harness.Judge(owed, spans); v != (harness.Verdict{}) {
		return fmt.Errorf("trace %d by ID: %v", k, v)
	}
	return nil
}

// search searches for all traces that start within a time range.
func (w *watch) search(ctx context.Context, rng *rand.Rand) error {
	begun, _ := w.Pushes()
	if begun == 0 {
		return nil
	}
	from := rng.IntN(begun)
	to := from + 1 + rng.IntN(200)
	var least []int // spans that were acknowledged, of trace from and those after it
	for k := from; k < to; k++ {
		least = append(least, harness.Count(w.Owed(k)))
	}
	q := &storage.Query{Service: "traffic", Start: w.Start(from), End: w.Start(to)}
	got, c, err := w.q.Search(ctx, tenant.Single, q, to-from)
	if err == nil {
		err = complete(&c)
	}
	if err != nil {
		return err
	}
	w.found += len(got)
	if !slices.IsSortedFunc(got, func(a, b storage.Summary) int { return int(int64(b.Start) - int64(a.Start)) }) {
		return fmt.Errorf("search: answer in no order")
	}
	const found = -1
	begun, _ = w.Pushes()
	for _, s := range got {
		k := int(s.Start-w.Began) / 1e6
		if k < from || k >= to || s.ID != w.ID(k) || least[k-from] == found {
			return fmt.Errorf("search for traces from %d to %d: got %s, or got it twice", from, to, s.ID)
		}
		most := min(begun-k, harness.Parts) * harness.SpansPerPart
		if s.Spans < least[k-from] || s.Spans > most || len(s.Services) != 1 || s.Services[0].Spans != s.Spans {
			return fmt.Errorf("search: trace %d has %d spans, %+v by service; want %d to %d", k, s.Spans, s.Services, least[k-from], most)
		}
		least[k-from] = found
	}
	for i, n := range least {
		if n > 0 {
			return fmt.Errorf("search: trace %d with %d spans is not there", from+i, n)
		}
	}
	return nil
}

// counts counts the spans of an operation with a metrics query.
func (w *watch) counts(ctx context.Context, rng *rand.Rand) error {
	k, ok := w.Any(rng)
	if !ok {
		return nil
	}
	from := k / harness.PerOperation * harness.PerOperation
	least, most := 0, 0
	for k := from; k < from+harness.PerOperation; k++ {
		least += harness.Count(w.Owed(k))
	}
	query, err := traceql.Parse(fmt.Sprintf("{ name = %q } | count_over_time()", harness.Operation(k)))
	if err != nil {
		return err
	}
	a, err := w.q.QueryMetrics(ctx, tenant.Single, &traceql.MetricsRequest{Query: query, Start: w.Start(from) - 1e9, End: w.Start(from+harness.PerOperation) + 1e9, Instant: true})
	if err == nil {
		err = complete(&a.Completeness.Completeness)
	}
	if err != nil {
		return err
	}
	begun, _ := w.Pushes()
	for k := from; k < from+harness.PerOperation; k++ {
		most += min(max(begun-k, 0), harness.Parts) * harness.SpansPerPart
	}
	got := 0
	for _, s := range a.Series {
		for _, p := range s.Points {
			got += int(p.Value)
		}
	}
	if w.counted += got; got < least || got > most {
		return fmt.Errorf("%d spans are counted of %q, want %d to %d", got, harness.Operation(k), least, most)
	}
	return nil
}

func (w *watch) operations(ctx context.Context, _ *rand.Rand) error {
	begun, _ := w.Pushes()
	var want []string
	for k := 0; k < begun; k += harness.PerOperation {
		if w.Owed(k) != [harness.Parts]bool{} {
			want = append(want, harness.Operation(k))
		}
	}
	got, c, err := w.q.Operations(ctx, tenant.Single, "traffic")
	if err == nil {
		err = complete(&c)
	}
	if err != nil {
		return err
	}
	for _, name := range want {
		n := 0
		for _, o := range got {
			if o.Name == name {
				n++
			}
		}
		if n != 1 {
			return fmt.Errorf("operation %q is listed %d times", name, n)
		}
	}
	w.names++
	return nil
}
