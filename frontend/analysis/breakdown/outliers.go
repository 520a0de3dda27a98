package breakdown

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// A trace is an outlier if its requests take maxOutlier times the mean, or minOutlier times if there is room for all those.
	minOutlier = 4
	maxOutlier = 16
	// outlierPart is by how much the limits are divided for the outliers.
	outlierPart = 4
)

// addOutliers gives the traces with very long or very many requests a search of their own, and makes room for them in a uniform
// sample. A few of them can have much of all time, and no margin could tell that the sample has missed them. If they
// are too many, the same is done for their own outliers.
func (j *job) addOutliers(ctx context.Context, s *sample) error {
	limits := Limits{MaxTraces: s.limits.MaxTraces / outlierPart, MaxSpans: s.limits.MaxSpans / outlierPart}
	bound := s.outlierBound(limits)
	if s.maxHash == math.MaxUint64 || limits.MaxTraces == 0 || bound >= maxTime {
		return nil
	}
	condition := " | sum(duration) > %dns"
	if j.WholeTraces {
		condition = " | { trace:duration > %dns }"
	}
	long := &sample{Selection: s.Selection, more: s.more + fmt.Sprintf(condition, int64(bound)), limits: limits, among: s.among}
	if err := j.fill(ctx, long, surplus*s.shareOfOutliers(bound, limits)); err != nil {
		return err
	}
	// The sum includes the requests outside the time range. A trace that is short without them belongs to the uniform sample.
	long.traces = slices.DeleteFunc(long.traces, func(t listedTrace) bool { return t.requests != nil && t.duration() <= bound })
	if len(long.traces) == 0 { // there are none, or the first is too large for these limits
		return nil
	}
	if err := j.addOutliers(ctx, long); err != nil {
		return err
	}
	listed := map[trace.ID]bool{}
	for i := range long.traces {
		listed[long.traces[i].id] = true
		s.limits.MaxTraces--
		s.limits.MaxSpans -= long.traces[i].spans
	}
	s.traces = slices.DeleteFunc(s.traces, func(t listedTrace) bool { return t.duration() > bound || listed[t.id] })
	before := spans.ShareOf(s.maxHash)
	s.trim()
	s.scale(before / spans.ShareOf(s.maxHash))
	s.traces = append(s.traces, long.traces...)
	return nil
}

// outlierBound returns the duration that outliers exceed. It is a power of 2, so that it
// seldom changes when the time range moves.
func (s *sample) outlierBound(limits Limits) float64 {
	bound := math.Inf(1)
	for range 3 { // an outlier in the sample must not raise the mean, and so hide the others
		var weight, time float64
		for i := range s.traces {
			t := &s.traces[i]
			requests, _ := t.totals()
			own := ratio(requests, float64(len(t.requests)))
			weight += own
			time += own * min(t.duration(), bound)
		}
		bound = maxOutlier * max(ratio(time, weight), 1)
	}
	most := math.Exp2(math.Ceil(math.Log2(bound)))
	bound = most * minOutlier / maxOutlier
	for bound < most && s.shareOfOutliers(bound, limits) < surplus {
		bound *= 2
	}
	return bound
}

// shareOfOutliers estimates the share of the traces beyond a bound that fits into some limits. It may exceed 1.
func (s *sample) shareOfOutliers(bound float64, limits Limits) float64 {
	seen := slices.DeleteFunc(slices.Clone(s.traces), func(t listedTrace) bool { return t.duration() <= bound })
	return spans.ShareOf(s.maxHash) / limits.filledBy(seen)
}

// duration returns the sum over the requests. It has no weights, because a search cannot test those of retention rules.
func (t *listedTrace) duration() (sum float64) {
	for _, r := range t.requests {
		sum += float64(r.duration)
	}
	return sum
}
