package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/copies"
	"github.com/clewtrace/clew/storage/memory"
)

// One late span makes a new set of a live batch, and most batches get one each minute. So live columns in
// this process are one piece, which grows: each step adds the traces that have changed, less what these
// counted before. A query takes the steps up to the moment that it sees. Traces that began after the time which it
// asks for are left to a later step: they would be counted again.

// grownTo is the end of a step.
type grownTo struct {
	storage.Growth
	end int // in the packed piece
}

const (
	// maxSteps is from how many on they are joined, but for the last keptSteps: queries that have begun
	// earlier may want to end there.
	maxSteps, keptSteps = 12, 3
	// maxSharedOperations is up to how many operations are counted by name whoever asks, so that all share the piece.
	maxSharedOperations = 4096
	// maxStepBytes bounds a table, which takes ten times the memory of what is packed.
	maxStepBytes = 8 << 20
)

// fromGrowing returns what live columns count, given one of their batches.
func (c *minuteCount) fromGrowing(ctx context.Context, s storage.Source, g storage.Growing) (v viewed, err error) {
	view, now := &c.fine, g.Growth(c.req.Within().End)
	if now.Operations <= maxSharedOperations {
		view = &c.finest
	}
	var all, others minutes.Packed
	err = c.scan.steps.run(ctx, "count", s.Name(), func(ctx context.Context, step *traceql.PlanStep) (err error) {
		if all, err = c.grow(ctx, g, now, view, step); err == nil {
			others, err = c.countBatches(ctx, view, nil, g.Others(), step)
		}
		if step.Spans == 0 {
			step.Step = "count from memory"
		}
		return err
	})
	if err != nil {
		return v, err
	}
	t := minutes.NewTable(c.stepped.View)
	for _, list := range []minutes.Packed{all, others} {
		t.AddMoved(list, func(m minutes.Minute) (minutes.Minute, bool) { return m, m >= c.req.From && m < c.req.To })
	}
	if err := c.checkSize(t.Bytes()); err != nil {
		return v, err
	}
	return viewed{series: t.Pack()}, nil
}

// grow returns the piece of live columns as they were for the batch, with at least the traces of a Growth.
func (c *minuteCount) grow(ctx context.Context, g storage.Growing, now storage.Growth, view *namedView, step *traceql.PlanStep) (minutes.Packed, error) {
	lock := &c.cache.growing[now.Source%uint64(len(c.cache.growing))]
	lock.Lock() // its holder only computes
	defer lock.Unlock()
	key := countsKey{tenant: c.tenant, query: view.name, piece: piece{set: copies.Key{Mark: now.Source}, kind: grownPiece}}
	kept := c.cache.get(key)
	if kept == nil {
		kept = new(keptCounts)
	}
	n, from := 0, grownTo{}
	for ; n < len(kept.grown) && kept.grown[n].Rows <= now.Rows; n++ {
		from = kept.grown[n]
	}
	if now.Traces = max(now.Traces, from.Traces); from.Rows == now.Rows && from.Traces == now.Traces {
		return kept.packed[:from.end], nil
	}
	was, is, err := g.Since(ctx, from.Growth, now.Traces)
	if err != nil {
		return nil, err
	}
	more, err := c.countBatches(ctx, view, is, was, step)
	if err != nil {
		return nil, err
	}
	next := &keptCounts{key: key, packed: slices.Concat(kept.packed[:from.end], more)}
	next.grown = append(kept.grown[:n:n], grownTo{now, len(next.packed)})
	if n == len(kept.grown) && int64(len(next.packed)) <= c.cache.largest() { // else a later query was here first
		next.joinSteps(view.View)
		c.cache.put(next)
	}
	return next.packed, nil
}

// joinSteps makes one step of the older ones if there are many.
func (e *keptCounts) joinSteps(v minutes.View) {
	if len(e.grown) < maxSteps {
		return
	}
	e.grown = e.grown[len(e.grown)-keptSteps-1:]
	end := e.grown[0].end
	if end > maxStepBytes/4 { // then series hardly repeat
		return
	}
	t := minutes.NewTable(v)
	t.Add(e.packed[:end])
	joined := t.Pack()
	e.packed = slices.Concat(joined, e.packed[end:])
	for i := range e.grown {
		e.grown[i].end += len(joined) - end
	}
}

// countBatches returns what some batches in memory count, less what others do.
func (c *minuteCount) countBatches(ctx context.Context, view *namedView, plus, minus []storage.Batch, step *traceql.PlanStep) (out minutes.Packed, err error) {
	var counter minutes.Counter
	t, less := minutes.NewTable(view.View), minutes.NewTable(view.View)
	for i, b := range c.plan.reader.Batches(slices.Concat(minus, plus)) {
		into := t
		if i < len(minus) {
			into = less
		}
		if err := c.countBatch(ctx, &counter, b, into); err != nil {
			return nil, err
		}
		if step.Spans += int64(b.Rows()); t.Bytes()+less.Bytes() < maxStepBytes && i+1 < len(minus)+len(plus) {
			continue
		}
		t.Subtract(less.Pack())
		more := t.Pack()
		out, t, less, counter = append(out, more...), minutes.NewTable(view.View), minutes.NewTable(view.View), minutes.Counter{}
		if err := memory.Of(ctx).Charge(2 * int64(len(more))); err != nil {
			return nil, err
		}
	}
	return out, nil
}
