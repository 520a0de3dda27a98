// Package differences compares the attributes of some spans with those of others, and finds the ones that explain why
// calls are slow or fail. Compare ranks all that differ, and FindCauses keeps those that do not merely accompany a problem.
package differences

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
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
	// Selected and Rest are the numbers of spans on each side.
	Selected int64 `json:"selected"`
	Rest     int64 `json:"rest"`
	// Stored is set if the counts and fractions are estimates from sampled spans.
	Stored *StoredSides `json:"stored,omitempty"`
	// Attributes lists the attributes with a value, or a range of numbers, that is significantly more frequent in
	// the selection, highest score first.
	Attributes []Difference `json:"attributes"`
	// Skipped lists the attributes that have too many distinct values to be compared.
	Skipped      []string             `json:"skipped,omitempty"`
	Completeness traceql.Completeness `json:"-"`

	comparison
	stored  comparison // without weights
	outcome bool       // the selection is about whether calls failed
	queried bool       // Completeness is set
	// effects is set by the search for causes; see findErrorCodes and Query.Effects.
	effects []string
}

// StoredSides has the numbers of stored spans behind the two sides.
type StoredSides struct {
	Selected int64 `json:"selected"`
	Rest     int64 `json:"rest"`
}

// Difference describes how an attribute differs between the selection and the rest.
type Difference struct {
	Attribute string `json:"attribute"` // in TraceQL syntax
	// Score is 1 if one value perfectly separates the selection from the rest, and near 0 if the values
	// hardly do.
	Score float64 `json:"score"`
	// Restates is set if the attribute merely repeats the selection, as the status code does when errors are selected.
	// Such attributes are listed last.
	Restates bool `json:"restates"`
	// Ranges is set if Values has the most typical range of numbers, and the ranges below and above it.
	Ranges bool `json:"ranges,omitempty"`
	// Values lists the values that differ most, from the most typical of the selection to the most typical of the rest.
	// It has up to 6. A fraction may be up to 0.5 percentage points too high for a value that is not among the 200 most
	// frequent.
	Values []Value `json:"values"`

	typical  []Value  // the first few values that are significantly more frequent in the selection
	interval interval // the first of Values, with Ranges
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
func Compare(ctx context.Context, ql spans.TraceQL, id tenant.ID, c *Comparison) (*Differences, error) {
	d, err := countValues(ctx, ql, id, c)
	if err == nil && d.hasBothSides() {
		err = d.countNumbers(ctx, ql, id, c)
	}
	if err != nil {
		return nil, err
	}
	d.rank(c.Selection)
	return d, nil
}

func (d *Differences) hasBothSides() bool {
	return min(d.spans[selected], d.spans[rest], d.stored.spans[selected], d.stored.spans[rest]) > 0
}

// rank sets the exported fields from the counts.
func (d *Differences) rank(selection *traceql.Filter) { d.rankBy(repeatsSelection(selection)) }

// rankBy is rank with the result of repeatsSelection.
func (d *Differences) rankBy(restates func(attribute string) bool) {
	d.Attributes, d.outcome = []Difference{}, restates("status")
	d.Selected, d.Rest = whole(d.spans[selected]), whole(d.spans[rest])
	if d.spans != d.stored.spans {
		d.Stored = &StoredSides{int64(d.stored.spans[selected]), int64(d.stored.spans[rest])}
	}
	if !d.hasBothSides() {
		return
	}
	for name, of := range d.compared {
		stored := d.stored.compared[name]
		if stored == nil { // its spans have arrived between the two queries
			continue
		}
		if of.overflowed() && of.numbers == nil {
			d.Skipped = append(d.Skipped, name)
		}
		diff := of.difference(name, d.spans, stored, d.stored.spans)
		if ranges := of.rangeDifference(name, d.spans, stored, d.stored.spans); ranges.Score > diff.Score {
			diff = ranges
		}
		if diff.Score > 0 {
			diff.Restates = restates(name)
			d.Attributes = append(d.Attributes, diff)
		}
	}
	slices.Sort(d.Skipped)
	slices.SortFunc(d.Attributes, func(a, b Difference) int {
		return cmp.Or(cmpbool.FalseFirst(a.Restates, b.Restates), cmp.Compare(b.Score, a.Score), cmp.Compare(breadth(a.Attribute), breadth(b.Attribute)), cmp.Compare(a.Attribute, b.Attribute))
	})
}

// whole rounds a weighted number of spans.
func whole(n float64) int64 { return int64(min(math.Round(n), 1<<62)) }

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
	for text := range of.values {
		n := of.count(text)
		v := Value{Value: text, Selected: n[selected] / spans[selected], Rest: n[rest] / spans[rest]}
		seen := stored.count(text)
		scaled := sides{n[selected] * (storedSpans[selected] / spans[selected]), n[rest] * (storedSpans[rest] / spans[rest])}
		sure := func(n sides) float64 {
			return significance.Evidence(n[selected], storedSpans[selected], n[rest], storedSpans[rest])
		}
		// A value that occurs in only one span is no evidence, however rare it is: that is true of any ID.
		if seen[selected] >= min(2, storedSpans[selected]) {
			v.evidence = min(sure(seen), sure(scaled)) - math.Log(float64(len(of.values)))
		}
		if v.evidence >= minEvidence {
			gain := max(significance.AtLeast(scaled[selected], storedSpans[selected])-v.Rest, 0)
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
	slices.SortFunc(d.Values, moreTypical)
	for i := range d.Values {
		v := &d.Values[i]
		v.Condition = name + " = " + v.Value
		if s, ok := of.texts[v.Value]; ok {
			v.Value = s
		}
		if v.evidence >= minEvidence && len(d.typical) < maxCauseValues {
			d.typical = append(d.typical, *v)
		}
	}
	if n := len(d.Values); n > shownValues { // keep the top values, and the two that are most typical of the rest
		d.Values = slices.Concat(d.Values[:shownValues-2], d.Values[n-2:])
	}
	return d
}

// moreTypical orders values from the most typical of the selection to the most typical of the rest.
func moreTypical(a, b Value) int {
	return cmp.Or(cmp.Compare(b.Selected-b.Rest, a.Selected-a.Rest), strings.Compare(a.Value, b.Value))
}
