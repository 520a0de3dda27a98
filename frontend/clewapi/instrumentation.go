package clewapi

import (
	"net/http"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/instrumentation"
	"github.com/clewtrace/clew/storage/tenant"
)

type instrumentationAnswer struct {
	answer
	*instrumentation.Answer
}

// instrumentation returns what is wrong with the spans of a service.
func (a *api) instrumentation(r *http.Request, t tenant.ID) (answerer, error) {
	v := r.URL.Query()
	if v.Get("service") == "" {
		return nil, frontend.BadParam("service", "is required")
	}
	w, _, err := a.window(v, t, a.fe.MaxRollupRange(t))
	if err != nil {
		return nil, err
	}
	req := instrumentation.Request{Service: serviceOf(v), Window: w, Rules: a.fe.Traffic(t)}
	req.MaxRange, req.MaxTraces = a.fe.SearchLimits(t)
	if most := a.fe.MaxMetricsRange(t); most > 0 && (req.MaxRange == 0 || most < req.MaxRange) {
		req.MaxRange = most
	}
	found, err := instrumentation.Check(r.Context(), a.q, t, req)
	if err != nil {
		return nil, err
	}
	out := &instrumentationAnswer{Answer: found}
	out.addCompleteness(&found.Completeness)
	return out, nil
}
