package paging

import (
	"cmp"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/significance"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// This file has the rules for failed, refused and slow requests. A plain burn rate would page for one bad burst, so the
// rules count bad minutes. A minute is bad if its share of harmed requests exceeds the baseline by a row's share, and is
// twice the baseline.

// row holds if a window of minutes has some bad ones.
type row struct {
	window, bad int
	share       float64
}

const (
	// minRefusedShare is the least share of each row for refusals, which clients cause all the time.
	minRefusedShare = 0.2
	// Against chance, a row needs minHarmed more stored requests than usual, and evidence: see isBeyondChance.
	minHarmed   = 5
	minEvidence = 6
	// A blip has blipShare of two minutes. A longer window needs minRestEvidence without its worst two.
	blipShare       = 0.25
	minRestEvidence = 3.5
	// An entry is critical if it loses outageShare of its requests.
	outageShare = 0.5
	// minBusyFailures let an outage fire before it has lasted for two whole minutes.
	minBusyFailures = 40
	// minFailedRuns of a job in a row fire, however seldom it runs.
	minFailedRuns = 3
	// recentMinutes tell how many requests an entry gets at this time of day.
	recentMinutes = 30
	// A count is beyond chance at countSigmas standard deviations.
	countSigmas = 3.5
	// rounding lets a number reach a limit that it meets exactly.
	rounding = 1e-9
)

// The rows of the table.
const (
	outageRow = iota
	lastingRow
	slowBurnRow
)

func (h *harmRule) rows() []row {
	var least float64
	if h.signal == Refused {
		least = minRefusedShare
	}
	return []row{
		outageRow:   {window: 2, bad: 2, share: max(0.3, least)},
		lastingRow:  {window: 10, bad: 3, share: max(LastingShare, least)},
		slowBurnRow: {window: hour, bad: 10, share: max(h.SlowBurn, least)},
	}
}

// harm is that of some requests. loss is harmed, except that a slow request counts as a fraction. lost has only those
// that count whole.
type harm struct {
	traffic.Sample
	harmed, loss, lost float64
}

func (h *harm) add(o *harm, sign float64) {
	h.Add(&o.Sample, sign)
	h.harmed += sign * o.harmed
	h.loss += sign * o.loss
	h.lost += sign * o.lost
}

func (h *harm) isBad(usual *Baseline, share float64) bool {
	return h.Calls > 0 && h.loss/h.Calls+rounding >= max(usual.Loss+share, 2*usual.Loss)
}

// harmRule is the rule for a signal that IsHarm.
type harmRule struct {
	*replay
	born int // the first minute with a request
	// usual is the baseline that was computed at the minute usualAt. It may be nil.
	usual   *Baseline
	usualAt int
}

// harmedOf returns the harmed requests of a minute, and how many lost ones they are worth.
func (h *harmRule) harmedOf(m *Minute, usual *Baseline) (harmed, loss float64) {
	switch h.signal {
	case Refused:
		return m.Refused, m.Refused
	case Slow:
		return slowRequests(&m.Durations, usual)
	}
	return m.Errors, m.Errors
}

// harmIn adds up the minutes [from, to).
func (h *harmRule) harmIn(from, to int, usual *Baseline) (all harm) {
	for i := max(from, 0); i < to; i++ {
		m := &h.Minutes[i]
		if m.Calls == 0 {
			continue
		}
		one := harm{Sample: m.Sample}
		one.harmed, one.loss = h.harmedOf(m, usual)
		if d := h.discount; d != nil && i >= d.from && i < d.to {
			one.Add(&m.Sample, d.requests-1)
			one.harmed = min(d.harm*one.harmed, one.Calls)
			one.loss = min(d.harm*one.loss, one.Calls)
		}
		one.lost = one.harmed
		if h.signal == Slow && one.harmed > 0 {
			one.lost = min(one.harmed, m.Durations.RoughlyAbove(usual.Median+usual.patience()))
		}
		all.add(&one, 1)
	}
	return all
}

// stored returns the harmed requests and all requests as independent observations. Sampled ones are fewer than they count for.
func (h *harmRule) stored(sum *harm) (harmed, all float64) {
	return h.scaleOf(sum).Reduce(sum.harmed, sum.Calls)
}

func (h *harmRule) scaleOf(sum *harm) traffic.Scale {
	if h.signal == Failed {
		return traffic.ErrorScale(&sum.Sample, &sum.Sample)
	}
	return traffic.CallScale(&sum.Sample, &sum.Sample)
}

// evidence returns the log-likelihood ratio for more harmed requests than usual, and how many stored ones are added.
func (h *harmRule) evidence(sum *harm, usual *Baseline) (sure, added float64) {
	x, n := h.stored(sum)
	share := sum.harmed / max(sum.Calls, 1)
	if share <= usual.Harmed {
		return 0, 0
	}
	// The scale makes harmed requests rarer or commoner by some odds, and does the same in the baseline.
	scale := h.scaleOf(sum)
	odds := scale.Good / scale.Bad
	expected := usual.Harmed * odds / (usual.Harmed*odds + 1 - usual.Harmed)
	return significance.Evidence(x, n, expected*usual.Stored, usual.Stored), x - expected*n
}

// isBeyondChance reports whether some evidence is more than all tests of an environment would give by chance.
//
// Chance gives one test an evidence e less than once in exp(e) times, however thin its baseline is, because the evidence
// treats that as a sample too. Each minute with a request is a test, in each entry. With the logarithm of their number
// added, the risk is the same for any environment. Neighbouring tests overlap, so it comes to about one page in a year.
func (h *harmRule) isBeyondChance(sure float64, now int) bool {
	minutes := h.sum(now-History, now, func(m *Minute) float64 { return min(m.StoredCalls, 1) })
	return sure >= minEvidence+math.Log(minutes*float64(max(h.among, 1)))
}

func (h *harmRule) fire(restart, now int) *Condition {
	if h.Minutes[now-1].Calls == 0 {
		return nil
	}
	usual := h.baseline(now)
	if usual == nil {
		return nil
	}
	rows := h.rows()
	if !h.isBadLately(restart, now, usual, rows[slowBurnRow].share) {
		return nil
	}
	var firsts []int // the first harmed minute for each rule, or -1 if it does not hold
	for _, r := range rows {
		firsts = append(firsts, h.firstBadMinute(r, restart, now, usual))
	}
	if h.signal == Failed {
		firsts = append(firsts, h.firstOfFailedRuns(restart, now, usual), h.firstOfBusyOutage(now))
	}
	var withExcuse *Condition
	for _, first := range slices.DeleteFunc(firsts, func(first int) bool { return first < 0 }) {
		c := h.conditionFrom(first, now, usual)
		if c != nil && c.Excuse == "" {
			return c
		}
		withExcuse = cmp.Or(withExcuse, c)
	}
	return withExcuse
}

// isBadLately reports whether one of the last two minutes with requests is bad.
func (h *harmRule) isBadLately(restart, now int, usual *Baseline, share float64) bool {
	left := 2
	for i := now - 1; i >= max(restart, now-hour) && left > 0; i-- {
		if h.Minutes[i].Calls == 0 {
			continue
		}
		one := h.harmIn(i, i+1, usual)
		if one.isBad(usual, share) {
			return true
		}
		left--
	}
	return false
}

// firstBadMinute returns the first bad minute of a row that holds, or -1.
func (h *harmRule) firstBadMinute(r row, restart, now int, usual *Baseline) int {
	if !h.isBadLately(restart, now, usual, r.share) {
		return -1
	}
	first := -1
	bad := 0
	var sum, before, worstPair harm
	for i := max(restart, now-r.window); i < now; i++ {
		one := h.harmIn(i, i+1, usual)
		if one.isBad(usual, r.share) {
			bad++
		}
		if bad == 0 {
			continue
		}
		if first < 0 {
			first = i
		}
		sum.add(&one, 1)
		before.add(&one, 1)
		if i > first && before.loss > worstPair.loss {
			worstPair = before
		}
		before = one
	}
	if bad < r.bad || !sum.isBad(usual, r.share) {
		return -1
	}
	sure, added := h.evidence(&sum, usual)
	if added < minHarmed || !h.isBeyondChance(sure, now) || h.mayBeBlip(r, sum, &worstPair, usual) {
		return -1
	}
	return first
}

// mayBeBlip reports whether an outage of half a minute and chance explain the harm in a row's minutes. Such an outage
// can touch two minutes, and a usual failure makes a third one bad if traffic is thin.
func (h *harmRule) mayBeBlip(r row, sum harm, worstPair *harm, usual *Baseline) bool {
	if r.window == 2 {
		return significance.AtLeast(h.stored(&sum)) < blipShare
	}
	sum.add(worstPair, -1)
	rest, _ := h.evidence(&sum, usual)
	return rest < minRestEvidence
}

// firstOfFailedRuns is for an entry that has too few requests for the rows. It returns the minute since which all have
// failed, if those are enough, or -1.
func (h *harmRule) firstOfFailedRuns(restart, now int, usual *Baseline) int {
	least := float64(minHarmed)
	if h.Type == Job {
		least = minFailedRuns
	}
	var minutes int
	var failures float64
	for i := now - 1; i >= restart; i-- {
		one := h.harmIn(i, i+1, nil)
		if one.harmed < one.Calls {
			break
		}
		if one.Calls > 0 {
			minutes++
			failures += one.Errors / h.scaleOf(&one).Good // a sampler may have dropped the successes
		}
		if minutes >= minFailedRuns && failures >= least && !h.mayBeBadLuck(i, now, usual) {
			return i
		}
	}
	return -1
}

// mayBeBadLuck reports whether an entry fails now and then, and too few requests have failed in a row to rule that out.
func (h *harmRule) mayBeBadLuck(first, now int, usual *Baseline) bool {
	run := h.harmIn(first, now, usual)
	sure, _ := h.evidence(&run, usual)
	earlier := func(count func(*Minute) float64) float64 {
		return tally.Mean(h.lastMinutes(History, h.born, first, calm, count))
	}
	failures := earlier(func(m *Minute) float64 { return m.Errors })
	isExcusable := failures < 2*maxUsualFailures*earlier(requests)
	return failures > 0 && isExcusable && !h.isBeyondChance(sure, now)
}

// firstOfBusyOutage returns the last minute if half of its requests have failed, and half of those in the running one,
// or -1. That takes an outage of at least 45 seconds.
func (h *harmRule) firstOfBusyOutage(now int) int {
	last := h.harmIn(now-1, now, nil)
	running := h.harmIn(now, now+1, nil)
	goesOn := running.harmed >= outageShare*running.Calls && running.StoredErrors >= minBusyFailures/4
	isBusy := last.StoredErrors+running.StoredErrors >= minBusyFailures
	if last.harmed >= outageShare*last.Calls && goesOn && isBusy {
		return now - 1
	}
	return -1
}

// conditionFrom returns the condition for some minutes that meet a rule. It is nil if they have too few requests.
// Both excuses are needed by TestOnlyLastingHarmAtEntriesPages.
func (h *harmRule) conditionFrom(first, now int, usual *Baseline) *Condition {
	sum := h.harmIn(first, now, usual)
	minutes := float64(now - first)
	c := &Condition{Since: h.minute(first), Usual: *usual, Share: sum.harmed / sum.Calls}
	expected := minutes * typical(h.lastMinutes(recentMinutes, h.born, first, calm, requests))
	switch {
	case h.hasDoubled(&sum, usual, expected):
	case 2*sum.Calls <= expected: // a sampler that keeps the harmed requests raises only their share
		c.Excuse = Sampler
		return c
	default:
		return nil
	}
	if h.signal == Refused && !h.takesSuccessesAway(first, now, sum.harmed-usual.Harmed*sum.Calls) {
		c.Excuse = OnTop
	}
	latest := h.latest(first, now, usual)
	c.Critical = latest.lost >= outageShare*latest.Calls
	return c
}

// hasDoubled reports whether twice as many requests are harmed as usual, by number. expected is the usual number of all requests.
func (h *harmRule) hasDoubled(sum *harm, usual *Baseline, expected float64) bool {
	x, _ := h.stored(sum)
	chance := countSigmas * math.Sqrt(usual.Harmed*expected*sum.harmed/x)
	return sum.loss >= 2*usual.Loss*expected && sum.harmed >= usual.Harmed*expected+chance
}

// takesSuccessesAway tells a broken route from a crawler, whose refused requests come on top of the others.
func (h *harmRule) takesSuccessesAway(first, now int, added float64) bool {
	before := h.lastMinutes(recentMinutes, h.born+1, first-1, excused, (*Minute).succeeded)
	if len(before) == 0 {
		return false
	}
	minutes := float64(now - first)
	expected := minutes * min(typical(before), typical(before[:min(len(before), recentMinutes/3)]))
	missing := expected - h.sum(first, now, (*Minute).succeeded)
	all := h.harmIn(first, now, nil)
	chance := countSigmas * math.Sqrt(all.Weight()*expected*(1+minutes/float64(len(before))))
	return missing > chance && missing >= min(added, expected)/2
}

// typical returns the mean of some counts, unless a surge has raised that above their median.
func typical(counts []float64) float64 { return min(tally.Mean(counts), median(counts)+1) }

// median returns 0 if there are no values.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(values))[len(values)/2]
}

// latest returns the last minute, or as many as have enough requests to tell a share.
func (h *harmRule) latest(first, now int, usual *Baseline) harm {
	from := now - 1
	for from > first && h.sum(from, now, storedRequests) < 2*minHarmed {
		from--
	}
	return h.harmIn(from, now, usual)
}

func (h *harmRule) figure(c *Condition, minute int) Figure {
	one := h.harmIn(minute, minute+1, &c.Usual)
	f := Figure{Requests: one.Calls, Harmed: one.harmed, Added: one.loss - c.Usual.Loss*one.Calls}
	switch h.signal {
	case Failed:
		f.Hung = h.Minutes[minute].Hung
	case Slow:
		f.Hung = one.lost
		f.Seconds = quantile(&h.Minutes[minute].Durations, 0.95)
	}
	return f
}
