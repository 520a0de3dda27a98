package paging

import (
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// Missing spans are not harm. But a stuck consumer, or a lockout before an entry, leaves no span that could show any. So
// absence fires late, and refutations.go then looks for spans that refute it.

const (
	// A busy entry fires after busyMinutes with leftShare of its requests, of which it expects minBusyExpected. A thin
	// one fires after thinMinutes without any, of which it expects minThinExpected.
	busyMinutes     = 3
	thinMinutes     = 5
	leftShare       = 0.2
	minBusyExpected = 100
	minThinExpected = 20
	// minWatched is the calm minutes that show what to expect.
	minWatched = 8
	// A consumer is stuck if it takes nothing for stuckMinutes, while minUntaken messages are sent.
	stuckMinutes = 4
	minUntaken   = 10
	// A job is a timer after minRegularRuns. It fires once it has missed minFailedRuns and thinMinutes.
	minRegularRuns = 7
)

// absence is the rule for the signal Absent.
type absence struct{ *replay }

func (a absence) fire(restart, now int) *Condition {
	// The first minutes of a replay cannot show that requests come in bursts.
	if a.Partial || now < recentMinutes+2*thinMinutes {
		return nil
	}
	c := a.gap(restart, now)
	if c == nil || !a.isLow(c, now) { // the requests are back
		return nil
	}
	if since := a.index(c.Since); since >= a.settled(since) { // they may still be at work
		return nil
	}
	return c
}

// gap returns the condition for the requests that are missing up to now, or nil.
func (a absence) gap(restart, now int) *Condition {
	silent := now // the first minute of a silence
	for silent > max(restart, now-3*hour) && a.Minutes[silent-1].Calls == 0 {
		silent--
	}
	switch a.Type {
	case Service:
		return a.ofService(restart, silent, now)
	case Queue:
		return a.stuck(silent, now)
	case Job:
		return a.missedRuns(silent, now)
	case Environment:
		return a.silence(silent, now)
	}
	return nil
}

func (a absence) ofService(restart, silent, now int) *Condition {
	c := a.fall(restart, now, busyMinutes)
	if c == nil {
		c = a.fall(restart, now, thinMinutes)
	}
	if c == nil {
		c = a.silence(silent, now)
	}
	if c == nil && now-silent == busyMinutes {
		c = a.missedProbes(silent, now)
	}
	if c != nil {
		c.Critical = now-silent >= busyMinutes-1 // its first minute may have had some
	}
	return c
}

// fall returns the condition if the last minutes have a fifth of some expected requests.
func (a absence) fall(restart, now, minutes int) *Condition {
	from := now - minutes
	if from < restart || a.Minutes[now-1].Calls > leftShare*a.busiest(from) {
		return nil
	}
	rate, weight := a.expected(from)
	expected := rate * float64(minutes)
	if expected < minBusyExpected*weight || a.sum(from, now, requests) > leftShare*expected {
		return nil
	}
	return &Condition{Since: a.minute(from), Usual: Baseline{Rate: rate}}
}

// busiest returns the most requests in a calm minute shortly before another. It is a cheap upper bound of expected.
func (a absence) busiest(before int) (most float64) {
	for i, left := before-1, thinMinutes+1; i >= 0 && left > 0; i-- {
		if a.marks[i] == calm {
			most = max(most, a.Minutes[i].Calls)
			left--
		}
	}
	if earlier := a.earlierBaseline(); earlier != nil {
		most = max(most, earlier.Rate)
	}
	return most
}

// silence returns the condition if a thin entry has had no requests for long enough.
func (a absence) silence(silent, now int) *Condition {
	if now-silent < thinMinutes || now-silent > recentMinutes {
		return nil
	}
	rate, weight := a.expected(silent)
	if rate*float64(now-silent) < minThinExpected*weight {
		return nil
	}
	return &Condition{Since: a.minute(silent), Usual: Baseline{Rate: rate}}
}

// expected returns the requests that a minute should have, and how many one stored request stands for. It is the lower of
// the minutes just before, and the quietest third of the recent ones. So neither a surge nor a series of bursts counts.
func (a absence) expected(from int) (rate, weight float64) {
	end := from - 1 // the absence may have begun in that minute
	counts := a.lastMinutes(recentMinutes, a.Watched+1, end, calm, requests)
	if earlier := a.earlierBaseline(); len(counts) < minWatched && earlier != nil {
		return earlier.Rate, 1
	}
	if len(counts) < minWatched {
		return 0, 1
	}
	var recent traffic.Sample
	for i := max(end-recentMinutes, 0); i < end; i++ {
		recent.Add(&a.Minutes[i].Sample, 1)
	}
	justBefore := tally.Mean(counts[:thinMinutes])
	slices.Sort(counts)
	return min(justBefore, tally.Mean(counts[:len(counts)/3])), recent.Weight()
}

// missedProbes returns the condition if the regular probes of a service have stopped with its requests.
func (a absence) missedProbes(silent, now int) *Condition {
	before := a.lastMinutes(minWatched, a.Watched+1, silent-1, calm, probes)
	if len(before) < minWatched || slices.Min(before) == 0 || a.sum(silent+1, now, probes) > 0 {
		return nil
	}
	rate, _ := a.expected(silent)
	return &Condition{Since: a.minute(silent), Usual: Baseline{Rate: rate, ByProbes: true}}
}

// stuck returns the condition if a consumer has left messages in its queue, and does not usually take them in batches.
func (a absence) stuck(silent, now int) *Condition {
	first := silent
	for first < now && a.Minutes[first].Sent == 0 {
		first++
	}
	if now-first < stuckMinutes || a.sum(first, now-1, sent) < minUntaken {
		return nil
	}
	var sending, prompt int // the minutes in which messages were sent, and those in which some were taken at once
	var usual Minute
	for i := silent - 1; i >= 0 && sending < recentMinutes; i-- {
		if a.Minutes[i].Sent == 0 || a.marks[i] != calm {
			continue
		}
		sending++
		usual.Sent += a.Minutes[i].Sent
		usual.Calls += a.Minutes[i].Calls
		if a.sum(i, i+2, requests) > 0 {
			prompt++
		}
	}
	untaken := a.sum(first, now-1, sent) * min(2*usual.Calls/usual.Sent, 1) // it may take only some kinds of messages
	if sending < thinMinutes || 4*prompt < 3*sending || untaken < minUntaken {
		return nil
	}
	return &Condition{Since: a.minute(first), Usual: Baseline{Rate: usual.Calls / float64(sending)}}
}

// missedRuns returns the condition if a timer has stopped. A sampler makes runs irregular, and may drop any of them.
func (a absence) missedRuns(silent, now int) *Condition {
	if now-silent < thinMinutes {
		return nil
	}
	var intervals []int
	var runs []float64
	for i, later := silent-2, silent-1; i >= 0 && len(runs) < recentMinutes; i-- {
		m := &a.Minutes[i]
		if m.Estimated() {
			return nil
		}
		if m.Calls > 0 {
			intervals = append(intervals, later-i)
			runs = append(runs, m.Calls)
			later = i
		}
	}
	if len(runs) < minRegularRuns-1 {
		return nil
	}
	slices.Sort(intervals)
	slices.Sort(runs)
	// A restart shifts a timer, so the extremes do not count.
	low := (len(runs) + 3) / 10
	high := len(runs) - 1 - low
	period := intervals[len(intervals)/2]
	isRegular := intervals[high]-intervals[low] <= min(period/2, 1+period/10) && runs[high]-runs[low] <= 1
	if !isRegular || now-silent < minFailedRuns*intervals[high] {
		return nil
	}
	return &Condition{Since: a.minute(silent - 1 + period), Usual: Baseline{Rate: tally.Mean(runs) / float64(period)}}
}

// isLow reports whether a minute still lacks the requests of a condition.
func (a absence) isLow(c *Condition, minute int) bool {
	m := &a.Minutes[minute]
	if c.Usual.ByProbes {
		return m.Calls+m.Probes == 0
	}
	return m.Calls <= leftShare*c.Usual.Rate
}

func (a absence) follow(c *Condition, now int) {
	switch {
	case a.Partial:
	case !c.Recovering && a.isLow(c, now-1):
		c.noteHarm(c.Last, a.minute(now-1))
		c.Critical = c.Critical || a.Type == Service && a.sum(now-busyMinutes, now, requests) == 0
	case !c.Recovering:
		c.Recovering = a.minute(now-1) > c.Last
	default: // it can fire again during its hold
		if again := a.fire(max(a.index(c.Last)+1, 0), now); again != nil {
			c.Returned = again.Since
			c.Critical = c.Critical || again.Critical
			c.noteHarm(again.Since, a.minute(now-1))
		}
	}
}

func (a absence) isClear(c *Condition, now int) bool {
	return c.Recovering && now-a.index(c.Last) > c.Hold
}

// isFilled reports whether the spans of a known condition have arrived after all.
func (a absence) isFilled(c *Condition) bool {
	from := a.index(c.Since)
	to := a.index(c.Last) + 1
	if from < 0 || to > a.running() || c.Returned != 0 {
		return false
	}
	count := requests
	if c.Usual.ByProbes {
		count = probes
	}
	// A Collector sends its oldest spans first, so the newest minutes decide: as many as should have two requests.
	newest := max(to-int(2/min(max(c.Usual.Rate, 1.0/hour), 1)), from+1)
	hasEnough := func(from int) bool {
		arrived := a.sum(from, to, count)
		return arrived > 0 && (c.Usual.ByProbes || arrived >= c.Usual.Rate*float64(to-from)/2)
	}
	return hasEnough(from) && hasEnough(newest)
}

func (a absence) figure(c *Condition, minute int) Figure {
	m := &a.Minutes[minute]
	return Figure{Requests: m.Calls, Harmed: m.Sent, Added: c.Usual.Rate - m.Calls}
}
