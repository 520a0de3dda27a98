package findings

import "context"

// This file lists the stages that turn the rollups of a timeline into groups. The comment on a step says what it reads
// beyond its episodes, and what it sets. A step that cannot read adds a lack, and the others go on.

// detect runs the stages read and detect. withAttributes lets it read all spans of the last steps.
func (f *finder) detect(ctx context.Context, line *timeline, withAttributes bool) (*fleet, []*episode, error) {
	fl, err := f.readScreened(ctx, line, withAttributes) // reads rollups; makes subjects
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
	f.reportGuesses(fl)                       // reads roles; adds a lack
	fl.noteUnrest(episodes)                   // sets fl.unrest
	episodes = fl.withoutRepeats(episodes)    // reads roles
	episodes = fl.withoutCutStreams(episodes) // reads failed streams
	return fl, episodes, nil
}

// groupsOf runs the stages sift, trace, link and fold.
func (f *finder) groupsOf(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*group {
	episodes = f.sifted(ctx, fl, episodes, withTraces)
	episodes = f.traced(ctx, fl, episodes, withTraces)
	episodes = f.linked(ctx, fl, episodes, withTraces)
	return f.fold(ctx, fl, episodes)
}

// sightingsOf sifts, links and folds episodes by rollups alone.
func (f *finder) sightingsOf(ctx context.Context, fl *fleet, episodes []*episode) []*group {
	episodes = withoutSuspects(episodes)
	episodes = f.withoutMoved(ctx, fl, episodes)
	episodes, _ = f.clearest(episodes)
	fl.guessOrdinary(episodes)
	episodes = withoutOrdinary(episodes)
	episodes = f.withoutUsual(ctx, fl, episodes)
	episodes = f.linked(ctx, fl, episodes, false)
	return f.fold(ctx, fl, episodes)
}

// sifted returns the episodes that may be faults, strongest evidence first.
func (f *finder) sifted(ctx context.Context, fl *fleet, episodes []*episode, withTraces bool) []*episode {
	episodes = fl.withoutRetired(episodes)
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
func (f *finder) fold(ctx context.Context, fl *fleet, episodes []*episode) []*group {
	groups := fl.group(episodes)          // reads cause; sets members, symptoms
	weighAll(groups)                      // reads sampled calls; sets harm, severity
	groups = merged(groups)               // joins those of one place and time
	groups = withoutUnfelt(groups)        // reads harm, severity
	shareCallers(groups)                  // reads origins; sets sharedCallers, mixed, harm, severity
	newGraph(fl).setStandings(groups)     // reads harm, severity; sets standing
	return f.withEndings(ctx, fl, groups) // reads fl.ends and other environments; joins groups, sets ending
}
