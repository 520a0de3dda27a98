package compactor

import (
	"cmp"
	"context"
	"errors"
)

// pass runs one pass of a lane to its end, and returns its errors.
func (l *lane) pass(ctx context.Context) error {
	errs := []error{l.begin(ctx)}
	for l.start(ctx); l.running > 0; l.start(ctx) {
		errs = append(errs, l.end(ctx, <-l.ended))
	}
	return cmp.Or(errors.Join(errs...), ctx.Err())
}

func (c *Compactor) mergeAll(ctx context.Context) error {
	return errors.Join(c.lanes.discover.pass(ctx), c.lanes.merge.pass(ctx))
}

func (c *Compactor) retireAll(ctx context.Context) error        { return c.lanes.expire.pass(ctx) }
func (c *Compactor) sweep(ctx context.Context) error            { return c.lanes.sweep.pass(ctx) }
func (c *Compactor) purgeAll(ctx context.Context) error         { return c.lanes.purge.pass(ctx) }
func (c *Compactor) indexAllTraces(ctx context.Context) error   { return c.lanes.traces.pass(ctx) }
func (c *Compactor) compareAll(ctx context.Context) error       { return c.lanes.compare.pass(ctx) }
func (c *Compactor) compareHours(ctx context.Context) error     { return c.lanes.compareHours.pass(ctx) }
func (c *Compactor) correctAll(ctx context.Context) error       { return c.lanes.deltas.pass(ctx) }
func (c *Compactor) correctSegmented(ctx context.Context) error { return c.lanes.groups.pass(ctx) }

// mergeAndCompare merges, and then indexes the resulting blocks. It returns only the errors of merging.
func (c *Compactor) mergeAndCompare(ctx context.Context) error {
	merged := c.mergeAll(ctx)
	_ = c.compareAll(ctx)
	_ = c.correctAll(ctx)
	return merged
}
