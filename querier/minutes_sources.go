package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine"
	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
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
			t, err := c.fromSpans(ctx, set, s, false)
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

func (c *minuteCount) inRange(set *spanSet) bool { return c.overlaps(set.starts) }

// overlaps reports whether a time has a minute of the request.
func (c *minuteCount) overlaps(e extent) bool {
	return minutes.OfNanos(e.from) < c.req.To && minutes.OfNanos(e.to) >= c.req.From
}

// fromIndex returns what the index of a block has counted; ok is false if that is not what is asked. An
// index counts deleted traces too, and knows the peers of all namespaces.
func (c *minuteCount) fromIndex(ctx context.Context, set *spanSet, s storage.Source) (v viewed, ok bool, err error) {
	index, has := s.(storage.MinuteCounter)
	if !has || c.plan.excludesAny() || len(c.req.Attributes) > 0 || c.req.Subject == minutes.Edges && c.plan.reader != nil {
		return v, false, nil
	}
	t, consumers := c.newTable(set.starts), false
	err = c.scan.steps.run(ctx, "", s.Name(), func(ctx context.Context, step *traceql.PlanStep) (err error) {
		defer func() {
			if step.Step = "read index"; ok {
				step.Step, step.Spans = "count from the index", int64(c.plan.sources[set.source].bounds.Spans)
			}
		}()
		if c.req.Subject == minutes.Operations {
			var list []storage.SpanMinutes
			if list, ok, err = index.Minutes(ctx); ok {
				t.AddOperations(list)
			}
			return err
		}
		var calls *storage.Calls
		if calls, ok, err = index.Calls(ctx); ok {
			consumers = t.AddCalls(calls)
		}
		return err
	})
	if err != nil || !ok {
		return v, false, err
	}
	if rest := (piece{set: set.Key, kind: consumersPiece}); consumers {
		list, known := c.counted(rest)
		if !known {
			counted, err := c.fromSpans(ctx, set, s, true)
			if err != nil {
				return v, false, err
			}
			list = counted.Pack()
			c.keepCounted(rest, list)
		}
		t.Add(list)
	}
	return c.keepViewed(piece{set: set.Key}, set.starts, t), true, nil
}

// fromSpans counts the spans of a set, or the calls of its consumers alone.
func (c *minuteCount) fromSpans(ctx context.Context, set *spanSet, s storage.Source, consumers bool) (*minutes.Table, error) {
	t := minutes.NewTable(c.fine.View)
	step, fields, count := "count", minutes.EdgeFields, (*minutes.Counter).Edges
	switch {
	case c.req.Subject == minutes.Operations:
		fields = minutes.OperationFields(c.req.Attributes)
	case consumers:
		step, fields, count = "count consumers", minutes.SpanFields, (*minutes.Counter).Consumers
	}
	return t, c.eachBatch(ctx, step, set, s, fields, t, func(ctx context.Context, _ int, b storage.Batch) error {
		if c.req.Subject == minutes.Edges && !consumers && !c.plan.excludesAny() {
			if done, err := engine.EdgesFar(ctx, b, t); done {
				return err
			}
		}
		return c.countBatch(ctx, new(minutes.Counter), b, t, count)
	})
}

// countEdges is minutes.Counter.Edges, or Consumers.
type countEdges func(*minutes.Counter, context.Context, storage.Batch, func(int) *minutes.Table) error

// countBatch counts the operations of a batch, or has its edges counted.
func (c *minuteCount) countBatch(ctx context.Context, counter *minutes.Counter, b storage.Batch, t *minutes.Table, edges countEdges) error {
	if c.req.Subject == minutes.Operations {
		rows, err := c.keptRows(ctx, b)
		if err != nil {
			return err
		}
		return counter.Operations(ctx, b, rows, c.req.Attributes, t)
	}
	traces, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	return edges(counter, ctx, b, func(at int) *minutes.Table {
		if c.plan.excludes(&traces.IDs[at]) {
			return nil
		}
		return t
	})
}

// eachBatch has the batches of a set read one after the other, as a step of the plan. fields are asked for
// ahead. What grows meanwhile is charged to the context.
func (c *minuteCount) eachBatch(ctx context.Context, name string, set *spanSet, s storage.Source, fields []storage.Field, grows interface{ Bytes() int64 }, read func(ctx context.Context, n int, b storage.Batch) error) error {
	own, err := c.scan.openAsStep(ctx, set.source, s)
	if err != nil {
		return err
	}
	first, batches := 0, own.batches
	if set.live() {
		first, batches = set.batch, batches[set.batch:][:1]
	} else if part, ok := s.(*block.Part); ok {
		defer part.ForgetTraces(ctx, batches)
	}
	return c.scan.steps.run(ctx, name, s.Name(), func(ctx context.Context, step *traceql.PlanStep) error {
		ahead, charged := newPrefetch(batches, func(context.Context, storage.Batch) []storage.Field { return fields }), grows.Bytes()
		ahead.start(ctx)
		for n, b := range batches {
			if err := c.plan.checkReadLimit(0, 0); err != nil {
				return err
			}
			ahead.need(ctx, n)
			one, leave := c.plan.limiter.enter(ctx, b)
			err := read(one, first+n, b)
			leave()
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
