package call

import (
	"context"

	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
)

// CountErrors groups and counts errors. A large request that has no lead is sharded by trace.
var CountErrors = Define(Kind[errorcount.Request, errorcount.Answer]{
	Name:    "CountErrors",
	Compute: errorcount.Ask,
	Fields:  func(r *errorcount.Request) Fields { return Fields{Start: &r.Start, End: &r.End, Condition: &r.Where} },
	Basis:   func(a *errorcount.Answer) Basis { return Inspected(&a.Completeness, nil) },
	Split: func(r *errorcount.Request, _ Limits) (Split, error) {
		merge := func(_ context.Context, parts []*errorcount.Answer, all traceql.Completeness) (*errorcount.Answer, error) {
			if len(r.Except) > 0 {
				return &errorcount.Answer{Shards: parts, Completeness: all}, nil
			}
			out, err := errorcount.Merge(r, parts)
			if err != nil {
				return nil, err
			}
			out.Completeness = all
			return out, nil
		}
		return Split{By: ByTrace, Merge: Merging(merge)}, nil
	},
})

// StampTraces tells which traces have changed. It is sharded like CountErrors.
var StampTraces = Define(Kind[errorcount.StampRequest, errorcount.StampAnswer]{
	Name:    "StampTraces",
	Compute: errorcount.AskStamps,
	Fields: func(r *errorcount.StampRequest) Fields {
		return Fields{Start: &r.Start, End: &r.End, Condition: &r.Where}
	},
	Basis: func(a *errorcount.StampAnswer) Basis { return Inspected(&a.Completeness, nil) },
	Split: func(r *errorcount.StampRequest, _ Limits) (Split, error) {
		merge := func(_ context.Context, parts []*errorcount.StampAnswer, all traceql.Completeness) (*errorcount.StampAnswer, error) {
			out := errorcount.MergeStamps(r, parts)
			out.Completeness = all
			return out, nil
		}
		return Split{By: ByTrace, Merge: Merging(merge)}, nil
	},
})
