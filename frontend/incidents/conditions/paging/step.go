package paging

import (
	"cmp"
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	hour = 60
	day  = 24 * hour
	// A condition that returns within an hour is held for flappingHold minutes, so that a flapping fault pages twice.
	flappingHold = 20
	// minPause is the minutes without harm after which it counts as having returned.
	minPause = 3
	// shownBefore is the minutes of figures before a condition.
	shownBefore = 15
)

// rule says when one signal fires and ends. now is the first minute that it must not judge.
type rule interface {
	// fire returns the condition that the minutes from restart on show, or nil.
	fire(restart, now int) *Condition
	// follow updates a condition with the last minute.
	follow(c *Condition, now int)
	// isClear reports whether a condition may end, once its hold has passed.
	isClear(c *Condition, now int) bool
	figure(c *Condition, minute int) Figure
}

// mark says whether a minute belongs to a baseline.
type mark uint8

const (
	calm    mark = iota
	excused      // a rule has held with an excuse, or for a part of a sum
	harmed       // a condition was open
)

// replay judges one signal of an entry, minute by minute.
type replay struct {
	*Entry
	Settings
	signal Signal
	rule   rule
	// from is the first minute that the caller asks about. The ones before it are history.
	from  rollups.Minute
	marks []mark
	// known are the caller's conditions that have not begun yet.
	known []Condition
	// open is the present condition, and previous the last one that has ended. Both may be nil.
	open, previous *Condition
	// doubted is a condition that must fire again; see doubt.
	doubted *Condition
	// restart is the first minute of all windows. Harm from before an all-clear must not fire again.
	restart int
	found   []*Condition
}

// Step returns the conditions of one signal that are open at some time from a minute on, and the known ones that
// must be withdrawn. known has the conditions of earlier steps, and holds in their time whatever the counts say now.
func Step(e *Entry, signal Signal, from rollups.Minute, known []Condition, s Settings) []*Condition {
	return runReplay(e, signal, from, known, s).answer()
}

func runReplay(e *Entry, signal Signal, from rollups.Minute, known []Condition, s Settings) *replay {
	r := &replay{Entry: e, Settings: s.withDefaults(), signal: signal, from: from, marks: make([]mark, len(e.Minutes))}
	switch signal {
	case Absent:
		r.rule = absence{r}
	case Lag:
		r.rule = lag{r}
	default:
		r.rule = &harmRule{replay: r, born: e.firstRequest()}
	}
	r.takeKnown(known)
	isShown := e.shownByParts(signal)
	for now := 1; now <= e.running(); now++ {
		if len(r.known) > 0 && r.known[0].Since < e.minute(now) {
			r.resume()
		}
		if e.minute(now) == from {
			r.doubt()
		}
		switch {
		case r.open != nil:
			r.follow(now)
		case isShown[now]:
			r.mark(now-1, now, excused)
			r.restart = now
		default:
			r.fire(now)
		}
	}
	if r.open != nil {
		r.found = append(r.found, r.open)
	}
	return r
}

// answer returns the conditions that the caller has asked for, with their figures.
func (r *replay) answer() (asked []*Condition) {
	for _, c := range r.found {
		isOver := !c.IsOpen() && c.Until <= r.from && !c.Withdrawn
		if !isOver && (c.Signal != Absent || !r.lacksHistory(c)) {
			r.addFigures(c)
			asked = append(asked, c)
		}
	}
	return asked
}

func (r *replay) takeKnown(known []Condition) {
	for i := range known {
		if known[i].Key != r.Key || known[i].Signal != r.signal || known[i].Since >= r.minute(r.running()) {
			continue
		}
		c := known[i]
		c.isKnown = true
		if c.Signal == Absent && (absence{r}).isFilled(&c) {
			c.Withdrawn = true
			c.Until = cmp.Or(c.Until, r.minute(r.running()))
			r.found = append(r.found, &c)
		} else {
			r.known = append(r.known, c)
		}
	}
	slices.SortFunc(r.known, func(a, b Condition) int { return cmp.Compare(a.Since, b.Since) })
}

// resume lets the next known condition take the place of what the replay has found.
func (r *replay) resume() {
	switch {
	case r.open == nil:
	case r.open.isKnown:
		r.end(cmp.Or(r.open.Until, r.known[0].Since))
	default:
		r.dropOpen()
	}
	r.open = &r.known[0]
	r.known = r.known[1:]
}

// lacksHistory reports whether a condition began in the first hour of the replay, and the caller does not know it. Its
// baseline is short, and may be unusual: each round begins at another minute, so every burst is once all that a replay
// has. The rounds that had the time before it have judged it better. Failures above the floor need no baseline.
func (r *replay) lacksHistory(c *Condition) bool {
	start := c.Since
	if c.Signal == Absent { // one that returns has met the rule again
		start = c.Onset()
	}
	return !c.isKnown && r.index(start) < hour && !c.isAboveFloor()
}

// doubt makes harm that began before the time in question fire again, unless the caller knows it. It keeps its start if it does.
func (r *replay) doubt() {
	c := r.open
	if c == nil || c.isKnown || !r.signal.IsHarm() || c.Recovering && !r.lacksHistory(c) {
		return
	}
	r.doubted = c
	r.dropOpen()
}

// dropOpen forgets the open condition. If it lacks history, its minutes may be the normal ones.
func (r *replay) dropOpen() {
	if r.lacksHistory(r.open) {
		clear(r.marks[r.index(r.open.Since):])
	}
	r.open = nil
}

func (r *replay) fire(now int) {
	c := r.rule.fire(r.restart, now)
	if c == nil {
		return
	}
	c.Key = r.Key
	c.Signal = r.signal
	c.Last = r.minute(now - 1)
	c.Fired = r.minute(now)
	if c.Excuse != "" {
		r.noteExcused(c)
		return
	}
	if d := r.doubted; d != nil && c.Since <= d.Last {
		c.Since = d.Since
		c.Fired = d.Fired
		c.Critical = c.Critical || d.Critical
	}
	c.Hold = r.Hold
	if r.previous != nil && c.Since < r.previous.Until+hour {
		c.Hold = max(r.Hold, flappingHold)
	}
	r.open = c
	r.mark(r.index(c.Since), now, harmed)
}

// noteExcused reports a run of excused minutes as one condition, which has ended. So it cannot hide a later fault.
func (r *replay) noteExcused(c *Condition) {
	r.mark(r.index(c.Since), r.index(c.Fired), excused)
	c.Until = c.Fired
	last := len(r.found) - 1
	if last < 0 || r.found[last].Excuse != c.Excuse || r.found[last].Until < c.Since {
		r.found = append(r.found, c)
		return
	}
	r.found[last].Last = c.Last
	r.found[last].Until = c.Until
}

func (r *replay) follow(now int) {
	c := r.open
	if !c.isNormal() {
		r.mark(now-1, now, harmed)
	}
	switch at := r.minute(now); {
	case !c.IsOpen():
		if at >= c.Until {
			r.end(c.Until)
		}
	case at > c.Last:
		r.rule.follow(c, now)
		r.endIfOver(now)
	}
}

func (r *replay) endIfOver(now int) {
	c := r.open
	at := r.minute(now)
	switch {
	case r.Partial && (c.isKnown || c.Last >= r.from): // older harm must not come back as news
	case now-r.index(c.Fired) >= c.Hold && r.rule.isClear(c, now):
		r.end(at)
	case at >= c.Since+day && !c.isAboveFloor():
		c.Expired = true
		clear(r.marks)
		r.end(at)
	}
}

// isNormal reports whether the minutes of a condition belong to later baselines.
func (c *Condition) isNormal() bool { return c.Expired || c.Dismissed }

// isAboveFloor reports whether no baseline could excuse a condition. The share of a fifth may fall short by chance.
func (c *Condition) isAboveFloor() bool {
	return c.Signal == Failed && c.Share >= 1.5*maxUsualFailures
}

func (r *replay) end(until rollups.Minute) {
	c := r.open
	c.Until = until
	r.restart = max(r.index(c.Last)+1, r.index(until)-c.Hold, 0)
	r.found = append(r.found, c)
	r.previous = c
	r.open = nil
}

func (r *replay) mark(from, to int, m mark) {
	for i := max(from, 0); i < to; i++ {
		r.marks[i] = max(r.marks[i], m)
	}
}

// noteHarm makes a minute the last harmed one of a condition.
func (c *Condition) noteHarm(onset, last rollups.Minute) {
	if c.Recovering && onset > c.Last+minPause {
		c.Returned = onset
	}
	c.Last = last
	c.Recovering = false
}

// lastMinutes returns a count for each of the last n minutes in [from, to) whose mark is at most some mark, the newest first.
func (r *replay) lastMinutes(n, from, to int, most mark, count func(*Minute) float64) (counts []float64) {
	for i := to - 1; i >= from && len(counts) < n; i-- {
		if r.marks[i] <= most {
			counts = append(counts, count(&r.Minutes[i]))
		}
	}
	return counts
}

// earlierBaseline returns that of the latest condition, for an entry that has had no calm time since. It may be nil.
func (r *replay) earlierBaseline() *Baseline {
	latest := cmp.Or(r.open, r.previous)
	if latest == nil || latest.isNormal() {
		return nil
	}
	return &latest.Usual
}

func (r *replay) addFigures(c *Condition) {
	from := max(r.index(c.Since)-shownBefore, 0)
	c.First = r.minute(from)
	c.Figures = nil
	for i := from; i < r.running(); i++ {
		c.Figures = append(c.Figures, r.rule.figure(c, i))
	}
}
