package ruler

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/promnames"
)

// fromState returns the series of objectives and alerts that match a selector. The state reaches back at
// most objective.History.
func (q *seriesQuerier) fromState(ctx context.Context, matchers []*labels.Matcher, from, to time.Time) (m promql.Matrix, err error) {
	alerts := rulefile.Named(matchers, rulefile.MetricAlerts)
	objectives := rulefile.Named(matchers, rulefile.MetricBudgetLeft) || rulefile.Named(matchers, rulefile.MetricBurnRate)
	if !alerts && !objectives {
		return nil, nil
	}
	s, err := q.ruler.stateOf(ctx, q.id)
	if err != nil {
		return nil, err
	}
	if oldest := time.Now().Add(-objective.History); from.Before(oldest) {
		from = oldest
	}
	if alerts {
		m = alertSeries(ctx, s, from, to)
	}
	for _, o := range q.rules.Objectives {
		if isElsewhere(ctx, o.Environment) {
			continue
		}
		if objectives && !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == "objective" && !m.Matches(o.Name) }) {
			m = append(m, objectiveSeries(ctx, o, s.Ledgers[o.Key()], matchers, from, to)...)
		}
	}
	return m, nil
}

// objectiveSeries returns an objective's matching series, with one sample per minute.
func objectiveSeries(ctx context.Context, o *rulefile.Objective, l *objective.Ledger, matchers []*labels.Matcher, from, to time.Time) (m promql.Matrix) {
	if l == nil {
		recordGap(ctx, fmt.Sprintf("SLO %s has not been evaluated yet", o.Name))
		return nil
	}
	first, last := max(rollups.Of(from.Add(time.Minute-time.Millisecond)), rollups.Of(l.To.Time().Add(-objective.History))), min(rollups.Of(to), l.To)
	if to.Sub(l.To.Time()) >= lookback {
		recordGap(ctx, fmt.Sprintf("SLO %s is evaluated up to %s", o.Name, l.To.Time().UTC().Format(time.RFC3339)))
	}
	for _, g := range gaugesOf(o) {
		if !matches(matchers, g.labels) || first > last {
			continue
		}
		recordGap(ctx, countGap(l, g.window))
		s := promql.Series{Metric: g.labels}
		for at := first; at <= last; at++ {
			s.Floats = append(s.Floats, promql.FPoint{T: at.Time().UnixMilli(), F: g.value(l.Count(at, g.window))})
		}
		m = append(m, s)
	}
	return m
}

// countGap returns why the latest count of a window is not exact, or "" if it is exact.
func countGap(l *objective.Ledger, window time.Duration) string {
	if n := l.Count(l.To, window).Undecided; n > 0 && l.Lacks(window) == "" {
		return fmt.Sprintf("the spans of %.0f calls near the threshold have not been read, and count as good", n)
	}
	return l.Lacks(window)
}

// gauge is a series of an objective.
type gauge struct {
	labels labels.Labels
	window time.Duration
	value  func(objective.Count) float64
}

func gaugesOf(o *rulefile.Objective) []gauge {
	out := []gauge{{labelsOf(o).Set(model.MetricNameLabel, rulefile.MetricBudgetLeft).Labels(), o.Window, o.BudgetLeft}}
	for _, w := range o.Windows() {
		out = append(out, gauge{labelsOf(o).Set(model.MetricNameLabel, rulefile.MetricBurnRate).Set("window", model.Duration(w).String()).Labels(), w, o.BurnRate})
	}
	return out
}

// objectiveSamples returns the latest values of an objective's series. It omits inexact values, because a
// remote write receiver would store them without a warning.
func objectiveSamples(o *rulefile.Objective, l *objective.Ledger) (v promql.Vector) {
	for _, g := range gaugesOf(o) {
		if countGap(l, g.window) == "" {
			v = append(v, promql.Sample{Metric: g.labels, F: g.value(l.Count(l.To, g.window))})
		}
	}
	return v
}

// alertSeries returns the ALERTS series of the active alerts. A series is 1 while its alert is in that
// state, pending or firing.
func alertSeries(ctx context.Context, s *state, from, to time.Time) promql.Matrix {
	all := map[string]promql.Series{}
	add := func(a *alert, state string, since, until time.Time) {
		series := promql.Series{Metric: labels.NewBuilder(labels.FromMap(a.Labels)).Set(model.MetricNameLabel, rulefile.MetricAlerts).Set("alertstate", state).Labels()}
		at := since
		if at.Before(from) {
			at = floor(from.Add(time.Minute-time.Millisecond), time.Minute)
		}
		for ; !at.After(to) && (until.IsZero() || at.Before(until)); at = floor(at, time.Minute).Add(time.Minute) {
			series.Floats = append(series.Floats, promql.FPoint{T: at.UnixMilli(), F: 1})
		}
		if len(series.Floats) == 0 {
			return
		}
		if !until.IsZero() {
			series.Floats = append(series.Floats, promql.FPoint{T: until.UnixMilli(), F: stale})
		}
		all[series.Metric.String()] = series
	}
	for _, rs := range s.Rules {
		for _, a := range slices.Concat(rs.Alerts, rs.Failing) {
			if isElsewhere(ctx, a.environment()) {
				continue
			}
			add(&a, "pending", a.ActiveAt, a.firedAt())
			if a.firing() {
				add(&a, "firing", a.firedAt(), time.Time{})
			}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
}

// environment returns the only environment that an alert is about, or "". Its link knows best, but a link to
// Jaeger's UI has none.
func (a *alert) environment() string {
	link, _ := url.ParseQuery(searchOfLink(a.Link)) // the ruler has encoded it
	return cmp.Or(link.Get(environmentParam), a.Labels[promnames.LabelEnvironment])
}
