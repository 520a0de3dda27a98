package releasecheck

import (
	"context"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/course"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// Worse calls fail a version only on evidence: the baseline does better at the same time, or the trouble began with the
// version and nothing explains it better. Any other trouble is left out, and the remaining minutes are compared again.

// maxComparisons limits how often the sides are compared.
const maxComparisons = 4

// searches select the good and the bad calls of a side. An empty one selects none.
type searches struct{ good, bad string }

// symptom has the calls that show whether a version is worse in one way.
type symptom struct {
	now, before searches
	// byTrace is set if one bad call may have several of the bad spans.
	byTrace bool
}

// history has the calls of a symptom over time.
type history struct {
	course.Clock
	symptom
	// version lacks the minutes that are skipped, and calm is the baseline without them. both has all calls.
	version, baseline, both course.Course
	calm                    course.Count
	// trouble is the version's worst time, and later the evidence that it began after the version.
	trouble course.Trouble
	later   float64
	// badCall is the condition for the calls to a dependency that cause the trouble, if any do.
	badCall string
	// sample has some of the trouble's bad calls.
	sample traits
}

// excuse says why the calls of some minutes are no evidence against a version.
type excuse struct {
	why    string
	during period
	// allowsPass is set if the trouble is over, and was certainly not the version's.
	allowsPass bool
}

// excuseFailures changes the failures that are no evidence, up to the first that is. If mayLeaveOut is set, it stops at
// the first excuse that leaves the version other minutes, leaves its minutes out, and returns the reason for that.
func (c *check) excuseFailures(ctx context.Context, mayLeaveOut bool) (*Reason, error) {
	excuses := map[string]*excuse{}
	for i := range len(c.out.Reasons) {
		r := c.out.Reasons[i]
		if r.Verdict != Fail {
			continue
		}
		e, err := c.findExcuse(ctx, &r, excuses[r.Of])
		if e == nil || err != nil {
			return nil, err
		}
		excuses[r.Of] = e
		if r.Of == "errors" {
			excuses["exceptions"] = e
		}
		r.Verdict = Unknown
		r.Text += " That is no evidence against the version: " + e.why + "."
		c.out.Reasons[i] = r
		skipped := minutes{}
		skipped.add(e.during)
		isLeft := func(p period) bool { return len(skipped.partsOutside(p)) > 0 }
		if mayLeaveOut && slices.ContainsFunc(c.now.skipped.partsOutside(c.now.measured), isLeft) {
			c.skip(c.now, skipped)
			if e.allowsPass {
				r.Verdict = Pass
			}
			return &r, nil
		}
	}
	return nil, nil
}

// findExcuse returns nil if a failure is the version's. The excuse of other operations or errors, if any, holds for bad
// calls that are too few to show their own.
func (c *check) findExcuse(ctx context.Context, r *Reason, ofOthers *excuse) (*excuse, error) {
	h, err := c.readHistory(ctx, r.symptom)
	if err != nil || ofOthers != nil && h.trouble.Bad < manyCalls {
		return ofOthers, err
	}
	if e, err := c.examine(ctx, r, h); e != nil || err != nil {
		return e, err
	}
	// The calls of all operations tell more exactly when a trouble began, and whom it hits.
	var wider symptom
	switch {
	case r.Of == "calls": // they may be retries
		wider = c.making(spans.Failed())
	case h.badCall != "":
		wider = c.making(h.badCall)
	case r.Of == "errors" && r.Operation != "" && h.trouble.Bad < manyCalls:
		all := *r
		all.Operation = ""
		wider = symptom{now: c.searchesOf(c.now, &all), before: c.searchesOf(c.before, &all)}
	}
	if h, err = c.readHistory(ctx, wider); err != nil {
		return nil, err
	}
	return c.examine(ctx, r, h)
}

// examine returns the excuse for the trouble of a history, or nil.
func (c *check) examine(ctx context.Context, r *Reason, h *history) (*excuse, error) {
	if h.trouble.Calls == 0 {
		return nil, nil
	}
	cause, err := c.findCause(ctx, r, h)
	if err != nil {
		return nil, err
	}
	t := h.trouble
	e := &excuse{during: period{rollups.OfNanos(h.Time(t.From)), c.end()}}
	isLater, isOver := h.later >= t.Doubtful(), h.isOver(c.now)
	if isOver {
		e.during.to = rollups.OfNanos(h.Time(t.To)-1) + 1
	}
	if h.isWorseBeside() && cause != oneCustomer && cause != addedCalls && (!isLater || !h.isYoung()) {
		return nil, nil
	}
	growth := noGrowth
	if !isOver && (cause == "" || cause == aDependency && r.Of == "latency") {
		if growth, err = c.findGrowth(ctx, r, h); err != nil {
			return nil, err
		}
	}
	isOwn := false
	switch {
	case growth == withVersion:
		isOwn = true
	case growth == beforeVersion, !isLater && h.beganBefore(c.now, cause):
		e.why, e.allowsPass = "it began before the version", isOver
	case isLater:
		e.why = "it began after the version had run well, at " + clockOf(e.during.from)
		e.allowsPass = isOver && cause != "" && h.later >= convincing
		isOwn = cause == "" && h.isSoon(c.now) && (!h.isYoung() || h.later < convincing)
	case cause == oneCustomer, cause == addedCalls:
		e.allowsPass = isOver
	case cause == aDependency && isOver:
		e.why, e.allowsPass = "it has ended by itself", true
	case cause == aDependency && (r.Of != "latency" || c.hasOutage): // a version may well slow a dependency down for everybody
		e.why, err = c.findOutage(ctx, h)
		isOwn = e.why == ""
	default:
		isOwn = true
	}
	if isOwn || err != nil {
		return nil, err
	}
	c.hasOutage = c.hasOutage || cause == aDependency && r.Of != "latency" && !isOver
	if e.why != "" && cause != "" {
		e.why += ", and "
	}
	e.why += string(cause)
	return e, nil
}

func isMuchWorse(a, b course.Count) bool {
	return a.Share() >= leastFactor*b.Share() && a.Over(b) >= convincing
}

// beganBefore reports whether the version has had its trouble from the start, and the baseline had it last. Without a
// known cause, a trouble of another size is another one.
func (h *history) beganBefore(version *Side, cause cause) bool {
	t := h.trouble
	earlier := h.baseline[:h.tickOf(version.warm)]
	// A few good calls are too little to tell from a small trouble, but enough to show that a large one has ended.
	if worst := earlier.Worst(course.Count{}); worst.Over(earlier[worst.To:].Sum()) >= convincing {
		earlier = earlier[worst.To:]
	}
	ending, evidence := earlier.EndingLike(t, h.calm)
	isAlike := cause != "" || !isMuchWorse(t.Count, ending) && !isMuchWorse(ending, t.Count)
	return evidence >= t.Doubtful() && isAlike && t.Over(h.version[:t.From].Sum()) < convincing
}

// growth says since when calls have become steadily slower, as with a leak.
type growth int

const (
	noGrowth growth = iota
	withVersion
	beforeVersion
)

// findGrowth looks at the time before the trouble, in which a leak may show. Slow calls that begin soon may be the leak itself.
func (c *check) findGrowth(ctx context.Context, r *Reason, h *history) (growth, error) {
	operation := ""
	if r.clearest != nil {
		operation = r.clearest.condition
	}
	grows := func(s *Side, within storage.TimeRange) (bool, error) {
		return c.courseReader().Grows(ctx, c.place.inEnvironment(c.usualRequests(s, operation)), within)
	}
	run := period{c.now.warm, c.now.whole.to}.within()
	found, err := grows(c.now, storage.TimeRange{Start: run.Start, End: h.Time(h.trouble.From)})
	if !found && err == nil && r.Of == "latency" && h.isSoon(c.now) {
		found, err = grows(c.now, run)
	}
	if !found || err != nil {
		return noGrowth, err
	}
	last := min(c.now.whole.to-c.now.began, longest, c.now.began)
	if found, err = grows(c.before, period{c.now.began - last, c.now.began}.within()); found {
		return beforeVersion, err
	}
	return withVersion, err
}

func (h *history) tickOf(m rollups.Minute) int { return h.TickAt(uint64(m.Time().UnixNano())) }

func (h *history) isSoon(version *Side) bool {
	return h.Time(h.trouble.From) < uint64(version.warm.Time().Add(course.Soon).UnixNano())
}

// isYoung reports whether the trouble is too short to show its cause, or whom it will hit.
func (h *history) isYoung() bool {
	return h.Time(h.trouble.To)-h.Time(h.trouble.From) < uint64(time.Minute)
}

// isOver reports whether the version has run well again. The newest calls always seem good if the bad ones take long.
func (h *history) isOver(version *Side) bool {
	t := h.trouble
	return rollups.OfNanos(h.Time(t.To))+shortGap < version.whole.to && t.Over(h.version[t.To:].Sum()) >= convincing
}

// isWorseBeside reports whether the baseline has fewer bad calls in the same ticks as the version.
func (h *history) isWorseBeside() bool {
	var bad, good split
	for i, now := range h.version {
		if before := h.baseline[i]; now.Calls > 0 && before.Calls > 0 {
			share := now.Calls / (now.Calls + before.Calls)
			bad.add(now.Bad, before.Bad, share)
			good.add(now.Calls-now.Bad, before.Calls-before.Bad, share)
		}
	}
	return bad.own > bad.expected && bad.evidence()+good.evidence() >= convincing
}

func (c *check) courseReader() course.Reader {
	return course.Reader{Source: c.q, Tenant: c.tenant, OnRead: c.addCompleteness}
}

// readHistory counts the calls of a symptom, and finds its trouble. That has no calls if there is none.
func (c *check) readHistory(ctx context.Context, s symptom) (*history, error) {
	// Calls to a version that has crashed go on failing after its last span.
	p := period{min(c.before.whole.from, c.now.began), min(c.now.whole.to+shortGap, c.end())}
	h := &history{Clock: course.NewClock(p.within(), course.Tick), symptom: s}
	if s.now.bad == "" {
		return h, nil
	}
	var counts [4][]float64
	var reads []*branch
	for i, search := range []string{s.now.good, s.now.bad, s.before.good, s.before.bad} {
		function := "count_over_time()"
		if s.byTrace && i%2 == 1 {
			function = "count_distinct_over_time(trace:id)"
		}
		reads = append(reads, c.start(ctx, func(c *check, ctx context.Context) (err error) {
			counts[i], err = c.courseReader().Read(ctx, search, function, h.Clock)
			return err
		}))
		defer reads[i].stop()
	}
	for _, read := range reads {
		if err := c.join(read); err != nil {
			return nil, err
		}
	}
	for i := range counts[0] {
		m := rollups.OfNanos(h.Time(i))
		now := course.Count{Calls: counts[0][i] + counts[1][i], Bad: counts[1][i]}
		before := course.Count{Calls: counts[2][i] + counts[3][i], Bad: counts[3][i]}
		h.both = append(h.both, now.Plus(before))
		if m < c.now.began || c.now.skipped[m] {
			now = course.Count{}
		}
		if m < c.before.whole.to && !c.before.skipped[m] {
			h.calm = h.calm.Plus(before)
		}
		h.version, h.baseline = append(h.version, now), append(h.baseline, before)
	}
	h.trouble, h.later = h.findTrouble(h.version, c.now)
	// A cold start must not make a later outage seem to have begun with the version.
	warm := slices.Clone(h.version)
	clear(warm[:h.tickOf(c.now.warm)])
	if t, later := h.findTrouble(warm, c.now); later > max(h.later, t.Doubtful()) {
		h.version, h.trouble, h.later = warm, t, later
	}
	return h, nil
}

// findTrouble returns the worst trouble in minutes that are compared, and the evidence that it began later than the
// version. It drops worse ones from the course.
func (h *history) findTrouble(counts course.Course, version *Side) (course.Trouble, float64) {
	for range maxTroubles {
		t := counts.Worst(h.calm)
		if t.To > h.tickOf(version.measured.from) {
			return t, h.BeganLater(counts, t, h.calm)
		}
		clear(counts[t.From:t.To])
	}
	return course.Trouble{}, 0
}
