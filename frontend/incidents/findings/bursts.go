package findings

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
)

// One run of a batch job can make more calls than a service otherwise gets in minutes. In rollups that looks like a
// surge, or like more calls for each request.

// withoutBursts drops the rises of counts that a few traces have made. Conditions must be sorted by evidence.
// Needed by TestRunsOfJobAreNoSurge.
func (f *finder) withoutBursts(ctx context.Context, fl *fleet, conditions []*condition) []*condition {
	checks := 0
	return slices.DeleteFunc(conditions, func(e *condition) bool {
		if !e.isSurge() && e.what() != Calls {
			return false
		}
		checks++
		if checks > maxReads {
			return false
		}
		is, err := f.isBurst(ctx, fl, e)
		f.noteFailure(ctx, err, LackCheckFailed, "surges were not checked for bursts")
		return is
	})
}

func (f *finder) isBurst(ctx context.Context, fl *fleet, e *condition) (bool, error) {
	from, to := fl.readable(e, e.from, e.to, e.ongoing)
	added := e.during.StoredCalls * (1 - e.before/e.now) * to.Sub(from).Seconds() / (float64(e.to-e.from) * fl.line.seconds())
	query := fmt.Sprintf("%s | count() >= %.0f", fl.countedSpans(e), max(added/(4*maxBurstTraces), minBurstCalls))
	found, err := f.search(ctx, periodOf(from, to), spans.Selection{Query: query, Page: 4 * maxBurstTraces, SpansOfTrace: 1})
	if err != nil {
		return false, err
	}
	var sizes []float64
	for i := range found {
		for _, set := range found[i].Spansets {
			sizes = append(sizes, float64(set.Matched))
		}
	}
	slices.Sort(sizes)
	return tally.Total(sizes[max(len(sizes)-maxBurstTraces, 0):]) >= added/2, nil
}
