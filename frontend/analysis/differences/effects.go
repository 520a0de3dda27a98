package differences

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// Libraries record the duration and the outcome of a call again under names of their own. These checks know such
// attributes by their values.

const (
	// timedCalls is the size of a sample in which numbers are compared with durations.
	timedCalls = 40
	// A number measures a call if it is between these shares of its duration.
	minTimedShare = 2.0 / 3
	maxTimedShare = 1.1
)

// timeUnits has the nanoseconds of the units in which programs measure time. A tick of .NET has 100.
var timeUnits = []float64{1, 100, 1e3, 1e6, 1e9}

// isAmount reports whether an attribute of spans has many different numbers. of may be nil.
func isAmount(attribute string, of *compared) bool {
	if of == nil || !strings.HasPrefix(attribute, "span.") {
		return false
	}
	return isQuantity(attribute) && !endsWith(attribute, "code", "version") && len(of.numbers) > maxCauseValues
}

// withoutTimers removes the candidates whose numbers are most of the duration of the affected calls, or of the others.
// An input that makes calls slow grows with their duration too, but it is not that duration in a unit of time.
func (s *causeSearch) withoutTimers(ctx context.Context, candidates []candidate) ([]candidate, error) {
	var amounts []string
	for _, c := range candidates {
		if isAmount(c.Attribute, s.now.compared[c.Attribute]) {
			amounts = append(amounts, c.Attribute)
		}
	}
	if amounts == nil {
		return candidates, nil
	}
	for _, side := range []string{s.selection(), "!(" + s.selection() + ")"} {
		query := "{ " + s.Calls + " && " + side + " } | select(" + strings.Join(amounts, ", ") + ")"
		found, err := s.search(ctx, false, spans.Selection{Query: query, Within: s.During, Page: timedCalls, SpansOfTrace: 1})
		if err != nil {
			return nil, err
		}
		var calls []spans.Span
		for _, call := range eachSpan(found) {
			calls = append(calls, call)
		}
		candidates = slices.DeleteFunc(candidates, func(c candidate) bool {
			return slices.Contains(amounts, c.Attribute) && measures(KeyOf(c.Attribute), calls)
		})
	}
	return candidates, nil
}

// measures reports whether an attribute is most of the duration of nearly all calls that have it.
func measures(key string, calls []spans.Span) bool {
	var all float64
	fitting := make([]float64, len(timeUnits))
	for _, call := range calls {
		if call.AsText(key) == "" {
			continue
		}
		all++
		share := call.Number([]string{key}) / float64(trace.Duration(call.Start, call.End))
		for i, unit := range timeUnits {
			if share*unit >= minTimedShare && share*unit <= maxTimedShare {
				fitting[i]++
			}
		}
	}
	return all > 0 && slices.Max(fitting) >= minEverywhere*all
}

// splitsAtDuration reports whether a candidate is a label for the calls from some duration on: those that are a little
// faster lack it, and they are about as many as those that are a little slower. What makes calls slow, such as a miss of
// a cache, has durations that overlap with those of the other calls, or lie apart from them.
func (s *causeSearch) splitsAtDuration(ctx context.Context, c *candidate) (bool, error) {
	of := s.now.compared[c.Attribute]
	isLabel := of != nil && of.numbers == nil && mayBeVerdict(c.Attribute)
	if !isLabel || !strings.HasPrefix(s.Bad, "duration") {
		return false, nil
	}
	from, err := s.shortest(ctx, s.Calls+" && "+c.Condition)
	if from == 0 || err != nil {
		return false, err
	}
	near := fmt.Sprintf("%s && duration >= %.0fns && duration < %.0fns", s.Calls, from/maxTimedShare, from*maxTimedShare)
	comparison, err := s.comparison(near, fmt.Sprintf("duration >= %.0fns", from), s.During)
	if err != nil {
		return false, err
	}
	d, err := s.countCalls(ctx, comparison, false)
	if err != nil || d.compared[c.Attribute] == nil {
		return false, err
	}
	fewer := min(d.stored.spans[selected], d.stored.spans[rest])
	isEven := fewer >= minCallsOfKind && MinContrast*fewer >= max(d.stored.spans[selected], d.stored.spans[rest])
	return isEven && c.count(d.compared[c.Attribute])[selected] >= minEverywhere*d.spans[selected], nil
}

// shortest returns the nanoseconds of the fastest of some calls of the problem's time, or 0 if there is none.
func (q *Query) shortest(ctx context.Context, calls string) (float64, error) {
	query, err := traceql.Parse("{ " + calls + " } | min_over_time(duration)")
	if err != nil {
		return 0, err
	}
	request := &traceql.MetricsRequest{Query: query, Start: q.During.Start, End: q.During.End, Instant: true}
	a, err := q.Source.QueryMetrics(ctx, q.Tenant, request)
	if err != nil || len(a.Series) == 0 || len(a.Series[0].Points) == 0 {
		return 0, err
	}
	return a.Series[0].Points[0].Value * float64(time.Second), nil
}

// sizesFailure reports whether a candidate is the size of what failed calls return: a fixed or a small amount that nearly
// all of them have, and that has come with the failures. An input that has begun to fail was there before, and succeeded.
func (s *causeSearch) sizesFailure(ctx context.Context, c *candidate) (bool, error) {
	isOfFailures := s.now.outcome && c.Affected >= minEverywhere
	isFixedOrSmall := c.literals != nil || math.IsInf(c.interval.low, 0) && c.interval.high > 0
	of := s.now.compared[c.Attribute]
	hasNumbers := of != nil && of.numbers != nil
	if !isOfFailures || !isFixedOrSmall || !hasNumbers {
		return false, nil
	}
	if err := s.readEarlier(ctx); err != nil {
		return false, err
	}
	before := s.before.compared[c.Attribute]
	if !isAmount(c.Attribute, before) {
		return false, nil
	}
	succeeded := c.count(before).both()/s.before.spans.both() - s.Usual
	return succeeded <= maxEarlierShare*c.Affected*s.now.spans[selected]/s.now.spans.both(), nil
}
