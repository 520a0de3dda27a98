package ruler

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/clewtrace/clew/frontend/ruler/rulefile"
	"github.com/clewtrace/clew/frontend/ruler/vanished"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Handlers returns the API's handlers by their paths under /prometheus. They take the tenant and the user
// from the request's context.
//
// Rules are evaluated over all namespaces, so their texts, labels, values and states can reveal redacted
// attributes. Namespace-restricted users therefore see no rules. They do see the objectives, with their
// alerts, that select calls only by fields that are never redacted: service, name, kind, status and times.
func (r *Ruler) Handlers() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"/api/v1/rules":      r.handler((*view).listRules),
		"/api/v1/alerts":     r.handler((*view).listAlerts),
		"/api/v1/objectives": r.handler((*view).listObjectives),
	}
}

// view is a tenant's rules and their state, as one user may see them.
type view struct {
	ui      searchPage
	rules   *tenantRules
	state   *state
	limited bool
	metrics *limits.Metrics
}

// warningsOf returns the warnings about a rule that do not depend on its last evaluation.
func (v *view) warningsOf(rule *rulefile.Rule) []string {
	return slices.Concat(v.rules.check(v.metrics).warnings[rule], v.state.vanishedAmong(vanished.OfRule(rule, v.metrics), rule.Requests),
		v.state.blindness(failuresOfRule(v.rules.Set, rule, v.metrics), blindAlert))
}

// formerNamesOf says why a *rulefile.Rule or a *rulefile.Objective is not healthy although it is evaluated, or returns "".
func (v *view) formerNamesOf(rule any) string {
	renamed := ""
	switch r := rule.(type) {
	case *rulefile.Rule:
		renamed = v.state.renamedAmong(vanished.OfRule(r, v.metrics), r.Requests)
	case *rulefile.Objective:
		renamed = v.state.renamedAmong(vanished.OfObjective(r), r.Requests)
	}
	return cmp.Or(v.rules.check(v.metrics).formerNames[rule], renamed)
}

// viewOf returns the view of the user in ctx. After an error it has no state.
func (r *Ruler) viewOf(ctx context.Context, id tenant.ID) (v *view, err error) {
	v = &view{ui: r.searchPageOf(id), rules: r.rulesOf(id), limited: isRestricted(ctx), metrics: &r.o.Limits.Of(id).Metrics}
	v.state, err = r.stateOf(ctx, id)
	return v, err
}

// isRestricted reports whether the user in ctx is namespace-restricted.
func isRestricted(ctx context.Context) bool { return redact.FromContext(ctx) != nil }

// reason returns the error text that the user may see. The full text can name and count blocks.
func (v *view) reason(text string) string {
	if v.limited && text != "" {
		return "something could not be read"
	}
	return text
}

// response is the envelope of Prometheus's API.
type response struct {
	Status    string   `json:"status"`
	Data      any      `json:"data,omitempty"`
	ErrorType string   `json:"errorType,omitempty"`
	Error     string   `json:"error,omitempty"`
	Infos     []string `json:"infos,omitempty"`
}

// handler responds with the result of list. It treats an error from list as an invalid parameter.
func (r *Ruler) handler(list func(*view, *http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		code, res := r.answer(req, list)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_ = json.NewEncoder(w).Encode(res) // the client may be gone
	}
}

func (r *Ruler) answer(req *http.Request, list func(*view, *http.Request) (any, error)) (int, response) {
	ctx := req.Context()
	id, err := tenant.FromContext(ctx)
	if err == nil && id.Many() {
		err = errManyTenants
	}
	if err = errors.Join(err, req.ParseForm()); err != nil {
		return http.StatusBadRequest, response{Status: "error", ErrorType: "bad_data", Error: err.Error()}
	}
	v, err := r.viewOf(ctx, id)
	if err != nil {
		return http.StatusServiceUnavailable, response{Status: "error", ErrorType: "unavailable", Error: v.reason(err.Error())}
	}
	res := response{Status: "success"}
	if res.Data, err = list(v, req); err != nil {
		return http.StatusBadRequest, response{Status: "error", ErrorType: "bad_data", Error: err.Error()}
	}
	if v.limited {
		res.Infos = []string{"namespace-restricted users can see only SLOs and their alerts, not other rules"}
	}
	return http.StatusOK, res
}

func badParameter(name, format string, args ...any) error {
	return fmt.Errorf("parameter %s: %s", name, fmt.Sprintf(format, args...))
}
