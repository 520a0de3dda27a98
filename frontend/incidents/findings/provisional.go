package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/frontend/incidents/findings/words"
	"github.com/clewtrace/clew/internal/cmpbool"
	"github.com/clewtrace/clew/storage/rollups"
)

// This file has the words for paging conditions: why a finding wakes nobody, and a whole finding for a paging condition that no group
// explains. A page must not wait for its cause.

// WhyMinor says why an incident wakes nobody.
type WhyMinor struct {
	// Kind is one of brief, no_harm, not_judged, one_customer, made_good, on_top, sampling, steady_wait, lost_spans, renamed,
	// moved, recurring, unconfirmed and temporary_ends. Later releases may add kinds.
	Kind string `json:"kind"`
	// Text is a sentence for people.
	Text string `json:"text"`
}

// The reasons that are no excuse of a paging condition.
const (
	noHarm    paging.Excuse = "no_harm"
	notJudged paging.Excuse = "not_judged"
)

var excuseTexts = map[paging.Excuse]string{
	paging.Brief:       "The impact on requests, messages and jobs is too brief or too small to wake anybody.",
	noHarm:             "No lasting impact shows where requests, messages and jobs enter.",
	notJudged:          "The impact at the entries could not be read.",
	paging.OneCustomer: "The impact is on the added requests of one customer, and the others are served as usual.",
	paging.MadeGood:    "A later attempt or a fallback makes up for the failures.",
	paging.OnTop:       "The refused requests come on top of the usual ones, which still succeed.",
	paging.Sampler:     "The number of affected requests has not risen, but only their share.",
	paging.SteadyWait:  "The wait does not grow, as with scheduled messages or a wrong clock.",
	paging.LostSpans:   "Other spans show that the requests go on, so look at the exporter and the Collector.",
	paging.Renamed:     "A new service or job has taken over the requests.",
	paging.Moved:       "Another environment has taken over the requests.",
	paging.Recurring:   "The requests stopped at this time on two earlier days too.",
	paging.Unconfirmed: "The spans may only be late.",
	paging.Temporary:   "A temporary environment seems to end.",
}

func why(excuse paging.Excuse) *WhyMinor { return &WhyMinor{string(excuse), excuseTexts[excuse]} }

func (f *finder) whyMinor(g *ranked) *WhyMinor {
	excuse := g.excuse
	for _, c := range g.paging {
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
		return why(paging.OnTop)
	case g.lacksOnlySpans():
		return why(paging.LostSpans)
	case g.isNoticed() && !lead.isCount(), lead.isFall() && g.isAtEntryPoint(lead):
		return why(paging.Brief)
	}
	return why(noHarm)
}

// untakenQueue returns the queue whose messages the service of a group leaves, or "".
func (g *ranked) untakenQueue() string {
	for _, c := range g.paging {
		if c.Type == paging.Queue && c.Signal == paging.Absent && g.fleet.serviceOfEntry(c) == g.lead().service {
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
	at := slices.IndexFunc(g.paging, func(c *paging.Condition) bool { return c.Signal == paging.Absent && c.Excuse == "" })
	if at < 0 || g.severity == Minor || !g.lead().isFall() {
		return facts
	}
	c := g.paging[at]
	if g.lead().everything && (c.Type == paging.Job || c.Type == paging.Queue) { // one of these does not silence all
		return append(facts, moveFacts(c)...)
	}
	if c.Type == paging.Queue && g.hasCaughtUp(c.Name) { // lost spans leave no backlog
		return append(facts, fact("caughtUp", c.Name))
	}
	return append(facts, absenceFacts(c)...)
}

// looksSampled reports whether only the share of a condition's bad calls has risen, because the others have become fewer.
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
func absenceFacts(c *paging.Condition) []Fact {
	reading := fact("requestsAbsent")
	switch c.Type {
	case paging.Operation:
		reading = fact("requestsHang")
	case paging.Queue:
		reading = fact("consumerAbsent", c.Name)
	case paging.Job:
		reading = fact("jobAbsent")
	}
	return append([]Fact{reading}, moveFacts(c)...)
}

// moveFacts names the environment that may have the requests of an absence, if there is one.
func moveFacts(c *paging.Condition) []Fact {
	if c.MayHaveMovedTo == "" {
		return nil
	}
	return []Fact{fact("mayHaveMoved", c.MayHaveMovedTo)}
}

// draft is a provisional finding, with its first paging condition and a sample of the harmed requests of that.
type draft struct {
	*Finding
	condition *paging.Condition
	calls     []*span
}

// addProvisional adds findings for the newest paging conditions that no group explains. Those of one fault share one.
func (f *finder) addProvisional(ctx context.Context, groups []*ranked) {
	var drafts []*draft
	reads := 0
	for _, c := range worstFirst(slices.Concat(f.judged.Conditions, f.earlierHangs())) {
		from, isUnexplained := f.unexplainedFrom(c, groups)
		if !isUnexplained || f.hasNoRequests(c) && f.isTemporary(ctx) {
			continue
		}
		d := &draft{Finding: f.findingOf(c, from), condition: c}
		d.CauseUnread = !f.request.Causes
		if c.Hang != nil {
			f.blameHang(d.Finding, c.Hang)
		} else if c.Signal != paging.Absent && f.request.Causes && reads < maxReads {
			reads++
			f.readCalls(ctx, d, from)
		}
		belongsTo := func(o *Finding) bool { return d.isBlamedLike(o) || f.mayEndWith(d, o) }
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

// worstFirst sorts a copy of some paging conditions, so that the first of a fault describes it best.
func worstFirst(all []*paging.Condition) []*paging.Condition {
	all = slices.Clone(all)
	// The silence of an environment describes that of several entries. A single one is better named.
	areSeveral := tally.Count(all, func(c *paging.Condition) bool { return c.Signal == paging.Absent && c.IsFiring() }) > 2
	isLate := func(c *paging.Condition) bool { return (c.Type == paging.Environment) != areSeveral }
	// A lag gets another paging condition when its waits pass a minute. Only the newer one shows that it goes on.
	isSteadyLag := func(c *paging.Condition) bool { return c.Excuse == paging.SteadyWait }
	slices.SortStableFunc(all, func(a, b *paging.Condition) int {
		return cmp.Or(cmpbool.FalseFirst(a.Excuse != "", b.Excuse != ""), cmpbool.FalseFirst(!a.IsFiring(), !b.IsFiring()),
			cmpbool.FalseFirst(isLate(a), isLate(b)),
			cmpbool.FalseFirst(!a.Critical, !b.Critical), cmp.Compare(b.Share, a.Share),
			cmpbool.FalseFirst(!isSteadyLag(a), !isSteadyLag(b)))
	})
	return all
}

// isBlamedLike reports whether a finding of failures has the origin of a draft's, at the time of their last ones. So a new
// route that fails with the others gets no incident of its own. Needed by TestRestartDoesNotTakeOverAFinding.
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
	isOfService := func(o paging.Condition) bool { return o.Service == c.Service && o.Namespace == c.Namespace }
	switch {
	case d.Incident == earlier.Incident, f.mayEndWith(d, earlier.Finding):
		return true
	case c.Type == paging.Environment:
		return earlier.Kind == Silent
	case !d.Unexplained:
		return false
	case slices.ContainsFunc(earlier.Conditions, isOfService):
		return true
	}
	return f.newest.harmAt(earlier.condition).hits(d.calls) || f.newest.harmAt(c).hits(earlier.calls)
}

// absorb gives a finding the paging conditions of another, and its severity if that is higher.
func (f *Finding) absorb(o *Finding) {
	f.Conditions = append(f.Conditions, o.Conditions...)
	f.named = append(f.named, o.named...)
	if o.Severity.compare(f.Severity) > 0 {
		f.Severity = o.Severity
		f.WhyMinor = nil
		f.Standing = f.Standing.Raised()
	}
}

// unexplainedFrom returns the minute from which neither a group nor a known finding explains a paging condition. A short rest
// does not count, because they seldom end in the same minute.
func (f *finder) unexplainedFrom(c *paging.Condition, groups []*ranked) (from rollups.Minute, ok bool) {
	isNews := c.Excuse == "" || c.Excuse == paging.LostSpans // somebody should mend the telemetry
	if !isNews || c.Withdrawn || c.Figures == nil {
		return 0, false
	}
	var explained rollups.Minute
	for _, g := range groups {
		if slices.Contains(g.paging, c) {
			explained = max(explained, g.explainsUntil(c))
		}
	}
	for _, k := range f.request.Ongoing {
		hasIt := slices.ContainsFunc(k.Conditions, func(o paging.Condition) bool { return o.IsSame(c) })
		switch {
		case !hasIt || k.Until == 0 || k.Provisional:
		case c.Signal == paging.Lag: // a lag that outlasts its cause for too long gets a group of its own
			return 0, false
		default:
			explained = max(explained, rollups.Of(time.UnixMilli(k.Until)))
		}
	}
	if explained == 0 {
		return c.Onset(), true
	}
	from = max(c.Onset(), explained)
	return from, from+explainedMinutes <= c.Last+1
}

// explainsUntil returns the first minute of a paging condition that a group does not explain. A consumer may still catch up
// after the group has ended. Needed by TestCatchingUpIsNoNewIncident.
func (g *group) explainsUntil(c *paging.Condition) rollups.Minute {
	catchesUp := func(e *linked) bool { return e.what() == Lag && g.fleet.shows(e.condition, c) }
	if slices.ContainsFunc(g.symptoms, catchesUp) {
		return c.Last + 1
	}
	return g.line.minute(g.measuredTo())
}

func (f *finder) wantsProvisional(p *Finding) bool {
	concerns := func(service string) bool { return slices.Contains(p.Services(), service) || p.Dependency == service }
	return p.isIn(window{from: f.from, to: f.to}) && f.request.asksFor(concerns)
}

var signalKinds = map[paging.Signal]Kind{
	paging.Failed: Errors, paging.Refused: Status, paging.Slow: Slow, paging.Lag: Lag, paging.Absent: Silent,
}

// findingOf returns the finding for a paging condition from a minute on, without its words.
func (f *finder) findingOf(c *paging.Condition, from rollups.Minute) *Finding {
	service := f.judged.Services.Service(c.Service, c.Namespace)
	p := &Finding{
		Kind: signalKinds[c.Signal], Severity: Major, Service: c.Service, ServiceNamespace: service.Qualifier(), OwnNamespace: c.Namespace,
		Since: from.Time().UnixMilli(), Incident: hashOf(service.String()), Query: c.Query, Selection: c.Selection,
		Causes: []Cause{}, Suffering: []string{}, Provisional: true, Unexplained: c.Signal.IsHarm(),
		Conditions: []paging.Condition{*c}, named: []string{c.Service},
	}
	switch c.Type {
	case paging.Queue:
		p.Peer = c.Name
	case paging.Environment:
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

func (f *Finding) measureCondition(c *paging.Condition, from rollups.Minute) {
	from = max(from, c.First)
	sum := c.During(from, c.Last+1)
	value := func(m paging.Figure, _ float64) float64 { return m.Harmed / m.Requests }
	f.Measure = string(f.Kind)
	f.Before = c.Usual.Harmed
	switch c.Signal {
	case paging.Slow, paging.Lag:
		value = func(m paging.Figure, _ float64) float64 { return cmp.Or(m.Seconds, math.NaN()) }
		f.Measure = cmp.Or(countMeasures[f.Kind], "p95")
		f.Before = c.Usual.P95
	case paging.Absent:
		value = func(m paging.Figure, minutes float64) float64 { return m.Requests / minutes / 60 }
		f.Measure = countMeasures[f.Kind]
		f.Before = c.Usual.Rate / 60
		if !c.Critical && c.Type == paging.Service {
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
		f.noteFailure(ctx, err, LackDetails, "causes or examples are missing")
	}
	if len(d.calls) == 0 {
		return
	}
	d.Example = d.calls[0].example()
	if c.Signal != paging.Failed {
		return
	}
	entry := fl.service(fl.serviceOfEntry(c)).whole
	noBaseline := []int{-1}
	j := newJudge(sm, &condition{subject: entry, from: fl.line.stepOf(from), to: fl.line.steps, test: tally.Failed, baselineSteps: noBaseline})
	// The title gives the origin all failures of the entry, so one of many origins is no cause.
	if v := j.commonFailureIn(d.calls); v != nil && v.share >= minExplained {
		d.blameOn(v, fl)
	}
	err = f.addException(ctx, d.Finding, false, periodOf(from.Time(), to.Time()))
	f.noteFailure(ctx, err, LackDetails, "causes or examples are missing")
}

// addAffectedAtEntry says whom the paging condition of a draft has hit.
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
	if c.Signal == paging.Slow {
		h.what = Slow
	} else if d.Harm != nil {
		h.number = cmp.Or(d.Harm.Background, d.Harm).Lost
	}
	return f.summarize(ctx, d.Finding, h, first, last)
}

// blameOn moves a finding from its entry to the place of a verdict.
func (f *Finding) blameOn(v *verdict, fl *fleet) {
	f.Origin = v.Origin
	f.Message = cmp.Or(v.thrown, v.at).message()
	f.Example = v.call.example()
	var dependency rollups.Node
	switch v.Origin {
	case Wait:
		dependency = nodeOf(v.callee)
		f.named = append(f.named, v.callee.Name)
	case Dependency:
		dependency = fl.dependencyOf(v.at)
	}
	f.moveTo(v.service, fl.namespaces.Of(v.service), dependency)
}

// moveTo makes a provisional finding blame a service in place of its entry, or a dependency of that if it has a name.
func (f *Finding) moveTo(service traffic.Service, namespace string, dependency rollups.Node) {
	entry := f.Service
	f.Unexplained = false
	f.Service, f.ServiceNamespace, f.OwnNamespace = service.Name, service.Qualifier(), namespace
	f.Dependency = dependency.Name
	f.Incident = incidentOf(cmp.Or(dependency, nodeOf(service)), service)
	if f.Dependency != "" || f.Service != entry {
		f.Operation = ""
	}
	if f.Service != entry {
		f.Suffering = []string{entry}
	}
	f.ID = hashOf(string(f.Kind), service.String(), f.Operation, f.Dependency)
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
func (f *Finding) conditionFacts(c *paging.Condition) *Facts {
	facts := &Facts{Title: f.conditionTitle(c), Measured: cmp.Or(entryWords(c.Service, c), "all services"), Exception: f.exception}
	switch {
	case c.Signal == paging.Absent:
		facts.Cause = absenceFacts(c)
	case c.Hang != nil:
		facts.Cause = hangFacts(c.Hang)
	}
	if blamed := cmp.Or(f.Dependency, f.Service); blamed != c.Service {
		facts.Fault = clause("originate", blamed)
	}
	return facts
}

func (f *Finding) conditionTitle(c *paging.Condition) Clause {
	who := entryWords(c.Service, c)
	switch {
	case c.Signal.IsHarm():
		return lossOf(c.Service, []*paging.Condition{c}, rollups.Of(time.UnixMilli(f.Since)), c.Last+1, f.Until == 0)
	case c.Signal == paging.Lag:
		return clause("lag", who, words.RoughDuration(f.Now), c.Name)
	case c.Type == paging.Environment:
		return clause("allSilent")
	case c.Type == paging.Queue:
		return clause("takesNothing", who, c.Name)
	case c.Type == paging.Job:
		return clause("notRun", who)
	case f.Kind == Traffic:
		return clause("fewerCalls", who, words.Percent(1-f.Now/f.Before))
	}
	return clause("silent", who)
}
