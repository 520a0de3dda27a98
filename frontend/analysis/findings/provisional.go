package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/conditions"
	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/parts"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/frontend/analysis/findings/words"
	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/internal/cmpbool"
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
	noHarm    conditions.Excuse = "no_harm"
	notJudged conditions.Excuse = "not_judged"
)

var excuseTexts = map[conditions.Excuse]string{
	conditions.Brief:       "The impact on requests, messages and jobs is too brief or too small to wake anybody.",
	noHarm:                 "No lasting impact shows where requests, messages and jobs enter.",
	notJudged:              "The impact at the entries could not be read.",
	conditions.OneCustomer: "The impact is on the added requests of one customer, and the others are served as usual.",
	conditions.MadeGood:    "A later attempt or a fallback makes up for the failures.",
	conditions.OnTop:       "The refused requests come on top of the usual ones, which still succeed.",
	conditions.Sampler:     "The number of affected requests has not risen, but only their share.",
	conditions.SteadyWait:  "The wait does not grow, as with scheduled messages or a wrong clock.",
	conditions.LostSpans:   "Other spans show that the requests go on, so look at the exporter and the Collector.",
	conditions.Renamed:     "A new service or job has taken over the requests.",
	conditions.Moved:       "Another environment has taken over the requests.",
	conditions.Recurring:   "The requests stopped at this time on two earlier days too.",
	conditions.Unconfirmed: "The spans may only be late.",
	conditions.Temporary:   "A temporary environment seems to end.",
}

func why(excuse conditions.Excuse) *WhyMinor { return &WhyMinor{string(excuse), excuseTexts[excuse]} }

func (f *finder) whyMinor(g *ranked) *WhyMinor {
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
	case g.lacksOnlySpans():
		return why(conditions.LostSpans)
	case g.isNoticed() && !lead.isCount():
		return why(conditions.Brief)
	case lead.isFall() && g.isAtEntryPoint(lead):
		return why(conditions.Brief)
	}
	return why(noHarm)
}

// untakenQueue returns the queue whose messages the service of a group leaves, or "".
func (g *ranked) untakenQueue() string {
	for _, c := range g.conditions {
		if c.Type == conditions.Queue && c.Signal == conditions.Absent && g.fleet.serviceOfEntry(c) == g.lead().service {
			return c.Name
		}
	}
	return ""
}

// caveats says how else a group can be read.
func (g *ranked) caveats() (facts []Fact) {
	if slices.ContainsFunc(g.members, g.looksSampled) {
		facts = append(facts, fact("looksSampled"))
	}
	at := slices.IndexFunc(g.conditions, func(c *conditions.Condition) bool { return c.Signal == conditions.Absent && c.Excuse == "" })
	if at < 0 || g.severity == Minor || !g.lead().isFall() {
		return facts
	}
	c := g.conditions[at]
	if g.lead().everything && (c.Type == conditions.Job || c.Type == conditions.Queue) { // one of these does not silence all
		return append(facts, moveFacts(c)...)
	}
	if c.Type == conditions.Queue && g.hasCaughtUp(c.Name) { // lost spans leave no backlog
		return append(facts, fact("caughtUp", c.Name))
	}
	return append(facts, absenceFacts(c)...)
}

// looksSampled reports whether only the share of an episode's bad calls has risen, because the others have become fewer.
func (g *group) looksSampled(e *linked) bool {
	isOfAllCalls := !e.isCount() && !e.isStatus() && e.part == (parts.Part{})
	steps := min(e.to, g.line.completeSteps()) - e.from - 1 // the first step may be a mix
	if !isOfAllCalls || e.during.Estimated() || steps < 1 {
		return false
	}
	counts := func(calls tally.Calls, steps int) significance.Counts {
		return significance.Counts{Minutes: float64(steps * int(g.line.step)), Requests: calls.Calls, Failed: calls.Bad[e.test]}
	}
	// A baseline leaves out the steps without calls.
	before := counts(e.usual, e.baselineSteps[len(e.baselineSteps)-1]+1-e.baselineSteps[0])
	now := counts(tally.Sum(g.line.tallies(nil, e.points)[e.from+1:][:steps]), steps)
	return before.Failed > 0 && significance.SamplingLooksBiased(significance.Change{Before: before, Now: now})
}

// absenceFacts names both readings of an absence.
func absenceFacts(c *conditions.Condition) []Fact {
	reading := fact("requestsAbsent")
	switch c.Type {
	case conditions.Operation:
		reading = fact("requestsHang")
	case conditions.Queue:
		reading = fact("consumerAbsent", c.Name)
	case conditions.Job:
		reading = fact("jobAbsent")
	}
	return append([]Fact{reading}, moveFacts(c)...)
}

// moveFacts names the environment that may have the requests of an absence, if there is one.
func moveFacts(c *conditions.Condition) []Fact {
	if c.MayHaveMovedTo == "" {
		return nil
	}
	return []Fact{fact("mayHaveMoved", c.MayHaveMovedTo)}
}

// draft is a provisional finding, with its first condition and a sample of the harmed requests of that.
type draft struct {
	*Finding
	condition *conditions.Condition
	calls     []*span
}

// addProvisional adds findings for the newest conditions that no group explains. Those of one fault share one.
func (f *finder) addProvisional(ctx context.Context, groups []*ranked) {
	var drafts []*draft
	reads := 0
	for _, c := range worstFirst(f.judged.Conditions) {
		from, isUnexplained := f.unexplainedFrom(c, groups)
		if !isUnexplained || f.hasNoRequests(c) && f.isTemporary(ctx) {
			continue
		}
		d := &draft{Finding: f.findingOf(c, from), condition: c}
		d.CauseUnread = !f.request.Causes
		if c.Hang != nil {
			f.blameHang(d.Finding, c.Hang)
		} else if c.Signal != conditions.Absent && f.request.Causes && reads < maxReads {
			reads++
			f.readCalls(ctx, d, from)
		}
		belongsTo := func(o *Finding) bool { return d.isBlamedLike(o) || d.hasTroubleOf(o) || f.mayEndWith(d, o) }
		if at := slices.IndexFunc(f.Findings, belongsTo); at >= 0 {
			f.Findings[at].absorb(d.Finding)
		} else if at := slices.IndexFunc(drafts, func(o *draft) bool { return f.areOneFault(d, o) }); at >= 0 {
			drafts[at].absorb(d.Finding)
		} else {
			drafts = append(drafts, d)
		}
	}
	for _, d := range drafts {
		d.Facts = d.conditionFacts(d.condition)
		if f.wantsProvisional(d.Finding) {
			f.asDetail(ctx, func(ctx context.Context) error { return f.addAffectedAtEntry(ctx, d) })
			f.Findings = append(f.Findings, d.Finding)
		}
	}
	f.joinHangs()
}

// worstFirst sorts a copy of some conditions, so that the first of a fault describes it best.
func worstFirst(all []*conditions.Condition) []*conditions.Condition {
	all = slices.Clone(all)
	// The silence of an environment describes that of several entries. A single one is better named.
	areSeveral := tally.Count(all, func(c *conditions.Condition) bool { return c.Signal == conditions.Absent && c.IsFiring() }) > 2
	isLate := func(c *conditions.Condition) bool { return (c.Type == conditions.Environment) != areSeveral }
	// A lag gets another condition when its waits pass a minute. Only the newer one shows that it goes on.
	isSteadyLag := func(c *conditions.Condition) bool { return c.Excuse == conditions.SteadyWait }
	slices.SortStableFunc(all, func(a, b *conditions.Condition) int {
		return cmp.Or(cmpbool.FalseFirst(a.Excuse != "", b.Excuse != ""), cmpbool.FalseFirst(!a.IsFiring(), !b.IsFiring()),
			cmpbool.FalseFirst(isLate(a), isLate(b)),
			cmpbool.FalseFirst(!a.Critical, !b.Critical), cmp.Compare(b.Share, a.Share),
			cmpbool.FalseFirst(!isSteadyLag(a), !isSteadyLag(b)))
	})
	return all
}

// isBlamedLike reports whether a finding of failures has the origin of a draft's, at the time of their last ones. So a new
// route that fails with the others gets no incident of its own.
func (d *draft) isBlamedLike(o *Finding) bool {
	isSameOrigin := d.Origin != "" && o.Incident == d.Incident
	end := d.condition.Last + 1
	return isSameOrigin && d.condition.Hang == nil && o.Kind == Errors && o.isIn(window{from: end - explainedMinutes, to: end})
}

// areOneFault reports whether a draft belongs to an earlier one.
func (f *finder) areOneFault(d, earlier *draft) bool {
	if d.Since >= cmp.Or(earlier.Until, math.MaxInt64) || earlier.Since >= cmp.Or(d.Until, math.MaxInt64) {
		return false
	}
	c := d.condition
	isOfService := func(o conditions.Condition) bool { return o.Service == c.Service && o.Namespace == c.Namespace }
	switch {
	case d.Incident == earlier.Incident, f.mayEndWith(d, earlier.Finding):
		return true
	case c.Type == conditions.Environment:
		return earlier.Kind == Silent
	case !d.Unexplained:
		return false
	case slices.ContainsFunc(earlier.Conditions, isOfService):
		return true
	}
	return f.newest.harmAt(earlier.condition).hits(d.calls) || f.newest.harmAt(c).hits(earlier.calls)
}

// hasTroubleOf reports whether the harmed requests of a draft without a cause have the trouble of an ongoing finding.
func (d *draft) hasTroubleOf(o *Finding) bool {
	bothPage := d.Until == 0 && o.Until == 0 && o.Severity != Minor
	return d.Unexplained && bothPage && o.group.trouble().hits(d.calls)
}

// absorb gives a finding the conditions of another, and its severity if that is higher.
func (f *Finding) absorb(o *Finding) {
	f.Conditions = append(f.Conditions, o.Conditions...)
	f.named = append(f.named, o.named...)
	if o.Severity.compare(f.Severity) > 0 {
		f.Severity = o.Severity
		f.WhyMinor = nil
		f.Standing = f.Standing.Raised()
	}
}

// unexplainedFrom returns the minute from which neither a group nor a known finding explains a condition. A short rest
// does not count, because they seldom end in the same minute.
func (f *finder) unexplainedFrom(c *conditions.Condition, groups []*ranked) (from rollups.Minute, ok bool) {
	isNews := c.Excuse == "" || c.Excuse == conditions.LostSpans // somebody should mend the telemetry
	if !isNews || c.Withdrawn || c.Figures == nil {
		return 0, false
	}
	var explained rollups.Minute
	for _, g := range groups {
		if slices.Contains(g.conditions, c) {
			explained = max(explained, g.explainsUntil(c))
		}
	}
	for _, k := range f.request.Ongoing {
		hasIt := slices.ContainsFunc(k.Conditions, func(o conditions.Condition) bool { return o.IsSame(c) })
		switch {
		case !hasIt || k.Until == 0 || k.Provisional:
		case c.Signal == conditions.Lag: // a lag that outlasts its cause for too long gets a group of its own
			return 0, false
		default:
			explained = max(explained, rollups.Of(time.UnixMilli(k.Until)))
		}
	}
	if explained == 0 {
		return c.Onset(), true
	}
	from = afterPause(c, max(c.Onset(), explained))
	return from, from+explainedMinutes <= c.Last+1
}

// afterPause returns the first minute from another on that has a fair part of the harm since then. The hold of a condition
// spans the pause between two faults.
func afterPause(c *conditions.Condition, from rollups.Minute) rollups.Minute {
	if from > c.Last || !c.Signal.IsHarm() {
		return from
	}
	perMinute := c.During(from, c.Last+1).Added / float64(c.Last+1-from)
	for from < c.Last && c.During(from, from+1).Added < minExplained*perMinute {
		from++
	}
	return from
}

// explainsUntil returns the first minute of a condition that a group does not explain. A consumer may still catch up
// after the group has ended.
func (g *group) explainsUntil(c *conditions.Condition) rollups.Minute {
	catchesUp := func(e *linked) bool { return e.what() == Lag && g.fleet.shows(e.episode, c) }
	if slices.ContainsFunc(g.symptoms, catchesUp) {
		return c.Last + 1
	}
	return g.line.minute(g.measuredTo())
}

func (f *finder) wantsProvisional(p *Finding) bool {
	concerns := func(service string) bool { return slices.Contains(p.Services(), service) || p.Dependency == service }
	inRange := p.isIn(window{from: f.from, to: f.to})
	isOfAny := len(f.request.AnyOf) == 0 || slices.ContainsFunc(f.request.AnyOf, concerns)
	isOfService := f.request.Service == "" || concerns(f.request.Service)
	return inRange && isOfAny && isOfService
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
		f.Harm = lossesCounted(c, from, c.Last+1).inWholeRequests()
		if isInBackground(c) {
			f.Harm = &Harm{Background: f.Harm}
		}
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

// readCalls gives a draft an example, and blames the origin of most of its failures. That needs no baseline.
func (f *finder) readCalls(ctx context.Context, d *draft, from rollups.Minute) {
	fl := f.newest
	c := d.condition
	to := c.Last + 1
	if fl == nil || fl.services == nil || to <= fl.line.first {
		return
	}
	from = max(from, to-changes.MaxOnsetSteps, fl.line.first)
	sm := newSample(fl)
	var err error
	if d.calls, err = f.read(ctx, sm, c.Selection, periodOf(from.Time(), to.Time()), c.During(from, to).Harmed, newerHalf); err != nil {
		d.CauseUnread = true
		f.Lacks.Add(NewLack(LackDetails, "causes or examples are missing").Because(Reason(ctx, err)))
	}
	if len(d.calls) == 0 {
		return
	}
	d.Example = d.calls[0].example()
	if c.Signal != conditions.Failed {
		return
	}
	entry := fl.service(fl.serviceOfEntry(c)).whole
	noBaseline := []int{-1}
	j := newJudge(sm, &episode{subject: entry, from: fl.line.stepOf(from), to: fl.line.steps, test: tally.Failed, baselineSteps: noBaseline})
	var failures ballot
	for _, call := range d.calls {
		if v, ok := j.failureIn(call); ok {
			failures.vote(v, 1)
		}
	}
	// The title gives the origin all failures of the entry, so one of many origins is no cause.
	if v := failures.winner(len(d.calls)); v != nil && v.share >= minExplained {
		d.blameOn(v, fl)
	}
	if err := f.addException(ctx, d.Finding, false, periodOf(from.Time(), to.Time())); err != nil {
		f.Lacks.Add(NewLack(LackDetails, "causes or examples are missing").Because(Reason(ctx, err)))
	}
}

// addAffectedAtEntry says whom the condition of a draft has hit.
func (f *finder) addAffectedAtEntry(ctx context.Context, d *draft) error {
	c := d.condition
	if f.newest == nil || f.newest.services == nil || c.Hang != nil {
		return nil
	}
	line := f.newest.line
	from := max(rollups.Of(time.UnixMilli(d.Since)), line.first)
	if from > c.Last {
		return nil
	}
	first := line.stepOf(from)
	last := min(line.stepOf(c.Last)+1, line.steps)
	if !c.Signal.IsHarm() {
		return f.addSenders(ctx, d.Finding, f.newest, first, last)
	}
	harmed := c.During(from, c.Last+1).Harmed
	h := &hit{fleet: f.newest, what: Errors, isBackground: isInBackground(c), number: math.Round(harmed)}
	h.calls = []harmedCalls{{c.Selection, d.calls, harmed}}
	if c.Signal == conditions.Slow {
		h.what = Slow
	} else if d.Harm != nil {
		h.number = cmp.Or(d.Harm.Background, d.Harm).Lost
	}
	return f.summarize(ctx, d.Finding, h, first, last)
}

// blameOn moves a finding from its entry to the place of a verdict.
func (f *Finding) blameOn(v *verdict, fl *fleet) {
	entry := f.Service
	f.Unexplained = false
	f.Origin = v.Origin
	f.Service = v.service.Name
	f.ServiceNamespace = v.service.Qualifier()
	f.OwnNamespace = fl.namespaces.Of(v.service)
	f.Message = cmp.Or(v.thrown, v.at).message()
	f.Example = v.call.example()
	f.Incident = hashOf(v.service.String())
	switch v.Origin {
	case Wait:
		f.Dependency = v.callee.Name
		f.Incident = hashOf(v.callee.String())
		f.named = append(f.named, v.callee.Name)
	case Dependency:
		dependency := fl.dependencyOf(v.at)
		f.Dependency = dependency.Name
		f.Incident = incidentOf(dependency, v.service)
	}
	if f.Dependency != "" || f.Service != entry {
		f.Operation = ""
	}
	if f.Service != entry {
		f.Suffering = []string{entry}
	}
	f.ID = hashOf(string(f.Kind), v.service.String(), f.Operation, f.Dependency)
}

// dependencyOf returns the peer of a call by the name that the rollups give it.
func (fl *fleet) dependencyOf(call *span) rollups.Node {
	for _, s := range fl.service(call.service).peers {
		if s.address == call.address.Value {
			return s.dependency
		}
	}
	return rollups.Node{Name: cmp.Or(call.address.Value, strings.TrimSpace(call.peer), call.operation), Kind: rollups.External}
}

// conditionFacts returns the facts of a provisional finding.
func (f *Finding) conditionFacts(c *conditions.Condition) *Facts {
	facts := &Facts{Title: f.conditionTitle(c), Measured: cmp.Or(entryWords(c.Service, c), "all services"), Exception: f.exception}
	switch {
	case c.Signal == conditions.Absent:
		facts.Cause = absenceFacts(c)
	case c.Hang != nil:
		facts.Cause = hangFacts(c.Hang)
	}
	if blamed := cmp.Or(f.Dependency, f.Service); blamed != c.Service {
		facts.Fault = clause("originate", blamed)
	}
	return facts
}

func (f *Finding) conditionTitle(c *conditions.Condition) Clause {
	who := entryWords(c.Service, c)
	switch {
	case c.Signal.IsHarm():
		return lossOf(c.Service, []*conditions.Condition{c}, rollups.Of(time.UnixMilli(f.Since)), c.Last+1, f.Until == 0)
	case c.Signal == conditions.Lag:
		return clause("lag", who, words.RoughDuration(f.Now), c.Name)
	case c.Type == conditions.Environment:
		return clause("allSilent")
	case c.Type == conditions.Queue:
		return clause("takesNothing", who, c.Name)
	case c.Type == conditions.Job:
		return clause("notRun", who)
	case f.Kind == Traffic:
		return clause("fewerCalls", who, words.Percent(1-f.Now/f.Before))
	}
	return clause("silent", who)
}
