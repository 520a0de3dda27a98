package parts

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/conditions/changes"
	"github.com/clewtrace/clew/frontend/incidents/conditions/tally"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// versionTicks is the number of ticks into which the time is divided. Minutes are too coarse: a rollout may end in
	// the one in which a database goes down.
	versionTicks = 300
	// MinVersionEvidence is a chance of one in 20 that the failures have missed the other versions by luck. A version that
	// has appeared with the failures is suspect anyway, and needs only minNewVersionEvidence.
	MinVersionEvidence    = 3
	minNewVersionEvidence = 1
)

// VersionQuery compares the failures of some calls by the version that makes them.
type VersionQuery struct {
	Source spans.Counter
	Tenant tenant.ID
	OnRead func(*storage.Completeness)
	// Calls is the TraceQL for the calls, and Failed the condition for the failed ones.
	Calls, Failed string
	// The calls start in (from, to], in nanoseconds since the Unix epoch.
	From, To uint64
}

// FailingAlone returns the only version with more than a usual share of failures, which began at start, or "".
func (q *VersionQuery) FailingAlone(ctx context.Context, start time.Time, usual float64) (string, error) {
	counts, err := q.count(ctx)
	if err != nil {
		return "", err
	}
	for _, version := range slices.Sorted(maps.Keys(counts)) {
		if version != "" && counts.failsAlone(version, q.tickAt(start), usual) {
			return version, nil
		}
	}
	return "", nil
}

func (q *VersionQuery) tick() time.Duration {
	return time.Duration((q.To-q.From)/versionTicks).Truncate(time.Second) + time.Second
}

func (q *VersionQuery) tickAt(t time.Time) int {
	return int(min(max(t.Sub(time.Unix(0, int64(q.From)))/q.tick(), 0), versionTicks-1))
}

// outcomes counts stored calls, and the failed ones among them, by tick.
type outcomes struct{ calls, failures [versionTicks]float64 }

// versionCounts has the outcomes of each version.
type versionCounts map[string]*outcomes

func (q *VersionQuery) count(ctx context.Context) (versionCounts, error) {
	counts := versionCounts{}
	err := q.add(ctx, q.Calls, counts, func(o *outcomes) []float64 { return o.calls[:] })
	if err != nil {
		return nil, err
	}
	return counts, q.add(ctx, q.Calls+" | { "+q.Failed+" }", counts, func(o *outcomes) []float64 { return o.failures[:] })
}

// add adds the spans of a query to some ticks of each version.
func (q *VersionQuery) add(ctx context.Context, selection string, counts versionCounts, ticks func(*outcomes) []float64) error {
	query, err := traceql.Parse(selection + " | count_over_time() by (resource." + semconv.ServiceVersion + ")")
	if err != nil {
		return err
	}
	a, err := q.Source.QueryMetrics(ctx, q.Tenant, &traceql.MetricsRequest{Query: query, Start: q.From, End: q.To, Step: uint64(q.tick())})
	if err != nil {
		return err
	}
	q.OnRead(&a.Completeness.Completeness)
	for _, series := range a.Series {
		var version string
		for _, label := range series.Labels {
			version = label.Value.S
		}
		if counts[version] == nil {
			counts[version] = new(outcomes)
		}
		for _, point := range series.Points {
			ticks(counts[version])[q.tickAt(time.UnixMilli(point.Time))] += point.Value
		}
	}
	return nil
}

// failsAlone reports whether a version has the failures beyond the usual share, and others succeeded meanwhile.
// start is the first tick of the condition.
func (c versionCounts) failsAlone(version string, start int, usual float64) bool {
	own := *c[version]
	others := c.without(version)
	// What has hit the others before the start is another fault.
	first := tally.LastPositive(others.failures[:start+1]) + 1
	clear(own.failures[:first])
	clear(others.failures[:first])
	added := tally.Total(own.failures[:]) - usual*tally.Total(own.calls[first:])
	expected := usual * tally.Total(others.calls[first:])
	if tally.Total(others.failures[:]) > expected+tally.ChanceSigmas*math.Sqrt(expected)+tally.RareShare*added {
		return false
	}
	// Only the time counts in which the failures had begun, had not ended, and could have hit the others.
	from := tally.FirstPositive(own.failures[:]) + 1
	to := min(tally.LastPositive(own.failures[:]), tally.LastPositive(others.calls[:]))
	if from >= to {
		return false
	}
	calls := tally.Total(own.calls[from : to+1])
	failures := tally.Total(own.failures[from : to+1])
	otherCalls := tally.Total(others.calls[from:to])
	if failures*otherCalls <= differences.MinContrast*tally.Total(others.failures[from:to])*calls {
		return false
	}
	evidence := (failures - usual*calls) * math.Log1p(otherCalls/calls)
	isNew := tally.Total(others.calls[:tally.FirstPositive(own.calls[:])]) >= changes.MinBaselineCalls
	return evidence >= MinVersionEvidence || isNew && evidence >= minNewVersionEvidence
}

// without adds up the outcomes of the other versions.
func (c versionCounts) without(version string) (all outcomes) {
	for name, o := range c {
		if name == version {
			continue
		}
		for tick := range versionTicks {
			all.calls[tick] += o.calls[tick]
			all.failures[tick] += o.failures[tick]
		}
	}
	return all
}
