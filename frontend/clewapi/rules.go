package clewapi

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

// maxRuleBody is large enough for a rule with all texts at their limits, unless most of them are escaped.
const maxRuleBody = 256 << 10

// Rules is the ruler's API for the web app, a *ruler.WebAPI. It restricts its responses to what the user in the
// context may see.
type Rules interface {
	Firing(ctx context.Context, t tenant.ID, service, environment string) (any, error)
	Rules(ctx context.Context, t tenant.ID, readOnly string) (any, error)
	Export(ctx context.Context, t tenant.ID) (any, error)
	Chart(ctx context.Context, t tenant.ID, name, query string, start time.Time) (any, error)
	Preview(ctx context.Context, t tenant.ID, body []byte) (any, error)
	Propose(ctx context.Context, t tenant.ID, body []byte) (any, error)
	Routing(ctx context.Context, t tenant.ID, body []byte) (any, error)
	Save(ctx context.Context, t tenant.ID, id, user string, body []byte) (any, error)
	Delete(ctx context.Context, t tenant.ID, id, user string) (any, error)
}

type rulesAPI struct{ rules Rules }

// RuleRoutes returns the routes for alerts and objectives.
func RuleRoutes(rules Rules) []Route {
	a := rulesAPI{rules}
	const rule = "frontend/ruler/stored.Rule"
	id := []apispec.Param{apispec.Text("id", "The ID of a stored rule.")}
	return []Route{
		{"GET /api/clew/alerts", a.firing, apispec.Operation{
			ID: "listAlerts", Summary: "The alerts of rules and SLOs that fire now", Manual: "docs/alerts.md", Returns: "frontend/ruler.firingAlertsJSON",
			Params: []apispec.Param{docService, apispec.Text(frontend.EnvironmentParam, "Leaves out the alerts of other environments.")},
		}},
		{"GET /api/clew/rules", a.list, apispec.Operation{
			ID: "listRules", Summary: "The alerting rules and SLOs, with their state and history", Manual: "docs/alerts.md", Returns: "frontend/ruler.overviewJSON",
		}},
		{"GET /api/clew/rules/chart", a.chart, apispec.Operation{
			ID: "getRuleChart", Summary: "The values of an alerting rule or an SLO over time", Returns: "frontend/ruler.chartJSON",
			Params: []apispec.Param{
				apispec.Required(apispec.Text("name", "The name of the rule or the SLO.")),
				apispec.Text("query", "Selects the rule that has this query, because rule files may repeat a name."),
				apispec.Time("start", "By default, the chart goes as far back as its limits allow."),
			},
			Errors: map[int]string{http.StatusNotFound: "No such rule or SLO is evaluated."},
		}},
		{"GET /api/clew/rules/export", a.export, apispec.Operation{
			ID: "exportRules", Summary: "All rules, as files", Returns: "frontend/ruler.exportJSON",
		}},
		{"POST /api/clew/rules/preview", a.withDraft(Rules.Preview), apispec.Operation{
			ID: "previewRule", Summary: "When a rule would have fired in the last week", Body: rule, Returns: "frontend/ruler.previewJSON",
		}},
		{"POST /api/clew/rules/proposal", a.withDraft(Rules.Propose), apispec.Operation{
			ID: "proposeRule", Summary: "A quiet threshold or target", Body: "frontend/ruler.proposalRequest", Returns: "frontend/ruler.proposalJSON",
		}},
		{"POST /api/clew/rules/routing", a.withDraft(Rules.Routing), apispec.Operation{
			ID: "routeRule", Summary: "Who would get a rule's alerts", Body: rule, Returns: "frontend/notify.Routing",
		}},
		{"POST /api/clew/rules", a.save, apispec.Operation{
			ID: "addRule", Summary: "Stores a rule", Body: rule, Returns: rule,
			Errors: map[int]string{http.StatusConflict: "The name is taken, or the tenant has too many rules."},
		}},
		{"PUT /api/clew/rules/{id}", a.save, apispec.Operation{
			ID: "replaceRule", Summary: "Replaces a stored rule", Params: id, Body: rule, Returns: rule,
			Errors: map[int]string{http.StatusConflict: "The `revision` is no longer current, or the name is taken."},
		}},
		{"DELETE /api/clew/rules/{id}", a.remove, apispec.Operation{
			ID: "deleteRule", Summary: "Deletes a stored rule", Params: id,
		}},
	}
}

func (a rulesAPI) firing(r *http.Request, t tenant.ID) (any, error) {
	ctx, err := frontend.SelectEnvironment(r.Context(), r.URL.Query())
	if err != nil {
		return nil, err
	}
	environment, selected := frontend.EnvironmentOf(ctx)
	if selected {
		environment = cmp.Or(environment, derived.NoEnvironment)
	}
	return a.rules.Firing(r.Context(), t, r.URL.Query().Get("service"), environment)
}

func (a rulesAPI) list(r *http.Request, t tenant.ID) (any, error) {
	return a.rules.Rules(r.Context(), t, authorOf(r).ReadOnly)
}

func (a rulesAPI) chart(r *http.Request, t tenant.ID) (any, error) {
	v := r.URL.Query()
	if v.Get("name") == "" {
		return nil, frontend.BadParam("name", "is required: the name of an alerting rule or an SLO")
	}
	start, _, err := frontend.TimeParam(v, "start")
	if err != nil {
		return nil, err
	}
	return a.rules.Chart(r.Context(), t, v.Get("name"), v.Get("query"), time.Unix(0, int64(start)))
}

func (a rulesAPI) export(r *http.Request, t tenant.ID) (any, error) {
	return a.rules.Export(r.Context(), t)
}

// withDraft serves a question about a rule that is not saved.
func (a rulesAPI) withDraft(ask func(Rules, context.Context, tenant.ID, []byte) (any, error)) func(*http.Request, tenant.ID) (any, error) {
	return func(r *http.Request, t tenant.ID) (any, error) {
		body, err := ruleBody(r)
		if err != nil {
			return nil, err
		}
		return ask(a.rules, r.Context(), t, body)
	}
}

func (a rulesAPI) save(r *http.Request, t tenant.ID) (any, error) {
	body, err := ruleBody(r)
	if err != nil {
		return nil, err
	}
	if err := strict.Params(r); err != nil && r.Method == http.MethodPut {
		return nil, badRequest(err)
	}
	return a.rules.Save(r.Context(), t, r.PathValue("id"), authorOf(r).User, body)
}

func (a rulesAPI) remove(r *http.Request, t tenant.ID) (any, error) {
	if err := strict.OnlyParams(r); err != nil {
		return nil, badRequest(err)
	}
	return a.rules.Delete(r.Context(), t, r.PathValue("id"), authorOf(r).User)
}

// ruleBody returns the body of a request, up to its limit.
func ruleBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(http.MaxBytesReader(nil, r.Body, maxRuleBody))
	if errors.As(err, new(*http.MaxBytesError)) {
		return nil, &frontend.Error{Code: http.StatusRequestEntityTooLarge, Msg: "the body is larger than 256 KiB: shorten it"}
	} else if err != nil {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: "cannot read the body: " + err.Error()}
	}
	return body, nil
}
