package findings

import (
	"cmp"
	"context"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

const (
	// Causes are looked for in so many minutes of an episode, or in as many as have so many spans of all services.
	comparedMinutes, comparedSpans = 30, 1e6
	// leastCause is the evidence that a cause needs. Versions, regions and pods are so often the cause that
	// they start with some.
	leastCause, usualSuspect = 9, 4
	// A cause has so much of the calls that are bad beyond the usual, and so much more of the bad calls than of others.
	leastCovered, leastApart = 0.4, 0.15
	// Calls with it have become so many times as much worse as those without.
	leastContrast = 3
	// mostMessage is in bytes.
	mostMessage = 300
)

// period is the spans that start in (from, to], in nanoseconds since the Unix epoch.
type period struct{ from, to uint64 }

func periodOf(from, to time.Time) period {
	return period{uint64(max(from.UnixNano(), 0)), uint64(max(to.UnixNano(), 0))}
}

// compared returns the time of a group that is read: its last, or its middle once it is over.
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

// explain reads spans for the causes, the message and the examples of a finding. They are those of its clearest
// operation: among several, whatever tells the operations apart would pass for a cause.
func (f *finder) explain(ctx context.Context, found *Finding) error {
	g := found.group
	lead := g.lead()
	from, to := g.compared()
	during, length := periodOf(from, to), to.Sub(from)
	since := g.line.time(g.from)
	bad := lead.test.condition()
	d, err := f.compare(ctx, spansOf(lead.service, lead.calls()), bad, during, period{})
	if err != nil {
		return err
	}
	if lead.dependency.Name != "" {
		lead.peerKey = d.keyWith(lead.peerKeys(), lead.address)
		found.Query, found.Selection = spansOf(lead.service, lead.calls()), spansOf(lead.service, lead.calls()+" && "+bad)
	}
	if found.Kind == Errors {
		found.Message = d.message()
	}
	calls := lead.calls()
	if cause, ok := d.cause(lead.usual.share(lead.test)); ok {
		found.Causes, calls = append(found.Causes, cause), calls+" && "+cause.Condition
		// What only goes with the first cause, as the pods of a version do, tells nothing among its calls.
		within, err := f.compare(ctx, spansOf(lead.service, calls), bad, during, period{})
		if err != nil {
			return err
		}
		if next, ok := within.cause(lead.usual.share(lead.test)); ok {
			found.Causes = append(found.Causes, d.causeOf(next.Attribute, strings.TrimPrefix(next.Condition, next.Attribute+" = ")))
		}
	} else if lead.part != (part{}) {
		found.Causes, calls = append(found.Causes, d.causeOf(lead.part.attribute(), strconv.Quote(lead.part.value))), calls+" && "+lead.part.condition()
	} else {
		// If all pods got a new version at once, the calls of that time do not differ in it.
		after := periodOf(since, since.Add(min(g.line.time(g.to).Sub(since), length/2+time.Minute)))
		around, err := f.compare(ctx, spansOf(lead.service, calls), "true", period{periodOf(since.Add(-max(length/2, 5*time.Minute)), since).from, after.to}, after)
		if err != nil {
			return err
		}
		found.Causes = append(found.Causes, around.arrived()...)
	}
	// One that is plainly slow, if there is one.
	if typical := lead.during.quantile(1-lead.during.share(lead.test)/2) * 0.9; found.Kind == Slow {
		found.Example, err = f.example(ctx, spansOf(lead.service, calls+" && "+bad+" && duration > "+durationText(typical)), during)
	}
	if found.Example == nil && err == nil {
		found.Example, err = f.example(ctx, spansOf(lead.service, calls+" && "+bad), during)
	}
	if err != nil {
		return err
	}
	normal := " && status != error && duration >= " + durationText(lead.usual.quantile(0.25)/1.5) + " && duration <= " + durationText(lead.usual.quantile(0.75)*1.2)
	baselineEnd := g.line.time(lead.baselineSteps[len(lead.baselineSteps)-1] + 1)
	found.Normal, err = f.example(ctx, spansOf(lead.service, lead.calls()+normal), periodOf(baselineEnd.Add(-comparedMinutes*time.Minute), baselineEnd))
	return err
}

func (f *finder) compare(ctx context.Context, spans, selection string, all, selected period) (*Differences, error) {
	q, err := traceql.Parse(spans + " | { " + selection + " }")
	if err != nil {
		return nil, err
	}
	stages := q.Pipeline.Stages
	c := &Comparison{Spans: &traceql.Pipeline{Stages: stages[:1]}, Start: all.from, End: all.to, SelectionStart: selected.from, SelectionEnd: selected.to}
	c.Selection, _ = stages[1].(*traceql.Filter)
	d, err := Compare(ctx, f.source, f.tenant, c)
	if err == nil {
		f.addCompleteness(&d.Completeness.Completeness)
	}
	return d, err
}

// example returns a span of the newest trace that has one; nil if there is none.
func (f *finder) example(ctx context.Context, spans string, p period) (*Example, error) {
	q, err := traceql.Parse(spans)
	if err != nil {
		return nil, err
	}
	a, err := f.source.SearchTraceQL(ctx, f.tenant, &traceql.SearchRequest{Query: q, Start: p.from, End: p.to, Limit: 1, SpansPerSpanset: 1})
	if err != nil {
		return nil, err
	}
	f.addCompleteness(&a.Completeness.Completeness)
	if len(a.Traces) == 0 || len(a.Traces[0].Spansets) == 0 || len(a.Traces[0].Spansets[0].Spans) == 0 {
		return nil, nil
	}
	t := &a.Traces[0]
	return &Example{hex.EncodeToString(t.ID[:]), hex.EncodeToString(t.Spansets[0].Spans[0].ID[:])}, nil
}

// mayCause reports whether an attribute can be a cause: it says something of a call other than how it went.
func mayCause(attribute string) bool {
	return !tellsOutcome(attribute) && !strings.HasPrefix(attribute, "event") && (!isID(attribute) || attribute == "resource.service.instance.id")
}

// cause returns the value that explains best why calls are selected, of which the share usual always was.
func (d *Differences) cause(usual float64) (best Cause, ok bool) {
	bad, others := float64(d.Selected), float64(d.Rest)
	most := 0.0
	for _, a := range d.Attributes { // of those that say the same the broadest is first, and stays
		v := a.Values[0]
		sure := v.evidence
		if slices.Contains(broadest, a.Attribute) {
			sure += usualSuspect
		}
		with := v.Selected*bad + v.Rest*others
		added, covered := bad-usual*(bad+others), v.Selected*bad-usual*with
		explains := covered >= leastCovered*added && covered*(bad+others-with) >= leastContrast*(added-covered)*with
		if mayCause(a.Attribute) && sure >= leastCause && sure > most+0.01 && v.Selected-v.Rest >= leastApart && explains {
			best, most, ok = Cause{Attribute: a.Attribute, Value: v.Value, Condition: v.Condition, Affected: v.Selected, Others: v.Rest}, sure, true
		}
	}
	return best, ok
}

// causeOf returns the shares of a value, given as TraceQL writes it.
func (d *Differences) causeOf(attribute, value string) Cause {
	c := Cause{Attribute: attribute, Value: value, Condition: attribute + " = " + value}
	if text, err := strconv.Unquote(value); err == nil {
		c.Value = text
	}
	if of := d.compared[attribute]; of != nil && of.values[value] != nil {
		c.Affected, c.Others = of.values[value][selected]/max(float64(d.Selected), 1), of.values[value][rest]/max(float64(d.Rest), 1)
	}
	return c
}

// arrived returns the version or image that most selected calls have, and hardly any before; if there is one.
func (d *Differences) arrived() []Cause {
	for _, a := range d.Attributes {
		// Another region or pod is rather where a few large traces happened to be.
		release := strings.HasPrefix(a.Attribute, "resource.") && (strings.Contains(a.Attribute, "version") || strings.Contains(a.Attribute, "image"))
		if v := a.Values[0]; release && v.Selected >= 0.6 && v.Rest <= 0.1*v.Selected {
			return []Cause{{a.Attribute, v.Value, v.Condition, v.Selected, v.Rest, true}}
		}
	}
	return nil
}

// keyWith returns the attribute of spans in which all have a text; empty if none of keys is one.
func (d *Differences) keyWith(keys []string, text string) string {
	for _, key := range keys {
		if of := d.compared["span."+key]; of != nil {
			if n := of.values[strconv.Quote(text)]; n != nil && int64(n[selected]+n[rest]) == d.Selected+d.Rest {
				return key
			}
		}
	}
	return ""
}

// message returns the most common text of errors in the selection. A type stands in where each has another.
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
	if len(best) > mostMessage {
		return strings.ToValidUTF8(best[:mostMessage], "") + "…"
	}
	return best
}
