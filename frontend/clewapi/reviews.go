package clewapi

import (
	"net/http"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
)

// reviewRequest acknowledges an incident, or dismisses it.
type reviewRequest struct {
	Status incidents.Status `json:"status"`
}

// docIncidentID describes a parameter that names an incident. The id and incident of a finding look alike, but name none.
const docIncidentID = "The `incidentId` in `findings`, which is also the `id` in `incidents` and the `incident` label of the alert."

func (a *api) incidentRoutes() []Route {
	id := []apispec.Param{apispec.Text("id", docIncidentID)}
	return []Route{
		{"GET /api/clew/incidents", a.incidents, apispec.Operation{
			ID: "listIncidents", Summary: "Past incidents", Manual: "docs/incidents.md", Returns: "frontend/incidents.History",
			Params: []apispec.Param{
				apispec.Time("start", "The default range is all that is stored."),
				docEnd, docService, docEnvironment, docTeam,
				apispec.Flag("examine", "With `start`, also detects the incidents in the gaps of the incident history, such as imported or late spans. That can take seconds."),
				apispec.Flag("firing", "Selects the incidents whose alert fires, whatever their time."),
				apispec.Text("id", docIncidentID+" Selects that incident, whatever its time, and also if it is not stored."),
				apispec.Flag("count", "With `id`, adds `counted` to `finding`, where its traces allow exact counts of requests."),
				apispec.Limit("limit", "The number of incidents.", defaultIncidents, mostIncidents),
			},
		}},
		{"PUT /api/clew/incidents/{id}/review", a.putReview, apispec.Operation{
			ID: "putReview", Summary: "Acknowledges or dismisses an incident", Params: id, Body: "reviewRequest", Returns: "frontend/incidents.Review",
		}},
		{"DELETE /api/clew/incidents/{id}/review", a.deleteReview, apispec.Operation{
			ID: "deleteReview", Summary: "Removes the review of an incident", Params: id,
		}},
	}
}

// putReview acknowledges an incident, or marks it as no problem.
func (a *api) putReview(r *http.Request, t tenant.ID) (any, error) {
	body, err := ruleBody(r)
	if err != nil {
		return nil, err
	}
	var req reviewRequest
	err = strict.JSON(body, &req)
	if err != nil || req.Status != incidents.Acknowledged && req.Status != incidents.Dismissed {
		return nil, &frontend.Error{Code: http.StatusBadRequest, Msg: `want {"status": "acknowledged"} or {"status": "dismissed"}`}
	}
	review := &incidents.Review{Status: req.Status, By: authorOf(r).User, At: a.now().UnixMilli()}
	return review, a.setReview(r, t, review)
}

func (a *api) deleteReview(r *http.Request, t tenant.ID) (any, error) {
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
