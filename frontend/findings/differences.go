package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// comparedValues is how many values of an attribute are requested for each side. Any other value
	// occurs in at most 1/comparedValues of that side's spans, and is assumed to occur as often as it
	// could.
	comparedValues = 200
	// shownValues is the maximum number of values per attribute in an answer.
	shownValues = 6
	// minEvidence keeps chance differences out of the ranking. The bar rises with the number of values
	// that an attribute has.
	minEvidence = 3
)

// Comparison asks how selected spans differ from the rest. Times are nanoseconds since the Unix epoch.
type Comparison struct {
	// Spans selects the spans to compare, among those that start in (Start, End].
	Spans      *traceql.Pipeline
	Start, End uint64
	// Selection picks the selected spans. If SelectionEnd is set, they must also start in (SelectionStart,
	// SelectionEnd].
	Selection                    *traceql.Filter
	SelectionStart, SelectionEnd uint64
	// Weighted has sampled spans count by their weights, which takes a second query.
	Weighted bool
}

// Differences answers a Comparison.
type Differences struct {
	Selected int64 `json:"selected"`
	Rest     int64 `json:"rest"`
	// Stored is set if the counts and fractions are estimates from sampled spans.
	Stored *StoredSides `json:"stored,omitempty"`
	// Attributes lists the attributes with a value that is significantly more frequent in the selection,
	// highest score first.
	Attributes   []Difference         `json:"attributes"`
	Completeness traceql.Completeness `json:"-"`

	comparison
}

// StoredSides has the numbers of stored spans behind Differences.
type StoredSides struct {
	Selected int64 `json:"selected"`
	Rest     int64 `json:"rest"`
}

// comparison is the result of compare().
type comparison struct {
	compared map[string]*compared // all attributes
	spans    sides
}

// Difference describes how an attribute differs between the selection and the rest.
type Difference struct {
	Attribute string `json:"attribute"` // in TraceQL syntax
	// Score is 1 if one value perfectly separates the selection from the rest, and near 0 if the values
	// hardly do.
	Score float64 `json:"score"`
	// Restates is set if the attribute merely repeats the selection, as the status code does when errors
	// are selected.
	Restates bool `json:"restates"`
	// Values lists the values that differ most, from the most typical of the selection to the most typical
	// of the rest.
	Values []Value `json:"values"`
}

// Value is an attribute value, with the fractions of the selected spans and of the rest that have it.
type Value struct {
	Value     string  `json:"value"`
	Condition string  `json:"condition"` // in TraceQL syntax
	Selected  float64 `json:"selected"`
	Rest      float64 `json:"rest"`

	evidence float64 // that it is more frequent in the selection, corrected for the number of values tested
}

// Compare ranks attributes by how much they differ between the selection and the rest.
func Compare(ctx context.Context, ql frontend.TraceQL, id tenant.ID, c *Comparison) (*Differences, error) {
	d := &Differences{Attributes: []Difference{}}
	stored, err := d.query(ctx, ql, id, c, nil)
	if d.comparison = stored; err == nil && c.Weighted {
		d.comparison, err = d.query(ctx, ql, id, c, extrapolate)
	}
	if err != nil {
		return nil, err
	}
	if d.Selected, d.Rest = wholeCalls(d.spans[selected]), wholeCalls(d.spans[rest]); d.spans != stored.spans {
		d.Stored = &StoredSides{int64(stored.spans[selected]), int64(stored.spans[rest])}
	}
	if min(d.spans[selected], d.spans[rest], stored.spans[selected], stored.spans[rest]) == 0 {
		return d, nil
	}
	restates := repeatsSelection(c.Selection)
	for name, of := range d.compared {
		if stored.compared[name] == nil { // its spans have arrived between the two queries
			continue
		}
		if diff := of.difference(name, d.spans, stored.compared[name], stored.spans); diff.Score > 0 {
			diff.Restates = restates(name)
			d.Attributes = append(d.Attributes, diff)
		}
	}
	slices.SortFunc(d.Attributes, func(a, b Difference) int {
		return cmp.Or(falseFirst(a.Restates, b.Restates), cmp.Compare(b.Score, a.Score), cmp.Compare(breadth(a.Attribute), breadth(b.Attribute)), cmp.Compare(a.Attribute, b.Attribute))
	})
	return d, nil
}

var extrapolate = []traceql.Hint{{Name: "extrapolate", Value: traceql.Value{Type: traceql.Bool, N: 1}}}

// query runs compare(), and adds its completeness to d.
func (d *Differences) query(ctx context.Context, ql frontend.TraceQL, id tenant.ID, c *Comparison, hints []traceql.Hint) (out comparison, err error) {
	query := &traceql.Query{Hints: hints, Metrics: &traceql.MetricsPipeline{Pipeline: c.Spans, Func: traceql.CompareOverTime,
		Compare: &traceql.Compare{Selection: c.Selection, TopN: comparedValues, Start: c.SelectionStart, End: c.SelectionEnd}}}
	a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{Query: query, Start: c.Start, End: c.End, Instant: true, MaxSeries: math.MaxInt32})
	if err != nil {
		return out, err
	}
	earlier := d.Completeness
	if d.Completeness = a.Completeness; hints != nil {
		d.Completeness.Completeness = frontend.MergeCompleteness(&earlier.Completeness, &a.Completeness.Completeness)
		d.Completeness.Truncated = cmp.Or(a.Truncated, earlier.Truncated)
	}
	out.compared = readCompared(a.Series)
	for _, of := range out.compared { // every span has a status
		out.spans = sides{max(out.spans[selected], of.total[selected]), max(out.spans[rest], of.total[rest])}
	}
	return out, nil
}

// sides counts spans of the selection and of the rest.
type sides [2]float64

const selected, rest = 0, 1

// compared is the result of compare() for one attribute.
type compared struct {
	total  sides
	values map[string]*sides // keyed by TraceQL literal
	texts  map[string]string // the unquoted text of string values
	// For the values that each side lists: their number, their total span count, and the span count of the
	// rarest.
	listed, sum, rarest sides
}

func readCompared(series []traceql.Series) map[string]*compared {
	attributes := map[string]*compared{}
	for i := range series {
		s := &series[i]
		if len(s.Labels) != 2 || s.Labels[0].Name != traceql.LabelMeta || len(s.Points) == 0 {
			continue
		}
		kind, label, n := s.Labels[0].Value.S, &s.Labels[1], s.Points[0].Value
		of := attributes[label.Name]
		if of == nil {
			of = &compared{values: map[string]*sides{}, texts: map[string]string{}}
			attributes[label.Name] = of
		}
		side := rest
		if kind == traceql.MetaSelection || kind == traceql.MetaSelectionTotal {
			side = selected
		}
		if kind == traceql.MetaSelectionTotal || kind == traceql.MetaBaselineTotal {
			of.total[side] = n
			continue
		}
		if v := label.Value; v.Type == traceql.Float && (math.IsNaN(v.F) || math.IsInf(v.F, 0)) {
			continue // TraceQL has no literal for this value
		}
		text := label.Value.String()
		if of.values[text] == nil {
			of.values[text] = new(sides)
			if label.Value.Type == traceql.String {
				of.texts[text] = label.Value.S
			}
		}
		of.values[text][side] = n
		if of.listed[side] == 0 || n < of.rarest[side] {
			of.rarest[side] = n
		}
		of.listed[side]++
		of.sum[side] += n
	}
	return attributes
}

// count returns how often a value occurs on each side. If a side's list is cut and lacks the value, that is
// as often as it could.
func (of *compared) count(value string) (n sides) {
	if listed := of.values[value]; listed != nil {
		n = *listed
	}
	for side := range n {
		if n[side] == 0 && of.listed[side] >= comparedValues {
			n[side] = max(min(of.rarest[side], of.total[side]-of.sum[side]), 0)
		}
	}
	return n
}

// difference scores an attribute. The score is the mean of two gains in frequency from the rest to the
// selection: the gain of the most typical value, and the total gain of all typical values. A version
// therefore ranks above its five pods, and the pods rank above an attribute that explains only half of the
// selection. Small samples are discounted.
//
// stored and storedSpans are the unweighted counts. A difference must be significant in those, and so must
// the weighted fractions in samples of that size.
func (of *compared) difference(name string, spans sides, stored *compared, storedSpans sides) Difference {
	d := Difference{Attribute: name}
	var best float64
	var gains []float64
	for text, n := range of.values {
		*n = of.count(text)
		v := Value{Value: text, Selected: n[selected] / spans[selected], Rest: n[rest] / spans[rest]}
		seen := stored.count(text)
		scaled := sides{n[selected] * (storedSpans[selected] / spans[selected]), n[rest] * (storedSpans[rest] / spans[rest])}
		sure := func(n sides) float64 { return evidence(n[selected], storedSpans[selected], n[rest], storedSpans[rest]) }
		// A value that occurs in only one span is no evidence, however rare it is: that is true of any ID.
		if seen[selected] >= min(2, storedSpans[selected]) {
			v.evidence = min(sure(seen), sure(scaled)) - math.Log(float64(len(of.values)))
		}
		if v.evidence >= minEvidence {
			gain := max(atLeast(scaled[selected], storedSpans[selected])-v.Rest, 0)
			best, gains = max(best, gain), append(gains, gain)
		}
		d.Values = append(d.Values, v)
	}
	slices.Sort(gains) // a fixed order gives attributes with equal counts exactly equal sums
	var all float64
	for _, gain := range gains {
		all += gain
	}
	if d.Score = math.Round((best+min(all, 1))/2*1000) / 1000; d.Score == 0 {
		return d
	}
	slices.SortFunc(d.Values, func(a, b Value) int {
		return cmp.Or(cmp.Compare(b.Selected-b.Rest, a.Selected-a.Rest), strings.Compare(a.Value, b.Value))
	})
	if n := len(d.Values); n > shownValues { // keep the top values, and the two that are most typical of the rest
		d.Values = slices.Concat(d.Values[:shownValues-2], d.Values[n-2:])
	}
	for i := range d.Values {
		v := &d.Values[i]
		v.Condition = name + " = " + v.Value
		if s, ok := of.texts[v.Value]; ok {
			v.Value = s
		}
	}
	return d
}

func falseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}
