package notify

import "cmp"

// A source ends an alert in favour of a successor if the problem goes on under other labels. No receiver may then be
// left without a firing alert, so the resolution waits for the opening of the successor.

// maxSuccessors bounds a chain of successors. A severity can rise only a few times.
const maxSuccessors = 8

// awaitsSuccessor reports whether the resolution of an entry must not be sent to a receiver yet. A receiver to which
// the successor has no route waits until any other has had it.
func (p *plan) awaitsSuccessor(e *entry, receiver string) bool {
	if !e.To[receiver].Opened {
		return false
	}
	for range maxSuccessors {
		if e.Next == "" {
			return false
		}
		key := e.Next
		e = p.box.entry(key)
		if e == nil {
			return p.mayAdd(key)
		}
		own := e.To[receiver]
		if own != nil && !own.Opened || own == nil && !e.ended() && p.isUntold(e) {
			return true
		}
	}
	return false
}

// mayAdd reports whether an alert without an entry may yet get one: after the next offer, or when the outbox has room.
func (p *plan) mayAdd(key string) bool {
	_, waitsForRoom := p.leftOut[key]
	return waitsForRoom || p.offer == nil || p.offer.partial
}

// inherit gives a new entry without a route the receivers of its predecessors, and reports whether there are any.
// Its labels may differ from theirs in more than the severity, and the problem must stay open somewhere.
func (p *plan) inherit(e *entry) bool {
	for _, earlier := range p.entries() {
		a := p.alert(earlier)
		if earlier.Next != e.Key && (a == nil || a.Successor == "" || p.keyOf(a.Successor) != e.Key) {
			continue
		}
		for name := range earlier.To {
			e.addDelivery(name)
		}
	}
	return len(e.To) > 0
}

// isUntold reports whether an entry has receivers, and none of them has had its opening.
func (p *plan) isUntold(e *entry) (untold bool) {
	for name, d := range e.To {
		if d.Opened {
			return false
		}
		untold = untold || p.file.Receiver(name) != nil
	}
	return untold
}

// passEndBack is for an entry that has ended before a receiver has had it. The predecessors that still fire there tell
// of its end in place of their own, which would say that the problem goes on.
func (p *plan) passEndBack(e *entry, receiver string) {
	for _, earlier := range p.box.Entries {
		if d := earlier.To[receiver]; d != nil && d.Opened && earlier.ended() && p.lastOf(earlier, d).Next == e.Key {
			d.EndsWith = e.Key
		}
	}
}

// lastOf returns the entry of whose end the resolution of a delivery tells.
func (p *plan) lastOf(e *entry, d *delivery) *entry {
	if d.EndsWith == "" {
		return e
	}
	return cmp.Or(p.box.entry(d.EndsWith), e)
}
