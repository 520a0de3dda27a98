package timeseries

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"io"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Answer converts sorted series to the form of an answer, with at most maxExemplars exemplars in all.
func Answer(ctx context.Context, series []*Kept, steps traceql.Steps, maxExemplars int) ([]traceql.Series, error) {
	chosen, err := choose(ctx, series, maxExemplars)
	if err != nil {
		return nil, err
	}
	check, out := storage.NewCancelCheck(ctx), make([]traceql.Series, len(series))
	for i, l := range series {
		if err := check.Step(1 + len(l.values)>>5); err != nil {
			return nil, err
		}
		out[i].Labels = l.Labels
		out[i].Points = slices.Grow(out[i].Points, len(l.points))
		for k, p := range l.points {
			out[i].Points = append(out[i].Points, traceql.Point{Time: steps.Time(int(p)), Value: l.values[k]})
		}
		for _, s := range chosen[i] {
			if s.Batch != nil {
				continue // the span could not be read
			}
			if math.IsNaN(s.Value) {
				s.Value = l.at(s.Point)
			}
			out[i].Exemplars = append(out[i].Exemplars, traceql.Exemplar{
				Trace: s.Trace, Span: s.ID, Time: int64(s.Start / uint64(time.Millisecond)), Value: s.Value, Labels: withLabels(s.Labels, l.Labels),
			})
		}
	}
	return out, nil
}

// choose picks and reads the exemplars of an answer, and returns them by series, in time order. It takes
// one from each series in turn until it has maxExemplars.
func choose(ctx context.Context, series []*Kept, maxExemplars int) ([][]exemplars.Candidate, error) {
	out := make([][]exemplars.Candidate, len(series))
	if maxExemplars == 0 {
		return out, nil
	}
	check := storage.NewCancelCheck(ctx)
	for i, l := range series {
		if err := check.Step(1 + len(l.Exemplars)); err != nil {
			return nil, err
		}
		seen := map[trace.ID]bool{}
		list := slices.Clone(l.Exemplars)
		slices.SortFunc(list, func(a, b exemplars.Candidate) int {
			return cmp.Or(cmp.Compare(a.Hash, b.Hash), cmp.Compare(a.Start, b.Start))
		})
		series[i].Exemplars = slices.DeleteFunc(list, func(s exemplars.Candidate) bool {
			again := seen[s.Trace]
			seen[s.Trace] = true
			return again || math.IsNaN(l.at(s.Point))
		})
	}
	var read []*exemplars.Span
	for turn, more := 0, true; more && len(read) < maxExemplars; turn++ {
		more = false
		for i, l := range series {
			if turn < len(l.Exemplars) && len(read) < maxExemplars {
				out[i] = append(out[i], l.Exemplars[turn])
				read = append(read, l.Exemplars[turn].Span)
				more = true
			}
		}
	}
	for _, list := range out {
		slices.SortFunc(list, func(a, b exemplars.Candidate) int { return cmp.Compare(a.Start, b.Start) })
	}
	return out, exemplars.Read(ctx, read)
}

// withLabels adds the by() labels of a series to the labels of a span. It omits synthetic labels such as
// the function name or the bucket.
func withLabels(span, series []traceql.Attribute) []traceql.Attribute {
	out := slices.Clip(span)
	for _, l := range series {
		switch l.Name {
		case traceql.LabelName, traceql.LabelQuantile, traceql.LabelBucket, traceql.LabelMeta, traceql.LabelError:
			continue
		}
		if l.Value.Type != traceql.Nil && !slices.ContainsFunc(span, func(a traceql.Attribute) bool { return a.Name == l.Name }) {
			out = append(out, l)
		}
	}
	return out
}

// HashLabels returns a hash that is the same in every process.
func HashLabels(labels []traceql.Attribute) uint64 {
	h := fnv.New64a()
	for i := range labels {
		fmt.Fprintf(h, "%q", labels[i].Name)
		writeValue(h, &labels[i].Value)
	}
	return h.Sum64()
}

func writeValue(w io.Writer, v *traceql.Value) {
	fmt.Fprintf(w, "%d %d %v %q %d", v.Type, v.N, v.F, v.S, len(v.A))
	for i := range v.A {
		writeValue(w, &v.A[i])
	}
}
