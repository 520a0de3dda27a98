// Package findings detects what has gone wrong in a fleet, where it arises, when it started, and whom it harms. It
// keeps no state: package incidents records what it finds. A finding is minor unless it explains a condition, which
// package conditions has fired.
//
// # Stages
//
// This file lists the steps from read to fold, and thresholds.go has their numbers. [Find] then describes the groups.
//
//	judge     gets the conditions               join.go
//	read      makes subjects of rollups         subjects.go roles.go connections.go screen.go uneven.go
//	detect    finds their episodes              detector.go counts.go silence.go parts.go status.go baselines.go
//	sift      drops those that are no fault     moves.go ordinary.go
//	trace     splits them, and gives verdicts   sampling.go traces.go split.go victims.go origins.go failures.go
//	link      gives each symptom its cause      anchors.go links.go connections.go versions.go
//	fold      makes groups, and ranks them      fold.go harm.go environment.go sites.go join.go severity.go
//	describe  makes a finding of each group     describe.go measure.go explain.go quotes.go requests.go facts.go words.go
//
// A condition that no group explains gets a provisional finding: see provisional.go.
//
// The stages run once for each timeline. windows.go chooses the timelines so that a finding does not depend on the
// range of the request.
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
//   - An episode is a period in which a subject differs from its baseline. A count is one about the number of calls.
//   - A baseline is the normal steps before an episode. It skips unrest, which is the times of other episodes.
//   - A suspect is an episode that is large but not significant. It is dropped unless traces confirm it.
//   - A seed is an episode that only a condition shows.
//   - A stray is a call that comes on top of the usual ones and is rightly refused, as a crawler's is.
//
// Where it arises:
//
//   - A place is the own work of a service, its calls to dependencies, or the way from it to a callee.
//   - A verdict names the place in which the sampled bad calls of an episode fail or lose their time.
//   - The causes of a span are the chain that package origin gives it.
//   - A clue is what one such call says. A phase is a run of clues that agree.
//   - A spell is a run of clues without a pause. A handover is a pause after which the bad calls share another value.
//   - A piece is the episode that is made of a phase. Its cuts are the times at which it was parted from the others.
//   - An anchor is the episode that measures the place of a verdict best.
//   - A symptom is an episode that another explains, which is its cause. A [Cause] of a finding is an attribute instead.
//
// What is reported:
//
//   - A group has the episodes of one finding: its members, which have no cause, and their symptoms.
//   - A site is the node or the zone that explains the groups of several services.
//   - The lead is the first member, which gives the finding its kind and its blame.
//   - Harm is the requests, messages and runs of jobs that failed or waited.
//   - A standing is a position in the answer: a class such as ongoing or ended, and then the harm.
//   - A sighting is a group that only tells when something has happened.
//   - A window is the minutes of a sighting. An incident that has ended is described from the timeline of its window.
package findings

import "context"

// The comment on a step says what it reads beyond its episodes, and what it sets. A step that cannot read adds a lack, and
// the others go on.

// detect runs the stages read and detect. withAttributes lets it read all spans of the last steps.
func (f *finder) detect(ctx context.Context, line *timeline, withAttributes bool) (*fleet, []*episode, error) {
	fl, err := f.readScreened(ctx, line, withAttributes) // reads rollups and spans; makes subjects, sets fl.uneven
	if err != nil {
		return nil, nil, err
	}
	episodes, err := fl.episodes(ctx) // reads subjects; makes episodes, sets fl.ends
	if err != nil {
		return nil, nil, err
	}
	if withAttributes && len(fl.subjects) > 0 {
		episodes = f.withParts(ctx, fl, episodes)    // reads spans; adds episodes, sets partFactor
		episodes = f.withStatuses(ctx, fl, episodes) // reads spans; adds episodes, sets stray
	}
	episodes = f.withSeeds(fl, episodes)      // reads conditions; adds episodes
	f.reportGuesses(fl)                       // reads roles; adds a lack
	fl.noteUnrest(episodes)                   // sets fl.unrest
	episodes = fl.withoutRepeats(episodes)    // reads roles
	episodes = fl.withoutCutStreams(episodes) // reads failed streams
	return fl, episodes, nil
}

// groupsOf runs the stages sift, trace, link and fold.
func (f *finder) groupsOf(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*group {
	episodes = f.judgeStarts(ctx, fl, episodes) // gets the conditions of earlier times; adds episodes
	f.markFiring(fl, episodes)                  // sets fires
	episodes = f.sifted(ctx, fl, episodes, withTraces)
	episodes = f.traced(ctx, fl, episodes, withTraces)
	episodes = f.linked(ctx, fl, episodes, withTraces)
	return f.fold(ctx, fl, episodes, withTraces)
}

// sightingsOf sifts, links and folds episodes by rollups alone.
func (f *finder) sightingsOf(ctx context.Context, fl *fleet, episodes []*episode) []*group {
	f.markFiring(fl, episodes)
	episodes = withoutRepairs(withoutSuspects(episodes))
	episodes = f.withoutMoved(ctx, fl, episodes)
	episodes, _ = f.clearest(episodes)
	fl.guessOrdinary(episodes)
	episodes = withoutOrdinary(episodes)
	episodes = f.withoutUsual(ctx, fl, episodes)
	episodes = f.linked(ctx, fl, episodes, false)
	return f.fold(ctx, fl, episodes, false)
}

// sifted returns the episodes that may be faults, strongest evidence first.
func (f *finder) sifted(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*episode {
	episodes = fl.withoutRetired(episodes)
	episodes = withoutRepairs(episodes)
	episodes = f.withoutMoved(ctx, fl, episodes)             // reads other environments
	episodes = f.withCheckableSuspects(episodes, withTraces) // sets f.Unchecked
	episodes, cut := f.clearest(episodes)                    // sorts by evidence
	f.Unchecked = f.Unchecked || cut
	fl.cleanBaselines(episodes)                           // reads fl.unrest; sets baselineSteps, usual
	fl.guessOrdinary(episodes)                            // reads probes, waits and cold starts; sets ordinary
	episodes = f.withoutUsual(ctx, fl, episodes)          // reads yesterday and last week
	return f.withoutBursts(ctx, fl, episodes, withTraces) // reads the sizes of traces
}

// traced returns an episode for each fault in a subject, with a verdict if traces give one.
func (f *finder) traced(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*episode {
	if withTraces {
		episodes = f.withVerdicts(ctx, fl, episodes) // reads traces; makes pieces, sets verdict, suspect, ordinary
	}
	episodes = withoutSuspects(episodes)
	episodes = withoutOrdinary(episodes)
	fl.unmarkNeededCalls(episodes) // reads sampled calls; clears stray
	f.noteStrangers(episodes)      // reads verdicts; sets f.Strangers
	return episodes
}

// linked sets the causes of episodes, and returns them with the anchors that it has added.
func (f *finder) linked(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*episode {
	strays, episodes := linkStrays(episodes)    // reads stray; sets cause
	episodes = fl.withoutCallersWaits(episodes) // reads wait
	episodes = fl.anchor(episodes)              // reads verdicts; adds anchors, sets cause, callee
	linkTimeouts(episodes)                      // reads verdicts; sets cause
	newGraph(fl).link(episodes)                 // reads the service graph; sets the remaining causes
	fl.markPoolWaits(episodes)                  // reads call stages; sets ownPool, cause
	episodes = append(episodes, strays...)
	if withTraces {
		f.markOwnVersions(ctx, fl, episodes) // reads spans; sets ownVersion, cause
	}
	return episodes
}

// fold makes one group of each incident that somebody would feel.
func (f *finder) fold(ctx context.Context, fl *fleet, episodes []*episode, withSpans bool) []*group {
	groups := fl.group(episodes)            // reads cause; sets members, symptoms
	weighAll(groups)                        // reads sampled calls; sets harm
	groups = merged(groups)                 // joins those of one place and time
	groups = withoutUnfelt(groups)          // reads harm
	shareCallers(groups)                    // reads origins; sets sharedCallers, mixed, harm
	groups = f.withEndings(ctx, fl, groups) // reads fl.ends and other environments; joins groups, sets ending
	if withSpans {
		groups = f.withSites(ctx, fl, groups) // reads spans; joins groups, sets site
	}
	f.join(groups)                    // reads conditions; sets conditions, severity, excuse
	f.joinAtSites(groups)             // the same
	newGraph(fl).setStandings(groups) // reads harm, severity; sets standing
	return groups
}
