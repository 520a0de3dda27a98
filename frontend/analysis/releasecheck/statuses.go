package releasecheck

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A call that is refused, redirected or left without an answer has not failed, but its work is not done either.

const (
	// Clients cause these too, so their share must rise by half, within these bounds.
	leastUnserved  = 0.05
	alwaysUnserved = 0.2
	// leastRedirected is the rise over all operations, because a release may well move one page.
	leastRedirected = 0.5
)

// ending is such an end of a call. Its value completes the words "of the calls".
type ending string

const (
	refused    ending = "are refused"
	unanswered ending = "get no answer"
	redirected ending = "are redirected"
)

func (e ending) leastRise(before float64) float64 {
	if e == redirected {
		return leastRedirected
	}
	return min(max(before/2, leastUnserved), alwaysUnserved)
}

// status is an ending with its code, which may be empty.
type status struct {
	ending ending
	code   string
	// The calls count with an outcome, if that is not empty, and meet a TraceQL condition.
	outcome   derived.Outcome
	condition string
}

// statusOf returns the status of a series, unless its calls are plain successes or failures.
func statusOf(s *rollups.Series) (_ status, ok bool) {
	found := status{outcome: s.Facts.Outcome()}
	code := s.Facts.Code()
	switch {
	case found.outcome == derived.OutcomeRefused:
		found.ending = refused
	case found.outcome == derived.OutcomeCancelled:
		found.ending = unanswered
	case found.outcome == derived.OutcomeOK && code.IsRedirect():
		found.ending = redirected
	default:
		return found, false
	}
	if code != 0 {
		found.code = code.String()
		found.condition = traffic.OfCode(code)
	}
	return found, true
}

func (s *sample) addStatus(of status, calls float64) {
	if s.statuses == nil {
		s.statuses = map[status]float64{}
	}
	s.statuses[of] += calls
}

// ended returns the weighted number of calls with some endings.
func (s *sample) ended(endings ...ending) (calls float64) {
	for of, n := range s.statuses {
		if slices.Contains(endings, of.ending) {
			calls += n
		}
	}
	return calls
}

// mostGrown returns the status of an ending whose share has risen most. The version must have one.
func (o *operation) mostGrown(e ending) status {
	now, before := &o.total.now, &o.total.before
	rise := func(s status) float64 { return now.statuses[s]/now.Calls - before.statuses[s]/before.Calls }
	all := slices.DeleteFunc(slices.Collect(maps.Keys(now.statuses)), func(s status) bool { return s.ending != e })
	return slices.MaxFunc(all, func(a, b status) int {
		return cmp.Or(cmp.Compare(rise(a), rise(b)), cmp.Compare(a.code, b.code), cmp.Compare(a.condition, b.condition))
	})
}

// judgeAllStatuses also compares the shares among all requests. Those show what no operation does: the requests for a
// route that is gone are refused under another name.
func (all *calls) judgeAllStatuses() []Reason {
	reasons := all.judgeStatuses()
	if hasFailure(reasons) {
		return reasons
	}
	for _, r := range slices.Concat(all.pooled.judgeStatus(refused, false), all.pooled.judgeStatus(unanswered, false)) {
		if r.Verdict == Fail && !all.sameTime {
			r.Verdict = Unknown
			r.Text += " The versions ran at different times, so their clients may differ."
		}
		reasons = appendNew(reasons, r)
	}
	return reasons
}

// judgeStatuses compares the shares of the calls with each ending.
func (all *comparison) judgeStatuses() []Reason {
	return slices.Concat(all.judgeStatus(refused, true), all.judgeStatus(unanswered, true), all.judgeStatus(redirected, false))
}

func (all *comparison) judgeStatus(e ending, byOperation bool) []Reason {
	alone := shareTest{bad: func(_ *operation, s *sample) float64 { return s.ended(e) }, scale: traffic.CallScale, least: e.leastRise}
	withFailures := alone
	withFailures.bad = func(_ *operation, s *sample) float64 { return s.ended(e) + s.Errors }
	reasons := measure{
		of: "errors",
		test: func(parts []part, isOperation bool) outcome {
			o := alone.run(parts)
			o.evidence = min(o.evidence, withFailures.run(parts).evidence) // it is no worse to answer 400 instead of 500
			if isOperation && !byOperation {
				o.evidence = 0
			}
			return o
		},
		say: func(o outcome) string {
			return percent(o.now) + " of the calls " + string(e) + ", against " + percent(o.before)
		},
	}.judge(all.shared, nil)
	for i := range reasons {
		if r := &reasons[i]; r.clearest.total.now.ended(e) > 0 {
			r.selectStatus(r.clearest.mostGrown(e))
		}
	}
	return reasons
}

func (r *Reason) selectStatus(grown status) {
	if grown.code != "" {
		r.Text += " The status that has risen most is " + quoted(grown.code) + "."
	}
	r.where = grown.condition
	if grown.outcome != "" {
		r.outcomes = []derived.Outcome{grown.outcome}
	}
}
