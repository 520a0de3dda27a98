package releasecheck

import (
	"cmp"
	"maps"
	"slices"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// A server that answers 401 or 404 has not failed, by OpenTelemetry's conventions, but it has not done its work.

const (
	// Clients cause refusals too, so their share must rise by half, within these bounds.
	leastRefused, alwaysRefused = 0.05, 0.2
	// leastRedirected is the rise over all operations, because a release may well move one page.
	leastRedirected = 0.5
)

// status is a status code that means no success, and the attribute that has it.
type status struct{ key, code string }

func (s status) isRedirect() bool { return traffic.IsRedirect(s.code) }
func (s status) isRefusal() bool  { return !s.isRedirect() }

// statusOf returns the status of a series whose attributes are the version and traffic.StatusKeys.
func statusOf(s *rollups.Series) (_ status, ok bool) {
	for i, code := range s.AttributeValues() {
		if i > 0 && code != "" {
			return status{traffic.StatusKeys[i-1], code}, traffic.IsNotableStatus(code)
		}
	}
	return status{}, false
}

func (s *sample) addStatus(of status, calls float64) {
	if s.statuses == nil {
		s.statuses = map[status]float64{}
	}
	s.statuses[of] += calls
}

// answered returns the weighted number of calls with some statuses.
func (s *sample) answered(with func(status) bool) (calls float64) {
	for of, n := range s.statuses {
		if with(of) {
			calls += n
		}
	}
	return calls
}

// mostGrown returns the one of some statuses whose share has risen most. The version must have one.
func (o *operation) mostGrown(among func(status) bool) status {
	now, before := &o.total.now, &o.total.before
	rise := func(s status) float64 { return now.statuses[s]/now.Calls - before.statuses[s]/before.Calls }
	all := slices.DeleteFunc(slices.Collect(maps.Keys(now.statuses)), func(s status) bool { return !among(s) })
	return slices.MaxFunc(all, func(a, b status) int {
		return cmp.Or(cmp.Compare(rise(a), rise(b)), cmp.Compare(a.code, b.code), cmp.Compare(a.key, b.key))
	})
}

// judgeStatuses compares the shares of the calls that are refused or redirected without counting as failed.
func (all *comparison) judgeStatuses() []Reason {
	refused := all.judgeStatus("refused", status.isRefusal, true, func(before float64) float64 { return min(max(before/2, leastRefused), alwaysRefused) })
	return append(refused, all.judgeStatus("redirected", status.isRedirect, false, func(float64) float64 { return leastRedirected })...)
}

func (all *comparison) judgeStatus(word string, is func(status) bool, byOperation bool, least func(before float64) float64) []Reason {
	alone := shareTest{bad: func(_ *operation, s *sample) float64 { return s.answered(is) }, scale: traffic.CallScale, least: least}
	withFailures := alone
	withFailures.bad = func(_ *operation, s *sample) float64 { return s.answered(is) + s.Errors }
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
			return percent(o.now) + " of the calls are " + word + ", against " + percent(o.before)
		},
	}.judge(all.shared, nil)
	for i := range reasons {
		r := &reasons[i]
		if r.clearest.total.now.answered(is) > 0 {
			grown := r.clearest.mostGrown(is)
			r.Text += " The status that has risen most is " + quoted(grown.code) + "."
			r.where = traffic.HasStatus(grown.key, grown.code)
		}
	}
	return reasons
}
