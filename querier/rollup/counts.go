package rollup

import (
	"context"
	"math"
	"slices"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/exec"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/semconv"
)

// counts is the exec.Aggregator of one part. It has either counted spans or read a rollup.
type counts struct {
	q      *query
	spans  *rollups.Table  // at the fine resolution
	rollup *rollups.Packed // at the resolution of the request
	// clipped says that a rollup is read only in the request's range. So are spans, if the request is narrow.
	clipped bool
}

func (c *counts) Fork() *counts {
	return &counts{q: c.q, spans: rollups.NewCounter(c.q.fine.View), clipped: c.clipped}
}

// clipsSpans reports whether spans outside the request's range are left out. Other counts of spans serve other requests too.
func (c *counts) clipsSpans() bool {
	return c.clipped && c.q.req.Narrow && c.q.req.Subject == rollups.Operations
}

func (c *counts) Merge(_ context.Context, fork *counts) error {
	c.spans.Merge(fork.spans)
	return c.checkSize()
}

// checkSize stops counting as soon as the part alone has too many series for the answer. Its points, and all
// counts of edges, are finer than the answer, so Request.MaxBytes does not apply to them.
func (c *counts) checkSize() error {
	if c.q.req.Subject == rollups.Operations {
		if err := c.q.req.CheckSize(c.spans.SeriesBytes()); err != nil {
			return err
		}
	}
	return c.q.checkSize(c.spans.Bytes())
}

func (c *counts) Reads(context.Context, storage.Batch) []storage.Field {
	if c.q.req.Subject == rollups.Edges {
		return rollups.EdgeFields(c.q.set.Derived)
	}
	return rollups.OperationFields(c.q.set.Derived, c.q.fine.View, c.q.req.Attributes)
}

func (c *counts) Bytes(storage.Batch) int64 { return 0 }
func (c *counts) MemoryUsed() int64         { return c.spans.Bytes() }

// observe is exec.Job.Observe.
func observe(ctx context.Context, c *counts, b *view.Batch) (err error) {
	if c.q.req.Subject == rollups.Edges {
		err = c.observeEdges(ctx, b)
	} else {
		err = c.observeOperations(ctx, b)
	}
	if err != nil {
		return err
	}
	return c.checkSize()
}

func (c *counts) observeOperations(ctx context.Context, b *view.Batch) error {
	rows, err := b.Rows(ctx)
	if err == nil && c.clipsSpans() {
		rows, err = startingIn(ctx, b.Spans, rows, c.q.within)
	}
	if err == nil && c.q.fine.NoOutgoing {
		rows, err = withoutOutgoing(ctx, b.Spans, rows)
	}
	if err != nil || !rows.Any() {
		return err
	}
	return rollups.CountOperations(ctx, b.Spans, rows, c.q.req.Attributes, c.spans)
}

// startingIn returns those of some rows that start in a range.
func startingIn(ctx context.Context, b storage.Batch, rows storage.Bitmap, within storage.TimeRange) (storage.Bitmap, error) {
	starts, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	kept := storage.NewBitmap(b.Rows())
	scan.SelectRange(starts.Ints(), int64(within.Start), int64(within.End-1), rows, kept)
	return kept, nil
}

// withoutOutgoing returns those of some rows that are neither of kind CLIENT nor PRODUCER.
func withoutOutgoing(ctx context.Context, b storage.Batch, rows storage.Bitmap) (storage.Bitmap, error) {
	kinds, err := b.Column(ctx, storage.Field{Of: storage.OfKind})
	if err != nil {
		return nil, err
	}
	wanted := make([]uint8, kinds.Values())
	for i := range wanted {
		if kind := ptrace.SpanKind(kinds.Value(i).Num); kind != ptrace.SpanKindClient && kind != ptrace.SpanKindProducer {
			wanted[i] = 1
		}
	}
	kept := storage.NewBitmap(b.Rows())
	kinds.Select(wanted, rows, kept)
	return kept, nil
}

func (c *counts) observeEdges(ctx context.Context, b *view.Batch) error {
	if done, err := pushdown.CountEdges(ctx, b.Spans, b.Traces, c.spans); done {
		return err
	}
	return rollups.CountEdges(ctx, b.Spans, func(at int) *rollups.Table {
		if b.Traces != nil && !b.Traces.Has(at) {
			return nil
		}
		return c.spans
	})
}

// remainder counts from spans what a rollup leaves out.
type remainder struct {
	step   string
	fields []storage.Field
	count  func(ctx context.Context, b storage.Batch, rows storage.Bitmap, to *rollups.Table) error
	pack   func(*rollups.Table) rollups.Packed
}

// rollupNeeds is exec.Job.RollupNeeds.
func (q *query) rollupNeeds(v view.View) snapshot.Needs {
	digest, _ := v.Digest()
	in := inputs{digest, snapshot.StartsOf(v.Bounds())}
	resolution, _ := q.resolutionFor(in)
	if q.clips(in) {
		resolution = &q.clipped
	}
	n := snapshot.RollupNeeds(q.req.Subject, resolution.View)
	if q.expectsResources(v) {
		n.Summary = v.SummaryAhead(ResourcesSummary)
	} else if len(q.req.Attributes) > 0 { // the index has the resources
		n.AddScan()
	}
	return n
}

// fromRollup is exec.Job.Rollup.
func fromRollup(ctx context.Context, c *counts, v view.View) (ok bool, err error) {
	q, in := c.q, inputsOf(v)
	resolution, _ := q.resolutionFor(in)
	if c.clipped {
		resolution = &q.clipped
	}
	waitForResources := q.startResources(ctx, v)
	stored, ok, err := v.Rollup().Rollup(ctx, q.req.Subject, resolution.View)
	resources := waitForResources()
	if !ok || err != nil {
		return false, err
	}
	if resources != nil {
		if sum, ok := resources.Group(&stored, resolution.View, q.req.Attributes); ok {
			c.rollup = &sum
			return true, nil
		}
	}
	reduce := q.reduceOperations
	if q.req.Subject == rollups.Edges {
		reduce = reduceEdges
	}
	sum, rest, ok, err := reduce(ctx, v.Rollup(), stored, resolution.View)
	if !ok || err != nil {
		return false, err
	}
	if rest != nil {
		digest := cache.With(in.digest, "remainder")
		series, cached := q.get(&q.fine, digest)
		if !cached {
			counted := rollups.NewCounter(q.fine.View)
			err := q.each(ctx, v, rest.step, rest.fields, counted, func(ctx context.Context, _ int, b storage.Batch, rows storage.Bitmap) error {
				return rest.count(ctx, b, rows, counted)
			})
			if err != nil {
				return false, err
			}
			series = rest.pack(counted)
			q.put(&q.fine, digest, series)
		}
		sum = rollups.Reduce(resolution.Unfiltered(), sum, rollups.Reduce(resolution.View, series))
	}
	c.rollup = &sum
	return true, nil
}

// reduceEdges returns the rollup of a block's edges. It lacks the traces that are larger than a row group.
func reduceEdges(_ context.Context, _ rollups.Block, stored rollups.Stored, in rollups.View) (sum rollups.Packed, rest *remainder, ok bool, err error) {
	if len(stored.Uncounted) > 0 {
		rest = &remainder{"count", nil, func(ctx context.Context, b storage.Batch, _ storage.Bitmap, to *rollups.Table) error {
			return rollups.CountEdgesOf(ctx, b, stored.Uncounted, to)
		}, (*rollups.Table).Pack}
	}
	return stored.In(in), rest, true, nil
}

// reduceOperations returns the rollup of a block's operations. It gives each service the resource
// attributes that most of its resources have. The remainder moves the other spans to their own.
func (q *query) reduceOperations(ctx context.Context, from rollups.Block, stored rollups.Stored, in rollups.View) (sum rollups.Packed, rest *remainder, ok bool, err error) {
	attributes := q.req.Attributes
	if len(attributes) == 0 {
		return stored.In(in), nil, true, nil
	}
	usual, err := rollups.ReadUsualAttributes(ctx, from, attributes, q.req.Services)
	if err != nil || usual.Others && stored.Folded { // the remainder could not be subtracted
		return nil, nil, false, err
	}
	// No pod is usual among several, and moving most spans costs more than counting all.
	if usual.Others && slices.Contains(attributes, storage.Field{Of: storage.OfResource, Key: semconv.K8sPod}) {
		return nil, nil, false, nil
	}
	if usual.Others {
		rest = &remainder{"count", rollups.OperationFields(q.set.Derived, q.fine.View, attributes), func(ctx context.Context, b storage.Batch, counted storage.Bitmap, to *rollups.Table) error {
			rows, err := usual.OtherRows(ctx, b)
			for w := range rows {
				rows[w] &= counted[w]
			}
			if err != nil || !rows.Any() {
				return err
			}
			return rollups.CountOperations(ctx, b, rows, attributes, to)
		}, usual.Correction}
	}
	byService := in
	byService.By |= rollups.ByService
	if sum = usual.Apply(stored.In(byService)); byService.By != in.By {
		sum = rollups.Reduce(in.Unfiltered(), sum)
	}
	return sum, rest, true, nil
}

func inputsOf(v view.View) inputs {
	digest, _ := v.Digest()
	return inputs{digest, v.Part.Starts}
}

// Lookup implements exec.Partials.
func (q *query) Lookup(v view.View) *exec.Partial[*counts] {
	if p, ok := q.find(inputsOf(v)); ok {
		return q.adding(v, p)
	}
	return nil
}

// Begin implements exec.Partials.
func (q *query) Begin(v view.View) (*counts, bool) {
	return &counts{q: q, clipped: q.clips(inputsOf(v))}, true
}

// Finish implements exec.Partials.
func (q *query) Finish(v view.View, c *counts, _ exec.Seen) *exec.Partial[*counts] {
	in := inputsOf(v)
	switch {
	case c.rollup != nil && c.clipped:
		return q.adding(v, q.keepClipped(in, *c.rollup))
	case c.rollup != nil:
		return q.adding(v, q.keep(in, *c.rollup, true))
	case c.clipsSpans():
		return q.adding(v, q.keepClipped(in, rollups.Reduce(q.clipped.View, c.spans.Pack())))
	}
	return q.adding(v, q.fromFine(in, c.spans.Pack(), true))
}

// GiveUp implements exec.Partials. Counting parts together would need no less memory.
func (q *query) GiveUp() bool { return false }

// addMerged is exec.Job.AddMerged.
func (q *query) addMerged(ctx context.Context, c *counts, weight uint32) error {
	if !q.estimates {
		weight = 1
	}
	return q.addTimes(ctx, q.fromFine(inputs{starts: snapshot.Extent{To: math.MaxUint64}}, c.spans.Pack(), false), weight)
}

// adding returns a partial aggregate that adds itself to the query's total, as corrections do.
func (q *query) adding(v view.View, p partial) *exec.Partial[*counts] {
	weight := uint32(1)
	if q.estimates {
		weight = v.Weight()
	}
	return &exec.Partial[*counts]{AddTo: func(ctx context.Context, _ *counts) error { return q.addTimes(ctx, p, weight) }}
}
