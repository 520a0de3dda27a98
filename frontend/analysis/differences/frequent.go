package differences

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// This file reads a comparison for browsing: it lists the values by which a person can narrow a search.

const (
	frequentAttributes = 30
	frequentValues     = 5
	// longestValue keeps a condition short enough for a URL.
	longestValue = 512
	// A sample grows by sampleGrowth, up to sampleRounds times, while few of its spans match.
	sampleGrowth = 8
	sampleRounds = 3
	// densitySteps is into how many parts a time range is cut to learn where its spans are.
	densitySteps = 240
)

// leading are listed first if they vary at all, because people begin with them.
var leading = []string{"resource.service.name", "name", "status"}

// Frequent has the most telling attributes of some spans.
type Frequent struct {
	// Spans is the number of counted spans, and Failed that of the failed ones among them.
	Spans  int64 `json:"spans"`
	Failed int64 `json:"failed"`
	// Stored is set if the counts are estimates from so many stored spans, which a sampler has kept.
	Stored int64 `json:"stored,omitempty"`
	// Attributes has up to 30, the most telling first. It lacks those that have one value in all spans.
	Attributes []FrequentAttribute `json:"attributes"`
	// After is the time after which the counted spans start, in nanoseconds since the Unix epoch.
	After        uint64               `json:"-"`
	Completeness traceql.Completeness `json:"-"`
}

// FrequentAttribute is an attribute with its most frequent values.
type FrequentAttribute struct {
	Attribute string `json:"attribute"` // in TraceQL syntax
	// Values has up to 5, the most frequent first. More is set if the attribute has others.
	Values []FrequentValue `json:"values"`
	More   bool            `json:"more,omitempty"`

	score float64
}

// FrequentValue counts the spans that have a value.
type FrequentValue struct {
	Value     string `json:"value"`
	Condition string `json:"condition"` // in TraceQL syntax
	Spans     int64  `json:"spans"`
	Failed    int64  `json:"failed"`
	// AtLeast is set if the counts may be too low, because the attribute has hundreds of values.
	AtLeast bool `json:"atLeast,omitempty"`

	literal string
}

// FindFrequent counts the values of c.Spans. c.Selection must select the failed spans. If the time range has more than
// about most spans, only its newest part is counted. That part is longer if few of its spans match.
func FindFrequent(ctx context.Context, ql spans.TraceQL, id tenant.ID, c Comparison, most float64) (*Frequent, error) {
	density, err := densityOf(ctx, ql, id, &c)
	if err != nil {
		return nil, err
	}
	start := c.Start
	read := most
	for round := 1; ; round++ {
		c.Start = max(density.startOfNewest(read), start)
		d, err := countValues(ctx, ql, id, &c)
		if err != nil {
			return nil, err
		}
		isEnough := d.stored.spans.both()*sampleGrowth > most
		if c.Start == start || isEnough || round == sampleRounds {
			return d.frequent(&c), nil
		}
		read *= sampleGrowth
	}
}

// density counts all spans of a time range in steps, up to end. Times are nanoseconds.
type density struct {
	points    []traceql.Point
	step, end uint64
}

// densityOf asks for whole minutes, which the rollups can count.
func densityOf(ctx context.Context, ql spans.TraceQL, id tenant.ID, c *Comparison) (density, error) {
	const minute = uint64(time.Minute)
	d := density{step: ((c.End-c.Start)/densitySteps/minute + 1) * minute, end: c.End}
	query, err := traceql.Parse("{ } | count_over_time()")
	if err != nil {
		return d, err
	}
	a, err := ql.QueryMetrics(ctx, id, &traceql.MetricsRequest{Query: query, Start: c.Start, End: c.End, Step: d.step})
	if err == nil && len(a.Series) > 0 {
		d.points = a.Series[0].Points
	}
	return d, err
}

// startOfNewest returns the time after which about so many spans start, or 0 if there are no more than that.
func (d density) startOfNewest(count float64) uint64 {
	for _, p := range slices.Backward(d.points) {
		end := uint64(p.Time) * uint64(time.Millisecond)
		start := end - min(d.step, end)
		end = min(end, d.end)
		if p.Value > count && start < end {
			return end - 1 - uint64(float64(end-1-start)*count/p.Value)
		}
		count = max(count-p.Value, 0)
	}
	return 0
}

// frequent ranks the attributes of a comparison of failed spans with the others.
func (d *Differences) frequent(c *Comparison) *Frequent {
	d.rank(c.Selection)
	out := &Frequent{Spans: whole(d.spans.both()), Failed: d.Selected, After: c.Start, Completeness: d.Completeness}
	if d.Stored != nil {
		out.Stored = d.Stored.Selected + d.Stored.Rest
	}
	explainsFailures := map[string]float64{}
	for _, a := range d.Attributes {
		if !a.Restates && !a.Ranges {
			explainsFailures[a.Attribute] = a.Score
		}
	}
	all := []FrequentAttribute{}
	for name, of := range d.compared {
		a := of.frequent(name)
		if slices.ContainsFunc(a.Values, func(v FrequentValue) bool { return v.Spans < out.Spans }) {
			// The root gives a chance to attributes that only the entry span of each request has.
			a.score = (math.Sqrt(d.splits(&a)) + explainsFailures[name]) * d.interestIn(&a)
			all = append(all, a)
		}
	}
	slices.SortFunc(all, moreTelling)
	demoteRepeats(all)
	slices.SortFunc(all, moreTelling)
	out.Attributes = all[:min(len(all), frequentAttributes)]
	return out
}

// frequent returns the most frequent values of an attribute.
func (of *compared) frequent(name string) FrequentAttribute {
	a := FrequentAttribute{Attribute: name}
	for literal, n := range of.values {
		text, isText := of.texts[literal]
		if !isText {
			text = literal
		}
		isUnset := text == "" && name == "statusMessage"
		if len(literal) > longestValue {
			a.More = true
		} else if !isUnset {
			a.Values = append(a.Values, FrequentValue{
				Value: text, Condition: name + " = " + literal, literal: literal,
				Spans: whole(n.both()), Failed: whole(n[selected]), AtLeast: of.count(literal) != *n,
			})
		}
	}
	slices.SortFunc(a.Values, func(x, y FrequentValue) int {
		return cmp.Or(cmp.Compare(y.Spans, x.Spans), cmp.Compare(x.literal, y.literal))
	})
	if len(a.Values) > frequentValues {
		a.Values = a.Values[:frequentValues]
		a.More = true
	}
	return a
}

// splits returns how likely it is that one span has a listed value, and another lacks it. That is near 0 for an
// attribute that hardly varies, for a rare one, and for an ID.
func (d *Differences) splits(a *FrequentAttribute) (chance float64) {
	stored := cmp.Or(d.stored.compared[a.Attribute], &compared{})
	for _, v := range a.Values {
		if n := stored.values[v.literal]; n != nil && n.both() > 1 {
			share := float64(v.Spans) / d.spans.both()
			chance += share * max(1-share, 0)
		}
	}
	return min(chance, 1) // the shares of a list's values add up to more
}

// interestIn weighs an attribute by what its name and its values say about it.
func (d *Differences) interestIn(a *FrequentAttribute) float64 {
	attribute := a.Attribute
	key := KeyOf(attribute)
	family, _, _ := strings.Cut(key, ".")
	describesSender := strings.HasPrefix(attribute, "instrumentation") || slices.Contains([]string{"telemetry", "process", "os"}, family)
	switch {
	case describesSender || !d.isActionable(attribute, a.Values[0].Value):
		return 0.1
	case len(a.Values) == 1: // it mostly tells which library has made a span
		return 0.5
	case endsWith(attribute, "route") || isCustomer(attribute):
		return 6
	case slices.Contains(broadest, attribute) || isSwitch(attribute) || describesOutcome(attribute):
		return 2
	}
	return 1
}

func moreTelling(a, b FrequentAttribute) int {
	place := func(attribute string) uint { return uint(slices.Index(leading, attribute)) } // the others come last
	return cmp.Or(
		cmp.Compare(place(a.Attribute), place(b.Attribute)), cmp.Compare(b.score, a.score),
		cmp.Compare(breadth(a.Attribute), breadth(b.Attribute)), cmp.Compare(a.Attribute, b.Attribute))
}

// demoteRepeats lowers the scores of attributes that most likely select the same spans as earlier ones in a ranking.
// A deployment has the counts of its service, and a host says little once the pod is listed.
func demoteRepeats(ranked []FrequentAttribute) {
	const ofTwin = 0.01
	const ofNextInstance = 0.25
	seen := map[string]bool{}
	ofInstance := 1.0
	for i := range ranked {
		a := &ranked[i]
		var counts []int64
		for _, v := range a.Values {
			counts = append(counts, v.Spans, v.Failed)
		}
		key := fmt.Sprint(counts)
		if seen[key] {
			a.score *= ofTwin
		} else if isInstance(a.Attribute) {
			a.score *= ofInstance
			ofInstance *= ofNextInstance
		}
		if a.Attribute != "status" { // its twin may well be the cause of the failures
			seen[key] = true
		}
	}
}
