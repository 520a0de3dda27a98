package incidents

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Findings answers a request from the history, and detects what that does not cover. source is the querier for the
// user in the context. k may be nil, and everything is then detected by the rules in the request.
func (k *Keeper) Findings(ctx context.Context, source frontend.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
	out, err := k.findings(ctx, source, id, r, nil, true)
	if err != nil {
		return nil, err
	}
	out.Cut()
	return &out.Answer, nil
}

// ErrGap reports that the history lacks more of a time range than its newest minutes.
var ErrGap = errors.New("the incident history has a gap")

// findings does not cut its answer. It returns ErrGap instead of running the detection in a gap, unless examine is set.
func (k *Keeper) findings(ctx context.Context, source frontend.Counter, id tenant.ID, r findings.Request, team *servicemap.Team, examine bool) (*TeamAnswer, error) {
	d := k.detector(source, id)
	if k == nil {
		d.rules = r.Rules
	}
	asked := findings.Period{Start: r.Start, End: r.End}
	s, late, warnings := k.usable(ctx, d, asked)
	crowded := s.isCrowded()
	if crowded && r.Service != "" || len(r.AnyOf) > 0 { // its findings may be among those that were left out
		s, late = &state{}, nil
	}
	if !examine && (s.Examined.Until == 0 || len(late) > 0) {
		return nil, ErrGap
	}
	lacksDetails := func(stored *incident) bool {
		return stored.overlaps(asked) && (stored.Recompute || stored.Reduced == TooLarge)
	}
	gaps := slices.Concat(late, k.gapAfter(s, asked), s.periodsOf(r.End, lacksDetails))
	// The history has what became of an incident, and a range that ends inside it needs the form that it had then.
	outlasting := map[*incident]*findings.Finding{}
	for _, stored := range s.Incidents {
		if max(s.Examined.Until, stored.end()) > r.End.UnixMilli() && stored.overlaps(findings.Period{Start: r.End, End: r.End}) {
			outlasting[stored] = stored.soFar(r.End)
			gaps = append(gaps, findings.Period{Start: r.End.Add(-time.Minute), End: r.End})
		}
	}
	out := &TeamAnswer{Findings: []*findings.Finding{}, Sidecars: map[string]map[string]string{}}
	var measured map[*incident]bool
	if request := s.request(gaps, r.End); len(request.Gaps) > 0 {
		request.Now, request.Causes = r.Now, r.Causes
		if s.Examined.Until == 0 {
			request.Service = r.Service
			request.AnyOf = r.AnyOf
		}
		a, err := k.examine(ctx, d, s, request)
		if err != nil {
			return nil, err
		}
		measured = s.advance(k.observation(a, late))
		out.Completeness, out.Lacks = a.Completeness, slices.Clone(a.Lacks)
		out.Unchecked = a.Unchecked
	}
	isAdvised := out.Lacks.Has(findings.LackMoreFindings) // a stored lack has no advice
	out.Lacks.Add(s.Examined.lacksIn(asked)...)
	out.Lacks.Add(warnings...)
	out.crowded = crowded || out.Lacks.Has(findings.LackMoreFindings)
	environment, selected := frontend.EnvironmentOf(ctx)
	mutes := k.mutesOf(ctx, id)
	for _, stored := range s.Incidents {
		if !stored.overlaps(asked) || !stored.isShown() || s.hasLaterSpellIn(stored, asked) {
			continue
		}
		spells := append(s.spellsBefore(stored), stored)
		if !slices.ContainsFunc(spells, func(spell *incident) bool { return spell.concerns(ctx, r.Service) }) {
			continue
		}
		f := stored.Finding
		if outlasting[stored] != nil && (!measured[stored] || f.Until != 0) { // too few calls had shown it by then, or they have expired
			f = outlasting[stored]
		}
		f = s.afterSpells(stored, f)
		f.Describe(r.End)
		if stored.isOpen() || f.Until == 0 { // a past range shows it as ongoing
			f.Mutes = stored.mutesAmong(mutes())
		}
		if selected {
			f.Query = queryIn(f.Query, f.Environment)
		}
		routedBy := alertEnvironment(f)
		if selected && f.Environment == environment {
			f.Environment = ""
		}
		if !slices.ContainsFunc(spells, func(spell *incident) bool { return spell.affects(team) }) {
			out.hide(f)
			continue
		}
		out.Findings = append(out.Findings, stored.answered(f, routedBy))
		if f.Until == 0 && len(stored.Sidecars) > 0 {
			out.Sidecars[f.IncidentID] = stored.Sidecars
		}
	}
	slices.SortStableFunc(out.Findings, findings.ByUrgency)
	if crowded && len(out.Findings) == findings.MaxFindings && !isAdvised {
		out.Lacks.Add(findings.NewLack(findings.LackMoreFindings, "there may be more incidents than these").Because("ask for one service"))
	}
	return out, nil
}

// isShown reports whether the pages of a time range show an incident.
func (r *incident) isShown() bool { return r.isListed() && !r.isDisplaced() && r.Reduced != Deleted }

// isCrowded reports whether so many incidents were present at once that a round may have left out others.
func (s *state) isCrowded() bool {
	for _, r := range s.Incidents {
		since := time.UnixMilli(r.Finding.Since)
		round, present := findings.Period{Start: since.Add(-overlap), End: since.Add(time.Minute)}, 0
		for _, other := range s.Incidents {
			if other.overlaps(round) && !other.isAbsorbed() {
				present++
			}
		}
		if present >= findings.MaxFindings {
			return true
		}
	}
	return false
}

// usable returns the history for a period, its gaps before the newest minutes, and the warnings about it. It is empty if
// the user may not read all of it, or if it cannot be read: the spans then answer.
func (k *Keeper) usable(ctx context.Context, d *detector, p findings.Period) (s *state, gaps []findings.Period, warnings findings.Lacks) {
	if k == nil || d.id.Many() {
		return &state{}, nil, nil
	}
	restricted := redact.FromContext(ctx) != nil
	s, lacks, err := k.read(ctx, d.id, func(r *incident) bool { return r.isOpen() || !restricted && (r.overlaps(p) || r.PartOf != "") })
	if err != nil {
		return &state{}, nil, findings.Lacks{historyUnread}
	}
	warnings = k.warningsOf(d.id, s)
	if restricted || len(lacks) > 0 {
		return &state{}, nil, warnings
	}
	gaps, err = s.Examined.gapsIn(ctx, d, p)
	if err != nil {
		s.Examined = coverage{}
	}
	return s, gaps, warnings
}

// read returns some incidents of a tenant's history, without what has expired or was deleted, and what they lack.
func (k *Keeper) read(ctx context.Context, id tenant.ID, wanted func(*incident) bool) (s *state, lacks findings.Lacks, err error) {
	if err := take(ctx, k.listTurns); err != nil {
		return nil, nil, err
	}
	defer func() { <-k.listTurns }()
	if s, err = load(ctx, duty.NewState(k.o.Store, id, dutyName)); err != nil {
		return nil, nil, err
	}
	keep := k.applyRetention(ctx, s, k.o.Limits(id).Findings)
	s.expire(time.Now(), keep)
	s.Examined.forget(later(time.Now().Add(-keep), time.UnixMilli(s.Dropped)))
	s.Incidents = slices.DeleteFunc(s.Incidents, func(r *incident) bool { return !wanted(r) })
	if len(s.Incidents) == 0 && s.Examined.Until == 0 {
		return s, nil, nil
	}
	// The tombstones are read after the state, so they include all that were in effect when the request began.
	stones, err := k.o.Tombstones(ctx, id)
	if err != nil {
		return nil, nil, err
	}
	s.unsettled = !s.Applied.covers(stones)
	if k.erase(redact.NewContext(ctx, nil), id, s, stones) != nil {
		lacks.Add(findings.NewLack(findings.LackDetails, "data was deleted, and the names of services that remain could not be read; try again"))
	}
	return s, lacks, nil
}

// freshFor is how long a computation stands for the newest minutes.
func (k *Keeper) freshFor() time.Duration { return min(k.cfg.Interval, time.Minute) }

// gapAfter returns the part of a period that is newer than the history, unless the history is fresh.
func (k *Keeper) gapAfter(s *state, p findings.Period) []findings.Period {
	if s.Examined.Until == 0 {
		return []findings.Period{p}
	}
	if p.End.Sub(time.UnixMilli(s.Examined.Until)) <= k.freshFor()+min(k.o.QueryOffset, 30*time.Second) {
		return nil
	}
	return []findings.Period{s.Examined.newest(p)}
}

// periodsOf returns the times of the newest wanted incidents, up to an end.
func (s *state) periodsOf(end time.Time, wanted func(*incident) bool) (gaps []findings.Period) {
	for _, r := range slices.Backward(s.Incidents) {
		if wanted(r) && len(gaps) < findings.MaxFindings {
			gaps = append(gaps, r.period(end))
		}
	}
	return gaps
}

// newestKey identifies a detection in the minutes after a history.
type newestKey struct {
	id          tenant.ID
	environment string
	selected    bool
	applied     mark
	from        int64
	minute      rollups.Minute
}

// examine runs a detection on demand. All readers of the minutes after the history share one.
func (k *Keeper) examine(ctx context.Context, d *detector, s *state, r findings.Request) (*observed, error) {
	until := time.UnixMilli(s.Examined.Until)
	isNewest := s.Examined.Until != 0 && r.Count == nil && !s.unsettled && r.Start.Equal(until.Add(-overlap)) && r.Gaps[0].End.Equal(r.End) && r.End.After(until)
	key := newestKey{id: d.id, applied: s.Applied, from: s.Examined.Until, minute: rollups.Of(r.End.Add(-1))}
	key.environment, key.selected = frontend.EnvironmentOf(ctx)
	if isNewest {
		defer k.awaitOthers(ctx, key)()
		if known, ok := k.shared.Load(key); ok {
			return known.(*observed), nil
		}
		r.Causes = true // without them its findings could not replace those of the history
	}
	a, err := d.detect(ctx, r)
	if err != nil {
		return nil, err
	}
	o := &observed{Answer: *a, at: r.End}
	for i, f := range o.Findings {
		o.Findings[i] = f.Copy()
	}
	if isNewest {
		k.share(ctx, key, o, k.freshFor())
	}
	return o, nil
}

// awaitOthers waits for a detection of the same minutes that is running, because a page asks for them in several requests
// at once. The caller must call done after its own.
func (k *Keeper) awaitOthers(ctx context.Context, key newestKey) (done func()) {
	own := make(chan struct{})
	other, isRunning := k.running.LoadOrStore(key, own)
	if !isRunning {
		return func() {
			k.running.Delete(key)
			close(own)
		}
	}
	select {
	case <-other.(chan struct{}):
	case <-ctx.Done():
	}
	return func() {}
}

// share keeps a result for other readers, unless it is incomplete.
func (k *Keeper) share(ctx context.Context, key any, o *observed, lifetime time.Duration) {
	if ctx.Err() == nil && o.Completeness.Complete() && len(o.Failed) == 0 {
		k.shared.Store(key, o)
		time.AfterFunc(lifetime, func() { k.shared.Delete(key) })
	}
}

// observed is the result of a detection on demand. Nobody may modify it.
type observed struct {
	findings.Answer
	at time.Time
}

// observation returns the input of the state machine for a reader's copy of the history. late are the gaps in which spans
// have arrived since the history examined them. k may be nil.
func (k *Keeper) observation(a *observed, late []findings.Period) *observation {
	o := &observation{at: a.at, found: a.Findings, hold: DefaultConfig().ResolveAfter, onDemand: true, conditions: a.Conditions, late: late, failed: a.Failed}
	o.isUnjudged = true // a reader asks for only some time and environments
	o.partial = !a.Completeness.Complete()
	o.cut = len(a.Findings) >= findings.MaxFindings
	if k != nil {
		o.hold = k.cfg.ResolveAfter
	}
	return o
}
