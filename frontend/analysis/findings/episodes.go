package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/findings/changes"
	"github.com/clewtrace/clew/frontend/analysis/findings/phases"
	"github.com/clewtrace/clew/frontend/analysis/findings/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// episode is a period in which a subject differs from its baseline. Stage detect returns it. A later stage that corrects
// a field does so in its own copy.
type episode struct {
	*subject
	from, to int // the steps [from, to)
	ongoing  bool
	noticed  int // the step by which it was significant
	// superseded is set if it has ended by becoming sharply worse, and supersedes in the episode that then follows.
	superseded, supersedes bool
	test                   tally.Test // the test that shows the change most clearly
	evidence               float64
	// usual sums the steps in baselineSteps, and during sums the steps [from, to). The baseline of a part
	// is that of its whole operation.
	usual, during tally.Calls
	baselineSteps []int
	// as is the kind of an episode that is neither plainly Slow nor Errors. Creep has a test of durations and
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

// copiesOf returns episodes that a stage may change. They share their slices, which no stage writes to.
func copiesOf(episodes []*episode) []*episode {
	copies := make([]*episode, len(episodes))
	for i, e := range episodes {
		copies[i] = new(*e)
	}
	return copies
}

// traced is an episode with what its traces show. Stage trace returns it.
type traced struct {
	*episode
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

// untraced returns an episode of which traces show nothing.
func untraced(e *episode) *traced { return &traced{episode: e} }

func allUntraced(episodes []*episode) (all []*traced) {
	for _, e := range episodes {
		all = append(all, untraced(e))
	}
	return all
}

// linked is a traced episode with its cause and its blame. Stage link returns it.
type linked struct {
	*traced
	cause      *linked      // the episode that this one is a symptom of, or nil
	callee     rollups.Node // the service that the calls wait for, or fail on the way to
	ownPool    bool         // the calls wait for their service's pool, and its database is not to blame
	ownVersion string       // the only version of their service in which the calls to the dependency fail
}

// unlinked returns a copy of an episode without a cause. It needs the copy, because an anchor takes over the verdicts and
// the origins of its symptoms.
func unlinked(e *traced) *linked {
	own := *e
	own.episode = new(*e.episode)
	own.origins = slices.Clip(e.origins)
	if e.verdict != nil {
		own.verdict = new(*e.verdict)
	}
	return &linked{traced: &own}
}

// isCount reports whether an episode is about the number of calls.
func (e *episode) isCount() bool { return e.values != nil }

// what returns the kind by which episodes explain each other.
func (e *episode) what() Kind {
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

// reported returns the kind of an episode's finding.
func (e *episode) reported() Kind { return cmp.Or(e.as, e.what()) }

// start returns the step in which the change began.
func (e *episode) start() int {
	if e.as == Creep {
		return e.began
	}
	return e.from
}

func (e *episode) includes(step int) bool { return step >= e.from && step < e.to }

// isEntry reports whether the calls of an episode are requests to its service.
func (e *traced) isEntry() bool { return e.entry || e.outer && e.dependency.Name == "" }

// blamed returns the dependency or the callee that an episode blames. It has no name if the episode blames its own
// service.
func (e *linked) blamed() rollups.Node {
	if e.isCount() || e.blamesCaller() {
		return rollups.Node{}
	}
	return cmp.Or(e.callee, e.dependency)
}

// node returns the node of the service graph that an episode blames.
func (e *linked) node() rollups.Node { return cmp.Or(e.blamed(), nodeOf(e.service)) }

// isInPlaceOf reports whether two episodes blame the same thing. An address such as localhost is another thing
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

func byEvidence(a, b *episode) int { return cmp.Compare(b.evidence, a.evidence) }

// clearest sorts episodes, strongest evidence first. cut reports that some were dropped because there were too many.
func (f *finder) clearest(episodes []*episode) (_ []*episode, cut bool) {
	slices.SortStableFunc(episodes, byEvidence)
	if len(episodes) <= maxEpisodes {
		return episodes, false
	}
	f.Lacks.Add(NewLack(LackIncidentLimit, "so much is wrong that only the %d clearest changes were looked at", maxEpisodes))
	return episodes[:maxEpisodes], true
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

// tallyOf adds up the calls of an episode in some of its steps. Of a step that it shares with another fault it gets
// its part of the time, at the rates of its step next to it.
func (fl *fleet) tallyOf(e *episode, from, to int) (all tally.Calls) {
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

// exceeds reports whether an episode has the evidence and the size to be reported.
func (e *episode) exceeds(least changes.Threshold) bool {
	return e.evidence >= least.Evidence && e.during.StoredBad(e.test) >= least.Bad && changes.Matters(e.test, &e.usual, &e.during)
}

func (e *episode) inBaseline(step int) bool {
	_, found := slices.BinarySearch(e.baselineSteps, step)
	return found
}

// cleanBaseline leaves out the last step of the baseline, in which the change may have begun.
func (e *episode) cleanBaseline() []int {
	return e.baselineSteps[:max(len(e.baselineSteps)-1, 1)]
}

// isWithin reports whether a step belongs to an episode, and is not one in which it began or ended.
func (e *episode) isWithin(step int) bool { return step > e.from && (e.ongoing || step < e.to-1) }

// factor returns how many times slower the slow calls of an episode have become.
func (e *episode) factor() float64 {
	before, now := changes.SlowCalls(e.test, &e.usual, &e.during)
	return now / before
}

// escalates reports whether an episode began after another subject's was noticed, and does far more harm.
func (e *linked) escalates(mild *linked) bool {
	if e.isCount() || mild.isCount() || e.as == Creep || e.from <= mild.noticed || e.from-mild.from < changes.LastingSteps {
		return false
	}
	perStep := func(e *linked) float64 { return e.ownHarm().score() / float64(e.to-e.from) }
	return perStep(e) > changes.SharpFactor*perStep(mild)
}

// episodesOf returns the episodes for some changes of a subject.
func episodesOf(s *subject, found ...*changes.Change) (episodes []*episode) {
	for _, c := range found {
		episodes = append(episodes, &episode{
			subject: s, from: c.From, to: c.To, ongoing: c.Ongoing, noticed: c.Noticed, superseded: c.Superseded, supersedes: c.Supersedes,
			test: c.Test, evidence: c.Evidence, usual: c.Usual, during: c.During, baselineSteps: c.BaselineSteps,
			began: c.Began, period: c.Period,
		})
	}
	return episodes
}

// episodes returns the episodes of one kind in the steps of a subject. d can then test its parts.
func (s *subject) episodes(d *changes.Detector, k Kind, steps []tally.Calls, least changes.Threshold) []*episode {
	isCalm := slices.Contains(s.calm, k)
	found := d.Whole(k.cost(), steps, least, isCalm)
	if len(found) == 0 && !isCalm {
		s.calm = append(s.calm, k)
	}
	return episodesOf(s, found...)
}

// creepOf returns the episode of a subject that is getting slower and slower, or nil.
func (fl *fleet) creepOf(s *subject, steps []tally.Calls, least changes.Threshold) *episode {
	found := changes.Creep(steps, fl.line.step > 1, least)
	if found == nil {
		return nil
	}
	e := episodesOf(s, found)[0]
	e.as = Creep
	return e
}

// withFailedRuns adds the episodes in which a job fails run after run. found has the operation's episodes of errors. Those
// that show less of the same failures are replaced.
func withFailedRuns(s *subject, steps []tally.Calls, found []*episode) []*episode {
	if s.dependency.Name != "" || s.kind == kindServer {
		return found
	}
	for _, e := range episodesOf(s, changes.FailingJobs(steps)...) {
		found = withEpisode(found, e)
	}
	return found
}

// withCreep replaces the episodes of a subject that are only stretches of its creep.
func withCreep(episodes []*episode, creep *episode) []*episode {
	if creep == nil {
		return episodes
	}
	return append(slices.DeleteFunc(episodes, func(e *episode) bool {
		if e.to <= creep.began {
			return false
		}
		creep.evidence, creep.began = max(creep.evidence, e.evidence), min(creep.began, e.from)
		return true
	}), creep)
}

// isFailingJob reports whether an episode is about a periodic job whose runs all fail.
func (e *episode) isFailingJob() bool { return e.period > 0 && e.what() == Errors }

// withEpisode adds an episode to a list, in place of those that it overlaps. It leaves the list as it is if one of
// them covers more.
func withEpisode(list []*episode, e *episode) []*episode {
	if slices.ContainsFunc(list, func(o *episode) bool { return o.overlaps(e) && (o.from < e.from || o.to > e.to) }) {
		return list
	}
	return append(slices.DeleteFunc(list, e.overlaps), e)
}
