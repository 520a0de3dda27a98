package conditions

// Lag is read from the waits in traces, because a difference of counts never forgets a lost span. The shortest wait of a
// minute ignores the jobs that are scheduled for later, and its growth ignores a wrong clock.

import "slices"

const (
	// A lag fires once the shortest wait exceeds minWait seconds, and then grows by minWaitGrowth.
	minWait       = 60
	minWaitGrowth = 10
	// The waits of a queue that was not prompt before may always vary. They must rise for risingMinutes in a row.
	risingMinutes = 8
)

// lag is the rule for the signal Lag.
type lag struct{ *replay }

func (l lag) fire(restart, now int) *Condition {
	wait := l.Minutes[now-1].Wait
	if wait <= minWait {
		return nil
	}
	var first int
	var waits []float64 // the long ones, newest first
	wasPrompt := false
	for i := now - 1; i >= restart && !wasPrompt; i-- {
		switch earlier := l.Minutes[i].Wait; {
		case earlier > minWait:
			first = i
			waits = append(waits, earlier)
		case earlier > 0:
			wasPrompt = true
		}
	}
	// The message that has waited so long was sent some minutes before.
	c := &Condition{Since: l.minute(max(first-int(l.Minutes[first].Wait/60), restart))}
	latest := waits[:min(len(waits), risingMinutes)]
	slices.Reverse(latest)
	// A few messages may all be scheduled ones.
	hasBegun := wasPrompt && l.sum(first, now, storedRequests) >= minUntaken
	grows := wait >= l.Minutes[first].Wait+minWaitGrowth
	switch {
	case grows && hasBegun && slices.IsSorted(latest[max(len(latest)-busyMinutes, 0):]):
	case grows && len(latest) == risingMinutes && slices.IsSorted(latest):
	case hasBegun:
		c.Excuse = SteadyWait
	default:
		return nil
	}
	return c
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
