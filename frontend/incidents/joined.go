package incidents

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// joined is the source for a view that is not exactly one environment.
type joined struct {
	frontend.Counter
	view *view
	// foreign has the services of the view in each other environment.
	foreign map[string][]string
}

// sourceOf returns a source that has the spans of a view.
func sourceOf(q frontend.Counter, v *view) frontend.Counter {
	if v.isPlain() {
		return q
	}
	foreign := map[string][]string{}
	senders := slices.Concat(slices.Sorted(maps.Keys(v.own)), slices.Sorted(maps.Keys(v.guests)), slices.Sorted(maps.Keys(v.sidecars.owners)))
	for _, sender := range senders {
		for _, name := range union(v.environmentsOf(cmp.Or(v.sidecars.owners[sender], sender)), []string{""}) {
			if name != v.name && v.Includes(name, sender) {
				foreign[name] = append(foreign[name], sender)
			}
		}
	}
	return &joined{q, v, foreign}
}

// Rollups implements rollups.Source. The own environment is read apart, which is exact even if it is a rare one.
func (j *joined) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	detailed := *r
	detailed.By |= rollups.ByService
	if r.Subject == rollups.Edges {
		detailed.By = r.By | rollups.ByClient | rollups.ByServer
	}
	a, err := j.Counter.Rollups(frontend.WithEnvironment(ctx, j.view.name), id, &detailed)
	if err != nil {
		return nil, err
	}
	a.Series = slices.DeleteFunc(a.Series, func(s rollups.Series) bool { return !j.view.Includes(j.view.name, traffic.SenderOf(&s.Key, r.Subject)) })
	if len(j.foreign) > 0 {
		detailed.By |= rollups.ByEnvironment
		if len(r.Services) == 0 {
			detailed.Services = slices.Compact(slices.Sorted(slices.Values(slices.Concat(slices.Collect(maps.Values(j.foreign))...))))
		}
		others, err := j.Counter.Rollups(frontend.AllEnvironments(ctx), id, &detailed)
		if err != nil {
			return nil, err
		}
		a.Completeness = storage.MergeCompleteness(&a.Completeness, &others.Completeness)
		for _, s := range others.Series {
			if s.Environment != j.view.name && j.view.Includes(s.Environment, traffic.SenderOf(&s.Key, r.Subject)) {
				a.Series = append(a.Series, s)
			}
		}
	}
	a.Series = traffic.WithoutRoles(a.Series, r.By)
	return a, nil
}

// SearchTraceQL implements frontend.TraceQL. Traces that are asked for by their IDs stay whole, as in one environment.
func (j *joined) SearchTraceQL(ctx context.Context, id tenant.ID, r *traceql.SearchRequest) (_ *traceql.SearchAnswer, err error) {
	if id.IsLogs() || r.Only != nil && len(r.Only.IDs) > 0 {
		return j.Counter.SearchTraceQL(frontend.AllEnvironments(ctx), id, r)
	}
	restricted := *r
	if restricted.Query, err = within(r.Query, j.condition()); err != nil {
		return nil, err
	}
	return j.Counter.SearchTraceQL(frontend.AllEnvironments(ctx), id, &restricted)
}

// QueryMetrics implements frontend.TraceQL.
func (j *joined) QueryMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest) (_ *traceql.MetricsAnswer, err error) {
	restricted := *r
	if restricted.Query, err = within(r.Query, j.condition()); err != nil {
		return nil, err
	}
	return j.Counter.QueryMetrics(frontend.AllEnvironments(ctx), id, &restricted)
}

// condition returns the TraceQL for the spans of the view. It includes the departed services, which no query names.
func (j *joined) condition() string {
	either := []string{inEnvironment(j.view.name)}
	for _, name := range slices.Sorted(maps.Keys(j.foreign)) {
		either = append(either, j.conditionIn(name))
	}
	return strings.Join(either, " || ")
}

// conditionIn returns the TraceQL for the view's spans in another environment. A view may have all sidecars of a mesh,
// which are too many for a query, so it names the other senders if those are fewer.
func (j *joined) conditionIn(environment string) string {
	operator := "=~"
	names := j.foreign[environment]
	if environment == "" && len(j.view.sidecars.adopted) > 0 {
		others := slices.DeleteFunc(slices.Clone(j.view.sidecars.bare), func(name string) bool { return j.view.Includes("", name) })
		if len(others) < len(names) {
			operator = "!~"
			names = append(others, findings.OwnService) // which no census has
		}
	}
	var patterns []string
	for _, name := range names {
		patterns = append(patterns, regexp.QuoteMeta(name))
	}
	return fmt.Sprintf("(%s && resource.service.name %s %q)", inEnvironment(environment), operator, strings.Join(patterns, "|"))
}

func inEnvironment(name string) string { return fmt.Sprintf("%s = %q", traceql.SpanEnvironment, name) }

// within restricts a query to the spans that meet a condition.
func within(q *traceql.Query, condition string) (*traceql.Query, error) {
	parsed, err := traceql.Parse("{ " + condition + " }")
	if err != nil {
		return nil, err
	}
	return q.Within(parsed.Pipeline.Stages[0].(*traceql.Filter).Expr), nil
}

// queryIn restricts TraceQL to some environments, unless it names one.
func queryIn(text string, environments ...string) string {
	q, err := traceql.Parse(text)
	if err != nil || traceql.Uses(q, traceql.SpanEnvironment) {
		return text
	}
	var either []string
	for _, name := range environments {
		either = append(either, inEnvironment(name))
	}
	if q, err = within(q, strings.Join(either, " || ")); err != nil {
		return text
	}
	return q.String()
}
