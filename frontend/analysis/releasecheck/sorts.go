package releasecheck

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// sort divides the calls of one name into those that are alike.
type sort int

const (
	warm sort = iota
	coldStarts
	// waits can fail a version by their failures. They are no latency, and no evidence for a pass.
	waits
	// standIns are the requests that count in place of a span that is missing or shows no failure, such as a proxy's own
	// replies. Nearly all of them fail in any version, so only their share of all requests can be compared.
	standIns
)

// subject identifies an operation of a comparison.
type subject struct {
	name string
	sort sort
}

func (s subject) compare(o subject) int {
	return cmp.Or(cmp.Compare(s.name, o.name), cmp.Compare(s.sort, o.sort))
}

func subjectOf(s *rollups.Series) subject {
	switch {
	case s.Role == derived.RoleWait:
		return subject{s.Operation, waits}
	case s.Facts.Has(derived.ColdStart):
		return subject{s.Operation, coldStarts}
	}
	return subject{s.Operation, warm}
}

func isRequest(s rollups.Series) bool { return s.Role == derived.RoleRequest }
func isWait(s rollups.Series) bool    { return s.Role == derived.RoleWait }

func isOutgoing(s rollups.Series) bool {
	return isOfApplication(s) && traffic.IsOutgoing(&s.Key) && (isRequest(s) || s.Role == derived.RoleNone)
}

func totalOf(series []rollups.Series) (calls float64) {
	for _, s := range series {
		calls += s.Total().Calls
	}
	return calls
}

// isEvidence reports whether a series can say anything about a version.
func isEvidence(s rollups.Series) bool { return isRequest(s) || isWait(s) && s.Total().Errors > 0 }

// calls has all that the rollups say about both sides.
type calls struct {
	*comparison // of the usual requests
	// pooled has all requests as one operation. So has standIns, but only the stand-ins have their outcomes there.
	pooled, standIns *comparison
	waits            *comparison
	leftOut          []leftOut
	// outgoing has the calls that the service makes as one operation, if they are most of what counts as its requests.
	outgoing *comparison
	sameTime bool
	// unversioned has the requests that only proxies without a version have seen while the version ran.
	unversioned traffic.Sample
}

func newCalls(now, before []rollups.Series, sameTime bool) *calls {
	isStandIn := findStandIns(now, before)
	isUsual := func(s rollups.Series) bool { return isRequest(s) && !isStandIn(s) }
	all := &calls{
		comparison: newComparison(where(now, isUsual), where(before, isUsual), sameTime),
		pooled:     newComparison(asOne(where(now, isRequest)), asOne(where(before, isRequest)), sameTime),
		sameTime:   sameTime,
		standIns:   compareStandIns(where(now, isRequest), where(before, isRequest), sameTime, isStandIn),
	}
	for _, role := range derived.Roles {
		if role == derived.RoleRequest {
			continue
		}
		hasRole := func(s rollups.Series) bool { return s.Role == role }
		spans := newComparison(where(now, hasRole), where(before, hasRole), sameTime)
		all.leftOut = append(all.leftOut, leftOut{spans, role, role == derived.RoleWait})
		if role == derived.RoleWait {
			all.waits = spans
		}
	}
	if made := where(where(now, isRequest), isOutgoing); 2*totalOf(made) > all.pooled.total.now.Calls {
		all.outgoing = newComparison(asOne(where(now, isOutgoing)), asOne(where(before, isOutgoing)), sameTime)
	}
	mayHang := func(s rollups.Series) bool { return isWait(s) && s.Facts.Has(traffic.Presumed) }
	presumed := newComparison(where(now, mayHang), where(before, mayHang), sameTime)
	all.leftOut = append(all.leftOut, leftOut{presumed, derived.RoleWait, false})
	return all
}

// asOne makes one operation of some series. It changes the list, but not its points.
func asOne(series []rollups.Series) []rollups.Series {
	for i, s := range series {
		series[i].Key = rollups.Key{Attributes: s.Attributes, Facts: s.Facts & (derived.OutcomeFacts | derived.CodeFacts)}
	}
	return series
}

// findStandIns returns a function that reports whether a series of requests is of that sort.
func findStandIns(now, before []rollups.Series) func(rollups.Series) bool {
	type layer struct {
		operation string
		class     derived.Class
	}
	moreRepeats := map[layer]float64{}
	for _, s := range before {
		switch of := (layer{s.Operation, traffic.ClassOf(&s.Key)}); s.Role {
		case derived.RoleRepeat:
			moreRepeats[of] += s.Total().Calls
		case derived.RoleRequest:
			moreRepeats[of] -= s.Total().Calls
		default:
		}
	}
	hasApplication := slices.ContainsFunc(where(slices.Concat(now, before), isRequest), isOfApplication)
	return func(s rollups.Series) bool {
		if !isOfApplication(s) {
			return hasApplication
		}
		class := traffic.ClassOf(&s.Key)
		if class == derived.ClassResolver || s.Facts.Has(traffic.StandsIn) {
			return true
		}
		return class != derived.ClassGraphQL && moreRepeats[layer{s.Operation, class}] > 0
	}
}

// compareStandIns returns the value of calls.standIns. It changes the lists, but not their points.
func compareStandIns(now, before []rollups.Series, sameTime bool, isStandIn func(rollups.Series) bool) *comparison {
	failures := map[string]float64{}
	for _, s := range where(now, isStandIn) {
		failures[s.Operation] += s.Total().Errors
	}
	for _, side := range [][]rollups.Series{now, before} {
		for i, s := range side {
			if !isStandIn(s) {
				side[i] = withoutFailures(s)
			}
		}
	}
	all := newComparison(asOne(now), asOne(before), sameTime)
	if len(failures) == 0 {
		all.shared = nil
	}
	for _, o := range all.shared {
		o.describeStandIns(mostFirst(failures))
	}
	return all
}

// mostFirst returns the keys of some counts.
func mostFirst[K cmp.Ordered](counts map[K]float64) []K {
	return slices.SortedFunc(maps.Keys(counts), func(a, b K) int { return cmp.Or(cmp.Compare(counts[b], counts[a]), cmp.Compare(a, b)) })
}

func withoutFailures(s rollups.Series) rollups.Series {
	points := slices.Clone(s.Points)
	for i := range points {
		points[i].Errors = 0
		points[i].ExtrapolatedErrors = 0
	}
	return rollups.Series{Points: points}
}

// describeStandIns names an operation after some that it has, of which the first fails most.
func (o *operation) describeStandIns(names []string) {
	o.subject = subject{names[0], standIns}
	o.label = quoted(names[0])
	if len(names) > 1 {
		o.label += fmt.Sprintf(" and %d more", len(names)-1)
	}
	var conditions []string
	for _, name := range names[:min(len(names), maxGroups)] {
		conditions = append(conditions, traffic.OfOperation(name))
	}
	o.condition = anyOf(conditions)
}

// judgeAllFailures is judgeFailures for all sorts. It returns at least one reason.
func (all *calls) judgeAllFailures() []Reason {
	reasons := all.judgeFailures()
	if t := &all.standIns.total; reasons[0].Verdict == Pass && t.now.Errors+t.before.Errors > 0 {
		reasons[0].Text += fmt.Sprintf(" Another %s fail only in a proxy or another layer, against %s.",
			percent(t.now.Errors/t.now.Calls), percent(t.before.Errors/t.before.Calls))
	}
	others := slices.DeleteFunc(all.waits.judgeFailures(), func(r Reason) bool { return r.clearest == nil })
	if len(all.standIns.shared) > 0 {
		others = slices.Concat(others, all.standIns.judgeFailures(), all.standIns.judgeStatuses())
	}
	for _, r := range others {
		if r.clearest != nil && r.clearest.sort == standIns {
			r.Text += " These are shares of all calls of the service."
		}
		if r.Verdict != Pass {
			reasons = appendNew(reasons, r)
		}
	}
	if u := all.unversioned; u.StoredErrors >= minBad && u.Errors >= maxRise*all.standIns.total.now.Calls {
		reasons = append(reasons, lacking("%.0f calls have failed in proxies whose spans name no version, so they may be this one's.", u.StoredErrors))
	}
	if verdictOf(reasons) != Pass { // nothing is ruled out then
		reasons = slices.DeleteFunc(reasons, func(r Reason) bool { return r.Verdict == Pass })
	}
	return reasons
}

func appendNew(reasons []Reason, r Reason) []Reason {
	if slices.ContainsFunc(reasons, func(o Reason) bool { return o.Text == r.Text }) {
		return reasons
	}
	return append(reasons, r)
}

// withoutColdStarts returns the condition that leaves them out. It is empty if there are none, or few other calls.
func (all *comparison) withoutColdStarts() string {
	var cold stratum
	for _, o := range slices.Concat(all.shared, all.added, all.missing) {
		if o.sort == coldStarts {
			cold.add(&o.total)
		}
	}
	if cold.now.Calls+cold.before.Calls == 0 || 2*cold.now.Calls > all.total.now.Calls && 2*cold.before.Calls > all.total.before.Calls {
		return ""
	}
	return "!" + isColdStart
}
