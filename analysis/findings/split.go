package findings

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/significance"
	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage/trace"
)

// Rollups cannot tell one fault that pauses from two in a row, least of all at a caller that both reach. Traces can:
// each sampled call shows where its own trouble arises, and an episode is split where that changes.

// trait is a property of the trouble in one call.
type trait int

const (
	culprit trait = iota // the service or dependency in which it arises
	// The other traits can change while one fault goes on, so they count only after a recovery.
	site     // the operation there
	wording  // the error
	instance // the pod or host
	victims  // the attribute that the bad calls share
	traits
)

// clue is what one bad call says about its fault.
type clue struct {
	call *span
	// at is where the trouble arises. It is nil if the trace does not show that.
	at     *span
	values [traits]string
}

// clueIn judges one call by itself.
func (j *judge) clueIn(call *span) clue {
	v := j.verdictOn([]*span{call})
	j.sameSpeed = false // one call does not tell
	if v == nil && j.dependency.Name != "" {
		v = &verdict{place: call.place, at: call}
	}
	if v == nil {
		return clue{call: call}
	}
	return clue{call: call, at: v.at, values: [traits]string{
		culprit:  v.culprit(),
		site:     string(v.Origin) + " " + v.at.operation,
		wording:  Wording(v.Origin, codeText(v.at.code), v.at.errorText),
		instance: v.at.instance,
	}}
}

// culprit names what a verdict blames.
func (v *verdict) culprit() string {
	if v.Origin == Dependency {
		return "peer " + v.at.address.value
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

// maySplit reports whether an episode can have two faults that traces tell apart.
func (fl *fleet) maySplit(e *episode) bool {
	return fl.line.step == 1 && e.to-e.from >= minSplitSteps && !e.suspect && e.as != Creep && !e.isFailingJob()
}

// splitAll replaces each episode that has several faults in a row by one episode for each.
func (s *sampler) splitAll(ctx context.Context, episodes []*episode) ([]*episode, error) {
	var cutters []*cutter
	for _, e := range inOrderOfReading(episodes) {
		if !s.fleet.maySplit(e) {
			continue
		}
		clues, err := s.cluesOf(ctx, e)
		if err != nil {
			return episodes, err
		}
		c := &cutter{episode: e, steps: s.fleet.line.tallies(nil, e.points), clues: clues}
		if err := s.findHandovers(ctx, c); err != nil {
			s.finder.Lacks.Add(NewLack(LackDetails, "the causes before and after a pause were not compared").Because(Reason(ctx, err)))
		}
		cutters = append(cutters, c)
	}
	var added []*episode
	for _, c := range cutters {
		s.markVictims(c.clues)
		if pieces := s.piecesOf(c.episode, c.phases(c.clues)); len(pieces) > 0 {
			at := slices.Index(episodes, c.episode)
			episodes = slices.Replace(episodes, at, at+1, pieces...)
			added = append(added, pieces...)
		}
	}
	slices.SortStableFunc(episodes, byEvidence)
	s.fleet = s.fleet.withUnrest(added)
	s.fleet.cleanBaselines(episodes)
	return episodes, s.readFor(ctx, inOrderOfReading(added))
}

// cluesOf returns clues from all the time of an episode, oldest first.
func (s *sampler) cluesOf(ctx context.Context, e *episode) (clues []clue, err error) {
	calls := s.badCallsOf(e)
	if len(calls) == 0 {
		return nil, nil
	}
	for _, stretch := range slices.Concat(s.fleet.unsampled(e, calls), s.fleet.unreadTurns(e)) {
		more := s.affected(stretch)
		isCovered := len(more) >= nearCalls && len(s.fleet.unsampled(stretch, more)) == 0
		if !isCovered && s.reads > 0 {
			s.reads--
			more, err = s.readBadCalls(ctx, stretch)
		}
		if err != nil {
			return nil, err
		}
		slices.SortStableFunc(more, byStart)
		calls = append(calls, evenly(more, 2*nearCalls)...)
	}
	slices.SortStableFunc(calls, byStart)
	j := newJudge(s.sample, e)
	seen := map[trace.ID]bool{} // the calls of one trace are no independent evidence
	for _, call := range calls {
		if !seen[call.trace] {
			seen[call.trace] = true
			clues = append(clues, j.clueIn(call))
		}
	}
	return clues, ctx.Err()
}

// cutter finds the times at which the fault behind an episode changes.
type cutter struct {
	*episode
	steps []tally.Calls // of its subject
	clues []clue
}

// phases returns the clues of each fault.
func (c *cutter) phases(clues []clue) [][]clue {
	best := 0
	most := float64(minCutEvidence)
	for cut := 1; cut < len(clues); cut++ {
		if evidence := c.evidenceOfCut(clues[:cut], clues[cut:]); evidence > most {
			best = cut
			most = evidence
		}
	}
	if best == 0 {
		return [][]clue{clues}
	}
	return append(c.phases(clues[:best]), c.phases(clues[best:])...)
}

// evidenceOfCut returns the evidence that some clues are about another fault than those before them.
func (c *cutter) evidenceOfCut(before, after []clue) (evidence float64) {
	last := before[len(before)-1].call
	next := after[0].call
	if next.step-last.step > maxSilentSteps { // nothing tells when it changed
		return 0
	}
	compared := traits
	if !c.recoversBetween(last, next) {
		compared = culprit + 1
		if sparesVersions(before, after) || sparesVersions(after, before) {
			compared = wording + 1
		}
		if min(last.start-before[0].call.start, after[len(after)-1].call.start-next.start) < int64(minPhase) {
			return 0
		}
	}
	for t := range compared {
		near := changeOf(t, before[max(len(before)-nearCalls, 0):], after[:min(len(after), nearCalls)])
		evidence = max(evidence, near, changeOf(t, before, after))
	}
	return evidence
}

// changeOf returns the evidence that one value of a trait has replaced another, right between two lists of clues.
func changeOf(t trait, before, after []clue) float64 {
	typical := func(value string, here, there []clue) float64 {
		has := func(c clue) bool { return c.values[t] == value }
		own := float64(tally.Count(here, has))
		other := float64(tally.Count(there, has))
		if own < typicalShare*float64(len(here)) || other > maxOtherShare*float64(len(there)) {
			return 0
		}
		return significance.Evidence(own, float64(len(here)), other, float64(len(there)))
	}
	last := before[len(before)-1].values[t]
	next := after[0].values[t]
	if last == next {
		return 0
	}
	ends := typical(commonest(t, before), before, after)
	begins := typical(commonest(t, after), after, before)
	if ends == 0 || begins == 0 {
		return 0
	}
	return (ends + begins) / 2
}

// commonest returns the value of a trait that most clues have.
func commonest(t trait, clues []clue) (value string) {
	counts := map[string]int{}
	for _, c := range clues {
		counts[c.values[t]]++
		if counts[c.values[t]] > counts[value] {
			value = c.values[t]
		}
	}
	return value
}

// recoversBetween reports whether the subject was healthy for a while between two sampled bad calls. A sample has gaps
// anyway, so the steps around them must also lack bad calls, beside the steps next to those.
func (c *cutter) recoversBetween(last, next *span) bool {
	if next.start-last.start < int64(minPause) {
		return false
	}
	added := func(step int) float64 {
		if !c.includes(step) {
			return 0
		}
		return max(c.steps[step].Excess(&c.usual, c.what().cost())/max(c.steps[step].Calls, 1), 0)
	}
	before := max(added(last.step-1), added(last.step))
	after := max(added(next.step), added(next.step+1))
	var healthy float64 // in steps
	for step := last.step; step <= next.step; step++ {
		level := before
		if step == next.step {
			level = after
		}
		if level > 0 {
			healthy += max(1-added(step)/level, 0)
		}
	}
	return healthy >= minPause.Minutes()
}

// piecesOf returns an episode for each phase that is significant by itself. It returns none if there is only one phase.
func (s *sampler) piecesOf(e *episode, phases [][]clue) (pieces []*episode) {
	if len(phases) == 1 {
		return nil
	}
	for i := range phases {
		piece := s.fleet.pieceOf(e, phases, i)
		if !piece.exceeds(thresholdFor(s.fleet.size)) {
			continue
		}
		if own := those(s.own[e], piece.isBad); len(own) >= nearCalls {
			s.own[piece] = own
		}
		pieces = append(pieces, piece)
	}
	return pieces
}

// pieceOf returns the episode of the phase with an index.
func (fl *fleet) pieceOf(e *episode, phases [][]clue, i int) *episode {
	from := e.from
	to := e.to
	var shared cuts
	if i > 0 {
		_, shared.start = boundary(phases[i-1], phases[i])
		from = max(from, fl.line.stepAt(uint64(shared.start)))
	}
	if i+1 < len(phases) {
		shared.end, _ = boundary(phases[i], phases[i+1])
		to = min(to, fl.line.stepAt(uint64(shared.end-1))+1)
	}
	return fl.stretchOf(e, from, to, shared)
}

// boundary returns when a phase ends and the next begins. Each has whole minutes, unless they meet in one.
func boundary(before, after []clue) (end, start int64) {
	last := coreOf(before)
	end = last[len(last)-1].call.start + 1
	start = coreOf(after)[0].call.start
	const minute = int64(time.Minute)
	if end/minute < start/minute {
		return (end/minute + 1) * minute, start / minute * minute
	}
	return end, start
}

// coreOf drops the clues of a phase that are about other trouble, such as the failures that happen anyway: those of
// another culprit, and one that stands alone at either end.
func coreOf(phase []clue) []clue {
	value := commonest(culprit, phase)
	core := slices.DeleteFunc(slices.Clone(phase), func(c clue) bool { return c.values[culprit] != value })
	var gaps []int64
	for i := 1; i < len(core); i++ {
		gaps = append(gaps, core[i].call.start-core[i-1].call.start)
	}
	if len(gaps) < minJudgedCalls {
		return core
	}
	wide := max(wideGap*slices.Sorted(slices.Values(gaps))[len(gaps)/2], int64(minPause))
	if gaps[len(gaps)-1] > wide {
		core = core[:len(core)-1]
	}
	if gaps[0] > wide {
		core = core[1:]
	}
	return core
}

// cuts are the times in nanoseconds at which a piece was cut from an episode. 0 means that it was not cut there.
type cuts struct{ start, end int64 }

func (c cuts) enclose(at int64) bool { return at >= c.start && (c.end == 0 || at < c.end) }

// splitMinute reports whether a step has calls from both sides of a cut.
func (c cuts) splitMinute() bool {
	return c.start%int64(time.Minute) != 0 || c.end%int64(time.Minute) != 0
}

// narrow returns the part of a period that is between the cuts.
func (c cuts) narrow(from, to time.Time) (_, _ time.Time) {
	if start := time.Unix(0, c.start-1); start.After(from) {
		from = start
	}
	if end := time.Unix(0, c.end); c.end != 0 && end.Before(to) {
		to = end
	}
	return from, to
}

// stretchOf returns some steps of an episode as an episode of their own, with the same baseline.
func (fl *fleet) stretchOf(e *episode, from, to int, cut cuts) *episode {
	stretch := *e
	stretch.from = from
	stretch.to = to
	stretch.cuts = cut
	stretch.noticed = max(e.noticed, from)
	stretch.supersedes = e.supersedes && from == e.from
	if to < e.to || cut.end != 0 {
		stretch.ongoing = false
		stretch.superseded = false
	}
	stretch.during = fl.tallyOf(&stretch, from, to)
	if e.what() == Slow {
		stretch.test = stretch.clearestBound()
	}
	stretch.evidence = min(e.evidence, e.usual.ExceededBy(stretch.test, &stretch.during.Sample, stretch.during.Bad[stretch.test]))
	return &stretch
}
