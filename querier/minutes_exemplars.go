package querier

import (
	"context"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
)

// exemplars reads the spans of the time of the request. Nothing is corrected: a span is as long wherever it
// lies, and however often.
func (c *minuteCount) exemplars(ctx context.Context) ([]minutes.Exemplar, error) {
	if err := c.prepare(ctx); err != nil {
		return nil, err
	}
	found, fields := minutes.NewExemplars(c.req), minutes.OperationFields(c.req.Attributes)
	for _, set := range c.scan.allSets {
		if c.plan.sources[set.source].failed || !c.inRange(set) {
			continue
		}
		err := c.scan.readSet(ctx, set, func(ctx context.Context, s storage.Source) error {
			return c.eachBatch(ctx, "find exemplars", set, s, ofAll(fields), found, func(ctx context.Context, _ int, b storage.Batch) error {
				rows, err := c.keptRows(ctx, b)
				if err != nil {
					return err
				}
				return found.Find(ctx, b, rows)
			})
		})
		if err != nil {
			return nil, err
		}
	}
	c.noteSourcesRead()
	return found.List(), ctx.Err()
}
