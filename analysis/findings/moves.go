package findings

import (
	"context"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/findings/tally"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// Calls have moved if other environments gain about as many as one loses, at the same time. This file drops the
// episodes that only show such a move. TakeoverOf is for the baseline of a new environment.

// MaxPause returns the minutes for which calls may be missing on their way from one environment to another.
func MaxPause(from, to string) int {
	if IsNamedLikeProduction(from) && !IsNamedLikeProduction(to) {
		return productionMinutes
	}
	return moveMinutes
}

// withoutMoved drops the silences and the changes of traffic whose calls have moved to or from another environment.
func (f *finder) withoutMoved(ctx context.Context, fl *fleet, episodes []*episode) []*episode {
	candidates := slices.DeleteFunc(slices.Clone(episodes), func(e *episode) bool { return e.fires || !e.isFall() && !e.isSurge() })
	if f.request.Environment.Others == nil || len(candidates) == 0 {
		return episodes
	}
	m := &moves{finder: f, fleet: fl, services: fl.servicesOf(candidates)}
	var err error
	m.today, err = f.readOthers(ctx, fl.line, rollups.ByOperation|rollups.ByKind|traffic.ByReason, m.services)
	if err != nil {
		f.Lacks.Add(movesUnchecked(ctx, err))
		return episodes
	}
	return slices.DeleteFunc(episodes, func(e *episode) bool { return slices.Contains(candidates, e) && m.explain(ctx, e) })
}

func movesUnchecked(ctx context.Context, err error) Lack {
	return NewLack(LackCheckFailed, "it was not checked whether calls have moved to another environment").Because(Reason(ctx, err))
}

// servicesOf returns the sorted names of the services whose calls some episodes count, or nil for all.
func (fl *fleet) servicesOf(episodes []*episode) (names []string) {
	for _, e := range episodes {
		if e.everything {
			return nil
		}
		names = append(names, e.service.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// moves compares the episodes of a fleet with the other environments.
type moves struct {
	finder   *finder
	fleet    *fleet
	services []string
	// today has the operations of the services in all environments. yesterday has them a day earlier, once it is read.
	today, yesterday []rollups.Series
	hasYesterday     bool
	// requests has the calls of every service in all environments, once they are read.
	requests map[string][]rollups.Series
}

// explain reports whether a move explains an episode.
func (m *moves) explain(ctx context.Context, e *episode) bool {
	if e.period > 1 {
		return m.explainsMissedRuns(ctx, e)
	}
	c := comparison{own: m.fleet.countsOf(e.subject), baseline: e.baselineSteps, from: e.from, to: min(e.to, m.fleet.line.completeSteps())}
	if e.everything {
		c.own = m.fleet.ownCalls
	}
	if e.period == 1 { // a timer varies far less than independent calls
		c.own.weight /= 10
	}
	others := m.fleet.line.byEnvironment(m.today, m.callsOf(e))
	if m.fleet.line.step > 1 {
		// The time of day changes the rate, so the steps around the start may tell more than all of them.
		return slices.ContainsFunc([]comparison{c, c.aroundStart()}, func(c comparison) bool {
			names := c.counterparts(others)
			return len(names) > 0 && !m.haveOwnTraffic(ctx, c, names)
		})
	}
	c = c.allowingLull(e.what())
	length := max(onsetMinutes, int(onsetCalls*c.own.weight/max(60*e.before, 0.1)))
	for delay := range moveMinutes + 1 {
		onset := c.between(c.from+delay, c.from+delay+length)
		if delay > 0 && onset.steps() < minBaselineSteps {
			break
		}
		names := onset.counterparts(others)
		if len(names) == 0 {
			continue
		}
		pause := moveMinutes
		for _, name := range names {
			pause = min(pause, MaxPause(m.finder.request.Environment.Name, name))
		}
		isPrompt := c.pausesAtMost(pause, onset, others, names)
		end := min(c.to, c.from+max(lastingMinutes, length))
		lasts := c.between(end-length, end).isOffset(others, names, 0.25)
		// What the others have gained earlier in the baseline is not these calls.
		isNew := len(c.between(onset.from, end).againstLast(length+moveMinutes).counterparts(others)) > 0
		return isPrompt && lasts && isNew && !m.haveOwnTraffic(ctx, onset, names) && !m.isDaily(ctx, e, onset, names)
	}
	return false
}

// haveOwnTraffic reports whether some environments also gain calls in a service that goes on here. A preview or a load
// test has then begun. It is assumed if the calls cannot be read.
func (m *moves) haveOwnTraffic(ctx context.Context, c comparison, names []string) bool {
	if c.change(c.own.calls) > 0 {
		return false
	}
	if m.requests == nil {
		series, err := m.finder.readOthers(ctx, m.fleet.line, rollups.ByKind|traffic.ByReason, nil)
		if err != nil {
			m.finder.Lacks.Add(movesUnchecked(ctx, err))
			return true
		}
		m.requests = map[string][]rollups.Series{}
		for _, s := range series {
			if s.Role == derived.RoleRequest && !isRun(traffic.ClassOf(&s.Key)) {
				m.requests[s.Service] = append(m.requests[s.Service], s)
			}
		}
	}
	// A service that has only just arrived here is a part of the move, and its other calls may have gone to the others.
	arrival := max(c.from-moveMinutes/int(m.fleet.line.step), firstPositive(c.own.calls)+minBaselineSteps)
	for _, sv := range m.fleet.ownServices() {
		c.own = sv.requests
		usual, _ := c.usual(func(step int) float64 { return c.own.calls[step] })
		loss := -c.change(c.own.calls)
		if usual == 0 || firstPositive(c.own.calls) >= arrival || loss >= usual*float64(c.steps())/2 {
			continue
		}
		isNamed := func(k *rollups.Key) bool { return slices.Contains(names, k.Environment) && m.isElsewhere(k) }
		for _, calls := range m.fleet.line.byEnvironment(m.requests[sv.whole.service.Name], isNamed) {
			mean, swings := c.usual(func(step int) float64 { return calls[step] + c.own.calls[step] })
			least := max(takenSigmas*math.Sqrt(c.chance(mean)), swingSigmas*math.Sqrt(swings)*float64(c.steps()))
			if gain := c.change(calls); gain > least && gain-loss > max(gain/2, least) {
				return true
			}
		}
	}
	return false
}

// callsOf returns a test for the series of other environments that count the same calls as an episode.
func (m *moves) callsOf(e *episode) func(*rollups.Key) bool {
	services := map[string]*service{e.service.Name: m.fleet.services[e.service]}
	if e.everything {
		for _, sv := range m.fleet.ownServices() {
			services[sv.whole.service.Name] = sv
		}
	}
	return func(k *rollups.Key) bool {
		sv := services[k.Service]
		switch {
		case sv == nil || !m.isElsewhere(k):
			return false
		case e.role != whole:
			return k.Operation == e.operation && kindOf(k) == e.kind && apartOf(k) == e.apart
		case e.subject == sv.withWaits && k.Role == derived.RoleWait:
			return true
		}
		return sv.counts(k)
	}
}

func (m *moves) isElsewhere(k *rollups.Key) bool {
	others := m.finder.request.Environment.Others
	return !others.Includes(k.Environment, k.Service) && others.MayTakeCalls(k.Environment)
}

// isDaily reports whether some environments changed in the same way yesterday. That is then their usual traffic.
func (m *moves) isDaily(ctx context.Context, e *episode, onset comparison, names []string) bool {
	line := *m.fleet.line
	line.first -= min(line.first, minutesPerDay)
	line.steps += slackMinutes
	if !m.hasYesterday {
		// If it cannot be read, today's numbers decide.
		m.yesterday, _ = m.finder.readOthers(ctx, &line, rollups.ByOperation|rollups.ByKind|traffic.ByReason, m.services)
		m.hasYesterday = true
	}
	then := line.byEnvironment(m.yesterday, m.callsOf(e))
	for _, calls := range then {
		// The change may have come later than today. An earlier one shows anyway.
		copy(calls[onset.from:], calls[onset.from+slackMinutes:])
	}
	return onset.isOffset(then, names, 0.5)
}

// explainsMissedRuns reports whether a periodic job runs in another environment instead.
func (m *moves) explainsMissedRuns(ctx context.Context, e *episode) bool {
	fl := m.fleet
	own := fl.countsOf(e.subject).calls
	first := e.baselineSteps[0]
	since := lastPositive(own[:e.from]) + 1
	periods := func(steps int) float64 { return math.Ceil(float64(steps) / float64(e.period)) }
	missed := e.before * fl.line.seconds() * float64(e.period) * periods(e.to-e.from)
	// A few runs are weak evidence, and any preview may run the jobs of a production that goes on.
	goesOn := tally.Mean(fl.spans[since:e.to]) >= tally.Mean(fl.spans[first:since])/2
	isProtected := goesOn && IsNamedLikeProduction(m.finder.request.Environment.Name)
	c := comparison{own: fl.countsOf(e.subject), baseline: e.baselineSteps, from: e.from, to: e.to}
	for name, calls := range fl.line.byEnvironment(m.today, m.callsOf(e)) {
		// The other environment may have begun within the baseline.
		perPeriod := max(tally.Mean(calls[first:since])*float64(e.period), tally.Total(calls[max(since-e.period, 0):since]))
		gain := tally.Total(calls[since:e.to]) - perPeriod*periods(e.to-since)
		if gain >= missed/2 && (!isProtected || IsNamedLikeProduction(name)) && !m.haveOwnTraffic(ctx, c, []string{name}) {
			return true
		}
	}
	return false
}

// completeSteps returns the number of steps that have ended.
func (l *timeline) completeSteps() int {
	return min(int(l.end.Sub(l.time(0)).Seconds()/l.seconds()), l.steps)
}

// comparison measures how counts in the steps [from, to) differ from a baseline. own is the count that has changed.
type comparison struct {
	own      counts
	baseline []int
	from, to int
	// mayBeLull is set if a small move and chance together may have caused the change.
	mayBeLull bool
}

func (c comparison) steps() int { return c.to - c.from }

// between returns the comparison for some of its steps.
func (c comparison) between(from, to int) comparison {
	c.from = min(max(from, c.from), c.to)
	c.to = min(to, c.to)
	return c
}

// allowingLull returns the comparison by minutes for a kind of episode. Chance explains no silence, and nothing that lasts.
func (c comparison) allowingLull(what Kind) comparison {
	c.mayBeLull = what == Traffic && c.steps() < moveMinutes
	return c
}

// aroundStart returns the comparison of the first steps with the last ones before them.
func (c comparison) aroundStart() comparison {
	return c.againstLast(2).between(c.from, c.from+2)
}

// againstLast returns the comparison with the last steps of the baseline.
func (c comparison) againstLast(steps int) comparison {
	c.baseline = c.baseline[max(len(c.baseline)-steps, 0):]
	return c
}

// usual returns the mean of some calls in the baseline, and their variance beyond twice that of independent calls.
func (c comparison) usual(calls func(step int) float64) (mean, swings float64) {
	var sum, squares float64
	for _, step := range c.baseline {
		sum += calls(step)
		squares += calls(step) * calls(step)
	}
	n := float64(len(c.baseline))
	mean = sum / n
	return mean, max(squares/n-mean*mean-2*c.own.weight*mean, 0)
}

// change returns how many more calls than usual a count has. It is negative for fewer.
func (c comparison) change(calls []float64) float64 {
	mean, _ := c.usual(func(step int) float64 { return calls[step] })
	return tally.Total(calls[c.from:c.to]) - mean*float64(c.steps())
}

// chance returns the variance of the change of independent calls with a mean.
func (c comparison) chance(mean float64) float64 {
	n := float64(c.steps())
	return c.own.weight * mean * n * (1 + n/float64(len(c.baseline)))
}

// clearOffset returns how many calls of the own change another count offsets, or 0 if chance explains that. It is
// negative if both change the same way. mean is the usual value of the other count.
func (c comparison) clearOffset(calls []float64) (offset, mean float64) {
	mean, swings := c.usual(func(step int) float64 { return calls[step] })
	// A move that began within the baseline makes both sides swing, but not their sum.
	_, ofSum := c.usual(func(step int) float64 { return calls[step] + c.own.calls[step] })
	least := max(movedSigmas*math.Sqrt(c.chance(mean)), swingSigmas*math.Sqrt(min(swings, ofSum))*float64(c.steps()))
	offset = -math.Copysign(1, c.change(c.own.calls)) * c.change(calls)
	if math.Abs(offset) <= least {
		return 0, mean
	}
	return offset, mean
}

// counterparts returns the environments whose clear changes together offset that of the own count, or nil.
func (c comparison) counterparts(others map[string][]float64) (names []string) {
	if c.steps() <= 0 {
		return nil
	}
	change := c.change(c.own.calls)
	var opposite, net float64
	variance := c.own.weight * math.Abs(change)
	for name, calls := range others {
		offset, mean := c.clearOffset(calls)
		net += offset
		if offset > 0 {
			names = append(names, name)
			opposite += offset
			variance += c.chance(mean)
		}
	}
	amount := math.Abs(change)
	noise := 2 * math.Sqrt(variance)
	least := max(minMovedShare*amount-noise, amount/2)
	if c.mayBeLull {
		usual, _ := c.usual(func(step int) float64 { return c.own.calls[step] })
		lull := lullSigmas * math.Sqrt(c.chance(usual))
		least = min(least, max(amount-lull, minLullShare*amount))
	}
	// Several environments may move into one, so the net change may be the one that fits.
	fits := func(offset float64) bool { return offset >= least && offset <= maxMovedShare*amount+noise }
	if !fits(opposite) && !fits(net) {
		return nil
	}
	return names
}

// pausesAtMost reports whether the calls that are missing from all sides, as some environments take over, are at most
// those of some steps. They tell the length of a pause wherever in a step it begins. onset has the change in its full size.
func (c comparison) pausesAtMost(steps int, onset comparison, others map[string][]float64, names []string) bool {
	change := onset.change(c.own.calls)
	perStep := math.Abs(change) / float64(onset.steps())
	c = c.between(c.from, c.from+2*steps+1)
	c.from = max(c.from-1, 0) // the change may have begun in the step before
	net := c.change(c.own.calls)
	variance := c.own.weight * perStep * float64(c.steps())
	for _, name := range names {
		net += c.change(others[name])
		mean, _ := c.usual(func(step int) float64 { return others[name][step] })
		variance += c.chance(mean)
	}
	return math.Copysign(1, change)*net <= perStep*float64(steps)+math.Sqrt(variance)
}

// isOffset reports whether some environments together offset at least a share of the own change.
func (c comparison) isOffset(others map[string][]float64, names []string, share float64) bool {
	change := c.change(c.own.calls)
	var offset float64
	for _, name := range names {
		if calls := others[name]; calls != nil {
			offset -= math.Copysign(1, change) * c.change(calls)
		}
	}
	return offset >= share*math.Abs(change)
}

// A new environment has no baseline, and so no findings. If it has taken over the calls of a service from another, the
// caller of Find can give it the spans of both. Their sum hides the loss of one, so this needs more evidence than
// dropping an episode does.

// Takeover says whether a new count has the calls of an old one.
type Takeover uint8

// The kinds of takeovers.
const (
	NotTaken   Takeover = iota
	OwnTraffic          // it has calls that the old one has not lost
	MayBeTaken          // it is too early to tell
	Taken               // it has all of them, or a large part
)

// TakeoverOf compares two counts that have the same complete steps of some minutes. pause is from MaxPause.
func TakeoverOf(heir, old []float64, minutes, pause int) Takeover {
	began := firstPositive(heir)
	slack := max(moveMinutes/minutes, 1)
	last := lastPositive(old[:began]) // it may be incomplete
	c := comparison{own: counts{calls: old, weight: 1}}
	for step := max(firstPositive(old)+1, last-countBaselineSteps); step < last; step++ {
		c.baseline = append(c.baseline, step)
	}
	if len(c.baseline) < minBaselineSteps {
		return NotTaken
	}
	rate, swings := c.usual(func(step int) float64 { return old[step] })
	// The missing calls tell the length of a pause even if it is shorter than a step.
	resumed := min(began+1, len(old))
	arrived := tally.Total(old[last:resumed]) + tally.Total(heir[last:resumed])
	// Only the two steps at its ends have calls. If those are busier than usual, the pause between them is no shorter.
	missing := rate*float64(resumed-last) - min(arrived, 2*max(rate, 1))
	if missing > rate*float64(pause)/float64(minutes)+2*math.Sqrt(2*(rate+swings)) {
		return NotTaken
	}
	var hasTaken, hasReplaced, hasEnded bool
	lifetime := lastPositive(heir) + 1 - began
	for n := 1; n <= maxTakenSteps; n *= 2 {
		// Among many windows with few calls, one fits by chance. They count only until the heir has longer ones.
		isTooShort := rate*float64(n) < minTakenCalls && 4*n <= min(lifetime, maxTakenSteps)
		for c.from = began; c.from+n <= len(old); c.from++ {
			c.to = c.from + n
			usual := rate * float64(n)
			gain := tally.Total(heir[c.from:c.to])
			loss := usual - tally.Total(old[c.from:c.to])
			least := max(minTakenShare*usual, takenSigmas*math.Sqrt(c.chance(rate)+swings*float64(n)))
			isSettled := c.from > began+slack || c.to == len(old) // the gain may come first
			if isSettled && loss < usual/2 && gain-loss > max(gain/2, least) {
				return OwnTraffic
			}
			if isTooShort || loss < least {
				continue
			}
			hasTaken = hasTaken || gain >= minHeirShare*loss && gain <= maxHeirShare*loss
			hasReplaced = hasReplaced || gain >= minHeirShare*usual
			hasEnded = hasEnded || loss >= 0.9*usual
		}
	}
	switch {
	case hasEnded && !hasReplaced:
		return NotTaken
	case hasTaken:
		return Taken
	}
	return MayBeTaken
}
