package findings

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// anchor makes each condition that has a verdict a symptom of a condition in the place of that verdict. If the
// change in that place was not significant by itself, it adds a condition there. It returns all conditions.
// Needed by TestBlameForAnException.
func (fl *fleet) anchor(conditions []*linked) []*linked {
	for _, e := range conditions {
		if e.verdict == nil {
			continue
		}
		to := fl.anchorOf(e, conditions)
		switch {
		case to == nil || to != e && to.root() == e:
			if e.callee.Name == "" { // or else it is the anchor of a wait, which its verdict describes
				e.verdict = nil
			}
			continue
		case to != e:
			e.cause = to
			if len(to.sampled) == 0 {
				to.origins = append(to.origins, e.origins...)
			}
		}
		if !slices.Contains(conditions, to) {
			conditions = append(conditions, to)
		}
		if v := e.verdict; v.Origin == Wait && to.callee.Name == "" {
			to.callee, to.verdict = nodeOf(v.callee), v
			if s := v.spanOf(to.condition); to.role == answered && s != nil {
				to.peerFilter = s.filter(to.clients())
			}
		} else if v.Origin == Wait && to.verdict.wait == nil {
			to.verdict.wait = v.wait
		} else if to.verdict == nil && v.Origin == Own {
			to.verdict, to.outer = v, to.outer || to.identity == v.at.identity && v.at.isOuter()
		}
	}
	return conditions
}

// caller returns the span that made the call of which s is a part, before any proxies.
func (s *span) caller() *span {
	for s.awaited && s.parent.place == s.place && s.place.Origin == Wait {
		s = s.parent
	}
	return s
}

// bestAnchor returns the first condition of the service and the kind of e's verdict that meets a condition. A service may
// have several faults in a row, so one that lasts as long as e goes first. The result may be e itself, or nil.
func (e *linked) bestAnchor(all []*linked, is func(*linked) bool) *linked {
	lasts := func(o *linked) bool { return o.ongoing || !e.ongoing || e.to <= o.to+changes.MaxGapSteps }
	fits := func(o *linked) bool {
		return o.service == e.verdict.service && o.what() == e.verdict.what && o.overlaps(e.condition) && is(o)
	}
	if fits(e) {
		return e
	}
	fitting := slices.DeleteFunc(slices.Clone(all), func(o *linked) bool { return !fits(o) })
	if len(fitting) == 0 {
		return nil
	}
	return fitting[max(slices.IndexFunc(fitting, lasts), 0)]
}

// anchorOf returns the condition that measures the place of e's verdict best, or nil. It may be e itself.
func (fl *fleet) anchorOf(e *linked, all []*linked) *linked {
	v := e.verdict
	first := func(is func(*linked) bool) *linked { return e.bestAnchor(all, is) }
	agrees := func(o *linked) bool { return o.verdict == nil || o.verdict.place == v.place }
	switch v.Origin {
	case Own:
		if v.at == v.thrown {
			return cmp.Or(first(func(o *linked) bool { return o.thrown != "" }), fl.conditionLike(e.traced, fl.thrownSubject(e.traced)))
		}
	case Wait:
		callee, calling := nodeOf(v.callee), v.at.caller().identity
		found := cmp.Or(first(func(o *linked) bool { return o.dependency == callee && agrees(o) }),
			first(func(o *linked) bool { return o.identity == calling && agrees(o) }))
		return cmp.Or(found, fl.conditionLike(e.traced, fl.operation(calling)))
	case Dependency:
		if found := fl.worstPeer(e, all); found != nil {
			return found
		}
	}
	inService := func(o *linked) bool { return o.dependency.Name == "" && o.callee.Name == "" && agrees(o) }
	if found := first(func(o *linked) bool { return inService(o) && !o.calling }); found != nil {
		return found
	}
	at := v.at.measured()
	for at.parent != nil && (at.kind == kindClient || fl.isNew(at, e.condition)) && !at.isOuter() {
		at = at.parent.measured()
	}
	measure := fl.operation(at.identity)
	if fl.isNew(at, e.condition) && measure.entry { // only all calls of its service have a baseline
		measure = fl.allEntries(at.service)
	}
	return cmp.Or(fl.conditionLike(e.traced, measure), first(inService))
}

// isNew reports whether the operation of a span had no calls in the baseline of a condition.
// Needed by TestOriginInANewOperation.
func (fl *fleet) isNew(s *span, e *condition) bool {
	operation := fl.operation(s.identity)
	return operation != nil && fl.sumOf(operation.points, e.inBaseline).Calls == 0
}

// worstPeer returns the condition of the dependency on which the service of e's verdict has lost most. It returns
// nil if that explains too little, as when the spans do not name their peer. Needed by TestOutcomes.
func (fl *fleet) worstPeer(e *linked, all []*linked) (worst *linked) {
	v, most := e.verdict, 0.0
	peers := fl.service(v.service).peers
	// Another dependency of the service may have a worse fault of its own.
	tracesAgree := v.timesOut() || 2*len(e.origins) > len(e.sampled)
	hasAddress := func(s *subject) bool { return s.role == plain && s.address == v.at.address.Value }
	isNamed := tracesAgree && slices.ContainsFunc(peers, hasAddress)
	isDecided := v.what != e.what() || v.isQueued // the peer's own calls cannot show how much e loses by it
	for _, s := range peers {
		if s.role == answered || isNamed && !hasAddress(s) {
			continue
		}
		if v.what == Errors && v.at.outcome == derived.OutcomeRefused {
			s = cmp.Or(s.refusals, s)
		}
		i := slices.IndexFunc(all, func(o *linked) bool { return o.subject == s && o.what() == v.what && o.overlaps(e.condition) })
		var o *linked
		if i >= 0 {
			o = all[i]
		} else {
			o = fl.conditionLike(e.traced, s)
		}
		if o == nil {
			continue
		}
		during := fl.sumOf(s.points, e.includes)
		if lost := during.Excess(&o.usual, v.what.cost()); lost > most && (isDecided || lost >= minExplained/2*e.during.Excess(&e.usual, v.what.cost())) {
			worst, most = o, lost
		}
	}
	return worst
}

// conditionLike returns a condition of a subject in the time of e, of the kind of e's verdict. It returns nil if the
// subject is nil or has not become worse. Needed by TestBlameForACrashLoop.
func (fl *fleet) conditionLike(e *traced, s *subject) *linked {
	if s == nil || s.apart != "" && (s.apart != derived.RoleWait || e.verdict.what == Slow) {
		return nil
	}
	if e.verdict.what == Slow && s.role == plain && s.dependency.Name != "" && s.dependency.Kind == rollups.Service {
		return nil
	}
	steps := fl.line.tallies(nil, s.points)
	like := &condition{subject: s, from: e.from, to: e.to, ongoing: e.ongoing, noticed: e.noticed, superseded: e.superseded, supersedes: e.supersedes, test: tally.Failed, baselineSteps: fl.baselineFor(s, e.condition), cuts: e.cuts}
	like.during = fl.tallyOf(like, e.from, e.to)
	like.usual = tally.SumAt(steps, like.baselineSteps)
	if e.verdict.what == Slow {
		like.test = changes.ClearestBound(&like.usual, &like.during)
	}
	usual := &like.usual
	if usual.Calls == 0 && e.verdict.what == Errors { // a new service or dependency is compared with the calls that need it
		usual = &e.usual
	}
	like.evidence = usual.ExceededBy(like.test, &like.during.Sample, like.during.Bad[like.test])
	if like.evidence < changes.MinLikeEvidence {
		return nil
	}
	if s.isStatus() {
		like.as = Status
	}
	return &linked{traced: untraced(like)}
}
