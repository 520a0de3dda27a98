package incidents

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxEnvironments limits the environments that are examined unless one is selected. Previews have no bound.
const maxEnvironments = 16

// environmentShare is the part of the remaining time that one environment may take if others follow it.
const environmentShare = 0.75

// maxRepeats limits how often a detection is repeated because it has shown that environments are connected.
const maxRepeats = 2

var omittedEnvironments = findings.NewLack(findings.LackEnvironmentsOmitted,
	"only %d environments were examined, production first and temporary ones last: select one of the others", maxEnvironments)

type finder func(context.Context, spans.Counter, tenant.ID, findings.Request) (*findings.Answer, error)

type judge func(context.Context, spans.Counter, tenant.ID, findings.Request) *findings.Judgement

// detector runs the detection for a tenant, in the background or on demand.
type detector struct {
	q      frontend.Counter
	find   finder
	judge  judge
	id     tenant.ID
	rules  traffic.Rules
	paging paging.Settings
	// isListed reports whether the tenant lists an environment as temporary. It may be nil.
	isListed func(environment string) bool
	// ages outlives a detection, unless it is nil.
	ages *ages
}

// detector returns the detector for the spans of a source. k may be nil.
func (k *Keeper) detector(q frontend.Counter, id tenant.ID) *detector {
	if k == nil {
		return &detector{q: q, find: findings.Find, judge: findings.Judge, id: id}
	}
	isListed := func(environment string) bool {
		return !slices.ContainsFunc(id.Each(), func(one tenant.ID) bool { return !lists(k.o.Limits(one).Findings.TemporaryEnvironments, environment) })
	}
	return &detector{q: q, find: k.find, judge: k.judge, id: id, rules: k.o.Traffic(id), paging: k.pagingOf(id), isListed: isListed}
}

// detect finds what a request asks for in all environments, or in the one that the context selects. It fails only if
// no environment can be examined.
func (d *detector) detect(ctx context.Context, r findings.Request) (*findings.Answer, error) {
	// An environment may have fallen silent before the range.
	period := findings.Period{Start: r.Start, End: r.End}
	for _, f := range r.Ongoing {
		period.Start = earlier(period.Start, time.UnixMilli(f.Since))
	}
	period.Start = period.Start.Add(-2 * time.Hour)
	l, err := d.layoutFor(ctx, r, period)
	if err != nil {
		return nil, err
	}
	// Most rounds find nothing, and need no survey. A new deployment needs one to have a baseline.
	if !mayBeCalm(r) || l.all.hasNewcomer() {
		d.survey(ctx, l)
	}
	a, err := d.detectIn(ctx, l, r)
	if err != nil {
		return nil, err
	}
	for range maxRepeats { // its findings may show more of the layout
		if len(a.Findings) == 0 || !d.learnMore(ctx, l) {
			break
		}
		better, err := d.detectIn(ctx, l, r)
		if err != nil || len(better.Failed) > len(a.Failed) { // a fault is better told twice than not at all
			break
		}
		a = better
	}
	if l.surveyErr != nil {
		a.Lacks.Add(findings.NewLack(findings.LackCheckFailed, "moves and calls between environments were not checked").Because(findings.Reason(ctx, l.surveyErr)))
	}
	return a, nil
}

// learnMore completes a layout after a detection has found something. It reports whether the views have changed.
func (d *detector) learnMore(ctx context.Context, l *layout) bool {
	hasChanged := d.survey(ctx, l) && l.isConnected()
	for _, s := range l.strangers {
		hasChanged = l.meet(s) || hasChanged
	}
	l.strangers = nil
	return hasChanged
}

// mayBeCalm reports whether a request only adds the newest minutes to a history that has no ongoing incident.
func mayBeCalm(r findings.Request) bool {
	return !r.Followed.IsZero() && r.SkipHourly && len(r.Ongoing) == 0
}

// layoutFor returns the deployments in which a request may have findings. period is what its minutes need.
func (d *detector) layoutFor(ctx context.Context, r findings.Request, period findings.Period) (*layout, error) {
	count := rollups.Request{By: rollups.ByService}
	if mayBeCalm(r) {
		count.Step = 5 // an hour may hold the beginning of an environment, and that of its heir
	}
	counted := period
	if !r.SkipHourly {
		counted.Start = earlier(period.Start, r.End.Add(-50*time.Hour))
	}
	c, err := d.readCensus(ctx, counted, count)
	if err != nil && ctx.Err() == nil { // the range may exceed a limit, which the detection then names
		c, err = d.readCensus(ctx, findings.Period{Start: r.End.Add(-time.Hour), End: r.End}, count)
	}
	if err != nil {
		return nil, err
	}
	temporary := d.lifetimes(period)
	return &layout{period: period, all: c, recent: c, temporary: temporary, heirs: map[deployment]string{}, links: map[link]float64{}}, nil
}

// detectIn runs the detection in each view that a request needs.
func (d *detector) detectIn(ctx context.Context, l *layout, r findings.Request) (*findings.Answer, error) {
	selected, isSelected := frontend.EnvironmentOf(ctx)
	if r.Count != nil && !isSelected {
		selected = r.Count.Environment
	}
	views := l.views(d.q)
	if isSelected || r.Count != nil || len(views) == 0 {
		views = around(views, selected)
		if len(views) == 0 { // it may be too rare for the rollups to name it
			views = []*view{{name: selected, source: d.q, temporary: l.temporary, lastCall: r.End}}
		}
	}
	hasOthers := slices.ContainsFunc(l.all.environments(), func(name string) bool { return name != views[0].name })
	all := &findings.Answer{Failed: map[string]error{}}
	views, isCut := withinLimit(worthExamining(ctx, views, r), r)
	if isCut {
		all.Lacks.Add(omittedEnvironments)
	}
	source, views := readTogether(d.q, views, r)
	var viewedFindings []*viewed
	var firstErr error
	answered := false
	within := func(v *view) context.Context {
		if hasOthers {
			return frontend.WithEnvironment(ctx, v.name)
		}
		return ctx
	}
	// The conditions of all environments go first, so that explaining one cannot take the time of another's page.
	requests := make([]findings.Request, len(views))
	for i, v := range views {
		requests[i] = d.requestIn(v, r, hasOthers)
		requests[i].Judged = d.judge(within(v), sourceOf(source, v), d.id, requests[i])
	}
	if shared, ok := source.(*together); ok {
		shared.isJudged = true
	}
	for i, v := range views {
		a, err := d.findInTime(within(v), sourceOf(source, v), requests[i], i == len(views)-1)
		if err != nil {
			for _, name := range v.names() {
				all.Failed[name] = err
			}
		}
		if a == nil {
			firstErr = cmp.Or(firstErr, err)
			all.Unjudged = cmp.Or(all.Unjudged, err)
			all.Lacks.Add(environmentFailed(ctx, v.name, err))
			continue
		}
		answered = true
		for _, f := range a.Findings {
			viewedFindings = append(viewedFindings, l.viewedOf(f, v, r.End, hasOthers))
		}
		for _, s := range a.Strangers {
			l.strangers = append(l.strangers, stranger{s, v})
		}
		all.Completeness = storage.MergeCompleteness(&all.Completeness, &a.Completeness)
		all.Unchecked = all.Unchecked || a.Unchecked
		all.Unjudged = cmp.Or(all.Unjudged, a.Unjudged)
		all.Conditions = append(all.Conditions, a.Conditions...)
		all.Lacks.Add(a.Lacks...)
	}
	if !answered && firstErr != nil {
		return nil, firstErr
	}
	all.Findings = slices.DeleteFunc(distinct(viewedFindings), func(f *findings.Finding) bool { return isSelected && !isIn(f, selected) })
	return all, nil
}

// requestIn returns the part of a request that concerns a view.
func (d *detector) requestIn(v *view, r findings.Request, hasOthers bool) findings.Request {
	r.Rules = d.rules
	r.Paging = d.paging
	r.Environment = findings.Environment{Name: v.name, Guests: slices.Sorted(maps.Keys(v.guests))}
	if hasOthers {
		r.Environment.Others = v
	}
	r.Ongoing = slices.DeleteFunc(slices.Clone(r.Ongoing), func(f *findings.Finding) bool { return !v.concerns(f) })
	r.Known = slices.DeleteFunc(slices.Clone(r.Known), func(c paging.Condition) bool { return !v.judges(&c) })
	return r
}

// findInTime runs the detection of one environment. Unless that is the last, it leaves time for the others. After a
// timeout it returns what it has found together with the error, because some kinds of findings were not looked for.
func (d *detector) findInTime(ctx context.Context, source spans.Counter, r findings.Request, isLast bool) (*findings.Answer, error) {
	if !isLast {
		var cancel context.CancelFunc
		ctx, cancel = findings.WithShareOfTime(ctx, environmentShare)
		defer cancel()
	}
	a, err := d.find(ctx, source, d.id, r)
	if err != nil {
		return nil, err
	}
	return a, cmp.Or(ctx.Err(), a.Unjudged)
}

func environmentFailed(ctx context.Context, name string, err error) findings.Lack {
	if name == "" {
		return findings.NewLack(findings.LackEnvironmentFailed, "the spans without an environment were not examined").Because(findings.Reason(ctx, err))
	}
	return findings.NewLack(findings.LackEnvironmentFailed, "an environment was not examined").Because(fmt.Sprintf("%q: %s", shortName(name), findings.Reason(ctx, err)))
}

// withinLimit returns the first maxEnvironments views, and those with an incident: that must not end because others
// have become busier.
func withinLimit(views []*view, r findings.Request) (kept []*view, isCut bool) {
	for i, v := range views {
		if i < maxEnvironments || slices.ContainsFunc(r.Ongoing, v.concerns) {
			kept = append(kept, v)
		}
	}
	return kept, len(kept) < len(views)
}

func hourOf(m rollups.Minute) rollups.Minute { return m / 60 * 60 }

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
