package notify

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/strict"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	maxMutes, maxMuteBytes = 100, 500
	// LongestMute keeps a forgotten mute from hiding alerts for ever.
	LongestMute = 30 * 24 * time.Hour
)

// Mute holds back the firing notifications of the alerts that meet all its conditions. Times are Unix milliseconds.
type Mute struct {
	ID string `json:"id"`
	// Name is the name of a rule or an SLO, or ClewFinding.
	Name    string `json:"name,omitempty"`
	Service string `json:"service,omitempty"`
	// ServiceNamespace is the service.namespace of the service. It is empty for a service without one, and absent for any.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Environment is <none> for the spans without one.
	Environment string `json:"environment,omitempty"`
	Severity    string `json:"severity,omitempty"`

	Comment string `json:"comment,omitempty"`
	By      string `json:"by,omitempty"`
	At      int64  `json:"at"`
	Until   int64  `json:"until"`
	// Warning says why the mute may not select what was meant.
	Warning string `json:"warning,omitempty"`

	// noneIsLiteral is set if an earlier release has stored the environment <none>, which selected no incident there.
	noneIsLiteral bool
}

func (m *Mute) selectsNoEnvironment() bool {
	return m.Environment == derived.NoEnvironment && !m.noneIsLiteral
}

func (m *Mute) isActive(now time.Time) bool { return now.UnixMilli() < m.Until }

// Matches reports whether an alert meets all conditions, or would if its rule had not been edited during the mute.
func (m *Mute) Matches(d *receivers.Details) bool {
	return m.selects(d) || slices.ContainsFunc(d.Former, func(f receivers.Former) bool { return m.At <= f.Until && m.selects(d.Before(f)) })
}

func (m *Mute) selects(d *receivers.Details) bool {
	if m.Name != "" && !receivers.Meets(d.Labels[receivers.NameLabel], m.Name) && !receivers.Meets(d.Labels["objective"], m.Name) {
		return false
	}
	listOf := func(value string) []string {
		if value == "" {
			return nil
		}
		return []string{value}
	}
	route := receivers.Route{Environments: listOf(m.Environment), Severities: listOf(m.Severity)}
	if m.selectsNoEnvironment() && d.HasSurelyNoEnvironment() {
		route.Environments = nil
	}
	return route.Matches(d) && d.IsSurelyAbout(m.Service, m.ServiceNamespace)
}

// MutesAmong returns the IDs of the mutes that select an alert.
func (a *Alert) MutesAmong(mutes []Mute) (ids []string) {
	for _, m := range mutes {
		if m.Matches(a.details()) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}

// Mutes returns the active mutes of a tenant. It returns none if the user may not see them, or if they cannot be read:
// Status says why. n may be nil.
func (n *Notifier) Mutes(ctx context.Context, id tenant.ID) []Mute {
	if n == nil || n.mayChange(ctx, id) != nil {
		return nil
	}
	o, err := read(ctx, n.o.Store, id)
	if err != nil {
		return nil
	}
	o.removeExpiredMutes(time.Now())
	return o.Mutes
}

// muteRequest is a new mute. An absent condition selects every alert, and so does an empty one other than
// serviceNamespace. Conditions ignore case, and a * in them stands for any text.
type muteRequest struct {
	// For is a duration of up to 30d, such as 2h.
	For string `json:"for"`
	// Name is the name of a rule or an SLO, or ClewFinding.
	Name    string `json:"name,omitempty"`
	Service string `json:"service,omitempty"`
	// ServiceNamespace is the service.namespace of the service. It is empty or <none> for a service without one.
	ServiceNamespace *string `json:"serviceNamespace,omitempty"`
	// Environment is <none> for the spans without one.
	Environment string `json:"environment,omitempty"`
	Severity    string `json:"severity,omitempty"`
	Comment     string `json:"comment,omitempty"`
}

// parseMute reads a new mute from the body of a request.
func parseMute(body []byte, user string) (Mute, error) {
	var req muteRequest
	if err := strict.JSON(body, &req); err != nil {
		return Mute{}, errorf(http.StatusBadRequest, `want JSON such as {"for": "2h", "service": "checkout"}: %.200v`, err)
	}
	length, err := setting.ParseDuration(strings.TrimSpace(req.For))
	if err != nil || length < time.Second || length > LongestMute {
		return Mute{}, errorf(http.StatusBadRequest, "for: want a duration from 1s to 30d, such as 2h")
	}
	now := time.Now()
	m := Mute{ID: strings.ToLower(rand.Text()), Name: req.Name, Service: req.Service, Environment: req.Environment, Severity: req.Severity,
		Comment: req.Comment, By: receivers.Cut(user, maxMuteBytes), At: now.UnixMilli(), Until: now.Add(length).UnixMilli()}
	for _, text := range []*string{&m.Name, &m.Service, &m.Environment, &m.Severity, &m.Comment} {
		*text = strings.TrimSpace(*text)
		if len(*text) > maxMuteBytes {
			return Mute{}, errorf(http.StatusBadRequest, "a text is longer than %d bytes: shorten it", maxMuteBytes)
		}
	}
	for _, condition := range []*string{&m.Name, &m.Service, &m.Environment, &m.Severity} {
		if *condition == "*" { // which as a pattern would leave out the alerts without a value
			*condition = ""
		}
	}
	m.ServiceNamespace, err = parseNamespace(req.ServiceNamespace)
	m.Warning = m.warning()
	return m, err
}

// parseNamespace returns the condition on the service namespace, or nil for any.
func parseNamespace(given *string) (*string, error) {
	if given == nil {
		return nil, nil
	}
	switch name := strings.TrimSpace(*given); {
	case len(name) > maxMuteBytes || strings.Contains(name, conditionMark):
		return nil, errorf(http.StatusBadRequest, "serviceNamespace: want one line of at most %d bytes", maxMuteBytes)
	case name == "*":
		return nil, nil
	case name == derived.NoEnvironment: // a form cannot tell an empty field from an absent one
		return new(""), nil
	default:
		return &name, nil
	}
}

func (m *Mute) warning() string {
	name := m.Name
	if strings.Contains(name, " ") { // a phrase, which may have any punctuation
		name = ""
	}
	environment := m.Environment
	if m.selectsNoEnvironment() {
		environment = ""
	}
	namespace := ""
	if m.ServiceNamespace != nil {
		namespace = *m.ServiceNamespace
	}
	if first, rest, ok := strings.Cut(m.Service, "/"); ok && m.ServiceNamespace == nil {
		return fmt.Sprintf("the service %.40q is taken as one name: for the service %.40q of a namespace, set serviceNamespace to %.40q", m.Service, rest, first)
	}
	return cmp.Or(receivers.ConditionWarning("name", name), receivers.ConditionWarning("service", m.Service),
		receivers.ConditionWarning("service namespace", namespace), receivers.ConditionWarning("environment", environment),
		receivers.ConditionWarning(receivers.SeverityLabel, m.Severity))
}

// Mute adds the mute in body, and returns it.
func (n *Notifier) Mute(ctx context.Context, id tenant.ID, user string, body []byte) (any, error) {
	if err := n.mayChange(ctx, id); err != nil {
		return nil, err
	}
	m, err := parseMute(body, user)
	if err != nil {
		return nil, err
	}
	err = n.changeMutes(ctx, id, func(o *outbox) error {
		if slices.ContainsFunc(o.Mutes, func(stored Mute) bool { return stored.ID == m.ID }) { // only the response of the store was lost
			return nil
		}
		if len(o.Mutes) >= maxMutes {
			o.removeExpiredMutes(time.Now().Add(-n.o.Clock.Lag(ctx)))
		}
		if len(o.Mutes) >= maxMutes {
			return errorf(http.StatusConflict, "the tenant has %d mutes, which is the limit: end one first", maxMutes)
		}
		o.Mutes = append(o.Mutes, m)
		return nil
	})
	if err != nil {
		return nil, err
	}
	n.o.Logger.Info("notifications muted", "tenant", id, "id", m.ID, "until", time.UnixMilli(m.Until), "by", m.By)
	return m, nil
}

// Unmute ends a mute.
func (n *Notifier) Unmute(ctx context.Context, id tenant.ID, muteID, user string) (any, error) {
	if err := n.mayChange(ctx, id); err != nil {
		return nil, err
	}
	found := false
	err := n.changeMutes(ctx, id, func(o *outbox) error {
		before := len(o.Mutes)
		o.Mutes = slices.DeleteFunc(o.Mutes, func(m Mute) bool { return m.ID == muteID })
		found = found || len(o.Mutes) < before
		if !found {
			return errorf(http.StatusNotFound, "there is no mute with this ID: it has already ended")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	n.o.Logger.Info("mute ended", "tenant", id, "id", muteID, "by", user)
	return struct{}{}, nil
}

func (n *Notifier) changeMutes(ctx context.Context, id tenant.ID, change func(*outbox) error) error {
	var refusal error
	err := n.update(ctx, id, func(o *outbox) error {
		refusal = change(o)
		return refusal
	})
	if err != nil && refusal == nil {
		return errorf(http.StatusServiceUnavailable, "the store did not confirm the change; check the list of mutes before you try again: %v", err)
	}
	return err
}
