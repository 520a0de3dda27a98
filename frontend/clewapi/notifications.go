package clewapi

import (
	"context"
	"net/http"

	"github.com/clewtrace/clew/frontend"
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
	return []Route{
		{"GET /api/clew/notifications", a.status},
		{"POST /api/clew/notifications/test", withOnlyBody(n.Test)},
		{"POST /api/clew/notifications/mutes", withOnlyBody(n.Mute)},
		{"DELETE /api/clew/notifications/mutes/{id}", a.unmute},
	}
}

func (a notificationsAPI) status(r *http.Request, t tenant.ID) (any, error) {
	return a.n.Status(r.Context(), t, authorOf(r).ReadOnly)
}

func (a notificationsAPI) unmute(r *http.Request, t tenant.ID) (any, error) {
	if err := frontend.CheckSameOrigin(r); err != nil {
		return nil, err
	}
	if err := strict.OnlyParams(r); err != nil {
		return nil, badRequest(err)
	}
	return a.n.Unmute(r.Context(), t, r.PathValue("id"), authorOf(r).User)
}

// withOnlyBody refuses parameters, because a mute whose conditions were ignored would hide every alert.
func withOnlyBody(change func(ctx context.Context, t tenant.ID, user string, body []byte) (any, error)) func(*http.Request, tenant.ID) (any, error) {
	return func(r *http.Request, t tenant.ID) (any, error) {
		body, err := ruleBody(r)
		if err != nil {
			return nil, err
		}
		if err := strict.Params(r); err != nil {
			return nil, badRequest(err)
		}
		return change(r.Context(), t, authorOf(r).User, body)
	}
}
