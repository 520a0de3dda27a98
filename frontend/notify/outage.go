package notify

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/wait"
)

// Without the store, no alert can be saved, and so none reaches a receiver. The notice of that needs no store and no
// tenant, so that a frontend sends it also if it has started during the outage.

const (
	// An outage is told once it has lasted for outageDelay, and is over once the store has worked for outageCalm.
	outageDelay, outageCalm = 2 * time.Minute, time.Minute
	// detectionTime is how long a new process may take to notice an outage that has begun before.
	detectionTime = 90 * time.Second
	// speakerDelay is how long a process must have been the one to tell of an outage. Frontends notice its end one
	// after another, so that each may be that one for a moment.
	speakerDelay = 30 * time.Second
	// stallGrace is how long detection may take to resume after an outage. Until then its stall is no news.
	stallGrace = 5 * time.Minute
)

// WatchStore tells all receivers and Alertmanagers of each outage of the store, and of its end, until ctx ends. outage
// reports whether the store is down, and whether this is the process that says so.
func (n *Notifier) WatchStore(ctx context.Context, outage func() (down, speaks bool)) {
	var senders sync.WaitGroup
	defer senders.Wait()
	var lastSilent time.Time
	began, inherited := n.readOpenNotice() // inherited: the last run of this process has not resolved its notice
	lastDown := time.Now().Add(detectionTime)
	var over chan struct{} // nil unless this process is telling of an outage
	giveUp := func() {}
	defer func() { giveUp() }()
	for range wait.Every(ctx, time.Second) {
		now := time.Now()
		down, speaks := outage()
		if !speaks {
			lastSilent = now
		}
		switch {
		case down:
			lastDown = now
			if began.IsZero() {
				began = now
			}
		case over == nil && !inherited:
			began = time.Time{}
		case now.Sub(lastDown) >= outageCalm:
			if inherited {
				over = make(chan struct{})
				giveUp = n.tellAll(ctx, &senders, notice{n.outageMessage(began), over, false})
			}
			close(over)
			began, over, inherited = time.Time{}, nil, false
		}
		if !down || now.Sub(began) < outageDelay {
			continue
		}
		n.lastOutage.Store(&now)
		if over != nil || now.Sub(lastSilent) < speakerDelay {
			continue
		}
		giveUp() // a late resolution of the last outage would end this one
		senders.Wait()
		n.o.Logger.Error("the store is down, so no alert is sent; telling the receivers", "since", began)
		n.saveOpenNotice(began)
		over, inherited = make(chan struct{}), false
		giveUp = n.tellAll(ctx, &senders, notice{n.outageMessage(began), over, true})
	}
}

// notice is what is told of one outage.
type notice struct {
	opening receivers.Message
	over    <-chan struct{} // closed when the resolution is due
	opens   bool            // if false, only the resolution is sent
}

func (o notice) resolution() receivers.Message {
	m := o.opening
	m.EndsAt, m.Annotations = time.Now(), map[string]string{"summary": "Clew reaches its bucket again"}
	return m
}

// awaitEnd reports false if ctx ends before the outage.
func (o notice) awaitEnd(ctx context.Context) bool {
	select {
	case <-ctx.Done():
	case <-o.over:
	}
	return ctx.Err() == nil
}

// tellAll starts a sender for the Alertmanagers and for each receiver that has a route, and returns what stops them.
func (n *Notifier) tellAll(ctx context.Context, senders *sync.WaitGroup, o notice) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	senders.Go(func() { n.tellAlertmanagers(ctx, o) })
	senders.Go(func() {
		var each sync.WaitGroup
		f := n.file.Load()
		for _, r := range f.Receivers {
			if slices.ContainsFunc(f.Routes, func(route receivers.Route) bool { return slices.Contains(route.Receivers, r.Name) }) {
				each.Go(func() { n.tellReceiver(ctx, r.Name, o) })
			}
		}
		each.Wait()
		if o.awaitEnd(ctx) {
			n.removeOpenNotice()
		}
	})
	return stop
}

func (n *Notifier) tellReceiver(ctx context.Context, receiver string, o notice) {
	if o.opens && !n.insist(ctx, receiver, &o.opening) {
		return
	}
	if o.awaitEnd(ctx) {
		n.insist(ctx, receiver, new(o.resolution()))
	}
}

// tellAlertmanagers returns a while after the resolution. One that has missed it lets the alert expire.
func (n *Notifier) tellAlertmanagers(ctx context.Context, o notice) {
	ctx, stop := context.WithCancel(ctx)
	feed := n.Feed("", Source{Name: "the notice of an outage", Resend: time.Minute, Posted: func(string, error) {}, Logger: n.o.Logger})
	feed.courier = nil // it needs the store
	var running sync.WaitGroup
	running.Go(func() { feed.Run(ctx) })
	defer running.Wait()
	defer stop()
	offer := func(m receivers.Message) {
		feed.Add(Alert{Labels: m.Labels, Annotations: m.Annotations, StartsAt: m.StartsAt, EndsAt: m.EndsAt, GeneratorURL: m.Link, Verbatim: m.Verbatim})
	}
	if o.opens {
		offer(o.opening)
	}
	if o.awaitEnd(ctx) {
		offer(o.resolution())
		wait.Sleep(ctx, outageCalm)
	}
}

// insist sends a message until it arrives. It reports false if the receiver refuses it or is gone, or if ctx ends.
func (n *Notifier) insist(ctx context.Context, receiver string, m *receivers.Message) (arrived bool) {
	for backoff := (wait.Backoff{First: firstRetry, Max: lastRetry}); ; {
		f := n.file.Load()
		if f.Receiver(receiver) == nil {
			return false
		}
		failure := n.send(ctx, f, receiver, m)
		if failure == nil {
			return true
		}
		if failure.Refused || !wait.Sleep(ctx, max(backoff.Next(), failure.Pause)) {
			return false
		}
	}
}

// outageMessage takes the routes of a stalled detection. Its key is the same in all processes and outages, so that
// PagerDuty has one incident if another frontend continues.
func (n *Notifier) outageMessage(began time.Time) receivers.Message {
	m := receivers.Message{StartsAt: began, UI: n.o.UIOf("")}
	m.Link = m.UI + "/"
	m.Labels = map[string]string{}
	maps.Copy(m.Labels, n.o.ExternalLabels)
	maps.Copy(m.Labels, map[string]string{receivers.NameLabel: receivers.IncidentAlert, receivers.KindLabel: receivers.Stalled, receivers.SeverityLabel: "critical"})
	m.Labels["reason"] = "bucket" // else Alertmanager would take a tenant's stall and this notice for one alert
	if n.o.Multitenancy {         // a webhook may rely on the label
		m.Labels["tenant"] = "*"
	}
	m.Verbatim.Labels = slices.Sorted(maps.Keys(m.Labels))
	m.Fingerprint = receivers.Fingerprint(m.Labels)
	m.Key = keyOf("", "outage", m.UI+" "+m.Fingerprint)
	m.Annotations = map[string]string{
		"summary":     "Clew cannot watch your services",
		"description": "Clew has not reached its bucket since " + began.UTC().Format("2006-01-02 15:04 UTC") + ". No incident and no rule pages anybody until it does.",
	}
	return m
}

// isToldAsOutage reports whether an alert is the stall of detection that an outage has caused, of which the receivers know.
func (p *plan) isToldAsOutage(a *Alert) bool {
	last := p.lastOutage.Load()
	if last == nil || a.Labels[receivers.NameLabel] != receivers.IncidentAlert || a.Labels[receivers.KindLabel] != receivers.Stalled || a.StartsAt.After(*last) {
		return false
	}
	until := last.Add(stallGrace)
	if a.resolved() {
		return a.EndsAt.Before(until)
	}
	if p.now.Before(until) {
		p.wakeIn(until.Sub(p.now))
	}
	return p.now.Before(until)
}
