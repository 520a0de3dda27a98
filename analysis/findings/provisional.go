package findings

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/conditions"
	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/internal/listsort"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file has the words for conditions: why a finding wakes nobody, and a whole finding for a condition that no group
// explains. A page must not wait for its cause.

// WhyMinor says why an incident wakes nobody.
type WhyMinor struct {
	// Kind is one of brief, no_harm, not_judged, one_customer, made_good, on_top, sampling, steady_wait, lost_spans, renamed,
	// moved, recurring, unconfirmed and temporary_ends. Later releases may add kinds.
	Kind string `json:"kind"`
	// Text is a sentence for people.
	Text string `json:"text"`
}

// The reasons that are no excuse of a condition.
const (
	brief     conditions.Excuse = "brief"
	noHarm    conditions.Excuse = "no_harm"
	notJudged conditions.Excuse = "not_judged"
)

var excuseTexts = map[conditions.Excuse]string{
	brief:                  "The harm to requests, messages and jobs is too brief or too small to wake anybody.",
	noHarm:                 "No lasting harm shows where requests, messages and jobs enter.",
	notJudged:              "The harm at the entries could not be read.",
	conditions.OneCustomer: "The harm is to the added requests of one customer, and the others are served as usual.",
	conditions.MadeGood:    "A later attempt or a fallback makes up for the failures.",
	conditions.OnTop:       "The refused requests come on top of the usual ones, which still succeed.",
	conditions.Sampler:     "The number of harmed requests has not risen, but only their share.",
	conditions.SteadyWait:  "The wait does not grow, as with scheduled messages or a wrong clock.",
	conditions.LostSpans:   "Other spans show that the requests go on, so look at the exporter and the Collector.",
	conditions.Renamed:     "A new service or job has taken over the requests.",
	conditions.Moved:       "Another environment has taken over the requests.",
	conditions.Recurring:   "The requests stopped at this time on two earlier days too.",
	conditions.Unconfirmed: "The spans may only be late.",
	conditions.Temporary:   "A temporary environment seems to end.",
}

func why(excuse conditions.Excuse) *WhyMinor { return &WhyMinor{string(excuse), excuseTexts[excuse]} }

func (f *finder) whyMinor(g *group) *WhyMinor {
	excuse := g.excuse
	for _, c := range g.conditions {
		excuse = cmp.Or(excuse, c.Excuse)
	}
	switch lead := g.lead(); {
	case g.severity != Minor:
		return nil
	case excuse != "":
		return why(excuse)
	case f.Unjudged != nil:
		return why(notJudged)
	case lead.stray:
		return why(conditions.OnTop)
	case lead.stillCalled:
		return why(conditions.LostSpans)
	case g.noticed && !lead.isCount(), lead.isFall() && g.isAtEntryPoint(lead):
		return why(brief)
	}
	return why(noHarm)
}

const samplingNotice = "As many calls a minute fail or are slow as before, and the others have become fewer. A sampler that writes no weights has this effect."

// caveats returns the sentences that say how else a group can be read.
func (g *group) caveats() (sentences []string) {
	if slices.ContainsFunc(g.members, g.looksSampled) {
		sentences = append(sentences, samplingNotice)
	}
	at := slices.IndexFunc(g.conditions, func(c *conditions.Condition) bool { return c.Signal == conditions.Absent && c.Excuse == "" })
	if at >= 0 && g.severity != Minor && g.lead().isFall() {
		sentences = append(sentences, absenceSentences(g.conditions[at])...)
	}
	return sentences
}

func (g *group) looksSampled(e *episode) bool {
	if e.isCount() || e.isStatus() || e.part != (part{}) || e.during.Estimated() {
		return false
	}
	counts := func(calls *tally.Calls, steps int) significance.Counts {
		return significance.Counts{Minutes: float64(steps * int(g.line.step)), Requests: calls.Calls, Failed: calls.Bad[e.test]}
	}
	whole := min(e.to, g.line.completeSteps()) - e.from - 1 // the first step may be a mix
	if whole < 1 {
		return false
	}
	during := tally.Sum(g.line.tallies(nil, e.points)[e.from+1:][:whole])
	return significance.SamplingLooksBiased(significance.Change{Before: counts(&e.usual, len(e.baselineSteps)), Now: counts(&during, whole)})
}

// absenceSentences names both readings of an absence.
func absenceSentences(c *conditions.Condition) []string {
	sentences := []string{cmp.Or(map[conditions.Type]string{
		conditions.Operation: "Its requests seem to hang: spans within them arrive, but their own do not.",
		conditions.Queue:     fmt.Sprintf("Messages were still sent to %q. Either the consumer is stuck, or its spans are lost.", c.Name),
		conditions.Job:       "Either the job does not run, or its spans are lost.",
	}[c.Type], "Either the requests do not reach it, or their spans are lost or dropped by a sampler.")}
	if c.MayHaveMovedTo != "" {
		sentences = append(sentences, fmt.Sprintf("The calls may have moved to %s.", c.MayHaveMovedTo))
	}
	return sentences
}

// provisional returns the findings for the newest conditions that no group explains. Those in one place share one.
func (f *finder) provisional(ctx context.Context, groups []*group) (found []*Finding) {
	all := slices.Clone(f.judged.Conditions)
	listsort.Stable(all, func(a, b *conditions.Condition) int {
		return cmp.Or(listsort.FalseFirst(!a.IsFiring(), !b.IsFiring()), listsort.FalseFirst(a.Excuse != "", b.Excuse != ""),
			listsort.FalseFirst(a.Type == conditions.Environment, b.Type == conditions.Environment),
			listsort.FalseFirst(!a.Critical, !b.Critical), cmp.Compare(b.Share, a.Share))
	})
	for _, c := range all {
		from, isUnexplained := f.unexplainedFrom(c, groups)
		if !isUnexplained || c.Signal == conditions.Absent && f.isTemporary(ctx) {
			continue
		}
		p := f.findingOf(c, from)
		if c.Signal == conditions.Failed && f.request.Causes && len(found) < maxReads {
			f.blame(ctx, p, c, from)
		}
		isTogether := func(o *Finding) bool {
			isInPlace := o.Incident == p.Incident || c.Type == conditions.Environment && o.Kind == Silent
			return isInPlace && o.Since < cmp.Or(p.Until, math.MaxInt64) && p.Since < cmp.Or(o.Until, math.MaxInt64)
		}
		if at := slices.IndexFunc(found, isTogether); at >= 0 {
			found[at].Conditions = append(found[at].Conditions, p.Conditions...)
			found[at].named = append(found[at].named, p.named...)
			continue
		}
		p.describe(c, f.request.End)
		found = append(found, p)
	}
	return slices.DeleteFunc(found, func(p *Finding) bool { return !f.wantsProvisional(p) })
}

// unexplainedFrom returns the minute from which neither a group nor a known finding explains a condition. A short rest
// does not count, because they seldom end in the same minute.
func (f *finder) unexplainedFrom(c *conditions.Condition, groups []*group) (from rollups.Minute, ok bool) {
	if c.Withdrawn || c.Figures == nil || c.Excuse != "" && c.Excuse != conditions.LostSpans {
		return 0, false
	}
	var explained rollups.Minute
	for _, g := range groups {
		if slices.Contains(g.conditions, c) {
			explained = max(explained, g.line.minute(g.measuredTo()))
		}
	}
	for _, k := range f.request.Ongoing {
		if k.Until != 0 && !k.Provisional && slices.ContainsFunc(k.Conditions, func(o conditions.Condition) bool { return o.IsSame(c) }) {
			explained = max(explained, rollups.Of(time.UnixMilli(k.Until)))
		}
	}
	from = max(c.Onset(), explained)
	return from, explained == 0 || from+explainedMinutes <= c.Last+1
}

func (f *finder) wantsProvisional(p *Finding) bool {
	concerns := func(service string) bool { return slices.Contains(p.Services(), service) || p.Dependency == service }
	inRange := p.Since < f.request.End.UnixMilli() && (p.Until == 0 || p.Until > f.request.Start.UnixMilli())
	isOfAny := len(f.request.AnyOf) == 0 || slices.ContainsFunc(f.request.AnyOf, concerns)
	return inRange && isOfAny && (f.request.Service == "" || concerns(f.request.Service))
}

var signalKinds = map[conditions.Signal]Kind{
	conditions.Failed: Errors, conditions.Refused: Status, conditions.Slow: Slow, conditions.Lag: Lag, conditions.Absent: Silent,
}

// findingOf returns the finding for a condition from a minute on, without its words.
func (f *finder) findingOf(c *conditions.Condition, from rollups.Minute) *Finding {
	service := f.judged.Services.Service(c.Service, c.Namespace)
	p := &Finding{
		Kind: signalKinds[c.Signal], Severity: Major, Service: c.Service, ServiceNamespace: service.Qualifier(), OwnNamespace: c.Namespace,
		Since: from.Time().UnixMilli(), Incident: hashOf(service.String()), Query: c.Query, Selection: c.Selection,
		Causes: []Cause{}, Suffering: []string{}, Provisional: true, Unexplained: c.Signal.IsHarm(),
		Conditions: []conditions.Condition{*c}, named: []string{c.Service},
	}
	switch c.Type {
	case conditions.Queue:
		p.Peer = c.Name
	case conditions.Environment:
		p.Incident = hashOf()
		p.EndsEnvironment = true
		p.named = nil
	default:
		p.Operation = c.Name
	}
	p.Standing.Rank = ongoingRank
	switch {
	case c.Excuse != "":
		p.Severity = Minor
		p.WhyMinor = why(c.Excuse)
		p.Conditions = nil
		p.Standing.Rank = minorRank
	case c.Critical:
		p.Severity = Critical
	}
	p.measureCondition(c, from)
	if !c.IsFiring() {
		p.Until = (c.Last + 1).Time().UnixMilli()
		p.Standing.Rank = endedRank
	}
	p.ID = hashOf(string(p.Kind), service.String(), p.Operation, "")
	return p
}

func (f *Finding) measureCondition(c *conditions.Condition, from rollups.Minute) {
	from = max(from, c.First)
	sum := c.During(from, c.Last+1)
	value := func(m conditions.Figure, _ float64) float64 { return m.Harmed / m.Requests }
	f.Measure = string(f.Kind)
	f.Before = c.Usual.Harmed
	switch c.Signal {
	case conditions.Slow, conditions.Lag:
		value = func(m conditions.Figure, _ float64) float64 { return cmp.Or(m.Seconds, math.NaN()) }
		f.Measure = cmp.Or(countMeasures[f.Kind], "p95")
		f.Before = c.Usual.P95
	case conditions.Absent:
		value = func(m conditions.Figure, minutes float64) float64 { return m.Requests / minutes / 60 }
		f.Measure = countMeasures[f.Kind]
		f.Before = c.Usual.Rate / 60
		if !c.Critical && c.Type == conditions.Service {
			f.Kind = Traffic
		}
	default:
		f.Harm = &Harm{Lost: math.Round(max(sum.Added, 0))}
	}
	if c.Usual.IsFloor() {
		f.Before = 0
	}
	if now := value(sum, float64(c.Last+1-from)); !math.IsNaN(now) {
		f.Now = now
	}
	f.Calls = wholeCalls(sum.Requests)
	f.Standing.Score = max(sum.Added, 0)
	f.Series = Series{Start: c.First.Time().UnixMilli(), Step: time.Minute.Milliseconds(), Values: make([]*float64, len(c.Figures))}
	for i, m := range c.Figures {
		if v := value(m, 1); !math.IsNaN(v) {
			f.Series.Values[i] = &v
		}
	}
}

// blame moves a finding to the origin of most of its failures. It needs no baseline.
func (f *finder) blame(ctx context.Context, p *Finding, c *conditions.Condition, from rollups.Minute) {
	fl := f.newest
	if fl == nil || fl.services == nil {
		return
	}
	from = max(from, c.Last+1-maxOnsetSteps, fl.line.first)
	sm := newSample(fl)
	calls, err := f.read(ctx, sm, c.Selection, periodOf(from.Time(), (c.Last+1).Time()), c.During(from, c.Last+1).Harmed, newerHalf)
	if err != nil {
		f.Lacks.Add(NewLack(LackDetails, "causes or examples are missing").Because(Reason(ctx, err)))
	}
	entry := fl.service(fl.namespaces.Service(c.Service, c.Namespace)).whole
	j := newJudge(sm, &episode{subject: entry, from: fl.line.stepOf(from), to: fl.line.steps, test: tally.Failed, baselineSteps: []int{-1}})
	var failures ballot
	for _, call := range calls {
		if v, ok := j.failureIn(call); ok {
			failures.vote(v, 1)
		}
	}
	v := failures.winner(len(calls))
	if v == nil {
		return
	}
	p.blameOn(v, fl)
	if v.service != entry.service {
		p.Operation = ""
		p.Suffering = []string{c.Service}
	}
}

func (f *Finding) blameOn(v *verdict, fl *fleet) {
	f.Unexplained = false
	f.Origin = v.Origin
	f.Service = v.service.Name
	f.ServiceNamespace = v.service.Qualifier()
	f.OwnNamespace = fl.namespaces.Of(v.service)
	f.Message = shortened(cmp.Or(v.thrown, v.at).words)
	f.Example = v.call.example()
	f.Incident = hashOf(v.service.String())
	switch {
	case v.Origin == Wait:
		f.Dependency = v.callee.Name
		f.Incident = hashOf(v.callee.String())
		f.named = append(f.named, v.callee.Name)
	case v.Origin == Dependency && v.at.peer != "":
		f.Dependency = v.at.peer
		f.Incident = hashOf(v.at.peer)
	}
}

// describe sets the words of a provisional finding.
func (f *Finding) describe(c *conditions.Condition, now time.Time) {
	f.Title = f.conditionTitle(c)
	if f.Until != 0 {
		ongoing := *f
		ongoing.Until = 0
		f.OngoingTitle = ongoing.conditionTitle(c)
	}
	var figures string
	switch {
	case c.Signal == conditions.Absent:
		figures = fmt.Sprintf("; at least %s were expected.", rateText(f.Before))
		f.Details = absenceSentences(c)
	case c.Signal == conditions.Lag:
		figures = "."
	case c.Usual.IsFloor():
		figures = figure.Sprintf(", of %d; there is no healthy time to compare with.", f.Calls)
	default:
		figures = figure.Sprintf(", of %d; before it was %s.", f.Calls, percent(c.Usual.Harmed))
	}
	if f.Message != "" {
		figures += fmt.Sprintf(" One of the errors is %q.", f.Message)
	}
	if f.WhyMinor != nil {
		f.Details = []string{f.WhyMinor.Text}
	}
	f.Details = append(f.Details, f.harmSentences()...)
	opening := f.Title + " " + f.when(now) + " UTC" + figures
	f.Summary = strings.Join(append([]string{opening}, f.Details...), " ") + sufferingSentence(f)
	if f.Unexplained {
		const noCause = "; no cause found"
		f.Title += noCause
		if f.OngoingTitle != "" {
			f.OngoingTitle += noCause
		}
	}
}

func (f *Finding) conditionTitle(c *conditions.Condition) string {
	who := c.Service
	if c.Name != "" && c.Type != conditions.Queue {
		who += " (" + operationWords(c.Name) + ")"
	}
	things := cmp.Or(map[conditions.Type]string{conditions.Consumer: "messages to", conditions.Job: "runs of"}[c.Type], "requests to")
	sum := c.During(rollups.Of(time.UnixMilli(f.Since)), c.Last+1)
	some := fmt.Sprintf("%s of the %s %s", percent(sum.Harmed/max(sum.Requests, 1)), things, who)
	switch blamed := cmp.Or(f.Dependency, f.Service); {
	case c.Signal == conditions.Failed && blamed != c.Service:
		return fmt.Sprintf("%s %s because of %s", some, f.tense("fail", "failed"), blamed)
	case c.Signal == conditions.Failed:
		return some + f.tense(" fail", " failed")
	case c.Signal == conditions.Refused:
		return some + f.tense(" are", " were") + " refused or cancelled"
	case c.Signal == conditions.Slow:
		return some + f.tense(" take", " took") + " over " + roughDuration(c.Usual.SlowAbove)
	case c.Signal == conditions.Lag:
		return fmt.Sprintf("%s %s %s behind the queue %q", who, f.tense("is", "was"), roughDuration(f.Now), c.Name)
	case c.Type == conditions.Environment:
		return "All services " + f.tense("are", "were") + " silent"
	case c.Type == conditions.Queue:
		return fmt.Sprintf("%s %s nothing from the queue %q", who, f.tense("takes", "took"), c.Name)
	case c.Type == conditions.Job:
		return who + f.tense(" has not run", " did not run")
	case f.Kind == Traffic:
		return fmt.Sprintf("%s %s %s fewer calls", who, f.tense("gets", "got"), percent(1-f.Now/f.Before))
	}
	return who + f.tense(" is", " was") + " silent"
}
