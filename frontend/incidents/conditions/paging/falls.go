package paging

import (
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/storage/rollups"
)

// A request that hangs has no span yet, so counts show only that fewer finish. This file finds such falls, and counts the
// missing requests as failed once hangs.go has found that they hang.

// Fall is the minutes [From, To), in which an entry finishes fewer requests than before.
type Fall struct {
	From rollups.Minute `json:"from"`
	To   rollups.Minute `json:"to"`
	// Usual is the requests of a minute before it, and Share the part of them that was missing at first.
	Usual float64 `json:"usual"`
	Share float64 `json:"share"`
}

// clarity is higher for a fall that chance explains less.
func (f *Fall) clarity() float64 { return f.Share * f.Share * f.Usual * float64(f.To-f.From) }

// newFalls returns the falls in the minutes [earliest, end) that last up to reaching: the clearest, and others that are
// very clear. Needed by TestEveryHangOfARangeIsFound.
func (e *Entry) newFalls(earliest, reaching, end int) []*Fall {
	clearest := e.newFall(earliest, end)
	if clearest == nil {
		return nil
	}
	isFaint := func(f *Fall) bool { return f.clarity() < 2*countSigmas*countSigmas }
	var falls []*Fall
	if !isFaint(clearest) {
		before := e.newFalls(earliest, reaching, e.index(clearest.From)-minPause)
		falls = slices.DeleteFunc(append(before, e.newFalls(e.index(clearest.To)+minPause, reaching, end)...), isFaint)
	}
	if e.index(clearest.From) >= earliest && e.index(clearest.To) >= reaching {
		falls = append(falls, clearest)
	}
	return falls
}

// newFall returns the clearest fall in the minutes [earliest, end), or nil. It may have begun in the minute before. Chance
// must not explain it, because traces are read for it.
func (e *Entry) newFall(earliest, end int) (best *Fall) {
	born := e.firstRequest() + 1 // that minute is incomplete
	clearest := countSigmas
	for from := max(earliest, born+minWatched); from+2 <= end; from++ {
		first := max(from-recentMinutes, born)
		if average := e.sum(first, from, requests) / float64(from-first); !e.mayFall(from, average) {
			continue
		}
		usual, variance := e.usualRequests(first, from)
		for to := from + 2; to <= min(from+comparedMinutes, e.settled(from), end); to++ {
			n := float64(to - from)
			missing := n*usual - e.sum(from, to, requests)
			sigmas := missing / math.Sqrt(variance*n*(1+n/float64(from-first)))
			if sigmas > clearest && missing >= max(LastingShare*n*usual, minHanging) {
				clearest = sigmas
				best = &Fall{e.minute(from), e.minute(to), usual, missing / (n * usual)}
			}
		}
	}
	if best == nil {
		return nil
	}
	// What lies beyond comparedMinutes of usual traffic is another fall.
	best.From -= rollups.Minute(e.lowMinutes(best, e.index(best.From)-1, max(earliest-1, born)-1, -1, comparedMinutes))
	best.To = min(e.extended(best, comparedMinutes).To, e.minute(end))
	return best
}

// mayFall is a cheap test that most minutes of most entries fail.
func (e *Entry) mayFall(from int, average float64) bool {
	var missing float64
	for i := from; i < min(from+comparedMinutes, e.running()); i++ {
		missing += average - e.Minutes[i].Calls
		if missing >= minHanging && missing*missing > countSigmas*countSigmas*average*float64(i+1-from) {
			return true
		}
	}
	return false
}

// usualRequests returns the requests of a minute in [from, to), and their variance. Bursts and samplers raise that, and
// a surge raises neither.
func (e *Entry) usualRequests(from, to int) (usual, variance float64) {
	var counts, swings []float64
	for i := from; i < to; i++ {
		counts = append(counts, e.Minutes[i].Calls)
		swings = append(swings, math.Abs(e.Minutes[i].Calls-e.Minutes[i-1].Calls))
	}
	usual = min(typical(counts), tally.Mean(counts[max(len(counts)-comparedMinutes, 0):]))
	swing := median(swings) // about one standard deviation
	return usual, max(usual*e.weight(from, to), swing*swing, 1)
}

// weight returns how many requests a stored one stands for in the minutes [from, to).
func (e *Entry) weight(from, to int) float64 {
	return max(e.sum(from, to, requests)/max(e.sum(from, to, storedRequests), 1), 1)
}

// usualSeconds returns how long a request typically took to succeed before a minute, or NaN if none did.
func (e *Entry) usualSeconds(before int) float64 {
	var means []float64
	for i := before - 1; i >= 0 && len(means) < recentMinutes; i-- {
		if m := &e.Minutes[i]; m.succeeded() > 0 {
			means = append(means, m.Seconds/m.succeeded())
		}
	}
	if len(means) == 0 {
		return math.NaN()
	}
	return median(means)
}

// settled returns the first minute whose requests may still be at work, if they take as long as before another minute.
func (e *Entry) settled(before int) int {
	if seconds := e.usualSeconds(before); seconds > 0 {
		return e.running() - int(2*seconds/60)
	}
	return e.running()
}

// longMinutes returns about orphanFactor times the usual duration before a minute. It takes so long until the orphans of
// a hang outnumber the requests at work.
func (e *Entry) longMinutes(before int) int {
	return (e.running() - e.settled(before)) * orphanFactor / 2
}

// extended returns a fall with the later minutes that belong to it, across pauses of less than some minutes.
func (e *Entry) extended(f *Fall, pause int) *Fall {
	longer := *f
	longer.To += rollups.Minute(e.lowMinutes(f, max(e.index(f.To), 0), e.settled(e.index(f.From)), 1, pause))
	return &longer
}

// lowMinutes goes from a minute towards an end, and returns how many minutes are together more like a fall than usual.
func (e *Entry) lowMinutes(f *Fall, first, end, step, pause int) (n int) {
	var lacking, most float64
	for i := first; (end-i)*step > 0 && (i-first)*step-n < pause; i += step {
		lacking += f.Usual*(1-f.Share/2) - e.Minutes[i].Calls
		if lacking > most {
			most = lacking
			n = (i-first)*step + 1
		}
	}
	return n
}

// missing returns how many requests of a fall have not finished in the minutes [from, to), as far as the entry has them.
func (e *Entry) missing(f *Fall, from, to int) float64 {
	return max(f.Usual*float64(to-max(from, 0))-e.sum(from, to, requests), 0)
}

// addHung counts the missing requests of a fall as failed ones. They become fewer again as their spans arrive.
func (e *Entry) addHung(f *Fall) {
	from := max(e.index(f.From), 0)
	to := min(e.index(f.To), e.running())
	lacks := func(m *Minute) float64 { return max(f.Usual-m.Calls, 0) }
	// The minutes that have more than usual make up for some of the others.
	scale := e.missing(f, from, to) / max(e.sum(from, to, lacks), 1)
	weight := e.weight(from-recentMinutes, to)
	for i := from; i < to; i++ {
		m := &e.Minutes[i]
		m.Hung = math.Round(scale * lacks(m))
		p := rollups.Point{Calls: m.Hung, Errors: m.Hung}
		if weight > 1 {
			p.Sampled = m.Hung / weight
			p.Extrapolated = m.Hung - p.Sampled
			p.ExtrapolatedErrors = p.Extrapolated
		}
		m.AddPoint(&p)
	}
}
