package notify

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// The methods for the API take the user's namespaces from the context, and return values for encoding/json. Their
// errors have an HTTP status.

// testInterval is the least time between two tests of a receiver, which may wake somebody. With testRetries it
// bounds the resolutions that wait.
const testInterval, testRetries = 10 * time.Second, 5 * time.Minute

type apiError struct {
	status int
	text   string
}

func (e *apiError) Error() string   { return e.text }
func (e *apiError) HTTPStatus() int { return e.status }

func errorf(status int, format string, args ...any) error {
	return &apiError{status, fmt.Sprintf(format, args...)}
}

var errManyTenants = errorf(http.StatusBadRequest, "receivers and mutes belong to one tenant: specify a single tenant")

// mayChange returns why a request cannot test the receivers of a tenant or change its mutes, or nil.
func (n *Notifier) mayChange(ctx context.Context, id tenant.ID) error {
	switch {
	case id.Many():
		return errManyTenants
	case redact.FromContext(ctx) != nil:
		return errorf(http.StatusForbidden, "namespace-restricted users cannot see, test or mute receivers, which get the alerts of all namespaces")
	case len(n.routesOf(n.file.Load(), id)) == 0:
		return errorf(http.StatusConflict, "no route of ruler.receivers_file is for this tenant, and Alertmanager has its own silences")
	}
	if n.o.StoreProblem == nil {
		return nil
	}
	if err := n.o.StoreProblem(); err != nil {
		return errorf(http.StatusServiceUnavailable, "%v", err)
	}
	return nil
}

type statusJSON struct {
	Receivers []receiverJSON `json:"receivers"`
	Mutes     []Mute         `json:"mutes"`
	MayEdit   bool           `json:"mayEdit"`
	Reason    string         `json:"reason,omitempty"` // why MayEdit is false
}

type receiverJSON struct {
	Name string `json:"name"`
	Type string `json:"type" enum:"slack,pagerduty,webhook"`
	// Pending counts the alerts with a message that is due, and Muted those whose firing notification is held back.
	Pending     int     `json:"pending"`
	Muted       int     `json:"muted"`
	LastAttempt Attempt `json:"lastAttempt,omitzero"`
}

// Status returns the receivers of a tenant and its mutes. readOnly is the gateway's reason why the user may not
// change them, if it has one.
func (n *Notifier) Status(ctx context.Context, id tenant.ID, readOnly string) (any, error) {
	if id.Many() {
		return nil, errManyTenants
	}
	out := statusJSON{Receivers: []receiverJSON{}, Mutes: []Mute{}, MayEdit: readOnly == "", Reason: readOnly}
	if err := n.mayChange(ctx, id); err != nil {
		out.MayEdit, out.Reason = false, err.Error()
		return out, nil
	}
	o, err := read(ctx, n.o.Store, id)
	if err != nil && !errors.Is(err, duty.ErrDamaged) {
		return nil, errorf(http.StatusServiceUnavailable, "cannot read the state of the notifications: %v", err)
	}
	o.removeExpiredMutes(time.Now())
	out.Mutes = append(out.Mutes, o.Mutes...)
	f := n.file.Load()
	for _, name := range n.routesOf(f, id).Receivers(nil) {
		r := receiverJSON{Name: name, Type: f.Receiver(name).Type(), LastAttempt: o.Attempts[name]}
		for _, e := range o.Entries {
			switch d := e.To[name]; {
			case d == nil:
			case e.isDue(d):
				r.Pending++
			case !d.Opened:
				r.Muted++
			}
		}
		out.Receivers = append(out.Receivers, r)
	}
	return out, nil
}

// testRequest names the receiver to test.
type testRequest struct {
	Receiver string `json:"receiver"`
}

// Test sends an opening and its resolution to the receiver that body names, whatever the routes and mutes say.
func (n *Notifier) Test(ctx context.Context, id tenant.ID, user string, body []byte) (any, error) {
	if err := n.mayChange(ctx, id); err != nil {
		return nil, err
	}
	var req testRequest
	if err := strict.JSON(body, &req); err != nil {
		return nil, errorf(http.StatusBadRequest, `want JSON such as {"receiver": "on-call"}: %.200v`, err)
	}
	f, name := n.file.Load(), strings.TrimSpace(req.Receiver)
	own := n.routesOf(f, id).Receivers(nil)
	if !slices.Contains(own, name) {
		return nil, errorf(http.StatusNotFound, "receiver: want one of %s", strings.Join(own, ", "))
	}
	if left := f.tests[name].pass(); left > 0 {
		return nil, errorf(http.StatusTooManyRequests, "receiver %s was tested just now: try again in %d seconds", name, left/time.Second+1)
	}
	n.o.Logger.Info("testing a receiver", "tenant", id, "receiver", name, "by", user)
	ctx = context.WithoutCancel(ctx) // an opening must get its resolution
	m := n.testMessage(id, user)
	failure := n.send(ctx, f, name, m)
	if failure != nil {
		if failure.MayHaveArrived() {
			go n.retryResolution(ctx, f, name, m)
		}
		return nil, errorf(http.StatusBadGateway, "receiver %s did not accept the test: %v", name, failure)
	}
	wait.Sleep(ctx, f.Receiver(name).Interval())
	m.EndsAt = time.Now()
	failure = n.send(ctx, f, name, m)
	if failure != nil {
		go n.retryResolution(ctx, f, name, m)
		return nil, errorf(http.StatusBadGateway, "receiver %s accepted the test, but not its resolved notification: %v", name, failure)
	}
	return struct{}{}, nil
}

// retryResolution tries for testRetries to resolve a test that may be open at a receiver.
func (n *Notifier) retryResolution(ctx context.Context, f *file, receiver string, m *receivers.Message) {
	ctx, cancel := context.WithTimeout(ctx, testRetries)
	defer cancel()
	m.EndsAt = time.Now()
	backoff := wait.Backoff{First: firstRetry, Max: lastRetry}
	for backoff.Sleep(ctx) {
		failure := n.send(ctx, f, receiver, m)
		if failure == nil || failure.Refused {
			return
		}
		wait.Sleep(ctx, failure.Pause)
	}
	n.o.Logger.Warn("cannot resolve a test; if the receiver has it, close it there", "receiver", receiver)
}

func (n *Notifier) testMessage(id tenant.ID, user string) *receivers.Message {
	m := &receivers.Message{Key: rand.Text(), StartsAt: time.Now(), UI: n.o.UIOf(id)}
	m.Link = m.UI + "/alerts"
	m.Labels = map[string]string{receivers.NameLabel: "ClewTest", receivers.SeverityLabel: "info"}
	if n.o.Multitenancy {
		m.Labels["tenant"] = string(id)
	}
	m.Verbatim.Labels = []string{"tenant"}
	m.Fingerprint = receivers.Fingerprint(m.Labels)
	m.Annotations = map[string]string{"summary": "A test from Clew", "description": "Nothing is wrong."}
	if user != "" {
		m.Annotations["description"] += " It was sent by " + user + "."
	}
	return m
}
