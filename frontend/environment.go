package frontend

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// A request selects an environment in two steps. SelectEnvironment puts it into the context, and InEnvironment
// restricts every query that runs under that context. Routes and analyses need not know about it.

// EnvironmentParam is the parameter that selects an environment. If it is missing or empty, all are selected.
const EnvironmentParam = "environment"

// environmentKey holds a *selection. nil selects all environments.
type environmentKey = traffic.EnvironmentKey

type selection struct {
	name string
	// withSidecars is nil unless Frontend.WithSidecars has set it.
	withSidecars func() (traffic.Environment, error)
}

// SelectEnvironment returns a context with the environment that the parameters name. Errors have status 400.
func SelectEnvironment(ctx context.Context, v url.Values) (context.Context, error) {
	name := v.Get(EnvironmentParam)
	switch {
	case slices.ContainsFunc(v[EnvironmentParam], func(other string) bool { return other != name }):
		return nil, BadParam(EnvironmentParam, "has several values: name one environment, or none for all")
	case name == "":
		return ctx, nil
	case name == derived.OtherEnvironments || name == derived.UnknownEnvironment:
		return nil, BadParam(EnvironmentParam, "%s is not one environment: give a name, or %s for the spans that have none", name, derived.NoEnvironment)
	case name == derived.NoEnvironment:
		name = ""
	}
	// A long value is cut as it is in spans.
	return WithEnvironment(ctx, derived.EnvironmentNamed(name)), nil
}

// WithEnvironment returns a context that selects an environment by the name that it has in rollups.
func WithEnvironment(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, environmentKey{}, &selection{name: name})
}

// AllEnvironments returns a context whose queries are not restricted.
func AllEnvironments(ctx context.Context) context.Context {
	return traffic.AllEnvironments(ctx)
}

// EnvironmentOf returns the environment that a context selects. The spans without one have the empty name.
func EnvironmentOf(ctx context.Context) (name string, selected bool) {
	p, _ := ctx.Value(environmentKey{}).(*selection)
	if p == nil {
		return "", false
	}
	return p.name, true
}

// WithSidecars adds its sidecars to the environment that a context selects, for the newest part of the time range of some
// parameters. They are read when the first query needs them, as the user of the context.
// querier is as for call.To.
func (f *Frontend) WithSidecars(ctx context.Context, querier any, id tenant.ID, v url.Values, now time.Time) context.Context {
	name, selected := EnvironmentOf(ctx)
	if !selected {
		return ctx
	}
	find := func() (traffic.Environment, error) {
		rules := f.Traffic(id)
		from, to := newestMinutes(v, now, rules.Affordable(ctx))
		e, err := traffic.NewReader(call.Methods{Runner: call.To(querier)}, rules, from, to).Environment(AllEnvironments(ctx), id, name)
		if errors.As(err, new(*traceql.RequestError)) { // a limit may still allow the query itself
			return e, nil
		}
		return e, err
	}
	return context.WithValue(ctx, environmentKey{}, &selection{name, sync.OnceValues(find)})
}

// newestMinutes returns the end of the range from start to end, which is an hour by default. The route reports bad values.
func newestMinutes(v url.Values, now time.Time, longest time.Duration) (from, to rollups.Minute) {
	to = rollups.Of(now) + 1
	if end, _, _ := TimeParam(v, "end"); end > 0 {
		to = min(to, rollups.OfNanos(end-1)+1)
	}
	length := rollups.Minute(60)
	if start, set, _ := TimeParam(v, "start"); set {
		length = to - min(rollups.OfNanos(start), to)
	}
	return to - min(length, rollups.Minute(longest/time.Minute), to), to
}

// SelectedSpans returns what belongs to the environment of a context, which must select one. With an error, it has no sidecars.
func SelectedSpans(ctx context.Context) (traffic.Environment, error) {
	s := ctx.Value(environmentKey{}).(*selection)
	if s.withSidecars == nil {
		return traffic.Environment{Name: s.name}, nil
	}
	return s.withSidecars()
}

// InEnvironment restricts each query to the environment of its context. It refuses a kind of query whose
// call.Fields give it no way to do so.
//
// Traces that are asked for by their IDs stay whole, because a call can cross environments, and a tree with gaps
// would put the blame on the wrong spans. Log records are in the environment of their spans, whatever their resource says.
func InEnvironment(next call.Runner) call.Methods {
	run := func(ctx context.Context, c call.Call) (any, error) {
		_, selected := EnvironmentOf(ctx)
		if !selected || readsWholeTraces(c) || c.Tenant.IsLogs() {
			return next.Run(ctx, c)
		}
		e, err := SelectedSpans(ctx)
		if err != nil {
			return nil, err
		}
		if req, isRollups := c.Request.(*rollups.Request); isRollups && len(e.Sidecars) > 0 {
			a, err := e.Source(call.Methods{Runner: next}).Rollups(ctx, c.Tenant, req)
			if err != nil {
				return nil, err
			}
			return a, nil
		}
		asked := c.Kind.FieldsOf(c.Request)
		c.Request = c.Kind.Copy(c.Request)
		sent := c.Kind.FieldsOf(c.Request)
		if err := restrict(c.Kind, sent, e); err != nil {
			return nil, err
		}
		answer, err := next.Run(ctx, c)
		if sent.Start != nil && (*sent.Start != *asked.Start || *sent.End != *asked.End) { // see call.Call.Request
			*asked.Start, *asked.End = *sent.Start, *sent.End
		}
		found, isSearch := answer.(*traceql.SearchAnswer)
		if isSearch && found != nil && !traceql.Uses(*asked.Query, traceql.SpanEnvironment) {
			dropEnvironments(found)
		}
		return answer, err
	}
	return call.Methods{Runner: call.RunnerFunc(run)}
}

func readsWholeTraces(c call.Call) bool {
	search, isSearch := c.Request.(*traceql.SearchRequest)
	if !isSearch {
		return c.Kind == call.Traces
	}
	if search.Only == nil || len(search.Only.IDs) == 0 {
		return false
	}
	return !slices.ContainsFunc(search.Query.Pipeline.Stages, func(s traceql.Stage) bool {
		_, onlyShows := s.(*traceql.Select)
		filter, isFilter := s.(*traceql.Filter)
		return !onlyShows && (!isFilter || !filter.SelectsAll())
	})
}

func restrict(kind call.AnyKind, f call.Fields, e traffic.Environment) error {
	switch {
	case f.Query != nil:
		*f.Query = e.Restrict(*f.Query)
	case f.Filter != nil:
		alone := &traceql.Query{Pipeline: &traceql.Pipeline{Stages: []traceql.Stage{*f.Filter}}}
		*f.Filter = e.Restrict(alone).Pipeline.Stages[0].(*traceql.Filter)
	case f.Condition != nil:
		*f.Condition = fmt.Sprintf("(%s) && (%s)", *f.Condition, e.Condition())
	case f.Environment != nil:
		*f.Environment = &e.Name
	default:
		return BadParam(EnvironmentParam, "is not supported here, because a query of the kind %s covers all environments", kind.Method())
	}
	return nil
}

// dropEnvironments removes the attribute that spans carry only because the query was restricted.
func dropEnvironments(found *traceql.SearchAnswer) {
	name := traceql.SpanEnvironment.String()
	for _, t := range found.Traces {
		for _, set := range t.Spansets {
			for i := range set.Spans {
				s := &set.Spans[i]
				s.Attributes = slices.DeleteFunc(s.Attributes, func(a traceql.Attribute) bool { return a.Name == name })
			}
		}
	}
}
