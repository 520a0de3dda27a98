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
	// comparedValues is how many values of an attribute are asked for on each side. One that is not among them has
	// at most 1 in so many of that side's spans, and is taken to have as many as it may.
	comparedValues = 200
	// shownValues is how many an attribute has in an answer.
	shownValues = 6
	// leastEvidence keeps chance out of the ranking; each value that an attribute has raises it.
	leastEvidence = 3
)

// Comparison asks how some spans differ from the others. Times are nanoseconds since the Unix epoch.
type Comparison struct {
	// Spans that start in (Start, End] are compared.
	Spans      *traceql.Pipeline
	Start, End uint64
	// Selection chooses among them: with a SelectionEnd, of those that start in (SelectionStart, SelectionEnd].
	Selection                    *traceql.Filter
	SelectionStart, SelectionEnd uint64
}

// Differences answers a Comparison.
type Differences struct {
	Selected int64 `json:"selected"`
	Rest     int64 `json:"rest"`
	// Attributes have a value that is more frequent in the selection than chance explains. The most telling is first.
	Attributes   []Difference         `json:"attributes"`
	Completeness traceql.Completeness `json:"-"`

	compared map[string]*compared // all attributes
}

// Difference is how an attribute differs.
type Difference struct {
	Attribute string `json:"attribute"` // as TraceQL writes it
	// Score is 1 if one value tells the selection from the rest for sure, and near 0 if values hardly do.
	Score float64 `json:"score"`
	// Restates says that the attribute only repeats the selection, as the status code does for errors.
	Restates bool `json:"restates"`
	// Values are those that differ most, from the most typical of the selection to the most typical of the rest.
	Values []Value `json:"values"`
}

// Value is one of an attribute, with the shares of the selected spans and of the rest that have it.
type Value struct {
	Value     string  `json:"value"`
	Condition string  `json:"condition"` // of TraceQL
	Selected  float64 `json:"selected"`
	Rest      float64 `json:"rest"`

	evidence float64 // that it is more frequent in the selection, less what so many values have by chance
}

// Compare ranks the attributes by how far the selection differs in them from the rest.
func Compare(ctx context.Context, ql frontend.TraceQL, id tenant.ID, c *Comparison) (*Differences, error) {
	query := &traceql.Query{Metrics: &traceql.MetricsPipeline{Pipeline: c.Spans, Func: traceql.CompareOverTime,
		Compare: &traceql.Compare{Selection: c.Selection, TopN: comparedValues, Start: c.SelectionStart, End: c.SelectionEnd}}}
	a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{Query: query, Start: c.Start, End: c.End, Instant: true, MaxSeries: math.MaxInt32})
	if err != nil {
		return nil, err
	}
	attributes := readCompared(a.Series)
	d := &Differences{Attributes: []Difference{}, Completeness: a.Completeness, compared: attributes}
	var spans sides
	for _, of := range attributes { // every span has a status
		spans = sides{max(spans[selected], of.total[selected]), max(spans[rest], of.total[rest])}
	}
	d.Selected, d.Rest = int64(spans[selected]), int64(spans[rest])
	if d.Selected == 0 || d.Rest == 0 {
		return d, nil
	}
	restates := repeatsSelection(c.Selection)
	for name, of := range attributes {
		if diff := of.difference(name, spans); diff.Score > 0 {
			diff.Restates = restates(name)
			d.Attributes = append(d.Attributes, diff)
		}
	}
	slices.SortFunc(d.Attributes, func(a, b Difference) int {
		return cmp.Or(falseFirst(a.Restates, b.Restates), cmp.Compare(b.Score, a.Score), cmp.Compare(breadth(a.Attribute), breadth(b.Attribute)), cmp.Compare(a.Attribute, b.Attribute))
	})
	return d, nil
}

// sides counts spans of the selection and of the rest.
type sides [2]float64

const selected, rest = 0, 1

// compared is what compare() says of an attribute.
type compared struct {
	total  sides
	values map[string]*sides // by their text in TraceQL
	texts  map[string]string // of those that are strings, without quotes
	// Of the values that a side lists: how many, their spans, and the spans of the rarest.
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
			continue // no condition can ask for it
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

// difference scores an attribute by the mean of two things: how much more frequent its most typical value is in
// the selection, and how much all typical values together are. So a version comes before its five pods, and
// those before what explains half. Few spans count for less.
func (of *compared) difference(name string, spans sides) Difference {
	d := Difference{Attribute: name}
	var best float64
	var gains []float64
	for text, n := range of.values {
		for side := range n {
			if n[side] == 0 && of.listed[side] >= comparedValues {
				n[side] = max(min(of.rarest[side], of.total[side]-of.sum[side]), 0)
			}
		}
		v := Value{Value: text, Selected: n[selected] / spans[selected], Rest: n[rest] / spans[rest]}
		// A value that one span has tells nothing, however rare it is: any ID is.
		if n[selected] >= min(2, spans[selected]) {
			v.evidence = evidence(n[selected], spans[selected], n[rest], spans[rest]) - math.Log(float64(len(of.values)))
		}
		if v.evidence >= leastEvidence {
			gain := max(atLeast(n[selected], spans[selected])-v.Rest, 0)
			best, gains = max(best, gain), append(gains, gain)
		}
		d.Values = append(d.Values, v)
	}
	slices.Sort(gains) // so that attributes with equal counts have equal sums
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
	if n := len(d.Values); n > shownValues { // and the two that are most typical of the rest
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
