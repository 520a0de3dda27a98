package incidents

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// An incident keeps its own events, because the outbox forgets a delivery with its resolution, and a mute at its end.

// maxEvents bounds those of one incident. Mutes may take only half of them.
const maxEvents = 40

// Event is something that has happened to an incident between its start and its end.
type Event struct {
	At   int64     `json:"at"`
	Kind EventKind `json:"kind"`
	// Severity is the one to which the incident rose, or that of the alert.
	Severity findings.Severity `json:"severity,omitempty"`
	// Receiver has accepted the alert.
	Receiver string `json:"receiver,omitempty"`
	// Mute is the ID of a mute.
	Mute string `json:"mute,omitempty"`
	// By has made the mute, to last until Until.
	By    string `json:"by,omitempty"`
	Until int64  `json:"until,omitempty"`
}

// EventKind says what has happened.
type EventKind string

// The kinds of events.
const (
	Rose    EventKind = "rose"    // its severity rose
	Raised  EventKind = "raised"  // an alert began to fire
	Sent    EventKind = "sent"    // a receiver accepted an alert
	Muted   EventKind = "muted"   // a mute began that selects it
	Unmuted EventKind = "unmuted" // that mute ended, or no longer selects it
)

// note adds an event, unless the incident has it.
func (i *Incident) note(e Event) {
	if len(i.Events) < maxEvents && !slices.Contains(i.Events, e) {
		i.Events = append(slices.Clip(i.Events), e) // copies of the incident share the list
	}
}

// noteEvents adds what has happened to the incidents since the last round. It runs before their alerts change.
func (w *worker) noteEvents(ctx context.Context, s *state) {
	deliveries := w.deliveriesOf(ctx, w.id)
	for _, r := range s.Incidents {
		if r.isOpen() {
			r.noteSeverity()
		}
		if r.isFiring() {
			r.noteDeliveries(deliveries(), w.firingAlert(w.id, r, s.standInsOf(r)))
		}
		if r.isOpen() && !w.unrouted {
			r.noteMutes(deliveries())
		}
	}
}

func (r *incident) noteSeverity() {
	if severity := r.Finding.Severity; rankOf(severity) > rankOf(r.Reached) {
		if r.Reached != "" {
			r.note(Event{At: time.Now().UnixMilli(), Kind: Rose, Severity: severity})
		}
		r.Reached = severity
	}
}

// noteDeliveries adds the receivers that have accepted a firing alert. d may be nil.
func (i *Incident) noteDeliveries(d *notify.Deliveries, a *Alert) {
	if d == nil {
		return
	}
	i.SentTo = slices.Compact(slices.Sorted(slices.Values(slices.Concat(i.SentTo, d.Of(dutyName, a).Sent))))
	arrivals := d.Arrivals(dutyName, a)
	for _, name := range slices.Sorted(maps.Keys(arrivals)) {
		i.note(Event{At: arrivals[name], Kind: Sent, Severity: findings.Severity(a.Labels[receivers.SeverityLabel]), Receiver: name})
	}
}

// noteMutes adds the mutes that have begun to select an open incident, or have ceased to. d may be nil.
func (i *Incident) noteMutes(d *notify.Deliveries) {
	if d == nil {
		return
	}
	mutes := d.Mutes()
	selecting := i.mutesAmong(mutes)
	last := map[string]Event{}
	for _, e := range i.Events {
		last[e.Mute] = e
	}
	for _, m := range mutes {
		if slices.Contains(selecting, m.ID) && last[m.ID].Kind != Muted && len(i.Events) < maxEvents/2 {
			if last[m.ID].Kind == Unmuted { // it selects the incident again
				m.At = time.Now().UnixMilli()
			}
			i.note(Event{At: m.At, Kind: Muted, Mute: m.ID, By: shortName(m.By), Until: m.Until})
		}
	}
	for _, e := range i.Events {
		if e.Kind == Muted && e == last[e.Mute] && !slices.Contains(selecting, e.Mute) {
			i.note(Event{At: min(e.Until, time.Now().UnixMilli()), Kind: Unmuted, Mute: e.Mute})
		}
	}
}

// hideReceivers removes what a namespace-restricted user may not know: who was told, and of mutes.
func (i *Incident) hideReceivers() {
	i.SentTo = nil
	i.Events = slices.DeleteFunc(slices.Clone(i.Events), func(e Event) bool { return cmp.Or(e.Receiver, e.Mute) != "" })
}
