package findings

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/storage/trace"
)

// clueIn judges one call by itself. at is where its trouble arises, or nil.
func (j *judge) clueIn(call *span) (c phases.Clue, at *span) {
	v := j.verdictOn([]*span{call})
	j.sameSpeed = false // one call does not tell
	if v == nil && j.dependency.Name != "" {
		v = &verdict{place: call.place, at: call}
	}
	c = phases.Clue{Start: call.start, Step: call.step}
	if v == nil {
		return c, nil
	}
	c.Service = v.at.service
	c.Version = v.at.version
	c.InDependency = v.at.place.Origin == Dependency
	c.Values[phases.Culprit] = v.culprit()
	c.Values[phases.Site] = string(v.Origin) + " " + v.at.operation
	c.Values[phases.Wording] = Wording(v.Origin, codeText(v.at.code), v.at.errorText)
	c.Values[phases.Instance] = v.at.instance
	return c, v.at
}

// culprit names what a verdict blames.
func (v *verdict) culprit() string {
	if v.Origin == Dependency {
		return "peer " + v.at.address.Value
	}
	return "service " + cmp.Or(v.callee, v.service).String()
}

var (
	// quotedName matches one quoted word in a sentence. A longer quote, or one in JSON, may be the error itself.
	quotedName = regexp.MustCompile(`(\w[ =])('[^' ]+'|"[^" ]+")`)
	// socketError matches what operating systems say of a peer that is gone.
	socketError = regexp.MustCompile(`(?i)conn(ection )?(refused|reset)|broken pipe|\b(EPIPE|EOF)\b`)
)

// Wording returns what the errors of one fault have in common. All calls without an answer have the same, because
// their errors only tell at which moment the peer went away.
func Wording(origin Origin, code, message string) string {
	if origin == Wait || origin == Dependency && socketError.MatchString(message) {
		return "no answer"
	}
	return code + " " + withoutValues(message)
}

// withoutValues replaces the numbers, IDs, addresses and quoted names in a message.
func withoutValues(message string) string {
	if message == "" {
		return ""
	}
	template := errorkind.OfFailure(&errorkind.Span{StatusMessage: message}).Message
	return quotedName.ReplaceAllString(template, "${1}"+errorkind.Gap)
}

// maySplit reports whether the traces of a condition may show two separate faults.
func (fl *fleet) maySplit(e *condition) bool {
	return fl.line.step == 1 && e.to-e.from >= changes.LastingSteps && !e.suspect && e.as != Creep && !e.isFailingJob()
}

// splitAll replaces each condition that has several faults in a row by one condition for each. Needed by TestFaultsInOneOperation.
func (s *sampler) splitAll(ctx context.Context, conditions []*condition) ([]*condition, error) {
	var long []*condition
	cluesOf := map[*condition][]phases.Clue{}
	for _, e := range inOrderOfReading(conditions) {
		if !s.fleet.maySplit(e) {
			continue
		}
		clues, err := s.cluesOf(ctx, e)
		if err != nil {
			return conditions, err
		}
		err = s.findHandovers(ctx, e, clues)
		s.finder.noteFailure(ctx, err, LackDetails, "the causes before and after a pause were not compared")
		long = append(long, e)
		cluesOf[e] = clues
	}
	var added []*condition
	for _, e := range long {
		phases.MarkVictims(cluesOf[e], s.handovers)
		if pieces := s.piecesOf(e, s.fleet.cutterFor(e).Phases(cluesOf[e])); len(pieces) > 0 {
			at := slices.Index(conditions, e)
			conditions = slices.Replace(conditions, at, at+1, pieces...)
			added = append(added, pieces...)
		}
	}
	slices.SortStableFunc(conditions, byEvidence)
	s.fleet = s.fleet.withUnrest(added)
	s.fleet.cleanBaselines(conditions)
	return conditions, s.readFor(ctx, inOrderOfReading(added))
}

// cluesOf returns clues from all the time of a condition, oldest first.
func (s *sampler) cluesOf(ctx context.Context, e *condition) (clues []phases.Clue, err error) {
	calls := s.badCallsOf(e)
	if len(calls) == 0 {
		return nil, nil
	}
	for _, stretch := range slices.Concat(s.fleet.unsampled(e, calls), s.fleet.unreadTurns(e)) {
		more := s.affected(stretch)
		isCovered := len(more) >= phases.TellingCalls && len(s.fleet.unsampled(stretch, more)) == 0
		if !isCovered && s.reads > 0 {
			s.reads--
			more, err = s.readBadCalls(ctx, stretch)
		}
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(more, byStart)
		calls = append(calls, evenly(more, 2*phases.TellingCalls)...)
	}
	slices.SortStableFunc(calls, byStart)
	j := newJudge(s.sample, e)
	seen := map[trace.ID]bool{} // the calls of one trace are no independent evidence
	for _, call := range calls {
		if !seen[call.trace] {
			seen[call.trace] = true
			c, _ := j.clueIn(call)
			clues = append(clues, c)
		}
	}
	return clues, ctx.Err()
}

// cutterFor returns the cutter for the clues of a condition.
func (fl *fleet) cutterFor(e *condition) *phases.Cutter {
	steps := fl.line.tallies(nil, e.points)
	c := &phases.Cutter{Added: map[int]float64{}}
	for step := e.from; step < e.to; step++ {
		c.Added[step] = max(steps[step].Excess(&e.usual, e.what().cost())/max(steps[step].Calls, 1), 0)
	}
	return c
}

// piecesOf returns a condition for each phase that is significant by itself. It returns none if there is only one phase.
func (s *sampler) piecesOf(e *condition, all [][]phases.Clue) (pieces []*condition) {
	if len(all) == 1 {
		return nil
	}
	for i := range all {
		piece := s.fleet.pieceOf(e, all, i)
		if !piece.exceeds(changes.ThresholdFor(s.fleet.size)) {
			continue
		}
		if own := those(s.own[e], piece.isBad); len(own) >= phases.TellingCalls {
			s.own[piece] = own
		}
		pieces = append(pieces, piece)
	}
	return pieces
}

// pieceOf returns the condition of the phase with an index.
func (fl *fleet) pieceOf(e *condition, all [][]phases.Clue, i int) *condition {
	from := e.from
	to := e.to
	var shared phases.Cuts
	if i > 0 {
		_, shared.Start = phases.Boundary(all[i-1], all[i])
		from = max(from, fl.line.stepAt(uint64(shared.Start)))
	}
	if i+1 < len(all) {
		shared.End, _ = phases.Boundary(all[i], all[i+1])
		to = min(to, fl.line.stepAt(uint64(shared.End-1))+1)
	}
	return fl.stretchOf(e, from, to, shared)
}

// stretchOf returns some steps of a condition as a condition of their own, with the same baseline.
func (fl *fleet) stretchOf(e *condition, from, to int, cut phases.Cuts) *condition {
	stretch := *e
	stretch.from = from
	stretch.to = to
	stretch.cuts = cut
	stretch.noticed = max(e.noticed, from)
	stretch.supersedes = e.supersedes && from == e.from
	if to < e.to || cut.End != 0 {
		stretch.ongoing = false
		stretch.superseded = false
	}
	stretch.during = fl.tallyOf(&stretch, from, to)
	if e.what() == Slow {
		stretch.test = changes.ClearestBound(&stretch.usual, &stretch.during)
	}
	stretch.evidence = min(e.evidence, e.usual.ExceededBy(stretch.test, &stretch.during.Sample, stretch.during.Bad[stretch.test]))
	return &stretch
}

// hasSettled reports whether earlier rounds have found that one incident of a service goes on across a pause.
func (r *Request) hasSettled(service string, pause phases.Handover) bool {
	from := time.Unix(0, pause.From).Truncate(time.Minute).UnixMilli()
	known := slices.DeleteFunc(slices.Clone(r.Ongoing), func(k *Finding) bool { return k.Service != service })
	isOlder := func(k *Finding) bool { return k.Since < from && k.Until == 0 }
	isOld := r.Followed.Sub(time.Unix(0, pause.To)) > Aftermath
	return isOld && len(known) > 0 && tally.Count(known, isOlder) == len(known)
}

// findHandovers adds the handovers of a condition to s.handovers, if its trouble arises in its own service.
// Needed by TestCustomersStayApart.
func (s *sampler) findHandovers(ctx context.Context, e *condition, clues []phases.Clue) error {
	c := s.fleet.cutterFor(e)
	if len(c.Stints(clues)) == 1 {
		return nil
	}
	isOwn := func(one phases.Clue) bool { return one.Service == e.service }
	for _, phase := range c.Phases(clues) {
		if float64(tally.Count(phase, isOwn)) < tally.Bulk*float64(len(phase)) {
			continue
		}
		stints := c.Stints(phases.CoreOf(phase))
		for i := len(stints) - 1; i > 0 && s.causeChecks < maxChecks; i-- {
			before := stints[i-1]
			after := stints[i]
			h := phases.Handover{Culprit: after[0].Values[phases.Culprit], From: before[len(before)-1].Start, To: after[0].Start}
			if slices.ContainsFunc(s.handovers, h.Overlaps) || s.finder.request.hasSettled(e.service.Name, h) {
				continue
			}
			s.causeChecks++
			old, err := s.causeOf(ctx, e, before)
			if err != nil {
				return err
			}
			if old.Attribute == "" {
				continue
			}
			next, err := s.causeOf(ctx, e, after)
			if err != nil {
				return err
			}
			if old.Excludes(next) {
				s.handovers = append(s.handovers, h)
			}
		}
	}
	return nil
}

// causeOf returns the first cause of a condition in the time of some clues, or the zero value.
func (s *sampler) causeOf(ctx context.Context, e *condition, clues []phases.Clue) (Cause, error) {
	first := clues[0]
	last := clues[len(clues)-1]
	stint := s.fleet.stretchOf(e, first.Step, last.Step+1, phases.Cuts{Start: first.Start, End: last.Start + 1})
	g := &group{fleet: s.fleet, line: s.fleet.line, members: []*linked{{traced: untraced(e)}}, from: e.from, to: e.to}
	q := s.finder.causeQuery(&ranked{group: g}, periodOf(s.fleet.readableOf(stint)))
	d, err := q.Compare(ctx)
	if err != nil {
		return Cause{}, err
	}
	causes, _, err := q.FindCauses(ctx, d)
	if len(causes) == 0 || causes[0].Changed {
		return Cause{}, err
	}
	return causes[0], err
}
