package ruler

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/stored"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// Calls says which spans the objective with a name counts in its window. It returns nil if the user sees no such objective.
func (a *WebAPI) Calls(ctx context.Context, id tenant.ID, name string) (*affected.Objective, error) {
	v, err := a.freshView(ctx, id)
	if err != nil {
		return nil, err
	}
	all := v.objectives()
	at := slices.IndexFunc(all, func(o *rulefile.Objective) bool { return o.Name == name })
	if at < 0 {
		return nil, nil
	}
	o := all[at]
	end := time.Now().Truncate(time.Minute)
	out := &affected.Objective{Service: o.Service, Condition: strings.Join(o.Conditions(), " && "), Requests: o.Requests, Environment: o.Environment,
		FasterThan: o.FasterThan, IgnoreErrors: o.IgnoreErrors, Start: end.Add(-o.Window), End: end}
	if l := v.state.Ledgers[o.Key()]; l != nil {
		out.Start, out.End = l.Count(l.To, o.Window).From, l.To.Time()
	}
	if o.Operation == "" {
		return out, nil
	}
	query, err := traceql.Parse("{ " + out.Condition + " } | count_over_time()")
	if err != nil {
		return nil, err
	}
	query, err = a.previews.withRenamed(ctx, id, &traceql.MetricsRequest{Query: query, Start: uint64(out.Start.UnixNano()), End: uint64(out.End.UnixNano())})
	if err != nil {
		return nil, err
	}
	out.Condition = "(" + rulefile.Pipelines(query)[0].Pipeline.Stages[0].(*traceql.Filter).Expr.String() + ")"
	return out, nil
}

// freshView is viewOf for a request of the web app, which may follow a change on another frontend at once.
func (a *WebAPI) freshView(ctx context.Context, id tenant.ID) (*view, error) {
	if id.Many() {
		return nil, errManyTenants
	}
	_ = a.refreshStored(ctx, id) // Rules reports a failure
	v, err := a.viewOf(ctx, id)
	if err != nil {
		return nil, stored.Errorf(http.StatusServiceUnavailable, "cannot read the state of the alerts: %s", v.reason(err.Error()))
	}
	return v, nil
}
