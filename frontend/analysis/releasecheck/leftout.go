package releasecheck

import (
	"math"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// A span that is no request cannot fail a version. Clew may have given it the wrong role, though, so the version does
// not pass while such spans are much worse.

const (
	// muchRise is that of the share of the spans that do not succeed. It is above what the probes of starting pods add.
	muchRise = 0.25
	// Typical spans are much slower if they take muchFactor times as long, and muchSlack nanoseconds more.
	muchFactor = 4
	muchSlack  = 50e6
)

// leftOut has the spans of one role other than that of requests.
type leftOut struct {
	*comparison
	role derived.Role
	// mayLast is set if the spans have no latency, and end when their client leaves.
	mayLast bool
}

// nouns has the words for the spans of each such role.
var nouns = map[derived.Role]string{
	derived.RoleProbe: "probes", derived.RoleWait: "waits and streams", derived.RoleRepeat: "repeats", derived.RoleNone: "spans without a role",
}

// judgeLeftOut returns up to two reasons for each role. None of them passes or fails.
func (all *calls) judgeLeftOut() (reasons []Reason) {
	requests := sample{Sample: all.total.before}
	for _, o := range all.pooled.shared { // there is at most one
		requests = sample{Sample: o.total.before.Sample, statuses: o.total.before.statuses}
	}
	for _, l := range all.leftOut {
		for _, found := range [][]Reason{l.judgeOutcomes(requests), l.judgeDurations()} {
			if len(found) == 0 {
				continue
			}
			r := found[0]
			r.Verdict = Unknown
			r.role = l.role
			r.Text += " They are no requests, so they cannot fail the version. To correct that, set metrics.roles or metrics.outcomes."
			reasons = appendNew(reasons, r)
		}
	}
	return reasons
}

// judgeOutcomes holds the outcomes of a new operation to those of the baseline's requests.
func (l leftOut) judgeOutcomes(requests sample) []Reason {
	endings := []ending{refused}
	outcomes := []derived.Outcome{derived.OutcomeFailed, derived.OutcomeRefused}
	if !l.mayLast {
		endings = append(endings, unanswered)
		outcomes = append(outcomes, derived.OutcomeCancelled)
	}
	test := shareTest{
		bad:   func(_ *operation, s *sample) float64 { return s.Errors + s.ended(endings...) },
		scale: traffic.ErrorScale,
		least: func(float64) float64 { return muchRise },
	}
	return measure{
		of:   "errors",
		test: func(parts []part, _ bool) outcome { return test.run(parts) },
		say: func(o outcome) string {
			return percent(o.now) + " of the " + nouns[l.role] + " do not succeed, against " + percent(o.before)
		},
		outcomes: outcomes,
	}.judge(l.shared, l.addedAgainst(requests))
}

func (l leftOut) judgeDurations() []Reason {
	if l.mayLast {
		return nil
	}
	return measure{
		of: "latency",
		test: func(parts []part, _ bool) outcome {
			o := typicalTest(parts, muchSlack)
			if o.now < muchFactor*o.before {
				o.evidence = 0
			}
			return o
		},
		say: func(o outcome) string {
			return "the " + nouns[l.role] + " typically take " + figure.Duration(o.now) + ", against " + figure.Duration(o.before)
		},
		where: slowerThanTypical,
	}.judge(l.shared, nil)
}

// judgeUnseenRequests is for a service that has spans only for its own calls, such as its statements. Nothing else shows
// that its requests make a new slow call, or many more.
func (c *check) judgeUnseenRequests(all *calls) (reasons []Reason) {
	if all.outgoing == nil || len(all.outgoing.shared) == 0 {
		return nil
	}
	const why = " It has no spans for its requests, so these may be much worse."
	if o := tailTest(muchSlack)(partsOf(versionsMix, all.outgoing.shared...), false); o.evidence >= convincing {
		reasons = append(reasons, lacking("%s of the calls that the version makes are far slower than most of the baseline's, against %s."+why, percent(o.now), percent(o.before)))
	}
	made := timelineBy(where(c.series, isOutgoing), func(*rollups.Series) string { return "" })[""]
	earlier := period{hourBefore(c.now.began), c.now.began}
	if first := made.Minutes()[0] + 1; first < earlier.to { // its first minute is not whole
		now := c.now.measured.meanOf(made)
		before := earlier.since(first).meanOf(made)
		if before > 0 && now > maxFactor*before+ruledOutAt*math.Sqrt(before) {
			reasons = append(reasons, lacking("The service makes %s calls a minute, against %s before the version."+why, rounded(now), rounded(before)))
		}
	}
	return reasons
}
