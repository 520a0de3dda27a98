package clewapi

import (
	"net/http"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
)

func (a *api) incidentRoutes() []Route {
	return []Route{
		{"GET /api/clew/incidents", a.incidents},
		{"PUT /api/clew/incidents/{id}/review", a.putReview},
		{"DELETE /api/clew/incidents/{id}/review", a.deleteReview},
	}
}

// putReview acknowledges an incident, or marks it as no problem.
func (a *api) putReview(r *http.Request, t tenant.ID) (any, error) {
	body, err := ruleBody(r)
	if err != nil {
		return nil, err
	}
	var req struct {
		Status incidents.Status `json:"status"`
	}
	err = strict.JSON(body, &req)
	if err != nil || req.Status != incidents.Acknowledged && req.Status != incidents.Dismissed {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: `want {"status": "acknowledged"} or {"status": "dismissed"}`}
	}
	review := &incidents.Review{Status: req.Status, By: authorOf(r).User, At: a.now().UnixMilli()}
	return review, a.setReview(r, t, review)
}

func (a *api) deleteReview(r *http.Request, t tenant.ID) (any, error) {
	if err := frontend.CheckSameOrigin(r); err != nil {
		return nil, err
	}
	return struct{}{}, a.setReview(r, t, nil)
}

func (a *api) setReview(r *http.Request, t tenant.ID, review *incidents.Review) error {
	if err := strict.Params(r); err != nil {
		return badRequest(err)
	}
	keeper, err := a.record()
	if err != nil {
		return &frontend.Error{Code: http.StatusServiceUnavailable, Msg: err.Error()}
	}
	return keeper.SetReview(r.Context(), a.q, t, strings.ToLower(r.PathValue("id")), review)
}

// whyNoReview returns why the user of a request cannot review an incident, or "".
func whyNoReview(r *http.Request, i *incidents.Incident) string {
	if err := incidents.MayReview(r.Context(), i); err != nil {
		return err.Error()
	}
	return authorOf(r).ReadOnly
}
