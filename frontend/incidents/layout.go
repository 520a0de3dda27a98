package incidents

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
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
	// splits has the predecessors that went on beside each heir, and which are therefore not in heirs.
	splits map[deployment][]string
	// previews has the times in which what seems a move is the start of a preview.
	previews map[way][]findings.Period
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
	if err := d.findHeirs(ctx, l); err != nil {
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
	l.findLinks(l.sidecars.requests(edges.Series, rollups.Edges))
	return nil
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

// way leads from one environment to another.
type way struct{ from, to string }

// findHeirs finds the new deployments that have taken over the calls of older ones. Once one service has, the others
// that begin in the same environment are on the same way. If one has calls of its own, or their neighbours do not
// follow, a preview has begun and none has.
func (d *detector) findHeirs(ctx context.Context, l *layout) error {
	type pair struct{ old, heir deployment }
	var taken, possible []pair
	movers := map[way][]deployment{}
	l.previews = map[way][]findings.Period{}
	c := l.recent
	steps := max(int(splitsAfter/time.Minute)/int(c.step), 2)
	for _, all := range c.byService() {
		for _, old := range all[:min(len(all), maxPredecessors)] {
			for _, heir := range all {
				began := c.calls[heir].first()
				isPrompt := began <= c.calls[old].last()+1+paging.MovePause/int(c.step)
				if began <= c.calls[old].first() || !isPrompt || !l.temporary.mayMove(old.environment, heir.environment) {
					continue
				}
				w := way{old.environment, heir.environment}
				switch m := c.move(old, heir, began, min(began+steps, c.calls[heir].last()+1, l.completeSteps()), 2*steps); {
				case m.IsAdded():
					l.notePreview(w, began)
				case m.Holds() && m.IsClear():
					taken = append(taken, pair{old, heir})
					movers[w] = append(movers[w], heir)
				default:
					possible = append(possible, pair{old, heir})
				}
			}
		}
	}
	for w, heirs := range movers {
		h := &paging.Handover{From: w.from, To: w.to, Step: rollups.Minute(c.step)}
		began := c.steps
		for _, heir := range heirs {
			h.Services = append(h.Services, heir.service)
			began = min(began, c.calls[heir].first())
		}
		h.Onset = rollups.Of(c.time(began))
		h.End = rollups.Of(c.time(min(began+steps, l.completeSteps())))
		isPreview, err := h.IsPreview(frontend.AllEnvironments(ctx), d.q, d.id, d.rules)
		if err != nil {
			return err
		}
		if isPreview {
			l.notePreview(w, began)
		}
	}
	l.splits = map[deployment][]string{}
	for _, p := range slices.Concat(taken, possible) {
		if w := (way{p.old.environment, p.heir.environment}); movers[w] != nil && l.previews[w] == nil {
			l.inherit(p.old, p.heir)
		}
	}
	return nil
}

// notePreview notes that a preview has begun in a step.
func (l *layout) notePreview(w way, step int) {
	const pause = paging.MovePause * time.Minute
	l.previews[w] = append(l.previews[w], findings.Period{Start: l.recent.time(step).Add(-pause), End: l.recent.time(step + 1).Add(pause)})
}

func (l *layout) completeSteps() int {
	return min(l.recent.stepOf(rollups.Of(l.period.End)), l.recent.steps)
}

// inherit joins a deployment and its heir under the name of the heir, unless the calls have come back or both go on.
func (l *layout) inherit(old, heir deployment) {
	c := l.recent
	// The calls of a slow rollout are still moving in the second half of the time in which both have some.
	began := c.calls[heir].first()
	end := min(c.calls[old].last(), c.calls[heir].last(), l.completeSteps())
	rest := c.move(old, heir, (began+end+1)/2, end, (end-began)/2-1)
	switch {
	case c.together(old, heir) >= splitsAfter && (!rest.Holds() || !rest.IsClear()):
		l.splits[heir] = append(l.splits[heir], old.environment)
	case c.time(c.calls[old].last()).Sub(c.time(c.calls[heir].last())) > returnsAfter:
		l.join(heir, old)
	default:
		l.join(old, heir)
	}
}
