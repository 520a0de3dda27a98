package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// The search for causes reads at most comparedMinutes of an episode. It reads fewer minutes if they
	// hold more than comparedSpans spans of all services.
	comparedMinutes, comparedSpans = 30, 1e6
	// minCauseEvidence is the minimum evidence for a cause. Versions, regions and pods are such frequent causes
	// that they get a bonus of usualSuspect.
	minCauseEvidence, usualSuspect = 9, 4
	// A cause must cover minCovered of the excess bad calls. Its share of the bad calls must exceed its
	// share of the other calls by minShareGap.
	minCovered, minShareGap = 0.4, 0.15
	// Calls with the cause must have degraded minContrast times as much as calls without it.
	minContrast = 3
	// maxMessageBytes is the maximum length of Finding.Message in bytes.
	maxMessageBytes = 300
)

// period selects the spans that start in (from, to], in nanoseconds since the Unix epoch.
type period struct{ from, to uint64 }

func periodOf(from, to time.Time) period {
	return period{uint64(max(from.UnixNano(), 0)), uint64(max(to.UnixNano(), 0))}
}

// compared returns the time range whose spans are read for a group: the end of the group while it is
// ongoing, and its middle once it is over.
func (g *group) compared() (from, to time.Time) {
	from, to = g.line.time(g.from), g.line.time(g.to)
	perMinute := slices.Max(g.fleet.spans[g.from:g.to]) / float64(g.line.step)
	length := time.Duration(min(max(comparedSpans/max(perMinute, 1), 2), comparedMinutes)) * time.Minute
	switch spare := to.Sub(from) - length; {
	case spare <= 0:
		return from, to
	case g.ongoing && g.line.step == 1:
		return from.Add(spare), to
	default:
		return from.Add(spare / 2), to.Add(-spare / 2)
	}
}

// explain reads spans to find the causes, error message and examples of a finding. It looks only at the
// operation with the strongest evidence: with several operations, any attribute that distinguishes them
// would look like a cause.
func (f *finder) explain(ctx context.Context, found *Finding) error {
	g := found.group
	lead := g.lead()
	from, to := g.compared()
	during, length := periodOf(from, to), to.Sub(from)
	since := g.line.time(g.from)
	bad := lead.badCalls()
	d, err := f.compare(ctx, lead, lead.calls(), bad, during, period{})
	if err != nil {
		return err
	}
	if lead.dependency.Name != "" {
		if key := d.keyWith(lead.peerKeys(), lead.address); key != "" {
			lead.peerFilter = lead.callsByKeys(key)
		} else if d.Selected+d.Rest == 0 { // the name of the dependency is derived, for example from a URL
			lead.peerFilter = rollups.Node{Name: lead.address, Kind: lead.dependency.Kind}.Calls()
			if d, err = f.compare(ctx, lead, lead.calls(), bad, during, period{}); err != nil {
				return err
			}
		}
		found.Query, found.Selection = spansOf(lead.service, lead.calls()), spansOf(lead.service, lead.calls()+" && "+bad)
	}
	if found.Kind == Errors {
		found.Message = d.message()
	}
	calls := lead.calls()
	if cause, ok := d.cause(lead.usual.share(lead.test)); ok {
		found.Causes, calls = append(found.Causes, cause), calls+" && "+cause.Condition
		// Look for a second cause among the calls that have the first. That rules out attributes that are
		// merely correlated with the first, such as the pods of a version.
		within, err := f.compare(ctx, lead, calls, bad, during, period{})
		if err != nil {
			return err
		}
		if next, ok := within.cause(lead.usual.share(lead.test)); ok {
			found.Causes = append(found.Causes, d.causeOf(next.Attribute, strings.TrimPrefix(next.Condition, next.Attribute+" = ")))
		}
	} else if lead.part != (part{}) {
		found.Causes, calls = append(found.Causes, d.causeOf(lead.part.attribute(), strconv.Quote(lead.part.value))), calls+" && "+lead.part.condition()
	} else {
		// If all pods got a new version at once, the calls of that time do not differ in version. Compare
		// them with earlier calls instead.
		after := periodOf(since, since.Add(min(g.line.time(g.to).Sub(since), length/2+time.Minute)))
		around, err := f.compare(ctx, lead, calls, "true", period{periodOf(since.Add(-max(length/2, 5*time.Minute)), since).from, after.to}, after)
		if err != nil {
			return err
		}
		found.Causes = append(found.Causes, around.arrived()...)
	}
	return f.examples(ctx, found, calls, during)
}

// compare compares the calls that match two conditions with those that match only the first.
func (f *finder) compare(ctx context.Context, e *episode, calls, selection string, all, selected period) (*Differences, error) {
	q, err := traceql.Parse(spansOf(e.service, calls) + " | { " + selection + " }")
	if err != nil {
		return nil, err
	}
	stages := q.Pipeline.Stages
	c := &Comparison{Spans: &traceql.Pipeline{Stages: stages[:1]}, Start: all.from, End: all.to, SelectionStart: selected.from, SelectionEnd: selected.to}
	c.Weighted = e.during.Estimated() || e.usual.Estimated()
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

// keyWith returns the first of keys whose span attribute equals text in all compared spans, or "".
func (d *Differences) keyWith(keys []string, text string) string {
	for _, key := range keys {
		if of := d.compared["span."+key]; of != nil {
			if n := of.values[strconv.Quote(text)]; n != nil && math.Abs(n[selected]+n[rest]-d.spans[selected]-d.spans[rest]) < 0.5 {
				return key
			}
		}
	}
	return ""
}

// message returns the most common error message in the selection. It falls back to the error type if the
// messages all differ.
func (d *Differences) message() string {
	best, most := "", 0.0
	for _, attribute := range []string{"event.exception.message", "statusMessage", "event.exception.type", "span.error.type"} {
		of := d.compared[attribute]
		if of == nil {
			continue
		}
		text, n := "", 0.0
		for value, s := range of.texts {
			if m := of.values[value][selected]; cmp.Or(cmp.Compare(m, n), cmp.Compare(text, s)) > 0 {
				text, n = s, m
			}
		}
		if n > 2*most {
			best, most = text, n
		}
	}
	if len(best) > maxMessageBytes {
		return strings.ToValidUTF8(best[:maxMessageBytes], "") + "…"
	}
	return best
}
