package compare

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/internal/engine/timeseries"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace/weight"
)

// Result returns, for each field and side, a series with the total and one for each of the top values. A
// field with more values also gets a series that says so.
func (c *Counter) Result(ctx context.Context) ([]timeseries.Series, error) {
	var out []timeseries.Series
	add := func(label, kind, field string, v traceql.Value, counts []uint64) {
		l := timeseries.Series{Labels: []traceql.Attribute{
			{Name: label, Value: traceql.Value{Type: traceql.String, S: kind}},
			{Name: field, Value: v},
		}}
		l.Values = c.floats(counts)
		out = append(out, l)
	}
	for f, of := range c.fields {
		name := f.String()
		values, kept := of.list()
		tooMany := !kept
		for side, kinds := range [2][2]string{{traceql.MetaBaseline, traceql.MetaBaselineTotal}, {traceql.MetaSelection, traceql.MetaSelectionTotal}} {
			if total := of.totals[side*c.points:][:c.points]; !isZero(total) && !c.rounds {
				add(traceql.LabelMeta, kinds[1], name, traceql.Value{}, total)
				if e := of.exemplars[side]; e != nil {
					out[len(out)-1].Exemplars = []exemplars.Candidate{{Span: e, Hash: of.minHash[side], Value: e.Value}}
				}
			}
			top, others, err := c.mostFrequent(ctx, of, values, side)
			if err != nil {
				return nil, err
			}
			tooMany = tooMany || others
			for _, v := range top {
				add(traceql.LabelMeta, kinds[0], name, datum.Clone(values.at(v.place)), of.side(v.place, side, c.points))
			}
		}
		if tooMany {
			add(traceql.LabelError, traceql.ErrorTooManyValues, name, traceql.Value{}, nil)
		}
	}
	return out, nil
}

func (of *comparedField) side(value, side, points int) []uint64 {
	return of.counts[(2*value+side)*points:][:points]
}

func isZero(counts []uint64) bool {
	return !slices.ContainsFunc(counts, func(n uint64) bool { return n > 0 })
}

// frequentValue is the index of a value and the number of spans of one side that have it.
type frequentValue struct {
	place int
	spans weight.Sum // see Query.total
}

// mostFrequent returns the top values of a side, most frequent first, and whether there are more. Ties are
// ordered by type and value.
func (c *Counter) mostFrequent(ctx context.Context, of *comparedField, values valueList, side int) (top []frequentValue, others bool, err error) {
	if err := ctx.Err(); err != nil { // there may be many fields with few values each
		return nil, false, err
	}
	check := storage.NewCancelCheck(ctx)
	order := func(a, b frequentValue) int {
		if c := b.spans.Compare(a.spans); c != 0 {
			return c
		}
		return datum.Order(values.at(a.place), values.at(b.place))
	}
	for p := range min(len(values.values), len(of.counts)/(2*c.points)) {
		if err := check.Step(scan.CheckSteps(c.points)); err != nil {
			return nil, false, err
		}
		v := frequentValue{p, c.total(of.side(p, side, c.points))}
		if v.spans.IsZero() || c.rounds && !isNumber(values.values[p].typ) {
			continue
		}
		if last := len(top) - 1; len(top) == c.topN {
			others = true
			if order(v, top[last]) > 0 {
				continue
			}
			top = top[:last]
		}
		at, _ := slices.BinarySearchFunc(top, v, order)
		top = slices.Insert(top, at, v)
	}
	return top, others, nil
}
