package notify

import (
	"cmp"
	"maps"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
)

// A courier claims a message in the outbox, sends it, and records the outcome. Other couriers leave a claimed
// message alone, so two processes that both believe that they own a tenant do not both send it.

// claimLimit is how long a courier waits for the claim of another one, which has crashed if it is still there. It
// exceeds the time for saving a claim, sending, another round, and saving the outcome. Each courier measures it on
// its own clock.
const claimLimit = 3*storeTimeout + receivers.Timeout + 5*time.Second

// step identifies a message.
type step struct {
	key, receiver string
	resolution    bool
}

// claim identifies one claim of a message.
type claim struct {
	step
	delivery
}

// outcome is the result of sending a message.
type outcome struct {
	step
	at      time.Time
	failure *receivers.Failure
}

// record enters the outcomes that the outbox does not have yet, and ends the courier's claims on all messages that
// it is not sending.
func (p *plan) record() {
	for _, o := range p.outcomes {
		attempt := Attempt{At: o.at.UnixMilli()}
		if o.failure != nil {
			attempt.Error = o.failure.Reason
		}
		if p.box.Attempts == nil {
			p.box.Attempts = map[string]Attempt{}
		}
		p.box.Attempts[o.receiver] = attempt
		e := p.box.entry(o.key)
		if e == nil || e.To[o.receiver] == nil {
			continue
		}
		switch d := e.To[o.receiver]; {
		case o.failure != nil:
			// Each claim counts once, although the outbox may have this outcome already.
			if d.Claim == p.name && !o.failure.MayHaveArrived() {
				d.Missed++
			}
		case o.resolution:
			delete(e.To, o.receiver)
		case !d.Opened:
			*d = delivery{Opened: true, At: attempt.At}
		}
	}
	for _, e := range p.entries() {
		for name, d := range e.To {
			if d.Claim == p.name && p.sending[name] != e.Key {
				d.Claim = ""
			} else if d.Claim != "" && d.Claim != p.name {
				p.watchClaim(step{e.Key, name, d.Opened}, d)
			}
		}
	}
}

// watchClaim ends the claim of another courier once it has lasted too long.
func (p *plan) watchClaim(s step, d *delivery) {
	c := claim{s, *d}
	since := cmp.Or(p.claimedSince[c], p.now)
	p.claims[c] = since
	if p.now.Sub(since) >= claimLimit {
		d.Claim = ""
	} else {
		p.wakeIn(claimPollInterval)
	}
}

// claimNext claims a message for each receiver that can take one, and returns the messages by receiver. passed has
// the receivers whose gates have let this round pass.
func (p *plan) claimNext(passed map[string]bool) map[string]*receivers.Message {
	messages := map[string]*receivers.Message{}
	for _, r := range p.file.Receivers {
		e := p.next(r.Name)
		if e == nil || p.sending[r.Name] != "" {
			continue
		}
		pause := p.contact(r.Name).retryAt.Sub(p.now)
		if pause <= 0 && !passed[r.Name] {
			pause = p.file.gates[r.Name].pass()
		}
		if pause > 0 {
			p.wakeIn(pause)
			continue
		}
		passed[r.Name] = true
		d := e.To[r.Name]
		d.Claim = p.name
		d.Attempts++
		messages[r.Name] = p.message(e, d)
	}
	return messages
}

// next returns the entry whose message a receiver should get next, or nil. That is the first of those with the
// fewest attempts, so that a message on which the receiver fails does not hold up the others. Alerts with the same
// labels keep their order.
func (p *plan) next(receiver string) (next *entry) {
	earlier := map[string]bool{}
	for _, e := range p.entries() {
		d := e.To[receiver]
		if d == nil || !e.isDue(d) && d.Claim == "" || p.refused[step{e.Key, receiver, d.Opened}] {
			continue
		}
		// An opening waits for the offer that follows a deletion, which has its details again.
		waits := earlier[e.Fingerprint] || d.Claim != "" || !e.ended() && p.detailsOf(e) == nil || p.awaitsSuccessor(e, receiver)
		earlier[e.Fingerprint] = true
		if !waits && (next == nil || d.Attempts < next.To[receiver].Attempts) {
			next = e
		}
	}
	return next
}

// textOf returns the details of an entry, or a substitute if a deletion has removed them.
func (p *plan) textOf(e *entry) receivers.Details {
	if d := p.detailsOf(e); d != nil {
		return *d
	}
	return receivers.Details{
		Labels:      map[string]string{receivers.NameLabel: receivers.DeletedAlert},
		Annotations: map[string]string{"summary": "An alert whose details were deleted"},
	}
}

func (p *plan) message(e *entry, d *delivery) *receivers.Message {
	m := &receivers.Message{Details: p.textOf(e), Key: e.Key, Fingerprint: e.Fingerprint, StartsAt: time.UnixMilli(e.Start), UI: p.o.UIOf(p.id)}
	if !d.Opened {
		if m.Outcome() != "" { // the alert has ended meanwhile, which only its resolution may tell
			m.Annotations = maps.Clone(m.Annotations)
			delete(m.Annotations, receivers.OutcomeAnnotation)
			m.Annotations["summary"] = cmp.Or(e.FiringSummary, m.Annotations["summary"])
		}
		return m
	}
	last := p.lastOf(e, d)
	text := p.textOf(last)
	m.EndsAt = time.UnixMilli(max(last.End, e.Start))
	m.Annotations, m.Verbatim.Annotations = map[string]string{}, text.Verbatim.Annotations
	maps.Copy(m.Annotations, text.Annotations)
	if last.Outcome != "" {
		m.Annotations[receivers.OutcomeAnnotation] = last.Outcome
	}
	return m
}
