package notify

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/wait"
	"github.com/clewtrace/clew/storage/tenant"
)

// Validity is how long Alertmanager keeps an alert firing without an update. It outlasts a restart of Clew,
// which must not resolve alerts. A source offers a resolved alert for as long.
const Validity = 15 * time.Minute

// Alert is one period in which an alert fires.
type Alert struct {
	// ID identifies the period among those of the source and the tenant, in every process. The source saves it
	// before it offers the alert.
	ID string
	// Labels change only if a deletion removes some, or they come back. Only Alertmanager takes that for another alert.
	Labels      map[string]string
	Annotations map[string]string
	// EndsAt is zero while the alert fires.
	StartsAt, EndsAt time.Time
	// GeneratorURL is a page of Clew's UI.
	GeneratorURL string
	// URLs lists those in Labels and Annotations that stay links, because the operator has written their host.
	URLs []string
	// Verbatim names the texts that are not masked.
	Verbatim receivers.Verbatim
	// Service and Environment are for routes, if the labels do not have them.
	Service, Environment string
	// ServiceNamespace and DependencyNamespace are those of receivers.Details.
	ServiceNamespace, DependencyNamespace string
	// Affected is that of receivers.Details. Alertmanager gets one alert for each.
	Affected []receivers.Affected
	// Former is that of receivers.Details.
	Former []receivers.Former
	// Lapsed is set if the source does not know whether the alert still fires, or was ever sent. It is not opened, and
	// only with EndsAt is it resolved at the receivers that have had it.
	Lapsed bool
	// Successor is the ID of the alert that takes the place of a resolved one. Its opening is sent first.
	Successor string
	// StandIns are the IDs of alerts that have told of the same problem, and end with this one. Their receivers do not get
	// this one, nor does Alertmanager for their services.
	StandIns []string
}

func (a *Alert) resolved() bool { return !a.EndsAt.IsZero() }

func (a *Alert) details() *receivers.Details {
	return &receivers.Details{Labels: a.Labels, Annotations: a.Annotations, Link: a.GeneratorURL, URLs: a.URLs, Affected: a.Affected, Verbatim: a.Verbatim,
		Service: a.Service, Environment: a.Environment, ServiceNamespace: a.ServiceNamespace, DependencyNamespace: a.DependencyNamespace, Former: a.Former}
}

// Source describes what produces alerts.
type Source struct {
	// Name is "alerts" or "findings". It appears in logs, and is stored.
	Name string
	// Resend is how long after its last request an Alertmanager gets the alerts again. It loses them when it restarts.
	Resend time.Duration
	// Posted gets the outcome of each request to an Alertmanager.
	Posted func(url string, err error)
	Logger *slog.Logger
}

// Offer is the state of a source.
type Offer struct {
	// Alerts has all that fire, and those resolved within Validity. Nobody may modify them afterwards.
	Alerts []Alert
	// Quiet is set if no alert has opened or resolved, so that Alertmanagers can wait for the next Resend.
	Quiet bool
	// Unsaved is set if the source could not save this state, so that another process may own the tenant and have
	// other IDs. Alertmanagers get it anyway, because they recognize alerts by their labels.
	Unsaved bool
}

// Feed carries the alerts of one source and tenant, while this process owns the tenant.
type Feed struct {
	*Notifier
	id     tenant.ID
	source Source

	latest    atomic.Pointer[Offer]
	resenders []chan struct{} // wake the sender of each Alertmanager
	courier   *courier        // nil without a receivers file
}

// Feed returns a feed, which sends nothing before Run.
func (n *Notifier) Feed(id tenant.ID, source Source) *Feed {
	f := &Feed{Notifier: n, id: id, source: source}
	f.latest.Store(&Offer{})
	for range n.o.Alertmanagers {
		f.resenders = append(f.resenders, make(chan struct{}, 1))
	}
	if n.o.File != "" {
		f.courier = newCourier(f)
	}
	return f
}

// Run sends alerts until ctx ends. It then waits for the requests to receivers, and records their outcomes, so
// that the next owner does not repeat them.
func (f *Feed) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	for i, url := range f.o.Alertmanagers {
		wg.Go(func() { f.resend(ctx, url, f.resenders[i]) })
	}
	if f.courier == nil {
		return
	}
	f.mu.Lock()
	f.feeds[f] = true
	f.mu.Unlock()
	f.courier.run(ctx)
	f.mu.Lock()
	delete(f.feeds, f)
	f.mu.Unlock()
}

// Offer replaces the alerts of the source. It never waits for a request.
func (f *Feed) Offer(o Offer) {
	f.latest.Store(&o)
	if !o.Quiet {
		for _, c := range f.resenders {
			wait.Wake(c)
		}
	}
	if f.courier != nil {
		f.courier.inbox.put(o, f.keyOf)
	}
}

// Add adds an alert to the last offer, or replaces the one with its ID. It is for a source that cannot tell its state
// now: if there is no last offer, the other alerts stay as they are. It must not run at the same time as Offer.
func (f *Feed) Add(a Alert) {
	o := *f.latest.Load()
	o.Alerts = append(slices.DeleteFunc(slices.Clone(o.Alerts), func(old Alert) bool { return old.ID == a.ID }), a)
	f.latest.Store(&o)
	for _, c := range f.resenders {
		wait.Wake(c)
	}
	if f.courier != nil {
		f.courier.inbox.add(f.keyOf(a.ID), &a)
	}
}

// Busy reports whether notifications may still have to be delivered, so that the feed should keep running.
func (f *Feed) Busy() bool {
	return f.courier != nil && (f.courier.busy.Load() || f.courier.inbox.hasUnrecorded())
}

func (f *Feed) keyOf(alertID string) string { return keyOf(f.id, f.source.Name, alertID) }

// keyOf returns the key of an alert in the outbox and in PagerDuty.
func keyOf(id tenant.ID, source, alertID string) string {
	sum := sha256.Sum256([]byte(string(id) + "\n" + source + "\n" + alertID))
	return hex.EncodeToString(sum[:16])
}
