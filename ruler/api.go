package ruler

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"github.com/clewtrace/clew/storage/limits"
	"github.com/clewtrace/clew/storage/redact"
	"github.com/clewtrace/clew/storage/tenant"
)

// Handlers returns those of the API by their paths below /prometheus. They find the tenant and the
// reader in the context of a request.
//
// Rules are evaluated over all namespaces, and their texts, labels, values and states can all tell of
// hidden attributes: readers of some namespaces get none of that. They do get objectives and their
// alerts, which follow from what every reader sees of a span: service, name, kind, status and times.
func (r *Ruler) Handlers() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"/api/v1/rules":      r.handler((*view).listRules),
		"/api/v1/alerts":     r.handler((*view).listAlerts),
		"/api/v1/objectives": r.handler((*view).listObjectives),
	}
}

// view is the rules of a tenant and their state, as a reader may see them.
type view struct {
	cfg     *Config
	id      tenant.ID
	rules   *tenantRules
	state   *state
	limited bool
	metrics *limits.Metrics
}

// reason returns what the reader is told of an error. Its text may name blocks, and count them.
func (v *view) reason(text string) string {
	if v.limited && text != "" {
		return "something could not be read"
	}
	return text
}

// response is one of Prometheus's API.
type response struct {
	Status    string   `json:"status"`
	Data      any      `json:"data,omitempty"`
	ErrorType string   `json:"errorType,omitempty"`
	Error     string   `json:"error,omitempty"`
	Infos     []string `json:"infos,omitempty"`
}

// handler answers with what list returns, whose errors are those of parameters.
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
		err = errors.New("rules and objectives are those of one tenant: name one")
	}
	if err = errors.Join(err, req.ParseForm()); err != nil {
		return http.StatusBadRequest, response{Status: "error", ErrorType: "bad_data", Error: err.Error()}
	}
	v := &view{cfg: &r.cfg, id: id, rules: r.rulesOf(id), limited: redact.FromContext(ctx) != nil, metrics: &r.o.Limits.Of(id).Metrics}
	if v.state, err = r.stateOf(ctx, id); err != nil {
		return http.StatusServiceUnavailable, response{Status: "error", ErrorType: "unavailable", Error: v.reason(err.Error())}
	}
	res := response{Status: "success"}
	if res.Data, err = list(v, req); err != nil {
		return http.StatusBadRequest, response{Status: "error", ErrorType: "bad_data", Error: err.Error()}
	}
	if v.limited {
		res.Infos = []string{"readers of some namespaces see objectives and their alerts, and no other rules"}
	}
	return http.StatusOK, res
}

func badParameter(name, format string, args ...any) error {
	return fmt.Errorf("parameter %s: %s", name, fmt.Sprintf(format, args...))
}
