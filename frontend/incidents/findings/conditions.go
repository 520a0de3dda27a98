package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/storage/rollups"
)

// condition is a period in which a subject differs from its baseline. Stage detect returns it. A later stage that corrects
// a field does so in its own copy.
type condition struct {
	*subject
	from, to int // the steps [from, to)
	ongoing  bool
	noticed  int // the step by which it was significant
	// superseded is set if it has ended by becoming sharply worse, and supersedes in the condition that then follows.
	superseded, supersedes bool
	test                   tally.Test // the test that shows the change most clearly
	evidence               float64
	// usual sums the steps in baselineSteps, and during sums the steps [from, to). The baseline of a part
	// is that of its whole operation.
	usual, during tally.Calls
	baselineSteps []int
	// as is the kind of a condition that is neither plainly Slow nor Errors. Creep has a test of durations and
	// Status has the test failed. The other kinds have counted instead.
	as Kind
	counted
	partFactor float64 // the largest factor of any part of the subject
	began      int     // for Creep: the step in which the rise began
	harm       *Harm   // of a count
	wait       *Change // of answered calls
	suspect    bool    // trace clears it if it confirms the change
	stray      bool
	fires      bool        // it shows a condition, so no stage may drop it
	aside      bool        // it is outside the time in question, and is only there to explain others
	ordinary   bool        // probes, waits, cold starts or spans that only report a failure account for it
	cuts       phases.Cuts // of a piece
}

// copiesOf returns conditions that a stage may change. They share their slices, which no stage writes to.
func copiesOf(conditions []*condition) []*condition {
	copies := make([]*condition, len(conditions))
	for i, e := range conditions {
		copies[i] = new(*e)
	}
	return copies
}

// traced is a condition with what its traces show. Stage trace returns it.
type traced struct {
	*condition
	verdict *verdict // nil unless traces have shown where it arises
	sampled []*span  // its bad calls in those traces
	origins []*span  // sampled spans in which its trouble arises
	// wording is the error of most origins, without its values. release is their version, unless most usual calls had it.
	wording, release string
	elsewhere        float64 // the share of sampled whose trouble does not arise in the place of the verdict
	outer            bool    // its calls are the first of their requests in the service
	calling          bool    // they do nothing but call another service
	sameSpeed        bool    // nothing in them is slower, so that they must consist of more or other spans
	nested           bool    // a call has two client spans, one inside the other
}

// untraced returns a condition of which traces show nothing.
func untraced(e *condition) *traced { return &traced{condition: e} }

func allUntraced(conditions []*condition) (all []*traced) {
	for _, e := range conditions {
		all = append(all, untraced(e))
	}
	return all
}

// linked is a traced condition with its cause and its blame. Stage link returns it.
type linked struct {
	*traced
	cause      *linked      // the condition that this one is a symptom of, or nil
	callee     rollups.Node // the service that the calls wait for, or fail on the way to
	ownPool    bool         // the calls wait for their service's pool, and its database is not to blame
	ownVersion string       // the only version of their service in which the calls to the dependency fail
}

// unlinked returns a copy of a condition without a cause. It needs the copy, because an anchor takes over the verdicts and
// the origins of its symptoms.
func unlinked(e *traced) *linked {
	own := *e
	own.condition = new(*e.condition)
	own.origins = slices.Clip(e.origins)
	if e.verdict != nil {
		own.verdict = new(*e.verdict)
	}
	return &linked{traced: &own}
}

// isCount reports whether a condition is about the number of calls.
func (e *condition) isCount() bool { return e.values != nil }

// what returns the kind by which conditions explain each other.
func (e *condition) what() Kind {
	if e.isCount() {
		return e.as
	}
	if e.test == tally.Failed {
		return Errors
	}
	return Slow
}

// cost returns the quantity by which a kind of change is measured.
func (k Kind) cost() tally.Cost {
	if k == Errors {
		return tally.Failures
	}
	return tally.Time
}

// reported returns the kind of a condition's finding.
func (e *condition) reported() Kind { return cmp.Or(e.as, e.what()) }

// start returns the step in which the change began.
func (e *condition) start() int {
	if e.as == Creep {
		return e.began
	}
	return e.from
}

func (e *condition) includes(step int) bool { return step >= e.from && step < e.to }

// isEntry reports whether the calls of a condition are requests to its service.
func (e *traced) isEntry() bool { return e.entry || e.outer && e.dependency.Name == "" }

// blamed returns the dependency or the callee that a condition blames. It has no name if the condition blames its own
// service.
func (e *linked) blamed() rollups.Node {
	if e.isCount() || e.blamesCaller() {
		return rollups.Node{}
	}
	return cmp.Or(e.callee, e.dependency)
}

// node returns the node of the service graph that a condition blames.
func (e *linked) node() rollups.Node { return cmp.Or(e.blamed(), nodeOf(e.service)) }

// isInPlaceOf reports whether two conditions blame the same thing. An address such as localhost is another thing
// for each caller.
func (e *linked) isInPlaceOf(o *linked) bool {
	return e.node() == o.node() && (e.service == o.service || !isLocal(e.node()))
}

func (e *linked) root() *linked {
	for e.cause != nil {
		e = e.cause
	}
	return e
}

func byEvidence(a, b *condition) int { return cmp.Compare(b.evidence, a.evidence) }

// clearest sorts conditions, strongest evidence first. cut reports that some were dropped because there were too many.
func (f *finder) clearest(conditions []*condition) (_ []*condition, cut bool) {
	slices.SortStableFunc(conditions, byEvidence)
	if len(conditions) <= maxConditions {
		return conditions, false
	}
	f.Lacks.Add(NewLack(LackIncidentLimit, "so much is wrong that only the %d clearest changes were looked at", maxConditions))
	return conditions[:maxConditions], true
}

// sumOf adds up the calls, errors and seconds of the steps that in selects.
func (fl *fleet) sumOf(points []rollups.Point, in func(step int) bool) (t tally.Calls) {
	for i := range points {
		if p := &points[i]; in(fl.line.stepOf(p.Minute)) {
			t.RecordTotals(p)
		}
	}
	return t
}

// excessIn returns how much more some calls cost in the time of a condition than in its baseline.
func (fl *fleet) excessIn(points []rollups.Point, e *condition, cost tally.Cost) float64 {
	usual, during := fl.sumOf(points, e.inBaseline), fl.sumOf(points, e.includes)
	return during.Excess(&usual, cost)
}

// excess returns the time that the calls of a condition have lost, or their added failures.
func (e *condition) excess() float64 { return e.during.Excess(&e.usual, e.what().cost()) }

// tallyOf adds up the calls of a condition in some of its steps. Of a step that it shares with another fault it gets
// its part of the time, at the rates of its step next to it.
func (fl *fleet) tallyOf(e *condition, from, to int) (all tally.Calls) {
	steps := fl.line.tallies(nil, e.points)
	for step := from; step < to; step++ {
		start, end := e.cuts.Narrow(fl.line.time(step), fl.line.time(step+1))
		share := end.Sub(start).Seconds() / fl.line.seconds()
		like := step
		switch {
		case share == 1:
		case step == e.from:
			like = min(step+1, e.to-1)
		default:
			like = step - 1
		}
		all.Merge(&steps[like], share)
	}
	return all
}

// exceeds reports whether a condition has the evidence and the size to be reported.
func (e *condition) exceeds(least changes.Threshold) bool {
	return e.evidence >= least.Evidence && e.during.StoredBad(e.test) >= least.Bad && changes.Matters(e.test, &e.usual, &e.during)
}

func (e *condition) inBaseline(step int) bool {
	_, found := slices.BinarySearch(e.baselineSteps, step)
	return found
}

// cleanBaseline leaves out the last step of the baseline, in which the change may have begun.
func (e *condition) cleanBaseline() []int {
	return e.baselineSteps[:max(len(e.baselineSteps)-1, 1)]
}

// isWithin reports whether a step belongs to a condition, and is not one in which it began or ended.
func (e *condition) isWithin(step int) bool { return step > e.from && (e.ongoing || step < e.to-1) }

// factor returns how many times slower the slow calls of a condition have become.
func (e *condition) factor() float64 {
	before, now := changes.SlowCalls(e.test, &e.usual, &e.during)
	return now / before
}

// escalates reports whether a condition began after another subject's was noticed, and does far more harm.
// Needed by TestWorseFaultOfAnotherCallerIsANewIncident.
func (e *linked) escalates(mild *linked) bool {
	if e.isCount() || mild.isCount() || e.as == Creep || e.from <= mild.noticed || e.from-mild.from < changes.LastingSteps {
		return false
	}
	perStep := func(e *linked) float64 { return e.ownHarm().score() / float64(e.to-e.from) }
	return perStep(e) > changes.SharpFactor*perStep(mild)
}

// conditionsOf returns the conditions for some changes of a subject.
func conditionsOf(s *subject, found ...*changes.Change) (conditions []*condition) {
	for _, c := range found {
		conditions = append(conditions, &condition{
			subject: s, from: c.From, to: c.To, ongoing: c.Ongoing, noticed: c.Noticed, superseded: c.Superseded, supersedes: c.Supersedes,
			test: c.Test, evidence: c.Evidence, usual: c.Usual, during: c.During, baselineSteps: c.BaselineSteps,
			began: c.Began, period: c.Period,
		})
	}
	return conditions
}

// conditions returns the conditions of one kind in the steps of a subject. d can then test its parts.
func (s *subject) conditions(d *changes.Detector, k Kind, steps []tally.Calls, least changes.Threshold) []*condition {
	isCalm := slices.Contains(s.calm, k)
	found := d.Whole(k.cost(), steps, least, isCalm)
	if len(found) == 0 && !isCalm {
		s.calm = append(s.calm, k)
	}
	return conditionsOf(s, found...)
}

// creepOf returns the condition of a subject that is getting slower and slower, or nil.
func (fl *fleet) creepOf(s *subject, steps []tally.Calls, least changes.Threshold) *condition {
	found := changes.Creep(steps, fl.line.step > 1, least)
	if found == nil {
		return nil
	}
	e := conditionsOf(s, found)[0]
	e.as = Creep
	return e
}

// withFailedRuns adds the conditions in which a job fails run after run. found has the operation's conditions of errors. Those
// that show less of the same failures are replaced.
func withFailedRuns(s *subject, steps []tally.Calls, found []*condition) []*condition {
	if s.dependency.Name != "" || s.kind == kindServer {
		return found
	}
	for _, e := range conditionsOf(s, changes.FailingJobs(steps)...) {
		found = withCondition(found, e)
	}
	return found
}

// withCreep replaces the conditions of a subject that are only stretches of its creep.
func withCreep(conditions []*condition, creep *condition) []*condition {
	if creep == nil {
		return conditions
	}
	return append(slices.DeleteFunc(conditions, func(e *condition) bool {
		if e.to <= creep.began {
			return false
		}
		creep.evidence, creep.began = max(creep.evidence, e.evidence), min(creep.began, e.from)
		return true
	}), creep)
}

// isFailingJob reports whether a condition is about a periodic job whose runs all fail.
func (e *condition) isFailingJob() bool { return e.period > 0 && e.what() == Errors }

// withCondition adds a condition to a list, in place of those that it overlaps. It leaves the list as it is if one of
// them covers more.
func withCondition(list []*condition, e *condition) []*condition {
	if slices.ContainsFunc(list, func(o *condition) bool { return o.overlaps(e) && (o.from < e.from || o.to > e.to) }) {
		return list
	}
	return append(slices.DeleteFunc(list, e.overlaps), e)
}
