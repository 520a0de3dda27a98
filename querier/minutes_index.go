package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// fromIndex returns what the index of a block has counted; ok is false if that is not what is asked. An
// index counts deleted traces too, and knows the peers and attributes of all namespaces.
func (c *minuteCount) fromIndex(ctx context.Context, set *spanSet, s storage.Source) (v viewed, ok bool, err error) {
	index, has := s.(storage.MinuteCounter)
	ofSpans := slices.ContainsFunc(c.req.Attributes, func(f storage.Field) bool { return f.Of != storage.OfResource })
	if !has || c.plan.excludesAny() || ofSpans || c.plan.reader != nil && (c.req.Subject == minutes.Edges || len(c.req.Attributes) > 0) {
		return v, false, nil
	}
	t := c.newTable(set.starts)
	var rest *unindexed
	err = c.scan.steps.run(ctx, "", s.Name(), func(ctx context.Context, step *traceql.PlanStep) (err error) {
		step.Step = "read index"
		if rest, ok, err = c.addIndex(ctx, index, t); ok {
			step.Step, step.Spans = "count from the index", int64(c.plan.sources[set.source].bounds.Spans)
		}
		return err
	})
	if err != nil || !ok {
		return v, false, err
	}
	if p := (piece{set: set.Key, kind: unindexedPiece}); rest != nil {
		list, known := c.counted(p)
		if !known {
			counted, err := c.fromSpans(ctx, set, s, &rest.spanCounting)
			if err != nil {
				return v, false, err
			}
			list = rest.pack(counted)
			c.keepCounted(p, list)
		}
		t.Add(list)
	}
	return c.keepViewed(piece{set: set.Key}, set.starts, t), true, nil
}

// addIndex adds to a table what an index has counted, if it has. rest counts what it leaves out; nil: nothing.
func (c *minuteCount) addIndex(ctx context.Context, index storage.MinuteCounter, t *minutes.Table) (rest *unindexed, ok bool, err error) {
	if c.req.Subject == minutes.Edges {
		calls, ok, err := index.Calls(ctx)
		if ok && t.AddCalls(calls) {
			rest = &unindexed{spanCounting{"count consumers", minutes.SpanFields, func(ctx context.Context, counter *minutes.Counter, b storage.Batch, t *minutes.Table) error {
				return counter.Consumers(ctx, b, func(int) *minutes.Table { return t })
			}}, (*minutes.Table).Pack}
		}
		return rest, ok, err
	}
	list, ok, err := index.Minutes(ctx)
	var usual *minutes.UsualAttributes
	if ok && len(c.req.Attributes) > 0 {
		usual, err = minutes.ReadUsualAttributes(ctx, index, c.req.Attributes)
	}
	if !ok || err != nil {
		return nil, false, err
	}
	if t.AddOperations(list, usual); usual != nil && usual.Others {
		rest = &unindexed{spanCounting{"count", minutes.OperationFields(c.req.Attributes), func(ctx context.Context, counter *minutes.Counter, b storage.Batch, t *minutes.Table) error {
			rows, err := usual.OtherRows(ctx, b)
			if err != nil || !rows.Any() {
				return err
			}
			return counter.Operations(ctx, b, rows, c.req.Attributes, t)
		}}, usual.Correction}
	}
	return rest, true, nil
}

// unindexed counts what an index does not tell.
type unindexed struct {
	spanCounting
	pack func(*minutes.Table) minutes.Packed
}
