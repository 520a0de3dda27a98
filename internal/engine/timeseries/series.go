// Package timeseries turns the counted series of a TraceQL metrics query into its answer. It evaluates
// arithmetic between series, topk(), bottomk() and comparisons, selects and pages the series, and chooses
// their exemplars. It does not count spans.
//
// A query may have far more series than fit into memory. They therefore pass through a Collector one by one, which
// keeps only those that the answer may need.
package timeseries

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"unsafe"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/exemplars"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// Series is a series with a value for every point.
type Series struct {
	Labels    []traceql.Attribute
	Values    []float64 // by point; NaN means no value
	Exemplars []exemplars.Candidate
	Spans     float64 // how many the series rests on, if that is known
	Group     uint64  // the hash of its values of by(), as in traceql.GroupRange
}

// Candidate is a series that may not be kept. Its labels and exemplars are computed only if they are needed. The
// receiver may modify the values, and must copy the values and labels that it keeps.
type Candidate struct {
	Values    []float64 // as in Series
	Spans     float64
	Group     uint64
	Labels    func() []traceql.Attribute
	Exemplars func() []exemplars.Candidate
}

// Each yields some series as candidates.
func Each(ctx context.Context, series []Series, yield func(*Candidate) error) error {
	check := storage.NewCancelCheck(ctx)
	for i := range series {
		if err := check.Step(2 + len(series[i].Values)>>5); err != nil {
			return err
		}
		if err := yield(series[i].candidate()); err != nil {
			return err
		}
	}
	return nil
}

// candidate returns a Candidate that shares the values of the series.
func (s *Series) candidate() *Candidate {
	return &Candidate{
		Values: s.Values, Spans: s.Spans, Group: s.Group,
		Labels:    func() []traceql.Attribute { return s.Labels },
		Exemplars: func() []exemplars.Candidate { return s.Exemplars },
	}
}

// Series returns a copy of the candidate.
func (c *Candidate) Series() Series {
	return Series{cloneLabels(c.Labels()), slices.Clone(c.Values), c.Exemplars(), c.Spans, c.Group}
}

func cloneLabels(labels []traceql.Attribute) []traceql.Attribute {
	out := make([]traceql.Attribute, len(labels))
	for i, l := range labels {
		out[i] = traceql.Attribute{Name: l.Name, Value: datum.Clone(l.Value)}
	}
	return out
}

// Kept is a series that has only its points with values.
type Kept struct {
	Labels    []traceql.Attribute
	Exemplars []exemplars.Candidate
	Group     uint64
	points    []int32 // ascending
	values    []float64
}

// keptPointBytes is the size of a point in a Kept.
const keptPointBytes = 12

// Bytes estimates the size of the series. Its exemplars belong to the counts.
func (k *Kept) Bytes() int64 {
	n := int(unsafe.Sizeof(*k)) + keptPointBytes*len(k.points)
	for i := range k.Labels {
		v := &k.Labels[i].Value
		n += (1+len(v.A))*int(unsafe.Sizeof(k.Labels[i])) + len(v.S)
	}
	return int64(n)
}

// at returns the value at a point, or NaN.
func (k *Kept) at(point int) float64 {
	if i, found := slices.BinarySearch(k.points, int32(point)); found {
		return k.values[i]
	}
	return math.NaN()
}

// Series returns the series with a value for every point. It overwrites and uses values, which has their number.
func (k *Kept) Series(values []float64) Series {
	for p := range values {
		values[p] = math.NaN()
	}
	for i, p := range k.points {
		values[p] = k.values[i]
	}
	return Series{Labels: k.Labels, Values: values, Exemplars: slices.Clone(k.Exemplars), Group: k.Group}
}

// CompareLabels orders label sets by the first label that differs: by its name, then by its value.
func CompareLabels(a, b []traceql.Attribute) int {
	for i := range min(len(a), len(b)) {
		if c := strings.Compare(a[i].Name, b[i].Name); c != 0 {
			return c
		}
		if c := datum.Order(a[i].Value, b[i].Value); c != 0 {
			return c
		}
	}
	return cmp.Compare(len(a), len(b))
}
