package ruler

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"

	"github.com/clewtrace/clew/frontend/analysis/genai"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// evaluator answers the queries of rules from one Querier.
type evaluator struct {
	ruler   *Ruler
	querier Querier
	engine  *promeval.Engine
	// requests is for the rules that count requests. It has none itself.
	requests *evaluator
}

func (r *Ruler) newEvaluator(q Querier) *evaluator {
	e := &evaluator{ruler: r, querier: q}
	e.requests = &evaluator{ruler: r, querier: onlyRequests{e.withRoles()}}
	for _, each := range []*evaluator{e, e.requests} {
		counted := traffic.WithFailedConnections{Calls: each.querier, Stored: q, Limits: r.o.Limits, ByOutcome: each == e.requests}
		each.engine = promeval.New(r.o.PromQL, promeval.Options{Source: unfolding{counted}, Limits: r.o.Limits, MaxMetricsRange: r.o.MaxMetricsRange,
			Models: genai.Series(q, r.o.Limits), Events: r.o.Events, Extra: each.series, Follow: each.follow, SkipCheck: true, Logger: r.o.Logger})
	}
	return e
}

// contextOf returns the context for the queries of a rule.
func (e *evaluator) contextOf(ctx context.Context, rule *rulefile.Rule) (context.Context, error) {
	switch {
	case rule.Environment == "":
		return ctx, nil
	case e.ruler.o.InEnvironment == nil:
		return nil, errors.New("this process cannot evaluate a rule for one environment")
	}
	return e.ruler.o.InEnvironment(context.WithValue(ctx, ruleEnvironmentKey{}, rule.Environment), rule.Environment)
}

// ruleEnvironmentKey holds the environment of the rule that is evaluated. The series of objectives and alerts need
// it, because they do not come from the Querier.
type ruleEnvironmentKey struct{}

// isElsewhere reports whether something is about another environment than the rule that is evaluated. What has no
// environment is about all, and so also about that of the rule.
func isElsewhere(ctx context.Context, environment string) bool {
	own, restricted := ctx.Value(ruleEnvironmentKey{}).(string)
	return restricted && environment != "" && environment != own
}

// spansOf binds a Querier to one tenant, and implements objective.Source.
type spansOf struct {
	querier Querier
	id      tenant.ID
}

// Rollups implements objective.Source.
func (s spansOf) Rollups(ctx context.Context, req *rollups.Request) ([]rollups.Series, string, error) {
	a, err := s.querier.Rollups(ctx, s.id, req)
	if err != nil {
		return nil, "", reasonOf(ctx, err)
	}
	return a.Series, describeGap(&a.Completeness), nil
}

// Select implements objective.Source.
func (spansOf) Select(_ context.Context, service string, environment *string, _, _ rollups.Minute, condition string, exceptFailed bool) (string, error) {
	if exceptFailed {
		condition += " && status != error"
	}
	if environment != nil {
		condition += fmt.Sprintf(" && span:environment = %s", traceql.Value{Type: traceql.String, S: *environment})
	}
	return fmt.Sprintf("{ resource.service.name = %s && %s }", traceql.Value{Type: traceql.String, S: service}, condition), nil
}

// TraceQL implements objective.Source.
func (s spansOf) TraceQL(ctx context.Context, req *traceql.MetricsRequest) ([]traceql.Series, string, error) {
	a, err := s.querier.QueryMetrics(ctx, s.id, req)
	switch {
	case err != nil:
		return nil, "", reasonOf(ctx, err)
	case a.Truncated != "":
		return a.Series, a.Truncated, nil
	case a.Next != nil:
		return a.Series, fmt.Sprintf("there are more than %d series", len(a.Series)), nil
	}
	return a.Series, describeGap(&a.Completeness.Completeness), nil
}

// reasonOf returns the cause of ctx if it has ended, because err then says only that it ended.
func reasonOf(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

var errHistogram = errors.New("its result is a native histogram, and a rule must give numbers: apply histogram_quantile, histogram_fraction, histogram_count or histogram_sum to it")

// instant runs a PromQL instant query.
func (e *evaluator) instant(ctx context.Context, id tenant.ID, text string, at time.Time) (promql.Vector, error) {
	res, err := e.engine.Instant(ctx, id, text, at)
	if err != nil {
		return nil, reasonOf(ctx, err)
	}
	recordGap(ctx, describeGap(&res.Completeness))
	recordOmission(ctx, res.Omission)
	for _, w := range res.Warnings {
		if e.ruler.logLimit.Allow(string(id) + w) {
			e.ruler.o.Logger.Warn("the query of a rule has a warning", "tenant", id, "query", text, "warning", w)
		}
	}
	switch v := res.Value.(type) {
	case promql.Vector:
		if slices.ContainsFunc(v, func(s promql.Sample) bool { return s.H != nil }) {
			return nil, errHistogram
		}
		return v, nil
	case promql.Scalar:
		return promql.Vector{{T: v.T, F: v.V}}, nil
	}
	return nil, fmt.Errorf("%.80q gives a %s: want an instant vector or a number", text, res.Value.Type())
}

// at evaluates a rule's query at the given time.
func (e *evaluator) at(ctx context.Context, id tenant.ID, rule *rulefile.Rule, at time.Time) (promql.Vector, error) {
	if rule.PromQL != nil {
		return e.instant(withinRule(ctx, rule), id, rule.Expr, at)
	}
	m, err := e.traceQL(ctx, id, &traceql.MetricsRequest{Query: rule.TraceQL, Instant: true, Start: uint64(max(0, at.Add(-rule.Range).UnixNano())), End: uint64(at.UnixNano())})
	var v promql.Vector
	for _, s := range m {
		v = append(v, promql.Sample{Metric: s.Metric, T: at.UnixMilli(), F: s.Floats[0].F})
	}
	return v, err
}

// traceQL runs a TraceQL metrics query, and returns its non-empty series in Prometheus's form.
func (e *evaluator) traceQL(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (m promql.Matrix, err error) {
	if req.MaxSeries = e.ruler.cfg.MaxSeries; e.ruler.o.Limits.Of(id).Metrics.Weighted {
		req.Query = withWeights(req.Query)
	}
	limited := call.LimitScans(e.querier, e.ruler.o.MaxMetricsRange, e.ruler.o.Limits)
	series, lacks, err := spansOf{following{evaluator: e, source: limited}, id}.TraceQL(ctx, req)
	recordGap(ctx, lacks)
	for _, s := range series {
		if len(s.Points) == 0 {
			continue
		}
		b := labels.NewBuilder(labels.EmptyLabels())
		for _, l := range s.Labels {
			if l.Name != model.MetricNameLabel {
				b.Set(labelName(l.Name), labelValue(l.Value))
			}
		}
		out := promql.Series{Metric: b.Labels(), Floats: make([]promql.FPoint, len(s.Points))}
		for i, p := range s.Points {
			out.Floats[i] = promql.FPoint{T: p.Time, F: p.Value}
		}
		m = append(m, out)
	}
	slices.SortFunc(m, func(a, b promql.Series) int { return labels.Compare(a.Metric, b.Metric) })
	return m, err
}

// labelName converts a TraceQL field to a label name that every Alertmanager accepts, such as
// span_http_route.
func labelName(field string) string {
	name := strings.Trim(strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' {
			return r
		}
		return '_'
	}, strings.ReplaceAll(field, `"`, "")), "_")
	if name == "" || name[0] <= '9' {
		return "_" + name
	}
	return name
}

func labelValue(v traceql.Value) string {
	switch v.Type {
	case traceql.Nil:
		return ""
	case traceql.String:
		return strings.ToValidUTF8(v.S, "\ufffd")
	}
	return v.Text()
}
