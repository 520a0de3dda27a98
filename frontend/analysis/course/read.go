package course

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// maxTicks is well below the points that a metrics query may have.
	maxTicks = 4000
	// Durations grow if they rise from each of growthParts to the next, which chance does once in 120 times, and by
	// leastGrowth in all. A part counts with the quickest of its ticksOfPart, so that a passing outage hides no leak.
	growthParts, ticksOfPart, leastGrowth = 5, 3, 1.15
)

// Clock divides a time into ticks. Times are nanoseconds since the Unix epoch.
type Clock struct {
	start, tick uint64
	ticks       int
}

// NewClock returns a clock for a time range, whose tick is a multiple of a duration.
func NewClock(r storage.TimeRange, tick time.Duration) Clock {
	k := Clock{tick: uint64(tick)}
	if r.End > r.Start {
		k.tick *= (r.End-r.Start)/k.tick/maxTicks + 1
		k.start = r.Start - r.Start%k.tick // as a metrics query does
		k.ticks = int((r.End-k.start-1)/k.tick) + 1
	}
	return k
}

// Time returns when a tick begins.
func (k Clock) Time(tick int) uint64 { return k.start + uint64(tick)*k.tick }

// TickAt returns the tick that has a time. Before the first tick that is 0, and after the last it is their number.
func (k Clock) TickAt(at uint64) int {
	return int(min((max(at, k.start)-k.start)/k.tick, uint64(k.ticks)))
}

// Reader reads the spans of one tenant.
type Reader struct {
	Source spans.TraceQL
	Tenant tenant.ID
	// OnRead gets the completeness of each query.
	OnRead func(*storage.Completeness)
}

// Read returns the value of a metrics function in each tick, for the spans of a search. A tick without spans has 0.
func (r Reader) Read(ctx context.Context, search, function string, k Clock) ([]float64, error) {
	values := make([]float64, k.ticks)
	if search == "" || k.ticks == 0 {
		return values, nil
	}
	query, err := traceql.Parse(search + " | " + function)
	if err != nil {
		return nil, fmt.Errorf("count calls over time: %w", err)
	}
	a, err := r.Source.QueryMetrics(ctx, r.Tenant, &traceql.MetricsRequest{Query: query, Start: k.start, End: k.Time(k.ticks), Step: k.tick})
	if err != nil {
		return nil, err
	}
	r.OnRead(&a.Completeness.Completeness)
	for _, series := range a.Series {
		for _, p := range series.Points {
			// A point has the time at which its tick ends.
			if end := uint64(p.Time) * uint64(time.Millisecond); end > k.start && p.Value > 0 {
				values[min(k.TickAt(end-1), k.ticks-1)] += p.Value
			}
		}
	}
	return values, nil
}

// Grows reports whether the spans of a search have become steadily slower in a time range, as with a leak.
func (r Reader) Grows(ctx context.Context, search string, within storage.TimeRange) (bool, error) {
	tick := time.Duration(max(within.End, within.Start)-within.Start) / (growthParts * ticksOfPart)
	medians, err := r.Read(ctx, search, "quantile_over_time(duration, 0.5)", NewClock(within, tick.Truncate(time.Second)+time.Second))
	return grow(slices.DeleteFunc(medians, func(seconds float64) bool { return seconds == 0 })), err
}

// grow wants each rise to be near its even share of the whole, which a sudden step does not give.
func grow(values []float64) bool {
	if len(values) < growthParts {
		return false
	}
	var levels [growthParts]float64
	for i := range levels {
		levels[i] = math.Log(slices.Min(values[i*len(values)/growthParts : (i+1)*len(values)/growthParts]))
	}
	whole := levels[growthParts-1] - levels[0]
	for i, level := range levels[1:] {
		if rise, even := level-levels[i], whole/(growthParts-1); rise < even/3 || rise > 2.5*even {
			return false
		}
	}
	// The medians of few calls scatter so much that any order of them looks like a large rise.
	var moves []float64
	for i, v := range values[1:] {
		moves = append(moves, math.Abs(math.Log(v/values[i])))
	}
	slices.Sort(moves)
	return whole >= max(math.Log(leastGrowth), 3*moves[len(moves)/2])
}
