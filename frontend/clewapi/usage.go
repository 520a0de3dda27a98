package clewapi

import (
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/internal/usage"
	"github.com/clewtrace/clew/storage/tenant"
)

// The default and the maximum number of rows for each dimension of usage.
const defaultUsageRows, maxUsageRows = 50, 1000

var usageStatus = map[error]int{usage.ErrManyTenants: http.StatusBadRequest, usage.ErrRestricted: http.StatusForbidden, usage.ErrUnavailable: http.StatusServiceUnavailable}

type usageAnswer struct {
	answer
	*usage.Report
}

type usageRoutes struct{ s *usage.Service }

// Usage returns the routes of the Usage page.
func Usage(s *usage.Service) []Route {
	a := usageRoutes{s}
	return []Route{
		{"GET /api/clew/usage", a.report, apispec.Operation{
			ID: "getUsage", Summary: "Stored and received bytes, and what could be saved", Manual: "docs/usage.md", Returns: "usageAnswer",
			Params: []apispec.Param{
				apispec.Time("start", "The default range is all stored data."),
				docEnd, docService,
				apispec.Text("namespace", "Selects one namespace. An empty value selects the spans without one."),
				apispec.Limit("limit", "The number of rows for each dimension. The rest is added up in a row named `other`.", defaultUsageRows, maxUsageRows),
				apispec.Text(frontend.EnvironmentParam, "Must be empty, because the sizes cover all environments.").With("maxLength", 0),
			},
			Errors: map[int]string{http.StatusForbidden: "The user is restricted to namespaces."},
		}},
	}
}

func (a usageRoutes) report(r *http.Request, t tenant.ID) (any, error) {
	req, err := usageRequest(r)
	if err != nil {
		return nil, err
	}
	report, c, err := a.s.Report(r.Context(), t, req)
	for cause, code := range usageStatus {
		if errors.Is(err, cause) {
			return nil, &frontend.Error{Code: code, Msg: err.Error()}
		}
	}
	out := &usageAnswer{Report: report}
	out.addCompleteness(&c)
	return out, err
}

// usageRequest parses the parameters. Unlike in other routes, the default range is all stored data.
func usageRequest(r *http.Request) (*usage.Request, error) {
	if err := refuseEnvironment(r, "the sizes of stored data"); err != nil {
		return nil, err
	}
	v, req := r.URL.Query(), &usage.Request{Limit: defaultUsageRows}
	for name, to := range map[string]*time.Time{"start": &req.Start, "end": &req.End} {
		if n, set, err := frontend.TimeParam(v, name); err != nil {
			return nil, err
		} else if set {
			*to = time.Unix(0, int64(n))
		}
	}
	if !req.End.IsZero() && !req.Start.Before(req.End) {
		return nil, frontend.BadParam("end", "must be after start")
	}
	for name, to := range map[string]**string{"service": &req.Service, "namespace": &req.Namespace} {
		if v.Has(name) {
			*to = new(v.Get(name))
		}
	}
	if text := v.Get("limit"); text != "" {
		var err error
		if req.Limit, err = strconv.Atoi(text); err != nil || req.Limit < 1 || req.Limit > maxUsageRows {
			return nil, frontend.BadParam("limit", "%.40q: want a number from 1 to %d", text, maxUsageRows)
		}
	}
	return req, nil
}
