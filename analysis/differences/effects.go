package differences

import (
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/analysis/spans"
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
