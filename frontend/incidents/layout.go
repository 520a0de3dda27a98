package incidents

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/findings"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// maxSurveyPoints limits the deployments times the steps of a survey, which is about 40 MB while it is read.
	maxSurveyPoints = 200_000
	// maxSurveySteps keeps the survey of a long range cheap, however few the deployments.
	maxSurveySteps = 400
	// maxPredecessors is the number of a service's busiest deployments from which its calls may have moved.
	maxPredecessors = 4
	// returnsAfter is how long a deployment must outlive its heir for the move to count as undone.
	returnsAfter = 10 * time.Minute
	// splitsAfter is how long a deployment and its heir must both have calls to count as two. The heir has a baseline
	// of its own by then, and their sum would hide the loss of either.
	splitsAfter = 10 * time.Minute
)

// layout says where the services of a tenant run, and how its environments are connected. Without a survey it knows
// of no connection.
type layout struct {
	period findings.Period
	// all has every deployment that may have a finding, and recent has the finest steps that were read. After a
	// survey, recent counts requests, and neither has sidecars apart.
	all, recent *census
	// heirs has the environment to which the calls of a deployment now belong, if that is another.
	heirs map[deployment]string
	// splits has the predecessors that went on beside each heir, and which are therefore not in heirs. unsplit is the
	// layout in which they are, or nil if there are none.
	splits  map[deployment][]string
	unsplit *layout
	// links counts the calls and messages between deployments, each replaced by its home.
	links map[link]float64
	// received counts the calls that a home has spans for, and sent those that its own environment has made to it.
	received, sent map[deployment]float64
	// strangers are the crossings that traces have shown, and that are not applied yet.
	strangers []stranger
	temporary *lifetimes
	sidecars  sidecars

	isSurveyed bool
	surveyErr  error
}

// home returns the deployment to which the calls of one belong.
func (l *layout) home(of deployment) deployment {
	for {
		heir, hasMoved := l.heirs[of]
		if !hasMoved {
			return of
		}
		of.environment = heir
	}
}

// join makes the calls of a deployment belong to another.
func (l *layout) join(of, heir deployment) {
	if _, hasMoved := l.heirs[of]; !hasMoved && l.home(heir) != of {
		l.heirs[of] = heir.environment
	}
}

// isConnected reports whether any environment needs the spans of another.
func (l *layout) isConnected() bool {
	for k := range l.links {
		if k.caller.environment != k.callee.environment {
			return true
		}
	}
	return len(l.heirs) > 0 || len(l.splits) > 0 || len(l.sidecars.adopted) > 0 || len(l.sidecars.unplaced) > 0
}

// survey finds the moves of a layout, and its calls across environments. It reports whether that was still to do.
func (d *detector) survey(ctx context.Context, l *layout) bool {
	if l.isSurveyed || len(l.all.environments()) < 2 {
		return false
	}
	l.isSurveyed = true
	l.surveyErr = d.readConnections(ctx, l)
	return true
}

func (d *detector) readConnections(ctx context.Context, l *layout) error {
	p := l.period
	minutes := int(p.End.Sub(p.Start.Truncate(time.Hour)).Minutes())
	r := rollups.Request{By: rollups.ByService | rollups.ByKind | rollups.ByFacts}
	for _, step := range []int{30, 15, 5, 1} {
		if minutes/step <= min(maxSurveySteps, maxSurveyPoints/max(len(l.all.calls), 1)) {
			r.Step = uint32(step)
		}
	}
	recent := newCensus(p, &r)
	rules := d.rules
	rules.Exact = r.Step == 1
	reader := traffic.NewReader(d.q, rules, r.From, r.To)
	operations, err := reader.Rollups(frontend.AllEnvironments(ctx), d.id, &r)
	if err != nil {
		return err
	}
	l.sidecars = findSidecars(reader, operations.Series, l.all)
	l.sidecars.fold(l.all)
	recent.add(l.sidecars.requests(operations.Series, rollups.Operations))
	l.recent = recent
	for of := range recent.calls {
		if l.all.calls[of] == nil { // its first spans have just arrived
			l.all.calls[of] = make(bySteps, l.all.steps)
		}
	}
	l.findHeirs()
	if err := d.dropDailyHeirs(ctx, l); err != nil {
		return err
	}
	from := recent.first
	to := rollups.Of(recent.time(recent.steps))
	edges, err := reader.Rollups(frontend.AllEnvironments(ctx), d.id, &rollups.Request{
		Subject: rollups.Edges, From: from, To: to, Step: uint32(to - from), By: rollups.ByClient | rollups.ByServer | rollups.ByEnvironment,
	})
	if err != nil {
		return err
	}
	edges.Series = l.sidecars.requests(edges.Series, rollups.Edges)
	l.split()
	if l.unsplit != nil {
		l.unsplit.findLinks(slices.Clone(edges.Series))
	}
	l.findLinks(edges.Series)
	return nil
}

// split separates the deployments that have gone on beside their heirs, unless the move was only slow.
func (l *layout) split() {
	unsplit := *l
	unsplit.heirs = maps.Clone(l.heirs)
	unsplit.links = map[link]float64{}
	l.splits = map[deployment][]string{}
	c := l.recent
	for of, environment := range unsplit.heirs {
		old := of
		heir := deployment{environment, of.service}
		if c.calls[heir].first() < c.calls[old].first() { // see inherit
			old, heir = heir, old
		}
		if c.together(old, heir) >= splitsAfter && !c.drains(old, heir) && !c.drains(heir, old) {
			delete(l.heirs, of)
			l.splits[heir] = append(l.splits[heir], old.environment)
			l.unsplit = &unsplit
		}
	}
}

// isEarly reports whether a finding began before the heir of a split in its environments had a baseline of its own.
func (l *layout) isEarly(f *findings.Finding) bool { return l.lacksBaseline(f, f.Since) }

// lacksBaseline reports whether a finding names an heir that had no baseline of its own at a time in Unix milliseconds.
func (l *layout) lacksBaseline(f *findings.Finding, at int64) bool {
	for heir, predecessors := range l.splits {
		began := l.recent.time(l.recent.calls[heir].first())
		isPart := isIn(f, heir.environment) || slices.Contains(predecessors, f.Environment)
		if isPart && slices.Contains(f.Services(), heir.service) && at < began.Add(splitsAfter).UnixMilli() {
			return true
		}
	}
	return false
}

// patronsOf returns an environment, and those that call it or have given it some of their calls, directly or not.
func (l *layout) patronsOf(environment string) []string {
	names := []string{environment}
	for i := 0; i < len(names); i++ {
		for k := range l.links {
			if k.callee.environment == names[i] && !slices.Contains(names, k.caller.environment) {
				names = append(names, k.caller.environment)
			}
		}
		for heir, predecessors := range l.splits {
			if heir.environment == names[i] {
				names = union(names, predecessors)
			}
		}
	}
	return names
}

// findHeirs finds the new deployments that have taken over the calls of older ones. Once one service has, less is
// needed to show that others are on the same way. If one has calls of its own, a preview has begun and none has.
func (l *layout) findHeirs() {
	type way struct{ from, to string }
	type move struct{ old, heir deployment }
	var taken, possible []move
	isTaken := map[way]bool{}
	isPreview := map[way]bool{}
	c := l.recent
	complete := min(c.stepOf(rollups.Of(l.period.End)), c.steps)
	for _, all := range c.byService() {
		for _, old := range all[:min(len(all), maxPredecessors)] {
			for _, heir := range all {
				if c.calls[heir].first() <= c.calls[old].first() || !l.temporary.mayMove(old.environment, heir.environment) {
					continue
				}
				w := way{old.environment, heir.environment}
				switch findings.TakeoverOf(c.calls[heir][:complete], c.calls[old][:complete], int(c.step), findings.MaxPause(w.from, w.to)) {
				case findings.Taken:
					taken = append(taken, move{old, heir})
					isTaken[w] = true
				case findings.MayBeTaken:
					possible = append(possible, move{old, heir})
				case findings.OwnTraffic:
					isPreview[w] = true
				case findings.NotTaken:
				}
			}
		}
	}
	for _, m := range slices.Concat(taken, possible) {
		if w := (way{m.old.environment, m.heir.environment}); isTaken[w] && !isPreview[w] {
			l.inherit(m.old, m.heir)
		}
	}
}

// inherit joins a deployment and its heir under the name of the heir, unless the calls have come back.
func (l *layout) inherit(old, heir deployment) {
	c := l.recent
	if c.time(c.calls[old].last()).Sub(c.time(c.calls[heir].last())) > returnsAfter {
		l.join(heir, old)
	} else {
		l.join(old, heir)
	}
}

// dropDailyHeirs forgets the moves to deployments that had calls a day before. Those only resume their usual traffic.
func (d *detector) dropDailyHeirs(ctx context.Context, l *layout) error {
	if len(l.heirs) == 0 {
		return nil
	}
	const day = 24 * time.Hour
	yesterday := findings.Period{Start: l.period.Start.Add(-day), End: l.period.End.Add(time.Hour - day)}
	before, err := d.readCensus(ctx, yesterday, rollups.Request{Step: 60, By: rollups.ByService})
	if err != nil {
		clear(l.heirs)
		return err
	}
	l.sidecars.fold(before)
	maps.DeleteFunc(l.heirs, func(old deployment, environment string) bool {
		heir := deployment{environment, old.service}
		began := l.recent.time(l.recent.calls[heir].first()).Add(-day)
		isReturn := l.recent.calls[heir].first() < l.recent.calls[old].first()
		return !isReturn && before.within(heir, findings.Period{Start: began, End: began.Add(time.Hour)}) > 0
	})
	return nil
}
