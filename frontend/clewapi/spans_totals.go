package clewapi

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// countAll replaces the count of the newest spans by that of a metrics query, which has to hold none.
func (c *spanCount) countAll(ctx context.Context, query string) error {
	limited := ctx
	if within := c.list.within; within.End-within.Start > uint64(plan.UsualRange) { // countFromRollups must have time left
		var cancel context.CancelFunc
		limited, cancel = frontend.CancelAfter(ctx, frontend.TimeLeft(ctx)/2)
		defer cancel()
	}
	weighted, err := c.total(limited, query, "count_over_time() with (extrapolate=true)")
	if err == nil && !c.out.Sampled { // retention rules thin only the older spans
		var stored float64
		stored, err = c.total(limited, query, "count_over_time()")
		c.out.Sampled = err == nil && math.Round(weighted) > stored
	}
	// The range may be one that only rollups can cover, or the query one that no function can follow.
	if errors.As(err, new(*traceql.RequestError)) || errors.As(err, new(*traceql.Error)) || err != nil && limited.Err() != nil && ctx.Err() == nil {
		return c.countFromRollups(ctx)
	}
	if err != nil {
		return err
	}
	c.out.Spans = max(c.out.Spans, weighted)
	return nil
}

// countFromRollups counts the calls of a service or an operation, which TraceQL cannot do from rollups for an outcome,
// or if their role depends on other spans. Any other count stays a lower bound.
func (c *spanCount) countFromRollups(ctx context.Context) error {
	v, within := c.params, c.list.within
	narrowed := slices.ContainsFunc([]string{"dependency", "caller", "q", "below", "requests", "narrow"}, func(name string) bool { return v.Get(name) != "" })
	narrowed = narrowed || v.Get("service") == ""
	if narrowed || within.Start%uint64(time.Minute) != 0 || within.End%uint64(time.Minute) != 0 {
		c.out.AtLeast = true
		return nil
	}
	from, to := rollups.Minute(within.Start/uint64(time.Minute)), rollups.Minute(within.End/uint64(time.Minute))
	series, isWhole, err := c.subject.readSeries(ctx, c.tenant, v, servicemap.Window{From: from, To: to}, &c.out.answer)
	if errors.As(err, new(*traceql.RequestError)) {
		c.out.AtLeast = true
		return nil
	}
	if err != nil {
		return err
	}
	var sum rollups.Point
	for _, s := range series {
		hasOutcome := c.outcome == "" || c.outcome == derived.OutcomeFailed || c.outcome == s.Facts.Outcome()
		if hasOutcome && s.Role == cmp.Or(c.subject.role, s.Role) {
			sum.Add(new(s.Total()))
		}
	}
	counted := sum.Calls
	stored, storedErrors := sum.Stored()
	if c.outcome == derived.OutcomeFailed {
		counted = sum.Errors
		stored = storedErrors
	} else if c.outcome != "" { // the facts of earlier formats do not show failures
		counted -= sum.Errors
		stored -= storedErrors
	}
	c.out.Spans = max(c.out.Spans, counted)
	c.out.AtLeast = c.out.AtLeast || !isWhole
	c.out.Sampled = c.out.Sampled || math.Round(counted) > stored
	return nil
}

// total applies a counting function to the spans of a query that start in [Start, End), as those of a search do.
// Metrics cover (Start, End], so it moves the range back by a nanosecond. Rollups answer for such a range only if it
// is long. So where each span counts by itself, it corrects the two ends instead.
func (c *spanCount) total(ctx context.Context, query, function string) (sum float64, err error) {
	selected, err := traceql.Parse(query)
	if err != nil {
		return 0, err
	}
	q, err := traceql.Parse(query + " | " + function)
	if err != nil {
		return 0, err
	}
	type term struct {
		after, until uint64
		sign         float64
	}
	start, end := c.list.within.Start, c.list.within.End
	terms := []term{{start - 1, end - 1, 1}}
	if !relatesSpans(selected.Pipeline) {
		terms = []term{{start, end, 1}, {start - 1, start, 1}, {end - 1, end, -1}}
	}
	for _, t := range terms {
		got, err := c.q.QueryMetrics(ctx, c.tenant, &traceql.MetricsRequest{Query: q, Start: t.after, End: t.until, Instant: true})
		if err != nil {
			return 0, err
		}
		c.out.addCompleteness(&got.Completeness.Completeness)
		if len(got.Series) > 0 && len(got.Series[0].Points) > 0 {
			sum += t.sign * got.Series[0].Points[0].Value
		}
	}
	return sum, nil
}

// relatesSpans reports whether a stage has anything but filters.
func relatesSpans(s traceql.Stage) bool {
	switch s := s.(type) {
	case *traceql.Filter:
		return false
	case *traceql.Pipeline:
		return slices.ContainsFunc(s.Stages, relatesSpans)
	}
	return true
}
