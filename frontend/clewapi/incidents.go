package clewapi

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/storage/tenant"
)

// These constants are the default and the maximum number of incidents in a response.
const defaultIncidents, mostIncidents = 100, 1000

// Record returns the keeper of stored findings. Its error is shown to users, and must explain why this process has
// no store for them, or none yet.
type Record func() (*incidents.Keeper, error)

// keeper returns nil if there is no record. Findings are then detected on demand.
func (record Record) keeper() *incidents.Keeper {
	if record == nil {
		return nil
	}
	keeper, err := record()
	if err != nil {
		return nil
	}
	return keeper
}

// ofOneTenant lets a request over several tenants select one of them, such as that of an incident.
func ofOneTenant(e endpoint) endpoint {
	return func(a *api, r *http.Request, t tenant.ID) (answerer, error) {
		one := tenant.ID(r.URL.Query().Get("tenant"))
		if one == "" {
			return e(a, r, t)
		}
		if !slices.Contains(t.Each(), one) {
			return nil, frontend.BadParam("tenant", "%.150q is not among the tenants of this request", one)
		}
		return e(a, r, one)
	}
}

// incidents returns past findings.
func (a *api) incidents(r *http.Request, t tenant.ID) (any, error) {
	ctx, err := frontend.SelectEnvironment(r.Context(), r.URL.Query())
	if err != nil {
		return nil, err
	}
	v := r.URL.Query()
	q := &incidents.Query{ID: strings.ToLower(strings.TrimSpace(v.Get("id"))), Service: strings.TrimSpace(v.Get("service"))}
	if q.Start, q.End, err = a.timeRange(v); err != nil {
		return nil, err
	}
	q.Count, err = frontend.BoolParam(v, "count")
	if err != nil {
		return nil, err
	}
	q.Examine, err = frontend.BoolParam(v, "examine")
	if err != nil {
		return nil, err
	}
	q.Firing, err = frontend.BoolParam(v, "firing")
	if err != nil {
		return nil, err
	}
	if v.Get("start") == "" {
		if q.Examine && q.ID == "" {
			return nil, frontend.BadParam("examine", "needs start, the beginning of the time to examine")
		}
		q.Start = time.Unix(0, 0)
	}
	if q.Limit, err = strconv.Atoi(cmp.Or(v.Get("limit"), strconv.Itoa(defaultIncidents))); err != nil || q.Limit < 1 || q.Limit > mostIncidents {
		return nil, frontend.BadParam("limit", "%.40q: want a number from 1 to %d", v.Get("limit"), mostIncidents)
	}
	keeper, err := a.record()
	if err != nil {
		return nil, &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	var ofTeam answer
	q.Team, err = a.teamOf(a.fe.WithSidecars(ctx, a.q, t, v, a.now()), t, v, &ofTeam)
	if err != nil {
		return nil, err
	}
	h, err := keeper.List(ctx, a.q, t, q)
	if err != nil {
		return nil, err
	}
	h.Lacks.Add(ofTeam.Lacks...)
	h.Incomplete = h.Lacks.String()
	if q.ID != "" && len(h.Incidents) > 0 {
		h.ReadOnly = whyNoReview(r, &h.Incidents[0])
	}
	return h, nil
}
