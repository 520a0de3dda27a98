// Package findings says which conditions of a fleet belong together, where they arise, and whom they harm. It keeps no
// state: package incidents follows what it finds. A finding is minor unless it explains a paging condition. Here a
// condition without that word is a minor one.
//
// # Stages
//
// This file has the stages from read to join, and thresholds.go has their numbers. [Find] then describes the groups.
//
//	stage     takes         returns             files
//	judge     rollups       []*paging.Condition join.go
//	read      rollups       a fleet             timeline.go subjects.go roles.go connections.go screen.go uneven.go
//	detect    a fleet       []*condition        conditions.go counts.go silence.go parts.go status.go baselines.go
//	                                            strays.go streams.go unnamed.go
//	sift      both kinds    []*condition        moves.go ordinary.go bursts.go
//	trace     []*condition  []*traced           sampling.go confirm.go traces.go split.go origins.go failures.go outcomes.go
//	link      []*traced     []*linked           anchors.go timing.go links.go effects.go versions.go pools.go
//	fold      []*linked     []*group            fold.go callers.go harm.go environment.go endings.go sites.go moments.go
//	join      []*group      []*ranked           join.go severity.go
//	describe  []*ranked     []*Finding          describe.go queries.go measure.go explain.go examples.go quotes.go
//	                                            statement.go requests.go impact.go facts.go sentences.go minor.go
//
// No stage changes what it takes. Each type embeds the one before it, so a stage cannot name what a later one finds
// out, and a stage that corrects an earlier result returns a copy. The stages share only caches, such as
// subject.peerFilter, and the notes on what the answer lacks: a step that cannot read adds a lack, and the others go on.
//
// Some jobs have packages of their own, which do not import this one:
//
//	parts    compares versions, regions and pods
//	phases   finds the times at which one fault follows another
//	places   compares nodes and zones
//	words    has the English for facts
//
// A paging condition that no group explains gets a provisional finding: see provisional.go.
//
// The stages run once for each timeline. windows.go chooses the timelines so that a finding does not depend on the
// range of the request.
//
// # Rules that the manual leaves out
//
// Keep a rule of blame or an excuse only while a test or a score needs it. "Needed by" names a test that fails without it.
//
//   - Latency, errors and replies are compared with the last 60 normal minutes, and counts with the last 30. Gradual
//     slowdowns, hourly and daily jobs, and silences of up to a day are found in the last 7 days, by the hour.
//   - A change recurs if it happened within 10 minutes of the same time, at 70 % of its size. Errors must have happened
//     both yesterday and a week ago, if both days have data.
//   - At most a quarter of a failing job's earlier runs may have failed. A job with fewer than 7 runs in two hours must
//     have run in 7 different hours, and its start is rounded to the hour.
//   - A delay below 25 ms that has ended must have cost 5 s in all. A surge is ignored if half of its calls are in up to
//     four traces. The refusals of a dependency count together, and are tested like errors.
//   - Cold starts count once they are a quarter of a service's requests, add 10 seconds, or become 2.5 times slower.
//   - A request is lost if it failed, and every service between it and the fault did too.
//   - A stalled process is blamed itself if most of its calls seem slow while its dependencies serve others as ever.
//   - An attribute that restates the duration or the outcome is no cause, nor is a value whose calls were as often bad
//     before. If a new value marks exactly the bad calls, only its words can tell. If an attribute changed everywhere
//     at once, the calls are compared with those before.
//
// # Terms
//
// What is measured:
//
//   - A timeline is a series of steps, which are usually minutes. A fleet has the rollups of all services in one.
//   - A subject is a set of calls: those of an operation or a service, or from a service to a dependency.
//   - A part is the calls of an operation in one version, region or pod.
//   - A call stage is a span that prepares a call, such as the wait for a pool.
//   - An edge is the calls between two nodes of the service graph.
//   - A reply is an outcome that is no failure, such as a refusal, with or without its code.
//   - A test says which calls are bad: the failed ones, or those above a duration. Package tally counts them.
//   - Evidence is a logarithm of how unlikely a change is by chance.
//
// What has changed:
//
//   - A condition is a period in which a subject differs from its baseline. A count is one about the number of calls.
//   - A baseline is the normal steps before a condition. It skips unrest, which is the times of other conditions.
//   - A suspect is a condition that is large but not significant. It is dropped unless traces confirm it.
//   - A seed is a condition that is made of a paging one, which no other shows.
//   - A stray is a call that comes on top of the usual ones and is rightly refused, as a crawler's is.
//
// Where it arises:
//
//   - A place is the own work of a service, its calls to dependencies, or the way from it to a callee.
//   - A verdict names the place in which the sampled bad calls of a condition fail or lose their time.
//   - The causes of a span are the chain that package origin gives it.
//   - A clue is what one such call says. A phase is a run of clues that agree.
//   - A stint is a run of clues without a pause. A handover is a pause after which the bad calls share another value.
//   - A piece is the condition that is made of a phase. Its cuts are the times at which it was parted from the others.
//   - An anchor is the condition that measures the place of a verdict best.
//   - A symptom is a condition that another explains, which is its cause. A [Cause] of a finding is an attribute instead.
//
// What is reported:
//
//   - A group has the conditions of one finding: its members, which have no cause, and their symptoms.
//   - A site is the node or the zone that explains the groups of several services.
//   - The lead is the first member, which gives the finding its kind and its blame.
//   - Harm is the requests, messages and runs of jobs that failed or waited.
//   - A standing is a position in the answer: a class such as ongoing or ended, and then the harm.
//   - A sighting is a group that only tells when something has happened.
//   - A window is the minutes of a sighting. An incident that has ended is described from the timeline of its window.
package findings

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
)

// readAndDetect runs the stages read and detect. withAttributes lets them read all spans of the last steps.
func (f *finder) readAndDetect(ctx context.Context, line *timeline, withAttributes bool) (*fleet, []*condition, error) {
	fl, err := f.readScreened(ctx, line, withAttributes)
	if err != nil {
		return nil, nil, err
	}
	return f.detect(ctx, fl, withAttributes)
}

// groupsOf runs the stages from sift to join, once the starts of old conditions have their paging ones.
func (f *finder) groupsOf(ctx context.Context, fl *fleet, detected []*condition) []*ranked {
	return f.runStages(ctx, fl, fl.withoutRetired(f.judgeStarts(ctx, fl, detected)), f.request.Causes)
}

// runStages runs those from sift to join. Without spans, its groups can serve as sightings.
func (f *finder) runStages(ctx context.Context, fl *fleet, detected []*condition, withSpans bool) []*ranked {
	fired := f.allPaging()
	kept := f.sift(ctx, fl, detected, fired, withSpans)
	fl, judged := f.trace(ctx, fl, kept, withSpans)
	f.noteStrangers(judged)
	caused := f.link(ctx, fl, judged, withSpans)
	groups := f.fold(ctx, fl, caused, withSpans)
	return joinAndRank(fl, groups, fired)
}

// detect returns the conditions of a fleet, and a copy of the fleet that has their times.
func (f *finder) detect(ctx context.Context, read *fleet, withAttributes bool) (*fleet, []*condition, error) {
	fl, conditions, err := read.conditions(ctx)
	if err != nil {
		return nil, nil, err
	}
	if withAttributes && len(fl.subjects) > 0 {
		conditions = f.withParts(ctx, fl, conditions)
		conditions = f.withStatuses(ctx, fl, conditions)
	}
	conditions = f.withSeeds(fl, conditions)
	f.reportGuesses(fl)
	fl = fl.withUnrest(conditions)
	fl.strays = those(conditions, func(e *condition) bool { return e.stray })
	conditions = fl.withoutRepeats(conditions)
	return fl, fl.withoutCutStreams(conditions), nil
}

// sift returns copies of the conditions that may be faults, strongest evidence first. Their baselines have no earlier incident.
func (f *finder) sift(ctx context.Context, fl *fleet, detected []*condition, fired []*paging.Condition, withTraces bool) []*condition {
	conditions := fl.withFiring(detected, fired)
	conditions = f.withoutMoved(ctx, fl, conditions)
	conditions = f.withCheckableSuspects(conditions, withTraces)
	conditions, cut := f.clearest(conditions)
	f.Unchecked = f.Unchecked || cut
	fl.cleanBaselines(conditions)
	fl.guessOrdinary(conditions)
	if !withTraces { // nothing will overrule the guess, so earlier days need not be read for them
		conditions = slices.DeleteFunc(conditions, (*condition).isHarmless)
	}
	conditions = f.withoutUsual(ctx, fl, conditions)
	if withTraces {
		conditions = f.withoutBursts(ctx, fl, conditions)
	}
	return conditions
}

// trace returns a condition for each fault in a subject, with a verdict if traces give one. The fleet that it returns has
// the unrest and the strays as traces show them.
func (f *finder) trace(ctx context.Context, fl *fleet, kept []*condition, withTraces bool) (*fleet, []*traced) {
	conditions := allUntraced(copiesOf(kept))
	if withTraces {
		fl, conditions = f.withVerdicts(ctx, fl, kept)
	}
	conditions = slices.DeleteFunc(conditions, func(e *traced) bool { return e.suspect || e.isHarmless() })
	unmarkNeededCalls(conditions)
	return fl.withStraysLeft(conditions), conditions
}

// link returns the conditions with their causes, and the anchors that it has added.
func (f *finder) link(ctx context.Context, fl *fleet, judged []*traced, withSpans bool) []*linked {
	var conditions []*linked
	for _, e := range judged {
		conditions = append(conditions, unlinked(e))
	}
	strays, conditions := linkStrays(conditions)
	conditions = fl.withoutCallersWaits(conditions)
	conditions = fl.anchor(conditions)
	newGraph(fl).link(conditions)
	fl.markPoolWaits(conditions)
	conditions = append(conditions, strays...)
	if withSpans {
		f.markOwnVersions(ctx, fl, conditions)
	}
	return conditions
}

// fold returns a group for each incident that somebody would feel.
func (f *finder) fold(ctx context.Context, fl *fleet, conditions []*linked, withSpans bool) []*group {
	groups := fl.group(conditions)
	weighAll(groups)
	groups = merged(groups)
	groups = withoutUnfelt(groups)
	shareCallers(groups)
	groups = f.withEndings(ctx, fl, fl.endsAmong(conditions), groups)
	if withSpans {
		groups = withMachineStalls(f.withSites(ctx, fl, groups))
	}
	return groups
}

// joinAndRank is the stage join. It returns each group with its paging conditions, its severity and its standing.
func joinAndRank(fl *fleet, groups []*group, fired []*paging.Condition) (all []*ranked) {
	for _, g := range groups {
		all = append(all, &ranked{group: g, severity: Minor})
	}
	joinPaging(all, fired)
	newGraph(fl).setStandings(all)
	return all
}
