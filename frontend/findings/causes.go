package findings

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/traffic"
	"github.com/clewtrace/clew/querier/traceql"
)

const (
	// minCauseEvidence is the minimum evidence for a cause. Versions, regions and pods are such frequent causes
	// that they get a bonus of usualSuspect.
	minCauseEvidence, usualSuspect = 9, 4
	// A cause must cover minCovered of the excess bad calls. Its share of the bad calls must exceed its
	// share of the other calls by minShareGap.
	minCovered, minShareGap = 0.4, 0.15
	// Calls with the cause must have degraded minContrast times as much as calls without it.
	minContrast = 3
)

// Cause is an attribute value that the affected calls have in common. Affected and Others are the
// fractions of the affected calls and of the other calls that have it.
type Cause struct {
	Attribute string  `json:"attribute"` // in TraceQL syntax
	Value     string  `json:"value"`
	Condition string  `json:"condition"`
	Affected  float64 `json:"affected"`
	Others    float64 `json:"others"`

	arrived bool // the fractions compare all calls since the finding began with the calls before
}

// causeQuery describes the calls of a finding to findCauses.
type causeQuery struct {
	service traffic.Service
	// calls is the TraceQL condition for the calls among the spans of service, and bad is the condition for the
	// affected ones among them.
	calls, bad string
	// since and until are the limits of the finding. during is the part of that time whose spans are read.
	since, until time.Time
	during       period
	// usual is the share of calls that bad matches in the baseline.
	usual float64
	// part is set if the finding was detected in only one version, region or pod.
	part part
	// weighted is set if the traffic is sampled.
	weighted bool
	// compared is the comparison of bad with the other calls, if the caller has already made it.
	compared *Differences
}

// findCauses sets the Causes and AttributesCompared of a finding. It returns q.calls, narrowed to the calls
// that have the first cause.
func (f *finder) findCauses(ctx context.Context, found *Finding, q *causeQuery) (calls string, err error) {
	d, since, length := q.compared, q.since, time.Duration(q.during.to-q.during.from)
	if d == nil {
		if d, err = f.compareCalls(ctx, q, q.calls, q.bad, q.during, period{}); err != nil {
			return q.calls, err
		}
	}
	calls = q.calls
	if cause, ok := d.cause(q.usual); ok {
		found.Causes, calls = append(found.Causes, cause), calls+" && "+cause.Condition
		// Look for a second cause among the calls that have the first. That rules out attributes that are
		// merely correlated with the first, such as the pods of a version.
		within, err := f.compareCalls(ctx, q, calls, q.bad, q.during, period{})
		if err != nil {
			return calls, err
		}
		if next, ok := within.cause(q.usual); ok {
			found.Causes = append(found.Causes, d.causeOf(next.Attribute, strings.TrimPrefix(next.Condition, next.Attribute+" = ")))
		}
	} else if q.part != (part{}) {
		found.Causes, calls = append(found.Causes, d.causeOf(q.part.attribute(), strconv.Quote(q.part.value))), calls+" && "+q.part.condition()
	} else {
		// If all pods got a new version at once, the calls of that time do not differ in version. Compare
		// them with earlier calls instead.
		after := periodOf(since, since.Add(min(q.until.Sub(since), length/2+time.Minute)))
		around, err := f.compareCalls(ctx, q, calls, "true", period{periodOf(since.Add(-max(length/2, 5*time.Minute)), since).from, after.to}, after)
		if err != nil {
			return calls, err
		}
		found.Causes = append(found.Causes, around.arrived()...)
	}
	found.AttributesCompared = true
	return calls, nil
}

// causeSentences describes the causes of a finding, with a space before each sentence. adjective describes the
// affected calls, as "slow" does.
func causeSentences(f *Finding, adjective string) string {
	var b strings.Builder
	for _, c := range f.Causes {
		if c.arrived {
			fmt.Fprintf(&b, " %s of the calls since then have %s, and %s of those before.", percent(c.Affected), c.Condition, percent(c.Others))
		} else {
			fmt.Fprintf(&b, " %s of the %s calls have %s, and %s of the others.", percent(c.Affected), adjective, c.Condition, percent(c.Others))
		}
	}
	return b.String()
}

// compareCalls compares the calls that match two conditions with those that match only the first.
func (f *finder) compareCalls(ctx context.Context, of *causeQuery, calls, selection string, all, selected period) (*Differences, error) {
	q, err := traceql.Parse(spansOf(of.service, calls) + " | { " + selection + " }")
	if err != nil {
		return nil, err
	}
	stages := q.Pipeline.Stages
	c := &Comparison{Spans: &traceql.Pipeline{Stages: stages[:1]}, Start: all.from, End: all.to, SelectionStart: selected.from, SelectionEnd: selected.to}
	c.Weighted = of.weighted
	c.Selection, _ = stages[1].(*traceql.Filter)
	d, err := Compare(ctx, f.source, f.tenant, c)
	if err == nil {
		f.addCompleteness(&d.Completeness.Completeness)
	}
	return d, err
}

// mayCause reports whether an attribute can be a cause, that is, whether it describes something about a
// call other than its outcome.
func mayCause(attribute string) bool {
	return !describesOutcome(attribute) && !strings.HasPrefix(attribute, "event") && (!isID(attribute) || attribute == "resource.service.instance.id")
}

// cause returns the value that best explains why calls are selected. usual is the share of calls that the
// selection matches in the baseline.
func (d *Differences) cause(usual float64) (best Cause, ok bool) {
	bad, others := d.spans[selected], d.spans[rest]
	most := 0.0
	for _, a := range d.Attributes { // among equivalent attributes the broadest comes first, and wins
		v := a.Values[0]
		sure := v.evidence
		if slices.Contains(broadest, a.Attribute) {
			sure += usualSuspect
		}
		with := v.Selected*bad + v.Rest*others
		added, covered := bad-usual*(bad+others), v.Selected*bad-usual*with
		explains := covered >= minCovered*added && covered*(bad+others-with) >= minContrast*(added-covered)*with
		if mayCause(a.Attribute) && sure >= minCauseEvidence && sure > most+0.01 && v.Selected-v.Rest >= minShareGap && explains {
			best, most, ok = Cause{Attribute: a.Attribute, Value: v.Value, Condition: v.Condition, Affected: v.Selected, Others: v.Rest}, sure, true
		}
	}
	return best, ok
}

// causeOf returns the Cause for an attribute value, which is given as a TraceQL literal.
func (d *Differences) causeOf(attribute, value string) Cause {
	c := Cause{Attribute: attribute, Value: value, Condition: attribute + " = " + value}
	if text, err := strconv.Unquote(value); err == nil {
		c.Value = text
	}
	if of := d.compared[attribute]; of != nil && of.values[value] != nil {
		c.Affected, c.Others = of.values[value][selected]/max(d.spans[selected], 1), of.values[value][rest]/max(d.spans[rest], 1)
	}
	return c
}

// arrived returns the version or image, if any, that most selected calls have and that hardly any earlier
// calls had.
func (d *Differences) arrived() []Cause {
	for _, a := range d.Attributes {
		// A different region or pod more likely just shows where a few large traces happened to run.
		release := strings.HasPrefix(a.Attribute, "resource.") && (strings.Contains(a.Attribute, "version") || strings.Contains(a.Attribute, "image"))
		if v := a.Values[0]; release && v.Selected >= 0.6 && v.Rest <= 0.1*v.Selected {
			return []Cause{{a.Attribute, v.Value, v.Condition, v.Selected, v.Rest, true}}
		}
	}
	return nil
}
