package releasecheck

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/breakdown"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/plural"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// oneCall is the value of a call in a histogram, whose buckets are made for nanoseconds.
	oneCall = 1e6
	// callSlack lets a request always make two more calls, as a new feature may.
	callSlack = 2.5 * oneCall
)

// sampled bounds the traces of each side whose calls are counted.
var sampled = breakdown.Limits{MaxTraces: 500, MaxSpans: 50_000, MaxPaths: 10}

// requests collects the calls that requests make.
type requests struct {
	strata timedStrata
	// callees has how often each operation's requests call something: in the version, and in the baseline.
	callees map[string]map[string][2]float64
	// ofVersion has the version's requests by operation.
	ofVersion map[string][]request
}

type request struct {
	trace trace.ID
	calls int
}

func newRequests() *requests {
	return &requests{timedStrata{}, map[string]map[string][2]float64{}, map[string][]request{}}
}

func (all *requests) add(r *breakdown.Observed) {
	name := strings.Clone(r.Operation)
	p := rollups.Point{Calls: 1}
	p.Durations.Observe(int64(len(r.Calls)) * oneCall)
	side := 0
	if r.IsBaseline {
		side = 1
		all.strata.at(subject{name: name}, 0).before.addPoint(&p)
	} else {
		all.strata.at(subject{name: name}, 0).now.addPoint(&p)
		all.ofVersion[name] = append(all.ofVersion[name], request{r.Trace, len(r.Calls)})
	}
	if all.callees[name] == nil {
		all.callees[name] = map[string][2]float64{}
	}
	for _, callee := range r.Calls {
		counts := all.callees[name][callee]
		counts[side]++
		all.callees[name][strings.Clone(callee)] = counts
	}
}

// judge compares the typical numbers of calls, and then the shares of the requests that make very many.
func (all *requests) judge() []Reason {
	operations := all.strata.comparison().shared
	count := func(value float64) string { return plural.Of(int(math.Round(value/oneCall)), "call") }
	reasons := measure{
		of:   "calls",
		test: func(parts []part, _ bool) outcome { return typicalTest(parts, callSlack) },
		say: func(o outcome) string {
			return "a typical request makes " + count(o.now) + ", against " + count(o.before)
		},
		limit: "twice the calls per request",
	}.judge(operations, nil)
	if verdictOf(reasons) != Fail {
		reasons = append(reasons, measure{
			of:   "calls",
			test: tailTest(callSlack),
			say: func(o outcome) string {
				return percent(o.now) + " of the requests make over twice as many calls as the baseline's p95, against " + percent(o.before)
			},
		}.judge(operations, nil)...)
	}
	for i := range reasons {
		if reasons[i].clearest != nil {
			all.explain(&reasons[i])
		}
	}
	return reasons
}

// explain adds the call that has grown most to a reason, and the requests with the most calls.
func (all *requests) explain(r *Reason) {
	o := r.clearest
	means := func(callee string) (now, before float64) {
		counts := all.callees[o.name][callee]
		return counts[0] / o.total.now.Calls, counts[1] / o.total.before.Calls
	}
	grown, most := "", 0.0
	for _, callee := range slices.Sorted(maps.Keys(all.callees[o.name])) {
		now, before := means(callee)
		if now-before > most {
			grown, most = callee, now-before
		}
	}
	if most > 0 {
		now, before := means(grown)
		r.Text += fmt.Sprintf(" On average, %s calls %s %s times, against %s.", quoted(o.name), quoted(grown), rounded(now), rounded(before))
	}
	list := all.ofVersion[o.name]
	slices.SortStableFunc(list, func(a, b request) int { return cmp.Or(b.calls-a.calls, slices.Compare(a.trace[:], b.trace[:])) })
	for _, one := range list[:min(len(list), maxExamples)] {
		r.Examples = append(r.Examples, one.trace.String())
	}
	r.Examples = slices.Compact(r.Examples)
}

// compareCalls counts the calls in a sample of each side's requests that meet a condition, which may be empty.
func (c *check) compareCalls(ctx context.Context, condition string) error {
	now, err := c.selection(c.now, condition)
	if err != nil {
		return err
	}
	before, err := c.selection(c.before, condition)
	if err != nil {
		return err
	}
	all := newRequests()
	read, err := breakdown.Compute(ctx, c.q, c.tenant, breakdown.Request{Selection: now, Baseline: &before, OnRequest: all.add,
		Limits: sampled, Rules: c.Rules.Derived, MaxRange: c.MaxRange, MaxResults: c.MaxResults})
	if err != nil {
		return err
	}
	c.addCompleteness(&read.Completeness)
	for _, r := range all.judge() {
		if r.clearest != nil {
			r.Query = c.place.inEnvironment(c.usualRequests(c.now, errorkind.And(r.clearest.condition, condition)))
		}
		c.add(r)
	}
	return nil
}

// selection selects the calls of a side. A short run counts with its warm-up, because a loop shows in a few requests.
func (c *check) selection(s *Side, condition string) (breakdown.Selection, error) {
	p := s.measured
	if s.Calls < manyCalls {
		p = s.whole
	}
	p = s.longestCalm(p)
	q, err := traceql.Parse(c.place.inEnvironment(c.usualRequests(s, condition)))
	if err != nil {
		return breakdown.Selection{}, fmt.Errorf("select the calls of version %s: %w", quoted(s.Name), err)
	}
	return breakdown.Selection{Spans: q.Pipeline, Start: p.from.Time(), End: p.to.Time()}, nil
}
