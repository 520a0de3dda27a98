package findings

import (
	"cmp"
	"math"
	"slices"

	"github.com/clewtrace/clew/analysis/significance"
)

// The messages that went into a queue and have not come out are its backlog. Rollups count both sides, so this
// needs no link between the spans of a message.
const (
	// A finding needs a lag of minLag seconds, and a backlog of minBacklog stored messages that is minLagSigmas
	// standard deviations above what the usual differences add up to. A short baseline may understate those
	// differences, so the backlog must be as significant by Student's t-test.
	minLag, minBacklog, minLagSigmas = 5, 5, 6
	// A lag that has recurred minHabit times is how the consumer works.
	minHabit = 3
	// A backlog is the aftermath of a fault if it will be gone catchUpSteps after it. Otherwise somebody has to act.
	catchUpSteps = 30
	// A consumer that takes stalledSeconds for a message may begin none in a whole minute.
	stalledSeconds = 30
)

// lagEpisodes returns the episodes in which a consumer is behind its queue.
func (fl *fleet) lagEpisodes(s *subject) (found []*episode) {
	out, in := fl.line.countsOf(s), fl.line.countsOf(fl.producers[s.dependency]...)
	settled := fl.settled(out.seconds)
	u := usualRate{counts: out, exposure: in.calls}
	for step := max(firstPositive(out.calls), firstPositive(in.calls)) + 1; step < len(settled); step++ {
		if settled[step] < 1 {
			continue
		}
		if len(u.steps) >= minCountSteps && min(u.calls, u.exposed) >= minBaselineCalls {
			if e := fl.lagFrom(s, &u, step, settled); e != nil {
				found, step = append(found, e), e.to
				continue
			}
		}
		u.add(step)
	}
	if len(found) < minHabit {
		return found
	}
	usual := slices.SortedFunc(slices.Values(found), func(a, b *episode) int { return cmp.Compare(a.now, b.now) })[len(found)/2].now
	return slices.DeleteFunc(found, func(e *episode) bool { return e.now < 2*usual })
}

// lagFrom returns the episode whose backlog begins in a step, or nil.
func (fl *fleet) lagFrom(s *subject, u *usualRate, from int, settled []float64) *episode {
	in, out, share := u.exposure, u.counts.calls, u.rate() // a consumer may take only some of the messages
	if math.Abs(u.calls-u.exposed) <= 2*u.weight+0.01*u.exposed {
		share = 1
	}
	if share*in[from]-out[from] < 1 {
		return nil
	}
	var squares float64
	for _, step := range u.steps {
		squares += (share*in[step] - out[step]) * (share*in[step] - out[step])
	}
	n := float64(len(u.steps))
	measured := math.Sqrt(squares / (n - 1))
	sigma := max(measured, u.weight/2)
	e := &episode{subject: s, as: Lag, from: from, to: from, baselineSteps: slices.Clone(u.steps), harm: &Harm{background: 1}}
	e.values = make([]float64, len(in))
	var backlog, peak, sure float64
	for e.ongoing = true; e.to < len(in) && settled[e.to] == 1; e.to++ {
		if backlog += share*in[e.to] - out[e.to]; backlog < max(2*sigma, peak/10) {
			e.ongoing = false
			break
		}
		// The oldest message that waits was sent this many steps ago.
		var age float64
		for step, left := e.to, backlog; step >= 0 && left > 0; step-- {
			age, left = age+min(left/(share*in[step]), 1), left-share*in[step]
		}
		steps := float64(e.to - from + 1)
		perStep := backlog / math.Sqrt(steps+steps*steps/n)
		sigmas := perStep / sigma
		sure = max(sure, min(sigmas*sigmas/2, significance.Student(perStep/measured, n)))
		peak, e.values[e.to], e.evidence = max(peak, backlog), age*fl.line.seconds(), max(e.evidence, sigmas*sigmas/2)
		e.backlog, e.now = backlog, e.values[e.to]
		e.harm.Delayed, e.harm.Waited = e.harm.Delayed+share*in[e.to], e.harm.Waited+backlog*fl.line.seconds()
	}
	if peak < minBacklog*u.weight || sure < minLagSigmas*minLagSigmas/2 || slices.Max(e.values) < minLag {
		return nil
	}
	if e.during.Calls = total(out[e.from:e.to]); !e.ongoing {
		e.backlog, e.now = peak, slices.Max(e.values)
	}
	e.peak = peak
	e.during.StoredCalls = math.Round(e.during.Calls / u.weight)
	for step := range e.values {
		if settled[step] < 1 {
			e.values[step] = math.NaN()
		}
	}
	return e
}

// catchesUpAfter reports whether a lag began during an episode that has ended, and is shrinking fast enough.
func (e *episode) catchesUpAfter(o *episode) bool {
	return e.what() == Lag && e.from < o.to && (e.peak-e.backlog)*catchUpSteps >= e.peak*float64(e.to-o.to)
}
