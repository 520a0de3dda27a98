package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/memory"
)

// addSources adds what each source counts by itself: all of it, or nothing if the source fails.
func (c *minuteCount) addSources(ctx context.Context) error {
	var unknown []int32
	for _, i := range c.order {
		if c.plan.sources[i].failed {
			continue
		}
		if sets := c.scan.spanSets[i]; len(sets) == 1 {
			if v, ok := c.find(piece{set: sets[0].Key}, sets[0].starts); ok {
				c.noteRecalled(ctx, i)
				if err := c.add(ctx, v); err != nil {
					return err
				}
				continue
			}
		}
		unknown = append(unknown, i)
	}
	for wave := range slices.Chunk(unknown, c.plan.querier.cfg.Concurrency) {
		if c.plan.nearlyOver(ctx) {
			for _, i := range wave {
				c.plan.noteFailure(&c.plan.sources[i], errAskAgain)
			}
			continue
		}
		c.scan.makeRoom(ctx)
		found := make([][]viewed, len(wave))
		err := c.plan.readSources(ctx, wave, func(ctx context.Context, k int, s storage.Source) (err error) {
			found[k], err = c.countSource(ctx, wave[k], s)
			return err
		})
		if err != nil {
			return err
		}
		if err := c.add(ctx, slices.Concat(found...)...); err != nil {
			return err
		}
	}
	return nil
}

// countSource returns the pieces of a source that have spans of the time of the request.
func (c *minuteCount) countSource(ctx context.Context, i int32, s storage.Source) (out []viewed, err error) {
	sets := c.setsInRange(i)
	if len(sets) > 0 && sets[0].live() && c.cache != nil {
		if g, ok := c.scan.opened(i).all[0].(storage.Growing); ok {
			v, err := c.fromGrowing(ctx, s, g)
			return []viewed{v}, err
		}
	}
	for _, set := range sets {
		v, ok := c.find(piece{set: set.Key}, set.starts)
		if !ok {
			if v, ok, err = c.fromIndex(ctx, set, s); err != nil {
				return nil, err
			}
		}
		if !ok {
			t, err := c.fromSpans(ctx, set, s, c.allSpans())
			if err != nil {
				return nil, err
			}
			v = c.finish(piece{set: set.Key}, set.starts, t, true)
		}
		out = append(out, v)
	}
	return out, nil
}

// setsInRange returns those of a source that have spans of the time of the request.
func (c *minuteCount) setsInRange(i int32) (out []*spanSet) {
	for n := range c.scan.spanSets[i] {
		if set := &c.scan.spanSets[i][n]; c.inRange(set) {
			out = append(out, set)
		}
	}
	return out
}

func (c *minuteCount) inRange(set *spanSet) bool {
	return c.overlaps(set.starts) && !c.plan.sources[set.source].lacks(c.req.Within())
}

// overlaps reports whether a time has a minute of the request.
func (c *minuteCount) overlaps(e extent) bool {
	return minutes.OfNanos(e.from) < c.req.To && minutes.OfNanos(e.to) >= c.req.From
}

// spanCounting is how the batches of a set are counted.
type spanCounting struct {
	step   string          // of the plan
	fields []storage.Field // that it reads
	count  func(context.Context, *minutes.Counter, storage.Batch, *minutes.Table) error
}

// allSpans counts all that the request asks for.
func (c *minuteCount) allSpans() *spanCounting {
	if c.req.Subject == minutes.Operations {
		return &spanCounting{"count", minutes.OperationFields(c.req.Attributes), c.countBatch}
	}
	return &spanCounting{"count", minutes.EdgeFields, c.countBatch}
}

// fromSpans counts spans of a set.
func (c *minuteCount) fromSpans(ctx context.Context, set *spanSet, s storage.Source, how *spanCounting) (*minutes.Table, error) {
	t, counter := minutes.NewTable(c.fine.View), new(minutes.Counter)
	return t, c.eachBatch(ctx, how.step, set, s, ofAll(how.fields), t, func(ctx context.Context, _ int, b storage.Batch) error {
		return how.count(ctx, counter, b, t)
	})
}

// countBatch counts the operations of a batch, or its edges.
func (c *minuteCount) countBatch(ctx context.Context, counter *minutes.Counter, b storage.Batch, t *minutes.Table) error {
	if c.req.Subject == minutes.Operations {
		rows, err := c.keptRows(ctx, b)
		if err != nil {
			return err
		}
		return counter.Operations(ctx, b, rows, c.req.Attributes, t)
	}
	if !c.plan.excludesAny() {
		if done, err := engine.EdgesFar(ctx, b, t); done {
			return err
		}
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	return counter.Edges(ctx, b, func(at int) *minutes.Table {
		if c.plan.excludes(&traces.IDs[at]) {
			return nil
		}
		return t
	})
}

// eachBatch has the batches of a set read one after the other, as a step of the plan. fields, by batch, are asked
// for ahead. What grows meanwhile is charged to the context.
func (c *minuteCount) eachBatch(ctx context.Context, name string, set *spanSet, s storage.Source, fields func(n int) []storage.Field, grows interface{ Bytes() int64 }, read func(ctx context.Context, n int, b storage.Batch) error) error {
	own, err := c.scan.openAsStep(ctx, set.source, s)
	if err != nil {
		return err
	}
	first, batches := 0, own.batches
	if set.live() {
		first, batches = set.batch, batches[set.batch:][:1]
	}
	return c.scan.steps.run(ctx, name, s.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		ahead, charged := prefetchByNumber(batches, func(_ context.Context, n int) []storage.Field { return fields(first + n) }), grows.Bytes()
		ahead.start(ctx)
		for n, b := range batches {
			if err := c.plan.checkReadLimit(0, 0); err != nil {
				return err
			}
			err := ahead.read(ctx, n, func() error {
				one, leave := c.plan.limiter.enter(ctx, b)
				defer leave()
				return read(one, first+n, b)
			})
			if err != nil {
				return err
			}
			if err := c.checkSize(grows.Bytes()); err != nil {
				return err
			}
			if err := memory.Of(ctx).Charge(grows.Bytes() - charged); err != nil {
				return err
			}
			step.Spans, charged = step.Spans+int64(b.Rows()), grows.Bytes()
		}
		return nil
	})
}

func ofAll(fields []storage.Field) func(int) []storage.Field {
	return func(int) []storage.Field { return fields }
}

// keptRows returns the rows of a batch but for those of deleted traces.
func (c *minuteCount) keptRows(ctx context.Context, b storage.Batch) (storage.Bitmap, error) {
	rows := storage.NewBitmap(b.Rows())
	if !c.plan.excludesAny() {
		rows.SetRange(0, b.Rows())
		return rows, nil
	}
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return nil, err
	}
	for at := range t.IDs {
		if !c.plan.excludes(&t.IDs[at]) {
			rows.SetRange(int(t.First[at]), int(t.First[at+1]))
		}
	}
	return rows, nil
}
