package differences

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

const (
	// minCauseEvidence is the minimum evidence for a cause. Versions, regions and pods are such frequent causes
	// that they get a bonus of usualSuspect.
	minCauseEvidence, usualSuspect = 9, 4
	// A cause must cover minCovered of the excess bad calls. Its share of the bad calls must exceed its
	// share of the other calls by minShareGap.
	minCovered, minShareGap = 0.4, 0.15
	// Calls with the cause must have degraded MinContrast times as much as calls without it.
	MinContrast = 3
	// maxCauseValues is how many values of one attribute a cause can have.
	maxCauseValues = 5

	// An attribute has changed everywhere if minEverywhere of the affected calls have a value that at most
	// maxEarlierShare times as many had before. A release needs only minReleased, because a rollout takes time.
	minEverywhere, minReleased, maxEarlierShare = 0.85, 0.6, 0.25
	// minDrift is the shift at which an attribute counts as changing by itself.
	minDrift = 0.4
)

// candidate is a possible cause.
type candidate struct {
	Cause
	evidence float64
	literals []string // its values in TraceQL syntax, or
	interval interval // its range
	// key and variants are those of a flag, uncut.
	key      string
	variants []string
}

// count returns the number of spans that have the candidate.
func (c *candidate) count(of *compared) (n sides) {
	if c.literals == nil {
		return c.interval.count(of.numbers)
	}
	for _, literal := range c.literals {
		if listed := of.values[literal]; listed != nil {
			n = n.plus(*listed)
		}
	}
	return n
}

// candidateOf returns the candidate that has any of some values of an attribute.
func candidateOf(a *Difference, values []Value) candidate {
	c := candidate{Attribute: a.Attribute, evidence: values[0].evidence, interval: a.interval}
	var texts, conditions []string
	for _, v := range values {
		c.Affected, c.Others = min(c.Affected+v.Selected, 1), min(c.Others+v.Rest, 1)
		texts, conditions = append(texts, v.Value), append(conditions, v.Condition)
		if !a.Ranges {
			c.literals = append(c.literals, strings.TrimPrefix(v.Condition, a.Attribute+" = "))
		}
	}
	c.Value = anyOf(texts)
	c.Condition = eitherOf(conditions)
	if len(texts) > 1 {
		c.Values = texts
	}
	return c
}

// anyOf returns a text such as "a, b or c".
func anyOf(texts []string) string {
	last := len(texts) - 1
	if last == 0 {
		return texts[0]
	}
	return strings.Join(texts[:last], ", ") + " or " + texts[last]
}

// eitherOf returns the TraceQL condition that one of some conditions holds.
func eitherOf(conditions []string) string {
	if len(conditions) > 1 {
		return "(" + strings.Join(conditions, " || ") + ")"
	}
	return strings.Join(conditions, "")
}

// mayCause reports whether an attribute can be a cause, that is, whether it describes something about a
// call other than its outcome.
func mayCause(attribute string) bool {
	return !describesOutcome(attribute) && !strings.HasPrefix(attribute, "event") && !describesEvaluation(attribute)
}

// mayExplain reports whether an attribute can be the cause of what d has selected, rather than its effect.
func (d *Differences) mayExplain(a *Difference) bool {
	followsFromFailure := d.outcome && (describesResponse(a.Attribute) || describesDuration(a.Attribute)) || slices.Contains(d.effects, a.Attribute)
	return mayCause(a.Attribute) && !a.Restates && !followsFromFailure
}

// candidates returns the best explanation of each attribute for why calls are selected, best first. usual is the
// share of calls that the selection matches in the baseline.
func (d *Differences) candidates(usual float64) (all []candidate) {
	for i := range d.Attributes {
		a := &d.Attributes[i]
		var best candidate
		values := d.actionable(a.Attribute, a.typical)
		for n := 1; n <= len(values) && d.mayExplain(a); n++ {
			c := candidateOf(a, values[:n])
			if of := d.compared[a.Attribute]; n > 1 {
				if of.isList {
					break // the fractions of its values do not add up
				}
				c.evidence = d.evidenceFor(c.Affected, c.Others) - float64(n)*math.Log(float64(len(of.values))) - float64(n-1)*minEvidence
			}
			if slices.Contains(broadest, a.Attribute) {
				c.evidence += usualSuspect
			}
			if c.evidence > best.evidence && d.explains(&c, usual) {
				best = c
			}
		}
		if best.evidence > 0 {
			all = byWeight(all, best)
		}
	}
	return all
}

// byWeight inserts a candidate into a list, best first. Among equivalent attributes the broadest comes first, and stays first.
func byWeight(all []candidate, c candidate) []candidate {
	at := slices.IndexFunc(all, func(o candidate) bool { return c.weight() > o.weight()+0.01 })
	if at < 0 {
		return append(all, c)
	}
	return slices.Insert(all, at, c)
}

// evidenceFor returns the evidence that two fractions of the stored spans of d differ.
func (d *Differences) evidenceFor(affected, others float64) float64 {
	n := d.stored.spans
	return significance.Evidence(affected*n[selected], n[selected], others*n[rest], n[rest])
}

// explains reports whether a candidate is significant, and accounts for enough of the excess bad calls.
func (d *Differences) explains(c *candidate, usual float64) bool {
	bad, all := d.spans[selected], d.spans.both()
	with := c.Affected*bad + c.Others*d.spans[rest]
	added, covered := bad-usual*all, c.Affected*bad-usual*with
	return c.evidence >= d.neededEvidence() && c.Affected-c.Others >= minShareGap &&
		covered >= minCovered*added && covered*(all-with) >= MinContrast*(added-covered)*with
}

// neededEvidence returns the evidence that a cause needs. Each attribute that varies is another chance of a coincidence.
func (d *Differences) neededEvidence() float64 {
	varying := 0
	for _, of := range d.compared {
		if len(of.values) > 1 {
			varying++
		}
	}
	return max(minCauseEvidence, 2*minEvidence+math.Log(float64(varying)))
}

// complete reports whether all spans were counted.
func (d *Differences) complete() bool {
	return d.Completeness.Truncated == "" && d.Completeness.Complete() && !d.Completeness.Estimated
}

// conclusive reports whether the absence of a cause means something: all spans were counted, and they are enough
// to reveal a value that nine in ten selected spans have, and one in ten of the others.
func (d *Differences) conclusive() bool {
	return d.complete() && d.evidenceFor(0.9, 0.1) >= minCauseEvidence
}

// isVisibleTo reports whether a user may see the attributes of all compared spans.
func (d *Differences) isVisibleTo(user *redact.Reader) bool {
	if user == nil {
		return true
	}
	var visible float64
	for namespace := range user.Namespaces() {
		if of := d.stored.compared["resource."+semconv.K8sNamespace]; of != nil && of.values[strconv.Quote(namespace)] != nil {
			visible += of.values[strconv.Quote(namespace)].both()
		}
	}
	return visible >= d.stored.spans.both()
}

// fractions converts counts of spans to fractions of d's sides.
func (d *Differences) fractions(n sides) (affected, others float64) {
	return min(n[selected]/max(d.spans[selected], 1), 1), min(n[rest]/max(d.spans[rest], 1), 1)
}

// causeOf returns the Cause for an attribute value, which is given as a TraceQL literal.
func (d *Differences) causeOf(attribute, value string) Cause {
	c := Cause{Attribute: attribute, Value: value, Condition: attribute + " = " + value}
	if text, err := strconv.Unquote(value); err == nil {
		c.Value = text
	}
	c.Affected, c.Others = d.fractions(d.compared[attribute].count(value))
	return c
}

// commonest returns the few values of an attribute that at least one in twenty selected spans have. ok is false if
// together they cover too little.
func (d *Differences) commonest(attribute string) (c candidate, ok bool) {
	of := d.compared[attribute]
	if of == nil {
		return c, false
	}
	var values []Value
	for _, literal := range slices.Sorted(maps.Keys(of.values)) {
		if one := d.causeOf(attribute, literal); one.Affected >= 0.05 && d.isActionable(attribute, one.Value) {
			values = append(values, Value{Value: one.Value, Condition: one.Condition, Selected: one.Affected})
		}
	}
	if values == nil {
		return c, false
	}
	slices.SortFunc(values, moreTypical)
	c = candidateOf(&Difference{Attribute: attribute}, values[:min(len(values), maxCauseValues)])
	return c, c.Affected >= minShareGap
}

// shift returns the fraction of the selected spans whose values of an attribute are significantly more frequent
// than in the rest, less that fraction of the rest.
func (d *Differences) shift(attribute string) (shift float64) {
	if i := slices.IndexFunc(d.Attributes, func(a Difference) bool { return a.Attribute == attribute }); i >= 0 {
		for _, v := range d.Attributes[i].typical {
			shift += v.Selected - v.Rest
		}
	}
	return shift
}

// newValues returns the values and ranges that nearly all selected calls have and that few earlier calls had.
// before compares the two halves of the earlier time, and now has all calls of the finding's time.
func (d *Differences) newValues(before, now *Differences) (found []candidate) {
	for i := range d.Attributes {
		a := &d.Attributes[i]
		c := candidateOf(a, a.typical[:1])
		switch {
		case !d.mayExplain(a) || !d.isActionable(a.Attribute, c.Value) || c.Others > maxEarlierShare*c.Affected:
		case c.count(now.compared[a.Attribute]).both() < 2*c.Others*now.spans.both(): // it is as frequent as ever
		case isRelease(a.Attribute) && c.Affected >= minReleased:
			found = append(found, c)
		case isInstance(a.Attribute) || c.Affected < minEverywhere || c.evidence < minCauseEvidence:
		case before.hasBothSides() && before.shift(a.Attribute) < minDrift:
			found = append(found, c)
		}
	}
	return found
}

// asChanges marks candidates as changes, and sorts them. Releases and flags come first, because they explain other changes.
func asChanges(found []candidate) []candidate {
	for i := range found {
		found[i].Changed = true
	}
	follows := func(c candidate) bool { return !isRelease(c.Attribute) && c.Flag == "" }
	slices.SortStableFunc(found, func(a, b candidate) int {
		return cmp.Or(cmpbool.FalseFirst(follows(a), follows(b)), cmp.Compare(b.Affected-b.Others, a.Affected-a.Others), cmp.Compare(breadth(a.Attribute), breadth(b.Attribute)))
	})
	return found
}
