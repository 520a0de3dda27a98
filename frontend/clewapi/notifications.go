package clewapi

import (
	"context"
	"net/http"

	"github.com/clewtrace/clew/frontend/apispec"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/tenant"
)

// Notifications is a *notify.Notifier. It restricts its responses to what the user in the context may see.
type Notifications interface {
	Status(ctx context.Context, t tenant.ID, readOnly string) (any, error)
	Test(ctx context.Context, t tenant.ID, user string, body []byte) (any, error)
	Mute(ctx context.Context, t tenant.ID, user string, body []byte) (any, error)
	Unmute(ctx context.Context, t tenant.ID, id, user string) (any, error)
}

type notificationsAPI struct{ n Notifications }

// NotificationRoutes returns the routes for receivers and mutes.
func NotificationRoutes(n Notifications) []Route {
	a := notificationsAPI{n}
	const noRoute = "The tenant has no route to a receiver."
	return []Route{
		{"GET /api/clew/notifications", a.status, apispec.Operation{
			ID: "getNotifications", Summary: "The tenant's receivers and mutes", Manual: "docs/notifications.md", Returns: "frontend/notify.statusJSON",
			Details: "Only the operator's file can add a receiver.",
		}},
		{"POST /api/clew/notifications/test", a.withOnlyBody(Notifications.Test), apispec.Operation{
			ID: "testReceiver", Summary: "Sends a test alert to a receiver, and resolves it", Body: "frontend/notify.testRequest",
			Errors: map[int]string{
				http.StatusNotFound:        "The tenant has no such receiver.",
				http.StatusConflict:        noRoute,
				http.StatusTooManyRequests: "The receiver was tested in the last 10 seconds.",
				http.StatusBadGateway:      "The receiver did not accept the test.",
			},
		}},
		{"POST /api/clew/notifications/mutes", a.withOnlyBody(Notifications.Mute), apispec.Operation{
			ID: "addMute", Summary: "Stores a mute", Details: "A tenant can have 100.", Body: "frontend/notify.muteRequest", Returns: "frontend/notify.Mute",
			Errors: map[int]string{http.StatusConflict: noRoute},
		}},
		{"DELETE /api/clew/notifications/mutes/{id}", a.unmute, apispec.Operation{
			ID: "endMute", Summary: "Ends a mute", Params: []apispec.Param{apispec.Text("id", "The ID of the mute.")},
			Errors: map[int]string{http.StatusConflict: noRoute},
		}},
	}
}

func (a notificationsAPI) status(r *http.Request, t tenant.ID) (any, error) {
	return a.n.Status(r.Context(), t, authorOf(r).ReadOnly)
}

func (a notificationsAPI) unmute(r *http.Request, t tenant.ID) (any, error) {
	if err := strict.OnlyParams(r); err != nil {
		return nil, badRequest(err)
	}
	return a.n.Unmute(r.Context(), t, r.PathValue("id"), authorOf(r).User)
}

// withOnlyBody refuses parameters, because a mute whose conditions were ignored would hide every alert.
func (a notificationsAPI) withOnlyBody(change func(n Notifications, ctx context.Context, t tenant.ID, user string, body []byte) (any, error)) func(*http.Request, tenant.ID) (any, error) {
	return func(r *http.Request, t tenant.ID) (any, error) {
		body, err := ruleBody(r)
		if err != nil {
			return nil, err
		}
		if err := strict.Params(r); err != nil {
			return nil, badRequest(err)
		}
		return change(a.n, r.Context(), t, authorOf(r).User, body)
	}
}
