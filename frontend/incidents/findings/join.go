package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Package paging says whether to wake somebody. This file gets the paging conditions, and gives their severity to the groups
// that explain them.

const (
	// judgedMinutes limits the time that one judgement covers.
	judgedMinutes = 120
	// A group explains a paging condition if it has minExplained of the harm in their last explainedMinutes. A group that begins
	// after the paging condition has fired must last as many steps, or a blip would page.
	explainedMinutes = 3
	// A job with seldomMinutes between its runs has too few of them for package paging.
	seldomMinutes = 20
)

// Judgement has the paging conditions of some minutes.
type Judgement struct {
	paging.Answer
	window
}

// Judge returns the paging conditions for the newest minutes of a request. It has half of the time, so that explaining them
// cannot take theirs. A failure is in its field Unread.
func Judge(ctx context.Context, source spans.Counter, id tenant.ID, r Request) *Judgement {
	to := r.runningMinute()
	return judgeWindow(ctx, source, id, &r, window{from: min(max(rollups.Of(r.Start), to-min(to, judgedMinutes)), to-1), to: to})
}

// runningMinute returns the first minute whose spans may not all have arrived.
func (r *Request) runningMinute() rollups.Minute {
	if r.IsBackground || r.Now.IsZero() {
		return rollups.Of(r.End)
	}
	return min(rollups.Of(r.End), rollups.Of(r.Now.Add(-lateness*time.Second)))
}

// followedWithoutLag returns paging.Request.Followed for a window.
func (r *Request) followedWithoutLag(w window) rollups.Minute {
	hasLag := slices.ContainsFunc(r.Ongoing, func(known *Finding) bool { return known.Kind == Lag })
	if hasLag || r.LastRound.IsZero() || w.to != r.runningMinute() {
		return 0
	}
	return rollups.Of(r.LastRound)
}

func judgeWindow(ctx context.Context, source spans.Counter, id tenant.ID, r *Request, w window) *Judgement {
	ctx, cancel := WithShareOfTime(ctx, 0.5)
	defer cancel()
	a, err := paging.Judge(ctx, source, id, paging.Request{
		From: w.from, To: w.to, Rules: r.Rules, Settings: r.Paging, Known: r.Known, Ignored: OwnService,
		Environment: r.Environment.Name, Others: r.Environment.Others, Guests: r.Environment.Guests,
		Followed: r.followedWithoutLag(w),
	})
	if err != nil {
		return &Judgement{paging.Answer{Unread: err}, w}
	}
	return &Judgement{*a, w}
}

func (f *finder) useJudgement(ctx context.Context, j *Judgement) {
	f.judged = j
	f.Unjudged = j.Unread
	f.noteUnjudged(ctx, j)
	for _, c := range j.Conditions {
		if c.Excuse == "" {
			f.Conditions = append(f.Conditions, *c)
		}
	}
}

func (f *finder) noteUnjudged(ctx context.Context, j *Judgement) {
	f.addCompleteness(&j.Completeness)
	f.noteFailure(ctx, j.Unread, LackCheckFailed, "the impact at some entries was not judged, so incidents may be too minor")
}

// judgeStarts judges the time around the starts of the conditions that the newest paging conditions cannot show. It leaves out
// those that the caller knows, because a stored incident keeps its severity. It returns the conditions with the lags that it finds.
func (f *finder) judgeStarts(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	before := len(f.earlier)
	for _, e := range conditions {
		w := fl.line.windowOf(e)
		isKnown := slices.ContainsFunc(f.request.Ongoing, func(k *Finding) bool { return k.isIn(w) && !k.lacksConditions() })
		w.to = min(w.to+explainedMinutes, w.from+judgedMinutes/2, f.judged.to)
		isJudged := slices.ContainsFunc(f.earlier, func(j *Judgement) bool { return j.from <= w.from && w.to <= j.to })
		isRecent := w.from+judgedMinutes >= f.judged.from && (e.ongoing || fl.line.minute(e.to) > f.judged.from)
		if e.isFall() && !f.request.IsBackground { // only a judgement that has the start of a fall can tell that it hangs
			isRecent = isRecent && (e.ongoing || w.from >= f.judged.from)
		}
		mayFire := !e.aside && !e.suspect && e.as != Creep
		hasSeverity := isRecent || isJudged || isKnown
		if !mayFire || hasSeverity {
			continue
		}
		w.from -= min(w.from, rollups.Minute(fl.line.step))
		w.to = min(w.from+judgedMinutes, f.judged.to)
		j := judgeWindow(ctx, f.source, f.tenant, &f.request, w)
		f.noteUnjudged(ctx, j)
		f.earlier = append(f.earlier, j)
	}
	if len(f.earlier) == before {
		return conditions
	}
	isElsewhere := func(e *condition) bool { return !slices.ContainsFunc(conditions, e.touches) }
	return slices.DeleteFunc(f.withSeeds(fl, slices.Clone(conditions)), func(e *condition) bool { return e.what() == Lag && isElsewhere(e) })
}

// isIn reports whether a finding overlaps some minutes.
func (f *Finding) isIn(w window) bool {
	return f.Since < w.to.Time().UnixMilli() && (f.Until == 0 || f.Until > w.from.Time().UnixMilli())
}

// lacksConditions reports whether an earlier release has stored a finding whose alert still fires.
func (f *Finding) lacksConditions() bool {
	return f.Until == 0 && f.Severity != Minor && len(f.Conditions) == 0
}

// mayBeWorse reports whether a sighting is too old for the newest paging conditions, and has enough harm for one of its own.
func (f *finder) mayBeWorse(sighting *ranked) bool {
	return sighting.line.minute(sighting.since()) < f.judged.from && sighting.harm.score() >= changes.MinBadCalls
}

// allPaging returns those of all judgements so far.
func (f *finder) allPaging() []*paging.Condition {
	all := slices.Clone(f.judged.Conditions)
	for _, j := range f.earlier {
		all = append(all, j.Conditions...)
	}
	return slices.DeleteFunc(all, func(c *paging.Condition) bool { return c.Withdrawn })
}

func (fl *fleet) serviceOfEntry(c *paging.Condition) traffic.Service {
	return fl.namespaces.Service(c.Service, c.Namespace)
}

// isOfEntry reports whether a condition is about the signal and the entry of a paging condition, at any time.
func (fl *fleet) isOfEntry(e *condition, c *paging.Condition) bool {
	if c.Signal == paging.Absent && (e.everything || c.Type == paging.Environment) {
		return e.isFall()
	}
	namesOperation := c.Type != paging.Service && c.Type != paging.Queue
	isOtherOperation := namesOperation && e.role != whole && e.operation != c.Name
	if e.service != fl.serviceOfEntry(c) || isOtherOperation {
		return false
	}
	isOfRequests := e.hasRequests || e.entry || e.role == whole
	isOwn := isOfRequests && e.dependency.Name == ""
	switch c.Signal {
	case paging.Failed:
		return isOwn && (e.reported() == Errors || c.Fall != nil && e.what() == Slow) // as hung requests are once they end
	case paging.Refused: // clients leave when requests are slow
		return isOwn && (e.as == Status || e.what() == Slow)
	case paging.Slow:
		return isOwn && e.what() == Slow
	case paging.Lag:
		return e.what() == Lag && e.dependency.Name == c.Name
	}
	hasMessages := e.role == whole || e.kind == kindConsumer
	return e.isFall() && (c.Type != paging.Queue || hasMessages)
}

// isAfterFiring reports whether the steps [from, to) overlap the harm of a paging condition from about when it fired. A blip
// before that has not woken anybody.
func (l *timeline) isAfterFiring(from, to int, c *paging.Condition) bool {
	return l.minute(from) <= c.Last && l.minute(to) > c.Since && l.minute(to)+explainedMinutes > c.Fired
}

// shows reports whether a condition measures the harm of a paging condition.
func (fl *fleet) shows(e *condition, c *paging.Condition) bool {
	to := e.to
	if e.ongoing {
		to = fl.line.steps
	}
	return c.Hang == nil && fl.line.isAfterFiring(e.start(), to, c) && fl.isOfEntry(e, c)
}

// withFiring returns copies of some conditions, in which fires is set. One that fires is neither a suspect nor a stray.
func (fl *fleet) withFiring(detected []*condition, all []*paging.Condition) []*condition {
	conditions := copiesOf(detected)
	for _, c := range all {
		for _, e := range conditions {
			if c.Excuse == "" && fl.shows(e, c) {
				e.fires = true
				e.suspect = false
				e.stray = false
			}
		}
	}
	return conditions
}

// withSeeds adds a condition for each lag, and for the failed or slow requests of one of the newest paging conditions, if no
// condition shows it. The baseline of a paging condition is older, and has none of its earlier harm.
func (f *finder) withSeeds(fl *fleet, conditions []*condition) []*condition {
	if fl.line.step > 1 || fl.services == nil {
		return conditions
	}
	for _, c := range worstFirst(f.allPaging()) {
		isNewest := slices.Contains(f.judged.Conditions, c)
		from, to, ok := fl.unshownSteps(c, conditions)
		if !ok || !isNewest && c.Signal != paging.Lag {
			continue
		}
		// An excused paging condition has ended at once, however long its rule holds.
		goesOn := c.IsFiring() || c.Excuse != "" && c.Last+1 >= f.judged.to
		if !isNewest {
			goesOn = to == fl.line.steps
		}
		e := &condition{from: from, to: to, noticed: from, ongoing: goesOn, evidence: changes.ThresholdFor(fl.size).Evidence}
		if f.seed(fl, e, c) {
			conditions = append(conditions, e)
		}
	}
	return conditions
}

// unshownSteps returns the last steps of a paging condition that none of some conditions shows. A short rest after one does not count.
func (fl *fleet) unshownSteps(c *paging.Condition, conditions []*condition) (from, to int, ok bool) {
	from = max(int(c.Onset())-int(fl.line.first), 1)
	to = min(int(c.Last)+1-int(fl.line.first), fl.line.steps)
	least := 1
	for _, e := range conditions {
		switch {
		case !fl.shows(e, c):
		case e.ongoing:
			return 0, 0, false
		case e.to > from:
			from = e.to
			least = explainedMinutes
		}
	}
	return from, to, to-from >= least
}

// seed completes a condition for a paging condition, and reports whether that was possible.
func (f *finder) seed(fl *fleet, e *condition, c *paging.Condition) bool {
	switch c.Signal {
	case paging.Lag:
		return fl.seedLag(e, c)
	case paging.Failed, paging.Slow:
		return c.Excuse == "" && c.Hang == nil && f.seedHarm(fl, e, c)
	}
	return false
}

// seedHarm completes a seed, and reports whether the timeline has a baseline for it.
// Needed by TestFailuresOfRareRoutesAreExplained.
func (f *finder) seedHarm(fl *fleet, e *condition, c *paging.Condition) bool {
	sv := fl.services[fl.serviceOfEntry(c)]
	if sv == nil {
		return false
	}
	e.subject = fl.allEntries(sv.whole.service)
	if c.Type != paging.Service {
		at := slices.IndexFunc(sv.operations, func(s *subject) bool { return s.hasRequests && s.operation == c.Name })
		if at < 0 {
			return false
		}
		e.subject = sv.operations[at]
	}
	steps := fl.line.tallies(nil, e.points)
	for step := range min(e.from, int(c.Since)-int(fl.line.first)) - 1 {
		isHarmed := func(o paging.Condition) bool {
			return o.Key == c.Key && o.Since <= fl.line.minute(step) && fl.line.minute(step) <= o.Last
		}
		if steps[step].Calls > 0 && !slices.ContainsFunc(f.request.Known, isHarmed) {
			e.baselineSteps = append(e.baselineSteps, step)
		}
	}
	e.usual = tally.SumAt(steps, e.baselineSteps)
	if len(e.baselineSteps) < changes.MinBaselineSteps || e.usual.StoredCalls < changes.MinBaselineCalls {
		return false
	}
	e.during = tally.Sum(steps[e.from:e.to])
	e.test = tally.Failed
	if c.Signal == paging.Slow {
		e.test = changes.ClearestBound(&e.usual, &e.during)
	}
	return changes.Matters(e.test, &e.usual, &e.during)
}

// seedLag completes the seed for a lag, and reports whether the timeline has its consumer.
func (fl *fleet) seedLag(e *condition, c *paging.Condition) bool {
	queue := rollups.Node{Name: c.Name, Kind: rollups.Queue}
	e.subject = fl.find(identity{service: fl.serviceOfEntry(c), dependency: queue}, consuming)
	if e.subject == nil {
		return false
	}
	e.as = Lag
	e.harm = &Harm{background: 1}
	e.values = make([]float64, fl.line.steps)
	var latest float64
	for step := range e.values {
		figure := c.During(fl.line.minute(step), fl.line.minute(step+1))
		e.values[step] = cmp.Or(figure.Seconds, math.NaN())
		if step < e.from && step >= e.from-changes.CountBaselineSteps {
			e.baselineSteps = append(e.baselineSteps, step)
		}
		if e.includes(step) {
			latest = cmp.Or(figure.Seconds, latest)
			e.now = max(e.now, latest)
			e.harm.Delayed += figure.Requests
			e.harm.Waited += figure.Requests * latest
		}
	}
	e.during.Calls = e.harm.Delayed
	e.during.StoredCalls = e.harm.Delayed
	if latest == 0 {
		return false
	}
	e.recovered = 1 - latest/e.now
	if e.ongoing {
		e.now = latest
	}
	return true
}

// ranked is a group with the paging conditions that it explains, and what follows from them. Stage join returns it.
type ranked struct {
	*group
	paging   []*paging.Condition
	severity Severity
	standing Standing
}

// isNoticed reports whether somebody would notice a group, or be woken for it.
func (g *ranked) isNoticed() bool { return g.noticed || g.severity != Minor }

// joinPaging gives each paging condition to the groups that explain it, and raises their severity.
func joinPaging(groups []*ranked, all []*paging.Condition) {
	for _, c := range all {
		for _, g := range explaining(groups, c) {
			g.paging = append(g.paging, c)
			g.raise(g.severityFrom(c))
		}
	}
	for _, g := range groups {
		if slices.ContainsFunc(g.conditions(), g.isOfSeldomJob) {
			g.raise(Major)
		}
	}
}

func (g *ranked) raise(s Severity) {
	if g.excuse == "" && s.compare(g.severity) > 0 {
		g.severity = s
	}
}

// isOfSeldomJob reports whether a condition is about a job that runs seldom, and has failed run after run or missed its runs.
func (g *group) isOfSeldomJob(e *linked) bool {
	isJob := !g.fleet.services[e.service].hasIncoming || e.hasRequests && !e.entry
	isSeldom := e.period*int(g.line.step) >= seldomMinutes
	isBroken := e.what() == Silent && !e.everything || e.isFailingJob()
	return isJob && isSeldom && isBroken
}

// explaining returns the groups that explain a paging condition. Of those that have the entry's own condition, the one with the
// most harm at its time always does. If none does, a site may.
func explaining(groups []*ranked, c *paging.Condition) (found []*ranked) {
	shares := map[*ranked]float64{}
	alone := map[*ranked]bool{}
	var showing []*ranked
	for _, g := range groups {
		if c.Hang != nil || !g.line.isAfterFiring(g.since(), g.measuredTo(), c) {
			continue
		}
		shows := slices.ContainsFunc(g.conditions(), func(e *linked) bool { return g.fleet.shows(e.condition, c) })
		if shows {
			showing = append(showing, g)
		}
		if c.Signal.IsHarm() && c.Excuse == "" {
			shares[g], alone[g] = g.shareOf(c, shows)
		}
	}
	for _, g := range groups {
		outweighs := func(o *ranked) bool {
			return shares[o] > shares[g] && o.since() < g.measuredTo()-1 && g.since() < o.measuredTo()-1
		}
		isWorst := slices.Contains(showing, g) && !slices.ContainsFunc(showing, outweighs)
		if shares[g] >= minExplained || isWorst || alone[g] && g.isSecondFaultIn(c, those(groups, outweighs)) {
			found = append(found, g)
		}
	}
	if at := slices.IndexFunc(groups, func(g *ranked) bool { return g.isSiteOf(c) }); at >= 0 && len(found) == 0 {
		return groups[at : at+1]
	}
	return found
}

// shareOf estimates which share of the latest harm of a paging condition a group causes. shows is set if it has the entry's condition.
// firesAlone reports whether its part is enough for the paging condition.
func (g *group) shareOf(c *paging.Condition, shows bool) (share float64, firesAlone bool) {
	reaching := 1.0
	if !shows {
		reaching = g.shareReaching(c)
	}
	lost := g.harm.Lost
	if c.Signal == paging.Slow {
		lost = g.harm.Waited / patience
	}
	to := min(g.line.minute(g.measuredTo()), c.Last+1)
	from := max(to-explainedMinutes, c.Since)
	latest := c.During(from, to)
	minutes := float64(max(to-from, 1))
	caused := reaching * lost / g.minutes() * minutes
	hasLasted := g.minutes() > explainedMinutes && c.Signal != paging.Refused
	return caused / max(latest.Added, minutes/explainedMinutes), hasLasted && caused > paging.LastingShare*latest.Requests
}

// isSecondFaultIn reports whether a group is another fault than those that have more of a paging condition's harm. It has begun
// well after them, or traces show it in other requests. Needed by TestFaultsInOtherRequestsAreNoCompanions.
func (g *group) isSecondFaultIn(c *paging.Condition, worse []*ranked) bool {
	if g.line.minute(g.since()) >= c.Onset()+changes.MaxGapSteps {
		return true
	}
	mayBeSame := func(o *ranked) bool { return len(o.origins()) == 0 || g.isOneFaultWith(o.group) }
	return len(g.origins()) > 0 && !slices.ContainsFunc(worse, mayBeSame)
}

// shareReaching returns the share of a group's sampled trouble that harms the entry of a paging condition in its way.
func (g *group) shareReaching(c *paging.Condition) float64 {
	witnesses := 0
	for _, reached := range g.reachedSpans(minRelevantShare) {
		witnesses = max(witnesses, tally.Count(reached, g.fleet.harmAt(c)))
	}
	if witnesses < minWitnesses {
		return 0
	}
	return float64(witnesses) / float64(len(g.origins()))
}

// isAtEntry reports whether an operation belongs to the entry of a paging condition of harm.
func (fl *fleet) isAtEntry(id identity, c *paging.Condition) bool {
	return id.service == fl.serviceOfEntry(c) && (c.Name == "" || id.operation == c.Name)
}

// severityFrom returns the severity that a group gets from a paging condition, which may have had other causes before.
func (g *group) severityFrom(c *paging.Condition) Severity {
	from := g.line.minute(g.since())
	to := min(g.line.minute(g.measuredTo()), c.Last+1)
	isLater := from >= c.Fired && c.Signal.IsHarm()
	switch {
	case c.Excuse != "", isLater && to < from+explainedMinutes:
		return Minor
	case !c.Critical:
		return Major
	case !c.Signal.IsHarm() || from < c.First:
		return Critical
	}
	for m := from; m < to; m++ {
		if minute := c.During(m, m+1); minute.Harmed > 0 && minute.Harmed >= outageShare*minute.Requests {
			return Critical
		}
	}
	return Major
}

// storedPaging returns Finding.Conditions.
func (g *ranked) storedPaging() (stored []paging.Condition) {
	for _, c := range g.paging {
		repeats := func(o paging.Condition) bool { // two judgements may overlap
			overlaps := o.Since <= c.Last && c.Since <= o.Last
			return o.Key == c.Key && o.Signal == c.Signal && overlaps
		}
		if c.Excuse == "" && g.excuse == "" && !slices.ContainsFunc(stored, repeats) {
			stored = append(stored, *c)
		}
	}
	return stored
}
