package statements

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/rollups"
)

// sample selects the calls to read. A uniform sample would miss the rare slow statements that make up much
// of the total time, so the slowest calls and the failed ones are all read. Each other call in the sample
// counts for oneIn calls.
type sample struct {
	spans.Level
	slow   uint64 // the duration from which all calls are read; 0 if there is none
	failed bool   // all failed calls are read
}

const (
	// searchedSpans is how many spans of all services a search for calls looks at in a long period. The time of a
	// request then no longer grows with its time range.
	searchedSpans = 6_000_000
	// Such a search misses some of the slowest calls. That is worth it only if the period has longPeriod times as many
	// spans, and if it saves a factor of minRowGroupSaving.
	longPeriod, minRowGroupSaving = 8, 4
)

func (f *finder) mostSearched() int64 { return cmp.Or(f.searchedSpans, searchedSpans) }

// share returns which part of both periods some seconds are.
func (f *finder) share(seconds float64) float64 {
	return seconds / max(f.elapsed(f.Current)+max(f.elapsed(f.Before), 0), seconds, 1e-9)
}

// length returns how many times mostSearched spans are stored in some seconds of the periods.
func (f *finder) length(seconds float64) float64 {
	return f.Spans * f.share(seconds) / float64(f.mostSearched())
}

// storedCalls adds up the rollups of the node's edges in both periods.
func (f *finder) storedCalls() (calls, errors float64, durations rollups.Histogram) {
	for i := range f.Edges {
		if e := &f.Edges[i]; e.Server == f.Node || e.Client == f.Node {
			p := e.Total()
			stored, failed := p.Stored()
			calls, errors = calls+stored, errors+failed
			durations.Add(&p.Durations)
		}
	}
	return calls, errors, durations
}

// planSample chooses a sample for the searches of some parts of both periods, from the rollups of the node's edges.
// It also sets f.rowGroups.
func (f *finder) planSample(searched [2]Period) (s sample) {
	calls, errors, durations := f.storedCalls()
	now, before := max(f.elapsed(searched[0]), 0), max(f.elapsed(searched[1]), 0)
	calls, errors = calls*f.share(now+before), errors*f.share(now+before)
	most, length := float64(f.MaxSpans), f.length(max(now, min(before, f.elapsed(f.Current))))
	stored := length * float64(f.mostSearched())
	// The row groups that are read must still hold enough calls to fill the sample.
	if oneIn := min(length, calls/most); length >= longPeriod && oneIn >= minRowGroupSaving {
		f.rowGroups.filter, f.rowGroups.oneIn = spans.ByHash(1, int64(stored/oneIn)), oneIn
		calls, errors = calls/oneIn, errors/oneIn
	}
	if calls <= most {
		return s
	}
	// The margin keeps a common duration, such as a timeout, from being on both sides of the threshold.
	return sample{spans.LevelFor(calls, f.MaxSpans*5/8), uint64(durations.Quantile(1-most/4/calls)*1.03e9) + 1, errors <= most/8}
}

func (s sample) isCertain(c *call) bool {
	return c.summarized || s.slow > 0 && c.duration >= s.slow || s.failed && c.failed
}

func (s sample) has(c *call) bool { return s.isCertain(c) || s.Has(c.span) }

// weight returns how many calls a call of the sample stands for.
func (s sample) weight(c *call) float64 {
	if s.isCertain(c) {
		return c.weight
	}
	return c.weight * s.OneIn()
}

// narrow adds the sample to a condition. hasFailed is the condition for failed calls.
func (s sample) narrow(where, hasFailed string) string {
	if s.Level == 0 {
		return where
	}
	terms := []string{s.Condition("span:id")}
	if s.slow > 0 {
		terms = append(terms, fmt.Sprintf("duration >= %dns", s.slow))
	}
	if s.failed {
		terms = append(terms, hasFailed)
	}
	return where + " && (" + strings.Join(terms, " || ") + ")"
}

// shrink returns a subset of the sample, given the calls that it has selected so far.
func (s sample) shrink(calls []call) sample {
	certain := 0
	for i := range calls {
		if s.isCertain(&calls[i]) {
			certain++
		}
	}
	if certain > len(calls)/2 {
		return sample{Level: s.Level}
	}
	s.Level++
	return s
}

// isBiased reports whether span IDs select far more or fewer calls than one in OneIn, as they do if a sender numbers
// its spans. The calls that are read whatever their IDs show that.
func (s sample) isBiased(calls []call) bool {
	var certain, selected float64
	for i := range calls {
		if !s.isCertain(&calls[i]) {
			continue
		}
		certain++
		if s.Has(calls[i].span) {
			selected++
		}
	}
	const deviations = 6
	expected := certain / s.OneIn()
	return math.Abs(selected-expected) > deviations*math.Sqrt(expected+1)
}
