package notify

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/notify/receivers"
)

const (
	// absenceLimit is how long an open alert must be missing from the offers before it counts as resolved. For a few
	// seconds, the outbox may have alerts of a new owner that the old one does not know.
	absenceLimit = 2 * time.Minute
	// giveUpAfter is for how long after the end of an alert its notifications are tried.
	giveUpAfter = 72 * time.Hour
	// rememberFor is how long a finished entry is kept after its end. A new owner may offer it for Validity.
	rememberFor = time.Hour
)

// plan is one attempt of a courier to bring the entries of its source up to date.
type plan struct {
	*courier
	box    *outbox
	file   *file
	routes receivers.Routes
	offer  *offered // may be nil
	now    time.Time
	lag    func(age time.Duration) time.Duration // storeclock.Clock.LagFor, which may ask the store
	behind func() time.Duration                  // storeclock.Clock.Behind, likewise

	// room is how many bytes the entries of the source may still grow. addNew sets it.
	room int
	// wakeAt is when the plan may have another result without a new offer. Zero means never.
	wakeAt time.Time
	// missing and claims are the next values of courier.missingSince and courier.claimedSince.
	missing map[string]time.Time
	claims  map[claim]time.Time
	// leftOut is the next value of courier.withoutRoom, and dropped has the reason for each delivery that was given up.
	leftOut map[string]bool
	dropped []string
}

func (p *plan) wakeIn(d time.Duration) {
	if p.wakeAt.IsZero() || d < p.wakeAt.Sub(p.now) {
		p.wakeAt = p.now.Add(d)
	}
}

// passed reports whether a stored time is longer ago than age by both the machine's and the store's clock.
func (p *plan) passed(millis int64, age time.Duration) bool {
	over := p.now.Sub(time.UnixMilli(millis)) - age
	return over > 0 && over > p.lag(age)
}

// entries returns those of the source.
func (p *plan) entries() []*entry {
	return slices.DeleteFunc(slices.Clone(p.box.Entries), func(e *entry) bool { return e.Source != p.source.Name })
}

// alert returns the offered form of an entry, or nil.
func (p *plan) alert(e *entry) *Alert {
	if p.offer == nil {
		return nil
	}
	return p.offer.alerts[e.Key]
}

// detailsOf returns the newest details of an entry, or nil if a deletion has removed them.
func (p *plan) detailsOf(e *entry) *receivers.Details {
	if a := p.alert(e); a != nil {
		return a.details()
	}
	return e.Details
}

// apply changes the outbox, except for new claims.
func (p *plan) apply() {
	p.record()
	p.box.Mutes = slices.DeleteFunc(p.box.Mutes, func(m Mute) bool { return p.passed(m.Until, 0) })
	saved := p.offer != nil && !p.offer.unsaved
	if saved {
		p.addNew()
		for _, e := range p.entries() {
			p.follow(e)
			p.keepLastWords(e)
		}
	}
	for _, e := range p.entries() {
		p.applyMutes(e)
		p.giveUp(e)
	}
	p.forget(saved)
	maps.DeleteFunc(p.box.Attempts, func(name string, _ Attempt) bool { return p.file.Receiver(name) == nil })
}

// forget removes the texts that no message needs any more, and later their entries.
func (p *plan) forget(hasSavedOffer bool) {
	quoted := map[string]bool{}
	for _, e := range p.entries() {
		for _, d := range e.To {
			quoted[d.EndsWith] = true
		}
	}
	p.box.Entries = slices.DeleteFunc(p.box.Entries, func(e *entry) bool {
		if e.Source != p.source.Name || !e.ended() || len(e.To) > 0 || quoted[e.Key] {
			return false
		}
		e.Details, e.Fingerprint, e.FiringSummary = nil, "", ""
		return hasSavedOffer && p.alert(e) == nil && p.passed(e.agesFrom(), rememberFor)
	})
}

// addNew adds the offered alerts that have a route and no entry, the oldest first.
func (p *plan) addNew() {
	known := map[string]bool{}
	p.room = maxSourceBytes
	for _, e := range p.entries() {
		known[e.Key] = true
		p.room -= e.bytes()
	}
	var added []*entry
	for key, a := range p.offer.alerts {
		if known[key] || a.Lapsed || p.isToldAsOutage(a) {
			continue
		}
		e := &entry{Key: key, Source: p.source.Name, Start: a.StartsAt.UnixMilli(), Details: a.details()}
		if p.route(e, a) || p.inherit(e) {
			added = append(added, e)
		}
	}
	slices.SortStableFunc(added, func(a, b *entry) int {
		// Resolved alerts come first, whatever the clocks say, because a firing one may succeed them.
		resolved := p.alert(a).resolved()
		switch {
		case resolved == p.alert(b).resolved():
			return cmp.Or(cmp.Compare(a.Start, b.Start), cmp.Compare(a.Key, b.Key))
		case resolved:
			return -1
		}
		return 1
	})
	firing := map[string]bool{}
	for _, e := range added {
		e.Fingerprint, e.Details = receivers.Fingerprint(e.Details.Labels), shortened(e.Details)
		if e.bytes() > p.room {
			p.leftOut[e.Key] = p.alert(e).resolved()
			continue
		}
		p.room -= e.bytes()
		firing[e.Fingerprint] = !p.alert(e).resolved()
		p.box.Entries = append(p.box.Entries, e)
	}
	// A webhook knows an alert by its labels, so a late resolution of an earlier period would end the new one.
	for _, e := range p.entries() {
		if !e.ended() && firing[e.Fingerprint] && p.alert(e) == nil {
			p.withdraw(e)
		}
	}
}

// route adds the missing deliveries of an entry, and reports whether its alert has a route.
func (p *plan) route(e *entry, a *Alert) bool {
	names := p.routes.Receivers(a.details())
	for _, name := range names {
		if !p.hasStandIn(a, name) {
			e.addDelivery(name)
		}
	}
	return len(names) > 0
}

// hasStandIn reports whether a receiver has had a stand-in of an alert, or is about to.
func (p *plan) hasStandIn(a *Alert, receiver string) bool {
	return slices.ContainsFunc(a.StandIns, func(id string) bool {
		e := p.box.entry(p.keyOf(id))
		if e == nil || e.To[receiver] == nil {
			return false
		}
		return e.To[receiver].Opened || e.isDue(e.To[receiver])
	})
}

// follow applies the offer to an entry.
func (p *plan) follow(e *entry) {
	a := p.alert(e)
	switch {
	case e.ended(), a == nil && p.offer.partial:
	case a == nil:
		since := cmp.Or(p.missingSince[e.Key], p.now)
		p.missing[e.Key] = since
		left := absenceLimit - p.now.Sub(since)
		if left > 0 {
			p.wakeIn(left)
		} else {
			p.withdraw(e)
		}
	case a.resolved():
		p.end(e, a.EndsAt, a.details().Outcome())
		if a.Successor != "" {
			e.Next = p.keyOf(a.Successor)
		}
	case !a.Lapsed:
		p.route(e, a) // the file may have a new route
	}
}

// keepLastWords stores the details of a resolution that is due. The next owner may send it before it has an offer, and
// those of the opening would say that the problem goes on.
func (p *plan) keepLastWords(e *entry) {
	a := p.alert(e)
	if a == nil || !a.resolved() || e.Details == nil || len(e.To) == 0 {
		return
	}
	p.room += e.bytes()
	e.Details = shortened(a.details())
	if e.bytes() > p.room {
		e.Details.Annotations, e.FiringSummary = nil, ""
	}
	p.room -= e.bytes()
}

// end ends an entry whose Details are still those of its opening. outcome is empty for a recovery.
func (p *plan) end(e *entry, at time.Time, outcome string) {
	p.room += e.bytes()
	e.Outcome = outcome
	for _, d := range e.To {
		if !d.Opened && outcome != "" && e.Details != nil {
			e.FiringSummary = cmp.Or(e.Details.Annotations["summary"], e.Details.Labels[receivers.NameLabel])
		}
	}
	p.room -= e.bytes()
	e.End = max(at.UnixMilli(), e.Start, 1)
	e.Behind = p.behind().Milliseconds()
}

// withdraw ends an entry that its source no longer offers. Nothing says that it has recovered.
func (p *plan) withdraw(e *entry) {
	p.end(e, p.now, receivers.Withdrawn)
	if e.Details != nil {
		e.Details.Annotations = e.Details.WithOutcome(e.Outcome, "Clew has lost track of this alert, and cannot tell whether it has recovered.")
	}
}

// applyMutes holds back the opening of a muted alert, and drops it if the alert ends meanwhile.
func (p *plan) applyMutes(e *entry) {
	details := p.detailsOf(e)
	mutes := slices.DeleteFunc(slices.Clone(p.box.Mutes), func(m Mute) bool { return !m.isActive(p.now) })
	isMuted := len(e.To) > 0 && len(mutes) > 0
	var mutedFor map[string]bool
	switch {
	case !isMuted:
	case details == nil: // so it stays as it was while there is any mute
		isMuted = e.Muted
	default:
		isMuted, mutedFor = p.mutesOf(details, mutes)
	}
	e.Muted = isMuted
	for name, d := range e.To {
		if details != nil || len(mutes) == 0 {
			d.Muted = !isMuted && mutedFor[name]
		}
		switch {
		case !e.Muted && !d.Muted, d.Opened:
		case !e.ended():
			p.wakeIn(pollInterval) // any frontend can end the mute
		default:
			p.skipOpening(e, name, droppedMuted)
		}
	}
}

// skipOpening gives up the opening of an ended alert. Only a receiver that may have had it gets the resolution.
func (p *plan) skipOpening(e *entry, receiver, reason string) {
	switch d := e.To[receiver]; {
	case d.Claim != "": // the outcome of that request decides
	case d.mayHaveArrived():
		*d = delivery{Opened: true}
	default:
		p.drop(e, receiver, reason)
		p.passEndBack(e, receiver)
	}
}

// mutesOf reports whether all forms of an alert are muted, and for which receivers all those are that routes send them.
func (p *plan) mutesOf(d *receivers.Details, mutes []Mute) (all bool, byReceiver map[string]bool) {
	all = true
	byReceiver = map[string]bool{}
	for _, form := range d.Forms() {
		isMuted := slices.ContainsFunc(mutes, func(m Mute) bool { return m.Matches(form) })
		all = all && isMuted
		for _, name := range p.routes.Receivers(form) {
			soFar, isKnown := byReceiver[name]
			byReceiver[name] = isMuted && (soFar || !isKnown)
		}
	}
	return all, byReceiver
}

// giveUp drops the deliveries of an ended alert that cannot succeed.
func (p *plan) giveUp(e *entry) {
	if !e.ended() {
		return
	}
	for name, d := range e.To {
		switch {
		case p.sending[name] == e.Key:
		case p.passed(e.agesFrom(), giveUpAfter):
			p.drop(e, name, droppedExpired)
		case !p.refused[step{e.Key, name, d.Opened}]:
		case d.Opened:
			p.drop(e, name, droppedRefused)
		default:
			p.skipOpening(e, name, droppedRefused)
		}
	}
}

func (p *plan) drop(e *entry, receiver, reason string) {
	delete(e.To, receiver)
	p.dropped = append(p.dropped, reason)
}
