package paging

// Lag is read from the waits in traces, because a difference of counts never forgets a lost span. The shortest wait of a
// minute ignores the jobs that are scheduled for later, and its growth ignores a wrong clock.

import "slices"

const (
	// A lag fires once the shortest wait exceeds minWait seconds, and then grows by minWaitGrowth.
	minWait       = 60
	minWaitGrowth = 10
	// Waits above minShownWait seconds wake nobody. They are reported if messages used to be taken within promptWait.
	minShownWait = 5
	promptWait   = 1
	// A prompt queue has promptFactor times as many minutes with short waits as with long ones.
	promptFactor = 10
	// The waits of a queue that was not prompt before may always vary. They must rise for risingMinutes in a row.
	risingMinutes = 8
)

// lag is the rule for the signal Lag. Its excuses are needed by TestLagIsReadFromWaits.
type lag struct{ *replay }

func (l lag) fire(restart, now int) *Condition {
	if c := l.above(minWait, minWait/2, restart, now); c != nil {
		return c
	}
	c := l.above(minShownWait, promptWait, restart, now)
	if c != nil {
		c.Excuse = Brief
	}
	return c
}

// above returns the condition if the waits have become long. Both limits are seconds.
func (l lag) above(long, usual float64, restart, now int) *Condition {
	wait := l.Minutes[now-1].Wait
	if wait <= long {
		return nil
	}
	var first int
	var waits []float64 // the long ones since the last short one
	for i := now - 1; i >= restart && (l.Minutes[i].Wait == 0 || l.Minutes[i].Wait > long); i-- {
		if l.Minutes[i].Wait > 0 {
			first = i
			waits = append(waits, l.Minutes[i].Wait)
		}
	}
	slices.Reverse(waits)
	rises := func(minutes int) bool {
		return wait >= waits[0]+minWaitGrowth && slices.IsSorted(waits[max(len(waits)-minutes, 0):])
	}
	// The message that has waited so long was sent some minutes before.
	c := &Condition{Since: l.minute(max(first-int(waits[0]/60), restart))}
	// A few messages may all be scheduled ones. Waits that are scattered anyway may be long for a minute or two by chance.
	isSure := len(waits) >= busyMinutes || l.wasPrompt(promptWait, first)
	hasBegun := isSure && l.wasPrompt(usual, first) && l.sum(first, now, storedRequests) >= minUntaken
	switch {
	case hasBegun && rises(busyMinutes), len(waits) >= risingMinutes && rises(risingMinutes):
	case hasBegun:
		c.Excuse = SteadyWait
	default:
		return nil
	}
	return c
}

// wasPrompt reports whether nearly all waits before a minute were within some seconds, outside of earlier conditions.
// Waits that often come near a limit cross it by chance. Those that lead up to the minute do not count.
func (l lag) wasPrompt(limit float64, before int) bool {
	var short, long, latest int
	for i := range before {
		switch wait := l.Minutes[i].Wait; {
		case wait > limit && l.marks[i] == calm:
			latest++
		case wait > 0 && wait <= limit:
			short++
			long += latest
			latest = 0
		}
	}
	return short >= max(thinMinutes, promptFactor*long) && latest < short
}

func (l lag) follow(c *Condition, now int) {
	switch wait := l.Minutes[now-1].Wait; {
	case wait > minWait/2:
		c.noteHarm(l.minute(now-1), l.minute(now-1))
	case wait > 0:
		c.Recovering = true
	}
}

// isClear also holds after an hour without any message, in which the rule for absence applies.
func (l lag) isClear(c *Condition, now int) bool {
	since := now - l.index(c.Last)
	return c.Recovering && since > c.Hold || since > hour
}

func (l lag) figure(_ *Condition, minute int) Figure {
	m := &l.Minutes[minute]
	return Figure{Requests: m.Calls, Seconds: m.Wait}
}
