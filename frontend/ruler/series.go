package ruler

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"github.com/prometheus/prometheus/promql"
	promstorage "github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/util/annotations"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// lookback is PromQL's lookback delta: how far back it looks for a sample.
const lookback = 5 * time.Minute

// Series returns the value for promeval.Options.Extra: the series of recording rules, objectives and
// alerts. The series of recording rules are computed from q when they are read.
func (r *Ruler) Series(q Querier) func(context.Context, tenant.ID) promstorage.Queryable {
	return r.newEvaluator(q).series
}

func (e *evaluator) series(ctx context.Context, id tenant.ID) promstorage.Queryable {
	if redact.FromContext(ctx) != nil || !slices.ContainsFunc(id.Each(), func(one tenant.ID) bool { return e.ruler.rulesOf(one) != noRules }) {
		return nil
	}
	return tenantSeries{e, id}
}

// tenantSeries provides the rule series of one or more tenants.
type tenantSeries struct {
	*evaluator
	id tenant.ID
}

// Querier implements promstorage.Queryable.
func (s tenantSeries) Querier(_, maxt int64) (promstorage.Querier, error) {
	return &seriesQuerier{evaluator: s.evaluator, id: s.id, rules: s.ruler.rulesOf(s.id), maxt: maxt}, nil
}

// Describe implements promeval.Describer.
func (s tenantSeries) Describe(matchers []*labels.Matcher) (shapes []promeval.Shape) {
	for _, id := range s.id.Each() {
		shapes = append(shapes, s.ruler.rulesOf(id).check(&s.ruler.o.Limits.Of(id).Metrics).Describe(matchers)...)
	}
	return shapes
}

// seriesQuerier provides a tenant's rule series for one query.
type seriesQuerier struct {
	*evaluator
	id      tenant.ID
	rules   *tenantRules
	maxt    int64
	samples int // returned so far
}

// Select implements promstorage.Querier. A request that only lists series gets the series that exist at
// the end of its range.
func (q *seriesQuerier) Select(outer context.Context, _ bool, hints *promstorage.SelectHints, matchers ...*labels.Matcher) promstorage.SeriesSet {
	set := &seriesSet{}
	if q.id.Many() {
		if slices.ContainsFunc(q.id.Each(), func(id tenant.ID) bool { return len(q.ruler.rulesOf(id).names(matchers)) > 0 }) {
			set.warnings.Add(errors.New("the series of rules and SLOs are left out: ask one tenant for them"))
		}
		return set
	}
	from, to := time.UnixMilli(max(hints.Start, 0)), time.UnixMilli(min(hints.End, time.Now().UnixMilli()))
	onlyLast := hints.Func == "series" || hints.Range == 0 && hints.End-hints.Start < lookback.Milliseconds()
	ctx, missing := withGaps(outer)
	var all promql.Matrix
	for _, rule := range q.rules.Recording(matchers) {
		m, err := q.recorded(readBy(ctx, rule, matchers), rule, from, to, onlyLast)
		if err != nil {
			return promstorage.ErrSeriesSet(fmt.Errorf("recording rule %s, with a value every %s: %w", rule.Name, model.Duration(rule.Group.Interval), err))
		}
		all = append(all, m...)
	}
	kept, err := q.fromState(ctx, matchers, from, to)
	if err != nil {
		return promstorage.ErrSeriesSet(err)
	}
	for _, s := range append(all, kept...) {
		if matches(matchers, s.Metric) {
			set.series = append(set.series, s)
		}
	}
	lacks := missing.String()
	recordGap(outer, lacks)
	if lacks != "" && !collectsGaps(outer) { // a rule reports the gap itself
		set.warnings.Add(errors.New("incomplete answer: " + lacks))
	}
	return set
}

func matches(matchers []*labels.Matcher, of labels.Labels) bool {
	return !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(of.Get(m.Name)) })
}

// recorded returns a rule's series with the samples that Prometheus would have stored between from and to.
// With onlyLast, it returns only the last sample.
func (q *seriesQuerier) recorded(ctx context.Context, rule *rulefile.Rule, from, to time.Time, onlyLast bool) (promql.Matrix, error) {
	step := rule.Group.Interval
	first, last := floor(from.Add(step-time.Millisecond), step), floor(to, step)
	if to.Before(from) || last.Before(first) {
		return nil, nil
	}
	if onlyLast {
		first = last
	}
	m, err := q.over(ctx, q.id, rule, first, last)
	if err != nil {
		return nil, err
	}
	for i := range m {
		m[i].Floats = withStaleMarkers(m[i].Floats, step.Milliseconds(), last.UnixMilli())
		q.samples += len(m[i].Floats)
	}
	if q.samples > q.ruler.o.PromQL.MaxSamples {
		return nil, q.tooManySamples()
	}
	return m, nil
}

func (e *evaluator) tooManySamples() error {
	return &promeval.Error{Status: http.StatusUnprocessableEntity, Err: fmt.Errorf("the query would hold more than %d samples (frontend.promql.max_samples): use a shorter time range", e.ruler.o.PromQL.MaxSamples)}
}

var stale = math.Float64frombits(value.StaleNaN)

// withStaleMarkers adds a stale marker wherever a series has no value at the next step, up to last.
// Otherwise PromQL would repeat the previous value for five minutes.
func withStaleMarkers(points []promql.FPoint, step, last int64) []promql.FPoint {
	out := make([]promql.FPoint, 0, len(points)+1)
	for i, p := range points {
		out = append(out, p)
		if next := p.T + step; next <= last && (i+1 == len(points) || points[i+1].T != next) {
			out = append(out, promql.FPoint{T: next, F: stale})
		}
	}
	return out
}

// names returns the tenant's series names that a selector may match.
func (t *tenantRules) names(matchers []*labels.Matcher) (names []string) {
	for _, rule := range t.Recording(matchers) {
		names = append(names, rule.Name)
	}
	own := []string{rulefile.MetricAlerts}
	if len(t.Objectives) > 0 {
		own = append(own, rulefile.MetricBudgetLeft, rulefile.MetricBurnRate)
	}
	return append(names, slices.DeleteFunc(own, func(name string) bool { return t == noRules || !rulefile.Named(matchers, name) })...)
}

// LabelValues implements promstorage.Querier.
func (q *seriesQuerier) LabelValues(ctx context.Context, name string, _ *promstorage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	if name == model.MetricNameLabel && !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name != name }) {
		return slices.Compact(slices.Sorted(slices.Values(q.rules.names(matchers)))), nil, nil
	}
	return q.list(ctx, matchers, func(l labels.Label) (string, bool) { return l.Value, l.Name == name })
}

// LabelNames implements promstorage.Querier.
func (q *seriesQuerier) LabelNames(ctx context.Context, _ *promstorage.LabelHints, matchers ...*labels.Matcher) ([]string, annotations.Annotations, error) {
	return q.list(ctx, matchers, func(l labels.Label) (string, bool) { return l.Name, true })
}

// list returns the label names or values that take selects from the matching series. Query editors request
// the labels of all metrics whenever they open, which is not worth evaluating every rule for.
func (q *seriesQuerier) list(ctx context.Context, matchers []*labels.Matcher, take func(labels.Label) (string, bool)) ([]string, annotations.Annotations, error) {
	if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel && m.Value != "" }) {
		return nil, nil, nil
	}
	found := map[string]bool{}
	set := q.Select(ctx, false, &promstorage.SelectHints{End: q.maxt, Func: "series"}, matchers...)
	for set.Next() {
		set.At().Labels().Range(func(l labels.Label) {
			if text, ok := take(l); ok {
				found[text] = true
			}
		})
	}
	return slices.Sorted(maps.Keys(found)), set.Warnings(), set.Err()
}

// Close implements promstorage.Querier.
func (*seriesQuerier) Close() error { return nil }

// seriesSet is a promstorage.SeriesSet of in-memory series.
type seriesSet struct {
	series   []promql.Series
	next     int
	warnings annotations.Annotations
}

func (s *seriesSet) Next() bool                        { s.next++; return s.next <= len(s.series) }
func (s *seriesSet) At() promstorage.Series            { return promql.NewStorageSeries(s.series[s.next-1]) }
func (*seriesSet) Err() error                          { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return s.warnings }
