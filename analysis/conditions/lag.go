package conditions

// Lag is read from the waits in traces, because a difference of counts never forgets a lost span. The shortest wait of a
// minute ignores the jobs that are scheduled for later, and its growth ignores a wrong clock.

// A lag fires once the shortest wait exceeds minWait seconds, and then grows by minWaitGrowth.
const (
	minWait       = 60
	minWaitGrowth = 10
)

// lag is the rule for the signal Lag.
type lag struct{ *replay }

func (l lag) fire(restart, now int) *Condition {
	wait := l.Minutes[now-1].Wait
	if wait <= minWait {
		return nil
	}
	first := now - 1
	for i := first - 1; i >= restart && (l.Minutes[i].Wait == 0 || l.Minutes[i].Wait > minWait); i-- {
		if l.Minutes[i].Wait > 0 {
			first = i
		}
	}
	// The message that has waited so long was sent some minutes before.
	c := &Condition{Since: l.minute(max(first-int(l.Minutes[first].Wait/60), restart))}
	if wait < l.Minutes[first].Wait+minWaitGrowth {
		c.Excuse = SteadyWait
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
