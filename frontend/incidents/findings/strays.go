package findings

import (
	"context"
	"math"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/frontend/incidents/findings/phases"
	"github.com/clewtrace/clew/storage/semconv"
)

// Strays are calls that come on top of the usual ones and are rightly refused, as those of a crawler or a scanner. They
// harm nobody. A broken route gives the same status codes, but takes successful calls away.

// markStrays sets condition.stray in conditions of status codes. In doubt, refused calls are harm.
func (f *finder) markStrays(ctx context.Context, fl *fleet, conditions []*condition) {
	checks := 0
	for _, e := range conditions {
		if fl.isBefore(e) || !e.code.IsMistake() {
			continue
		}
		e.stray = fl.areStrays(e, conditions, func() float64 {
			checks++
			if checks > maxChecks {
				return 1
			}
			share, err := f.knownShare(ctx, fl, e)
			f.noteFailure(ctx, err, LackCheckFailed, "the paths of refused calls were not checked")
			return share
		})
	}
}

// areStrays judges the refused calls of one of the conditions of status codes. It asks for their knownShare only if the
// counts leave a doubt.
func (fl *fleet) areStrays(e *condition, all []*condition, knownShare func() float64) bool {
	ofOperation := fl.balanceOf(e, fl.countsOf(e.subject))
	for _, o := range all { // a scanner gets several codes, and the others are no surge of users
		if o.identity == e.identity && o.reply != e.reply && ofOperation.missing < 0 {
			beside := fl.sumOf(o.points, e.includes)
			ofOperation.missing = min(ofOperation.missing+max(beside.Excess(&o.usual, tally.Failures), 0), 0)
		}
	}
	// The calls of a route that is gone get the name of another operation.
	ofService := fl.balanceOf(e, fl.services[e.service].requests)
	onTop := ofOperation.comesOnTop()
	switch {
	case ofOperation.takesAway() || ofService.takesAway() || ofOperation.isReplacedBy(ofOperation.refused):
		return false
	case onTop && !ofOperation.lacksCalls() && !ofService.lacksCalls():
		return true
	case !onTop && !e.code.IsNotFound():
		return false
	}
	share := knownShare()
	known := share * ofOperation.refused
	return (onTop || share < minRelevantShare) && !ofOperation.isExplainedBy(known) && !ofService.isExplainedBy(known)
}

// balance compares the calls that a condition has refused with the other calls that are missing meanwhile.
type balance struct {
	refused, missing float64
	// later is how many calls are expected after the end of the request. The last step has them unless they are delayed,
	// so that up to as many more may be missing.
	later float64
	// chance is how far missing may be off among independent calls, and tolerance in any ordinary traffic.
	chance, tolerance float64
	// sigma is the standard deviation of missing, by how much these calls used to vary.
	sigma float64
}

// balanceOf returns the balance of some calls that include those of a condition. Needed by TestBrokenRouteInAnUnfinishedMinute.
func (fl *fleet) balanceOf(e *condition, c changes.Counts) balance {
	var levels []float64 // an earlier surge hardly moves their median
	for _, step := range e.baselineSteps[max(len(e.baselineSteps)-changes.MinCountSteps, 0):] {
		levels = append(levels, c.Calls[step])
	}
	slices.Sort(levels)
	stepsBy := func(t time.Time) float64 {
		arrived := (t.Sub(fl.line.time(e.from)).Seconds() - exportDelay) / fl.line.seconds()
		return min(float64(e.to-e.from), max(arrived, 0))
	}
	level := levels[len(levels)/2]
	steps := stepsBy(fl.line.end)
	expected := level * steps
	b := balance{refused: e.during.Excess(&e.usual, tally.Failures)}
	b.missing = expected - (tally.Total(c.Calls[e.from:e.to]) - b.refused)
	b.later = level * max(stepsBy(fl.now)-steps, 0)
	variance := expected * (1 + steps/float64(len(levels)))
	b.sigma = math.Sqrt(dispersionOf(c, levels) * variance)
	b.chance = tally.ChanceSigmas * math.Sqrt(c.Weight*variance)
	b.tolerance = max(b.chance, levelDrift*expected)
	return b
}

// dispersionOf returns the variance of some sorted counts as a multiple of their median. It uses absolute deviations,
// which one odd step moves less than squares. Needed by TestFewRefusedUsersAreNoStrays.
func dispersionOf(c changes.Counts, levels []float64) float64 {
	median := levels[len(levels)/2]
	var deviation float64
	for _, level := range levels {
		deviation += math.Abs(level-median) / float64(max(len(levels)-1, 1))
	}
	measured := math.Pi / 2 * deviation * deviation / max(median, 1)
	if len(levels) == changes.MinCountSteps && measured < changes.SteadyDispersion*c.Weight {
		return changes.SteadyDispersion * c.Weight
	}
	return max(measured, c.Weight)
}

func (b balance) lacksCalls() bool { return b.missing > tally.ChanceSigmas*b.sigma }

// isReplacedBy reports whether some refused calls stand in the place of successful ones, and hardly add to the total.
func (b balance) isReplacedBy(refused float64) bool {
	return b.lacksCalls() && b.missing >= majority*refused
}

// isExplainedBy reports whether calls are missing, and enough were refused on known paths to be those or their retries.
func (b balance) isExplainedBy(known float64) bool {
	return known >= majority*b.missing && b.lacksCalls()
}

// takesAway reports whether successful calls are missing. Far more may be refused, if their senders try again.
func (b balance) takesAway() bool {
	return b.missing > b.tolerance || b.missing > b.chance && b.missing >= majority*b.refused
}

// comesOnTop reports whether there are clearly more calls, and as many successful ones as ever.
func (b balance) comesOnTop() bool {
	missing := b.missing + b.later
	return b.refused-missing > b.tolerance && math.Abs(missing) <= min(b.tolerance, majority*b.refused)
}

// knownShare returns the share of the refused calls of a condition whose paths are like those that the service answered
// before. It is 1 if the paths do not tell. Needed by TestStraysAndBrokenRoutes.
func (f *finder) knownShare(ctx context.Context, fl *fleet, e *condition) (float64, error) {
	refused, err := f.readRoutes(ctx, fl.badSpans(e), periodOf(fl.readableOf(e)))
	if err != nil || len(refused) == 0 {
		return 1, err
	}
	steps := e.cleanBaseline()
	before := periodOf(fl.readable(e, steps[0], steps[len(steps)-1]+1, true))
	known, err := f.readRoutes(ctx, fl.spansOfCalls(e, fl.succeededCalls(e)), before)
	if err != nil || len(known) == 0 {
		return 1, err
	}
	if len(slices.Compact(slices.Sorted(slices.Values(known)))) > len(known)/2 { // paths begin with a name, such as a user's
		return 1, nil
	}
	existed := tally.Count(refused, func(route string) bool { return slices.Contains(known, route) })
	return float64(existed) / float64(len(refused)), nil
}

// readRoutes returns the guessed route of each of the newest spans of a query that has a path.
func (f *finder) readRoutes(ctx context.Context, query string, p period) (routes []string, err error) {
	found, err := f.search(ctx, p, spans.Selection{Query: query + " | select(" + semconv.Fields(semconv.Target) + ")", Page: sampledPaths, SpansOfTrace: 1})
	for i := range found {
		for _, s := range spans.In(&found[i]) {
			if at := slices.IndexFunc(semconv.Target, func(key string) bool { return s.AsText(key) != "" }); at >= 0 {
				routes = append(routes, guessRoute(s.AsText(semconv.Target[at])))
			}
		}
	}
	return routes, err
}

// guessRoute returns the first segment of a path or URL, and a slash for each further one: any of those may be an ID or
// a name. So may the first if it has digits.
func guessRoute(target string) string {
	if u, err := url.Parse(target); err == nil {
		target = u.Path
	}
	segments := strings.Split(strings.Trim(target, "/"), "/")
	if strings.ContainsAny(segments[0], "0123456789") {
		segments[0] = "*"
	}
	return segments[0] + strings.Repeat("/", len(segments)-1)
}

// isStray reports whether an entry point is a stray. A client span that passes it on counts as failed, but loses nothing.
// Needed by TestStraysAndBrokenRoutes.
func (fl *fleet) isStray(entry *span) bool {
	return !entry.failed && slices.ContainsFunc(fl.strays, func(e *condition) bool {
		return e.service == entry.service && (e.role == whole || e.operation == entry.operation) && e.code == entry.code && e.isDuring(entry)
	})
}

// unmarkNeededCalls clears condition.stray where requests fail or are turned away with the refused calls. A service that
// begins to make a further call also adds it on top of the usual ones.
// Needed by TestRefusedCallThatFailsRequestsIsNoStray and TestForwardedRefusalsPageOnce.
func unmarkNeededCalls(conditions []*traced) {
	for _, e := range conditions {
		if !e.stray {
			continue
		}
		fatal := tally.Count(e.sampled, func(s *span) bool { return !s.failed && s.entry().failed && s.failsEntry() })
		passesOn := func(o *traced) bool {
			return !o.stray && o.reply == e.reply && o.service != e.service && o.sharesTracesWith(e)
		}
		e.stray = fatal < minWitnesses && !slices.ContainsFunc(conditions, passesOn)
	}
}

// withStraysLeft returns a copy of a fleet without the strays that a condition or traces have shown to be harm.
// Needed by TestRefusalsThatOnlyACalleeShowsAreLosses.
func (fl *fleet) withStraysLeft(conditions []*traced) *fleet {
	next := *fl
	next.strays = those(fl.strays, func(stray *condition) bool {
		return !slices.ContainsFunc(conditions, func(e *traced) bool {
			speaksForAll := e.fires || e.cuts == phases.Cuts{} // a piece tells nothing of the others
			isSame := e.subject == stray.subject && stray.includes(e.from)
			return isSame && speaksForAll && !e.stray
		})
	})
	return &next
}

// linkStrays links the strays and the surges that they are, and parts them from the other conditions. Strays neither
// cause nor describe a fault that happens beside them.
func linkStrays(conditions []*linked) (parted, others []*linked) {
	strays := slices.DeleteFunc(slices.Clone(conditions), func(e *linked) bool { return !e.stray })
	for _, e := range conditions {
		first := slices.IndexFunc(strays, func(o *linked) bool {
			return e == o || e.beginsWith(o.condition) && (e.stray && e.code == o.code || e.isSurge() && e.service == o.service)
		})
		if first < 0 {
			others = append(others, e)
			continue
		}
		if strays[first] != e {
			e.cause = strays[first]
		}
		parted = append(parted, e)
	}
	return parted, others
}
