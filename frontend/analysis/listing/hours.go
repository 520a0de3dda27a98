package listing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
)

// A block is sorted by trace, so finding one span by its duration costs as much as finding all. The histograms of the
// rollups tell in which hours of a large time range that is worth it.
const (
	// searchedPerTrace is how many spans of all services may be searched for each trace of a list. If the range has more,
	// the chosen hours get half as many, because their blocks hold other hours too.
	searchedPerTrace = 1_500_000
	// clearlySlower is by what factor a call must exceed the last one of the list for its hour to be searched beyond that
	// budget. In calm traffic, almost every hour has one that is slightly longer.
	clearlySlower = 1.25
	// callsPerTrace is how many of the slowest calls are read for each trace of a list. Some may share a trace.
	callsPerTrace = 2
	hour          = 60
)

// Counts answers a request for rollups, whose other fields it may set.
type Counts func(rollups.Request) ([]rollups.Series, error)

// Hour is the part of an hour that lies in a time range.
type Hour struct {
	within storage.TimeRange
	// durations are those of the selected spans. It is not empty.
	durations  rollups.Histogram
	overBudget bool
}

func (h *Hour) top() rollups.BucketCount { return h.durations.Counts[len(h.durations.Counts)-1] }

func (h *Hour) mayExceed(c *Call) bool { return h.top().Bucket >= rollups.BucketOf(c.duration()) }

func (h *Hour) mayClearlyExceed(c *Call) bool {
	_, longest := h.top().Bucket.Range()
	return float64(longest) > clearlySlower*float64(c.duration())
}

// SlowestHours returns the hours in which to look for the limit traces with the longest selected spans, or none if the
// whole range can be searched. all counts the spans of all services.
func SlowestHours(within storage.TimeRange, limit int, all, selected Counts) ([]Hour, error) {
	if within.End-within.Start <= uint64(2*time.Hour) {
		return nil, nil
	}
	from := rollups.OfNanos(within.Start)
	to := rollups.OfNanos(within.End-1) + 1
	totals, err := byHour(all, rollups.Request{From: from / hour * hour, To: (to + hour - 1) / hour * hour, Step: hour})
	budget := float64(limit * searchedPerTrace)
	var total float64
	for _, p := range totals {
		total += p.Calls
	}
	if err != nil || total <= budget {
		return nil, err
	}
	hours, err := slowestFirst(within, selected)
	var searched float64
	for i, h := range hours {
		searched += totals[rollups.OfNanos(h.within.Start)/hour].Calls
		hours[i].overBudget = searched > budget/2
	}
	return hours, err
}

// slowestFirst returns the hours that have selected spans, in the order of their longest ones.
func slowestFirst(within storage.TimeRange, selected Counts) (hours []Hour, _ error) {
	from := rollups.OfNanos(within.Start)
	to := rollups.OfNanos(within.End-1) + 1
	first := (from + hour - 1) / hour * hour
	last := to / hour * hour
	points, err := byHour(selected,
		rollups.Request{From: from, To: first, Step: 1, Percentiles: true},
		rollups.Request{From: first, To: last, Step: hour, Percentiles: true},
		rollups.Request{From: last, To: to, Step: 1, Percentiles: true})
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(points))) {
		start := uint64(number) * uint64(time.Hour)
		part := storage.TimeRange{Start: max(start, within.Start), End: min(start+uint64(time.Hour), within.End)}
		durations := points[number].Durations
		durations.Counts = slices.DeleteFunc(durations.Counts, func(c rollups.BucketCount) bool { return c.Count <= 0 })
		if len(durations.Counts) > 0 {
			hours = append(hours, Hour{within: part, durations: durations})
		}
	}
	slices.SortStableFunc(hours, func(a, b Hour) int {
		return cmp.Or(cmp.Compare(b.top().Bucket, a.top().Bucket), cmp.Compare(b.top().Count, a.top().Count))
	})
	return hours, err
}

// byHour adds up the answers to some requests by the number of the hour.
func byHour(counts Counts, requests ...rollups.Request) (map[rollups.Minute]rollups.Point, error) {
	sums := map[rollups.Minute]rollups.Point{}
	for _, r := range requests {
		if r.From == r.To {
			continue
		}
		series, err := counts(r)
		if err != nil {
			return nil, err
		}
		for i := range series {
			for _, p := range series[i].Points {
				sum := sums[p.Minute/hour]
				sum.Add(&p)
				sums[p.Minute/hour] = sum
			}
		}
	}
	return sums, nil
}

// floorOf returns a duration that at least so many spans of some hours reach, or else 0.
func floorOf(hours []Hour, calls float64) uint64 {
	var all rollups.Histogram
	for i := range hours {
		all.Add(&hours[i].durations)
	}
	for _, c := range slices.Backward(all.Counts) {
		calls -= c.Count
		if calls <= 0 {
			shortest, _ := c.Bucket.Range()
			return shortest
		}
	}
	return 0
}

// LongestIn is Longest for the result of SlowestHours. The coverage says if it may have missed a slower call. limit is at
// least 2, and the last of so many calls only shows that there are more. It searches the whole range if limit hours are
// not enough, as when retention rules have removed their traces.
func LongestIn(ctx context.Context, r spans.Reader, s spans.Selection, limit int, hours []Hour) ([]Call, spans.Coverage, error) {
	best := ranking{limit: limit}
	for i, h := range hours[:min(len(hours), limit)] {
		for _, floor := range []uint64{floorOf(hours[:i+1], float64(callsPerTrace*limit)), 0} {
			part := s
			part.Query += fmt.Sprintf(" | { duration >= %dns }", floor)
			part.Within = h.within
			read, err := best.search(ctx, r, part)
			if err != nil || read.Truncated != "" {
				return best.calls, read, err
			}
			if floor == 0 || len(best.calls) == limit && uint64(best.calls[limit-1].duration()) >= floor {
				break
			}
		}
		if len(best.calls) < limit {
			continue
		}
		last := &best.calls[limit-2]
		if i+1 == len(hours) || !hours[i+1].mayExceed(last) {
			return best.calls, spans.Coverage{}, nil
		}
		mayStop := hours[i+1].overBudget || i+1 == limit
		if mayStop && !hours[i+1].mayClearlyExceed(last) {
			return best.calls, spans.Coverage{Truncated: onlyHours(i + 1)}, nil
		}
	}
	return Longest(ctx, r, s, limit)
}

func onlyHours(n int) string {
	which := "the hour"
	if n > 1 {
		which = fmt.Sprintf("the %d hours", n)
	}
	return "Only traces of " + which + " with the slowest calls are listed, because the time range has so many spans. Other hours may have slightly slower calls than the last one"
}
