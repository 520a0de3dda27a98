package notify

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Routing says who gets the alerts of a rule. If it is empty, no route matches.
type Routing struct {
	// To has the receivers whose routes match. Maybe has those for which that depends on labels from the rule's series.
	To    []string `json:"to,omitempty"`
	Maybe []string `json:"maybe,omitempty"`
	// Alertmanager is set if one gets all alerts. It has routes of its own.
	Alertmanager bool `json:"alertmanager,omitempty"`
	// RepeatsIncidents is set alone if the alerts are not sent, because the rule reads clew_incident.
	RepeatsIncidents bool `json:"repeatsIncidents,omitempty"`
}

// Delivery says who has been told of a firing alert. If it is empty, no route matches.
type Delivery struct {
	// Sent has the receivers that have accepted it, Muted those from which a mute holds it back, and Waiting the others.
	Sent    []string `json:"sent,omitempty"`
	Muted   []string `json:"muted,omitempty"`
	Waiting []string `json:"waiting,omitempty"`
	// Alertmanager is set if one gets all alerts. Clew does not know whom it tells.
	Alertmanager bool `json:"alertmanager,omitempty"`
}

// hidesReceivers reports whether a request may not learn where alerts go. n may be nil.
func (n *Notifier) hidesReceivers(ctx context.Context, id tenant.ID) bool {
	return n == nil || id.Many() || redact.FromContext(ctx) != nil
}

// RoutingOf returns who gets some alerts, or nil if the user may not know. isOpen reports whether the value of a label is
// not known yet. n may be nil.
func (n *Notifier) RoutingOf(ctx context.Context, id tenant.ID, alerts []Alert, isOpen func(label string) bool) *Routing {
	if n.hidesReceivers(ctx, id) {
		return nil
	}
	out := &Routing{Alertmanager: len(n.o.Alertmanagers) > 0}
	for _, route := range n.routesOf(n.file.Load(), id) {
		for _, a := range alerts {
			switch {
			case route.Matches(a.details()):
				out.To = append(out.To, route.Receivers...)
			case route.MayMatch(a.details(), isOpen):
				out.Maybe = append(out.Maybe, route.Receivers...)
			}
		}
	}
	out.To = without(out.To, nil)
	out.Maybe = without(out.Maybe, out.To)
	return out
}

// without sorts names, and removes the repeated ones and some others.
func without(names, others []string) []string {
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(others, name) })
}

// Deliveries is what the outbox of a tenant said at one moment. Only Of may be called on a nil *Deliveries.
type Deliveries struct {
	id           tenant.ID
	box          outbox
	routes       receivers.Routes
	alertmanager bool
}

// Deliveries reads the outbox. It returns nil if the user may not see it, or if it cannot be read: Status says why. n may
// be nil.
func (n *Notifier) Deliveries(ctx context.Context, id tenant.ID) *Deliveries {
	if n.hidesReceivers(ctx, id) {
		return nil
	}
	d := &Deliveries{id: id, routes: n.routesOf(n.file.Load(), id), alertmanager: len(n.o.Alertmanagers) > 0}
	if n.o.Store == nil {
		return d
	}
	// Without routes it is read too: another process may have them, or they were removed after an alert was sent.
	if n.o.StoreProblem != nil && n.o.StoreProblem() != nil {
		return nil
	}
	var err error
	d.box, err = read(ctx, n.o.Store, id)
	if err != nil && !errors.Is(err, duty.ErrDamaged) {
		return nil
	}
	return d
}

// Of returns how far a firing alert of a source has come, by itself or through its stand-ins. An alert without an ID
// is found by its labels.
func (d *Deliveries) Of(source string, a *Alert) *Delivery {
	if d == nil {
		return nil
	}
	out := &Delivery{Waiting: d.routes.Receivers(a.details()), Alertmanager: d.alertmanager}
	for _, e := range d.entriesOf(source, a) {
		out.add(e)
	}
	out.Sent = without(out.Sent, nil)
	out.Muted = without(out.Muted, out.Sent)
	out.Waiting = without(out.Waiting, slices.Concat(out.Sent, out.Muted))
	return out
}

// Arrivals returns when each receiver has accepted a firing alert or a stand-in, in Unix milliseconds, as far as that is known.
func (d *Deliveries) Arrivals(source string, a *Alert) map[string]int64 {
	times := map[string]int64{}
	for _, e := range d.entriesOf(source, a) {
		for name, to := range e.To {
			if to.At != 0 && times[name] == 0 {
				times[name] = to.At
			}
		}
	}
	return times
}

// Mutes returns the active ones.
func (d *Deliveries) Mutes() []Mute {
	return slices.DeleteFunc(slices.Clone(d.box.Mutes), func(m Mute) bool { return !m.isActive(time.Now()) })
}

func (d *Deliveries) entriesOf(source string, a *Alert) []*entry {
	var keys []string
	for _, id := range append([]string{a.ID}, a.StandIns...) {
		keys = append(keys, keyOf(d.id, source, id))
	}
	fingerprint := receivers.Fingerprint(a.Labels)
	return slices.DeleteFunc(slices.Clone(d.box.Entries), func(e *entry) bool {
		hasLabels := a.ID == "" && !e.ended() && e.Fingerprint == fingerprint
		return !hasLabels && !slices.Contains(keys, e.Key)
	})
}

func (d *Delivery) add(e *entry) {
	for name, to := range e.To {
		switch {
		case to.Opened:
			d.Sent = append(d.Sent, name)
		case e.isDue(to):
			d.Waiting = append(d.Waiting, name)
		default:
			d.Muted = append(d.Muted, name)
		}
	}
}
