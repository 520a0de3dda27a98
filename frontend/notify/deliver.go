package notify

import (
	"context"
	"crypto/rand"
	"log/slog"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
	"github.com/clewtrace/clew/internal/loglimit"
	"github.com/clewtrace/clew/internal/wait"
)

const (
	// storeTimeout limits one change of the outbox, and stopTimeout all attempts to save the last one.
	storeTimeout, stopTimeout = 10 * time.Second, 5 * time.Second
	// The outbox is read after each pollInterval while an alert is muted, and after each claimPollInterval while
	// another courier has a claim.
	pollInterval, claimPollInterval = 15 * time.Second, 2 * time.Second
	// After a failure of a receiver or the store, the pause doubles from firstRetry up to these.
	firstRetry, lastRetry, lastStoreRetry = time.Second, time.Minute, 10 * time.Second
)

// courier delivers the openings and resolutions of a feed to receivers. Each receiver gets one message at a time.
// Apart from inbox, busy and rounds, its fields belong to the goroutine of run.
type courier struct {
	*Feed
	name  string // in claims
	inbox inbox
	busy  atomic.Bool
	// rounds is held during each round, so that a deletion can wait for the one that has an earlier offer.
	rounds sync.Mutex

	// sending has the key of the entry whose message is on its way to each receiver.
	sending  map[string]string
	finished chan outcome
	// outcomes are those that the outbox may not have yet.
	outcomes []outcome
	contacts map[string]*contact
	// refused has the messages that the receivers of usedFile have refused.
	refused  map[step]bool
	usedFile *file

	// These say since when an open entry has been missing from the offers, and since when a claim has been seen.
	missingSince map[string]time.Time
	claimedSince map[claim]time.Time
	// withoutRoom has the alerts that did not fit into the outbox, and says whether each is resolved.
	withoutRoom map[string]bool
	pending     int // its part of the gauge
}

// contact is what a courier knows about a receiver.
type contact struct {
	backoff  wait.Backoff
	retryAt  time.Time
	failures loglimit.Streak
}

func newCourier(f *Feed) *courier {
	c := &courier{Feed: f, name: rand.Text(), sending: map[string]string{}, finished: make(chan outcome)}
	c.inbox.changed, c.inbox.lost = make(chan struct{}, 1), f.m.dropped.WithLabelValues(droppedFull).Inc
	c.busy.Store(true) // until it has read the outbox
	return c
}

func (c *courier) contact(receiver string) *contact {
	if c.contacts[receiver] == nil {
		c.contacts[receiver] = &contact{
			backoff:  wait.Backoff{First: firstRetry, Max: lastRetry},
			failures: loglimit.Streak{Log: c.source.Logger.With("receiver", receiver), Level: slog.LevelError, Failed: "a receiver does not accept notifications", Recovered: "a receiver accepts notifications again"},
		}
	}
	return c.contacts[receiver]
}

func (c *courier) run(ctx context.Context) {
	failures := loglimit.Streak{Log: c.source.Logger, Level: slog.LevelError, Failed: "cannot read or save the outbox; notifications wait", Recovered: "the outbox is saved again"}
	backoff := wait.Backoff{First: firstRetry, Max: lastStoreRetry}
	var err error
	for ctx.Err() == nil {
		var wakeAt time.Time
		wakeAt, err = c.round(ctx, true)
		if ctx.Err() != nil {
			break
		}
		failures.Note(err)
		if err != nil {
			c.m.storeFailures.Inc()
			wakeAt = time.Now().Add(backoff.Next())
		} else {
			backoff.Reset()
		}
		c.await(ctx, wakeAt)
	}
	c.stop(context.WithoutCancel(ctx), err != nil)
}

// await returns when there is a reason for another round, or ctx has ended.
func (c *courier) await(ctx context.Context, until time.Time) {
	var due <-chan time.Time
	if !until.IsZero() {
		due = time.After(time.Until(until))
	}
	select {
	case <-ctx.Done():
	case <-due:
	case <-c.inbox.changed:
	case <-c.usedFile.replaced:
	case o := <-c.finished:
		c.note(o)
	}
}

// stop waits for the requests, and leaves the outbox without claims. inDoubt says that the last round has failed,
// and may have saved one.
func (c *courier) stop(ctx context.Context, inDoubt bool) {
	defer func() { c.m.pending.Sub(float64(c.pending)) }()
	for len(c.sending) > 0 {
		c.note(<-c.finished)
	}
	if !inDoubt && len(c.outcomes) == 0 && !c.inbox.hasUnrecorded() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, stopTimeout)
	defer cancel()
	for {
		_, err := c.round(ctx, false)
		if err == nil {
			return
		}
		if !wait.Sleep(ctx, stopTimeout/10) {
			c.source.Logger.Warn("cannot save the outbox; the last notifications may be repeated", "err", err)
			return
		}
	}
}

// note takes the outcome of a request.
func (c *courier) note(o outcome) {
	delete(c.sending, o.receiver)
	c.outcomes = append(c.outcomes, o)
	contact := c.contact(o.receiver)
	if o.failure == nil {
		contact.failures.Note(nil)
		contact.backoff.Reset()
		return
	}
	contact.failures.Note(o.failure)
	if o.failure.Refused {
		c.refused[o.step] = true
	} else {
		contact.retryAt = o.at.Add(contact.backoff.Next())
	}
}

// round changes the outbox once, and with send starts the requests that it has claimed there. It returns when the
// next round is due if nothing happens, or zero for never.
func (c *courier) round(ctx context.Context, send bool) (wakeAt time.Time, err error) {
	c.rounds.Lock()
	defer c.rounds.Unlock()
	if current := c.file.Load(); current != c.usedFile {
		c.usedFile, c.refused, c.contacts = current, map[step]bool{}, map[string]*contact{}
	}
	storeCtx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	var p *plan
	var messages map[string]*receivers.Message
	passed := map[string]bool{}
	err = c.update(storeCtx, c.id, func(box *outbox) error {
		p = c.newPlan(storeCtx, box)
		p.apply()
		if send {
			messages = p.claimNext(passed)
		}
		return nil
	})
	if err != nil {
		c.busy.Store(true)
		return time.Time{}, err
	}
	for receiver, m := range messages {
		c.sending[receiver] = m.Key
		go c.post(context.WithoutCancel(ctx), p.file, receiver, m) // a cancelled request may still arrive
	}
	c.adopt(p)
	return p.wakeAt, nil
}

func (c *courier) newPlan(ctx context.Context, box *outbox) *plan {
	p := &plan{courier: c, box: box, file: c.usedFile, routes: c.routesOf(c.usedFile, c.id), offer: c.inbox.get(), now: time.Now(),
		missing: map[string]time.Time{}, claims: map[claim]time.Time{}, leftOut: map[string]bool{}}
	lags := map[time.Duration]time.Duration{}
	p.lag = func(age time.Duration) time.Duration {
		if _, isKnown := lags[age]; !isKnown {
			lags[age] = c.o.Clock.LagFor(ctx, age)
		}
		return lags[age]
	}
	p.behind = sync.OnceValue(func() time.Duration {
		d, _ := c.o.Clock.Behind(ctx) // the outbox cannot be saved without the store either
		return d
	})
	return p
}

func (c *courier) post(ctx context.Context, f *file, receiver string, m *receivers.Message) {
	failure := c.send(ctx, f, receiver, m)
	if failure != nil {
		f.gates[receiver].hold(failure.Pause)
	}
	c.finished <- outcome{step{m.Key, receiver, !m.EndsAt.IsZero()}, time.Now(), failure}
}

// adopt takes over the results of a plan whose outbox is saved.
func (c *courier) adopt(p *plan) {
	for _, reason := range p.dropped {
		c.m.dropped.WithLabelValues(reason).Inc()
	}
	if len(p.leftOut) > 0 && len(c.withoutRoom) == 0 {
		c.source.Logger.Error("the outbox is full; some alerts are not sent until others resolve", "alerts", len(p.leftOut))
	}
	for key, resolved := range c.withoutRoom {
		if resolved && p.offer != nil && p.offer.alerts[key] == nil {
			c.m.dropped.WithLabelValues(droppedFull).Inc()
		}
	}
	c.outcomes, c.missingSince, c.claimedSince, c.withoutRoom = nil, p.missing, p.claims, p.leftOut
	pending, unfinished := 0, map[string]bool{}
	for _, e := range p.entries() {
		for name, d := range e.To {
			if p.file.Receiver(name) == nil {
				continue
			}
			unfinished[e.Key] = true
			if e.isDue(d) && !p.awaitsSuccessor(e, name) {
				pending++
			}
		}
	}
	maps.DeleteFunc(c.refused, func(s step, _ bool) bool { return !unfinished[s.key] })
	c.m.pending.Add(float64(pending - c.pending))
	c.pending = pending
	c.busy.Store(len(unfinished) > 0)
	if p.offer != nil && !p.offer.unsaved {
		c.inbox.setRecorded(p.offer)
	}
}
