package notify

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/document"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// Object is the name of a tenant's outbox among its states, and version is the version of its format.
	Object  = "notifications"
	version = 1

	// maxSourceBytes bounds the entries of one source, so that two sources fit into a conditional write.
	maxSourceBytes = 2 << 20
	// maxValueBytes bounds a stored label, annotation or link.
	maxValueBytes = 4 << 10
)

// outbox is the JSON content of a tenant's object. Any frontend may change it. Times are Unix milliseconds.
type outbox struct {
	// Entries are in the order in which they were added.
	Entries []*entry `json:"entries,omitempty"`
	Mutes   []Mute   `json:"mutes,omitempty"`
	// Attempts has the last attempt to reach each receiver.
	Attempts map[string]Attempt `json:"attempts,omitempty"`
}

// Attempt is the outcome of a request to a receiver.
type Attempt struct {
	At    int64  `json:"at"`
	Error string `json:"error,omitempty"`
}

// entry is an alert and how far each receiver has been told of it. Once it has ended and has no deliveries left,
// it only keeps a source that still offers the alert from opening it again.
type entry struct {
	Key         string `json:"key"`
	Source      string `json:"source"`
	Fingerprint string `json:"fingerprint,omitempty"`
	// Details is nil after a deletion.
	Details *receivers.Details `json:"details,omitempty"`
	Start   int64              `json:"start"`
	End     int64              `json:"end,omitempty"`
	// Behind is by how many milliseconds the machine's clock was behind the store's at the end.
	Behind int64 `json:"behind,omitempty"`
	// Next is the key of the entry that succeeds an ended one.
	Next string `json:"next,omitempty"`
	// Outcome is that of its resolution. It holds no text from spans, so it outlasts Details.
	Outcome string `json:"outcome,omitempty"`
	// FiringSummary is the summary from before the outcome, for the openings that were still due. It goes with Details.
	FiringSummary string `json:"firingSummary,omitempty"`
	// Muted holds back the opening.
	Muted bool `json:"muted,omitempty"`
	// To has the deliveries by the names of their receivers.
	To map[string]*delivery `json:"to,omitempty"`
}

// delivery is the progress of an entry at one receiver. It is removed when the resolution has arrived.
type delivery struct {
	// Opened is set once the opening has arrived.
	Opened bool `json:"opened,omitempty"`
	// At is when it arrived. It is 0 if it only may have, or if a release up to 0.6.0 has stored the delivery.
	At int64 `json:"at,omitempty"`
	// Muted holds back the opening, although the entry may not be muted for other receivers.
	Muted bool `json:"muted,omitempty"`
	// Attempts counts the claims for the message that is due, and Missed those of them that have surely not arrived.
	Attempts int `json:"attempts,omitempty"`
	Missed   int `json:"missed,omitempty"`
	// Claim is the ID of the courier that is sending that message.
	Claim string `json:"claim,omitempty"`
	// EndsWith is the key of a successor that the receiver has never had. The resolution says how that one has ended.
	EndsWith string `json:"endsWith,omitempty"`
}

// mayHaveArrived reports whether the receiver may have had the message that is due.
func (d *delivery) mayHaveArrived() bool { return d.Attempts > d.Missed }

func (e *entry) ended() bool { return e.End != 0 }

// agesFrom returns the end by the later of both clocks.
func (e *entry) agesFrom() int64 { return e.End + e.Behind }

// addDelivery adds a receiver, unless the entry has it.
func (e *entry) addDelivery(receiver string) {
	if e.To == nil {
		e.To = map[string]*delivery{}
	}
	if e.To[receiver] == nil {
		e.To[receiver] = &delivery{}
	}
}

// isDue reports whether a delivery has a message to send.
func (e *entry) isDue(d *delivery) bool {
	if d.Opened {
		return e.ended()
	}
	return !e.Muted && !d.Muted
}

// bytes estimates the size of the stored entry. JSON takes up to six bytes for one of a text.
func (e *entry) bytes() int {
	details, _ := json.Marshal([]any{e.Details, e.FiringSummary}) // strings never fail
	return 160 + len(e.Next) + len(e.Outcome) + 180*len(e.To) + len(details)
}

// shortened returns details for the store. Their labels are not masked, because routes and mutes need them.
func shortened(d *receivers.Details) *receivers.Details {
	cut := func(texts map[string]string) map[string]string {
		out := make(map[string]string, len(texts))
		for name, value := range texts {
			out[name] = receivers.Cut(value, maxValueBytes)
		}
		return out
	}
	short := &receivers.Details{Labels: cut(d.Labels), Annotations: cut(d.MaskedAnnotations()), URLs: d.URLs, Affected: d.Affected, Verbatim: d.Verbatim, Former: d.Former,
		Service: receivers.Cut(d.Service, maxValueBytes), Environment: receivers.Cut(d.Environment, maxValueBytes),
		ServiceNamespace: receivers.Cut(d.ServiceNamespace, maxValueBytes), DependencyNamespace: receivers.Cut(d.DependencyNamespace, maxValueBytes)}
	if len(d.Link) <= maxValueBytes {
		short.Link = d.Link
	}
	return short
}

func (o *outbox) entry(key string) *entry {
	for _, e := range o.Entries {
		if e.Key == key {
			return e
		}
	}
	return nil
}

func (o *outbox) removeExpiredMutes(now time.Time) {
	o.Mutes = slices.DeleteFunc(o.Mutes, func(m Mute) bool { return !m.isActive(now) })
}

func documentOf(id tenant.ID) document.Doc[outbox] {
	marshal := func(o outbox) ([]byte, uint32, error) {
		o.Mutes = slices.Clone(o.Mutes)
		for i := range o.Mutes {
			o.Mutes[i].encode()
		}
		data, err := json.Marshal(o)
		return data, version, err
	}
	return duty.Document(id, Object, version, marshal, unmarshal)
}

func unmarshal(data []byte) (o outbox, _ error) {
	invalid := errors.New("it is not an outbox") // JSON errors may quote the data
	if json.Unmarshal(data, &o) != nil || slices.Contains(o.Entries, nil) {
		return o, invalid
	}
	for _, e := range o.Entries {
		for _, d := range e.To {
			if d == nil {
				return o, invalid
			}
		}
	}
	for i := range o.Mutes {
		o.Mutes[i].decode()
	}
	return o, nil
}

// conditionMark ends a stored condition that has another meaning without it. No user's text has it, because those are trimmed.
const conditionMark = "\n"

// encode gives a mute its stored form.
func (m *Mute) encode() {
	if m.selectsNoEnvironment() {
		m.Environment += conditionMark
	}
}

// decode undoes encode, and upgrades the mutes of earlier releases: 0.6.0 appends the namespace to the service, and those
// before it take the environment <none> literally.
func (m *Mute) decode() {
	both, isMarked := strings.CutSuffix(m.Service, conditionMark)
	if at := strings.LastIndex(both, conditionMark); isMarked && at >= 0 {
		m.Service = both[:at]
		m.ServiceNamespace = new(both[at+len(conditionMark):])
	}
	m.noneIsLiteral = m.Environment == derived.NoEnvironment
	m.Environment = strings.TrimSuffix(m.Environment, conditionMark)
}

func read(ctx context.Context, store backend.Store, id tenant.ID) (outbox, error) {
	v, err := documentOf(id).Read(ctx, store)
	return v.Value, err
}

// update changes a tenant's outbox, and saves it if it differs. It replaces a damaged one. change may be called
// several times, and may see its own result.
func (n *Notifier) update(ctx context.Context, id tenant.ID, change func(*outbox) error) error {
	doc := documentOf(id)
	doc.Recover = func(err error) (outbox, bool) {
		damaged := errors.Is(err, duty.ErrDamaged)
		if damaged {
			n.o.Logger.Error("the outbox is damaged; its mutes are lost, and firing alerts are sent again", "tenant", id, "err", err)
		}
		return outbox{}, damaged
	}
	_, err := doc.Update(ctx, n.o.Store, func(o outbox) (outbox, bool, error) {
		before, _ := json.Marshal(o) // it was decoded from JSON
		if err := change(&o); err != nil {
			return o, false, err
		}
		after, err := json.Marshal(o)
		return o, !slices.Equal(before, after), err
	})
	return err
}

// Unfinished counts the alerts of a Source of which a receiver has not had the resolution.
func Unfinished(ctx context.Context, store backend.Store, id tenant.ID, source string) (alerts int, err error) {
	o, err := read(ctx, store, id)
	if errors.Is(err, duty.ErrDamaged) {
		return 0, nil // it will be replaced
	}
	for _, e := range o.Entries {
		if len(e.To) > 0 && e.Source == source {
			alerts++
		}
	}
	return alerts, err
}
