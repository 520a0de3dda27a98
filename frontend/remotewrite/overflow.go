package remotewrite

import (
	"slices"

	"github.com/clewtrace/clew/storage/rollups"
)

// A call is counted in the first of these entries that exists:
//
//   - its own;
//   - for an operation, the overflow of its service and status, which counts towards max_series;
//   - the shared overflow of its subject, which does not.
//
// Each is the parent of the one before. When an entry is added or evicted, calls that were already counted
// belong to another entry from then on. They move between the tiers of the two, and no total changes.
//
// An evicted entry is parked: it has no series and no calls in its tiers, but keeps its last value. If it gets
// room again, it continues from that value.

// overflowLabel marks the series that count calls without a series of their own. Tempo uses the same one.
var overflowLabel = label{"metric_overflow", "true"}

// level is the place of an entry in the list above.
type level uint8

const (
	ownSeries level = iota
	serviceOverflow
	sharedOverflow
)

func levelOf(labels []label) level {
	switch {
	case !slices.Contains(labels, overflowLabel) || valueOf(labels, "span_kind") != "": // an attribute may have that name
		return ownSeries
	case len(labels) > 1:
		return serviceOverflow
	}
	return sharedOverflow
}

func valueOf(labels []label, name string) string {
	for _, l := range labels {
		if l.name == name {
			return l.value
		}
	}
	return ""
}

// serviceOverflowLabels returns the labels of the service's overflow for a call, or nil if it has none. The
// status stays, so that the error rate of the service is still correct.
func serviceOverflowLabels(s rollups.Subject, labels []label) []label {
	service := valueOf(labels, "service")
	if s != rollups.Operations || service == "" || len(service) > maxValueBytes {
		return nil
	}
	return appendLabel([]label{overflowLabel, {"service", service}}, "status_code", valueOf(labels, "status_code"))
}

// overflow returns the shared overflow of a subject, or nil.
func (l *ledger) overflow(s rollups.Subject) *entry { return l.byID[idOf(s, []label{overflowLabel})] }

// overflowOfService returns the service's overflow for a call, or nil.
func (l *ledger) overflowOfService(s rollups.Subject, labels []label) *entry {
	if of := serviceOverflowLabels(s, labels); of != nil {
		return l.byID[idOf(s, of)]
	}
	return nil
}

// entryOf returns the entry that counts a call. It adds none but the shared overflow.
func (l *ledger) entryOf(s rollups.Subject, labels []label) *entry {
	if e := l.byID[idOf(s, labels)]; e != nil {
		return e
	}
	if e := l.overflowOfService(s, labels); e != nil {
		return e
	}
	if e := l.overflow(s); e != nil {
		return e
	}
	e := newEntry(s, []label{overflowLabel})
	l.addHeir(e)
	return e
}

// parent returns the nearest overflow above an entry, or nil.
func (l *ledger) parent(e *entry) *entry {
	if e.level == sharedOverflow {
		return nil
	}
	if p := l.overflowOfService(e.subject, e.labels); p != nil && p != e {
		return p
	}
	return l.overflow(e.subject)
}

// addHeir adds an entry whose earlier calls may have been counted in an overflow.
func (l *ledger) addHeir(e *entry) {
	if was := l.parked[e.id]; was != nil {
		e.total, e.sent, e.created = was.total, was.sent, was.created
		delete(l.parked, e.id)
	}
	l.markInherited(l.add(e))
}

// markInherited marks the tiers in which the overflows above an entry have calls.
func (l *ledger) markInherited(e *entry) {
	if p := l.parent(e); p != nil {
		e.inherits |= p.inherits
		for i, c := range p.tier {
			if c.calls() != 0 {
				e.inherits |= 1 << i
			}
		}
	}
}

// evict ends an entry at the value that was sent, after its room was released. An overflow takes over its
// tiers, and the calls that were not sent yet. The caller removes it from entries.
func (l *ledger) evict(e *entry) {
	e.successor = l.entryOf(e.subject, e.labels)
	for i, c := range e.tier {
		e.successor.tier[i].add(c)
		c.clear()
	}
	unsent := e.total.above(e.sent)
	e.successor.total.add(unsent)
	e.total.combine(e.sent, func(total, sent float64, _ bool) float64 { return min(total, sent) })
	if e.active {
		l.evicted = append(l.evicted, e)
	}
	e.active, e.idleSamples = false, 0
	l.park(e)
}

// park keeps the last value of a dormant entry, after its room was released.
func (l *ledger) park(e *entry) {
	if e.sent.calls() > 0 {
		e.inherits, l.parked[e.id] = allTiers, e
	}
}

// prepare brings a table up to date with the entries, which later reads may have evicted or added. It returns
// the heirs: the entries whose calls the table may have under an overflow, children before their parents.
func (l *ledger) prepare(t *table) (heirs []*entry) {
	overflows := false
	for e, c := range t.of {
		if overflows = overflows || e.level != ownSeries || e.successor != nil; e.successor != nil {
			delete(t.of, e)
			t.countersOf(e.successor).add(c)
		}
	}
	for level := ownSeries; overflows && level < sharedOverflow; level++ {
		for _, e := range l.entries {
			if e.subject != t.subject || e.level != level || e.serial <= t.serial && (t.unread == nil || !t.unread(e)) {
				continue
			}
			if p := l.parent(e); p != nil && (t.of[p] != nil || t.of[l.overflow(e.subject)] != nil) {
				heirs = append(heirs, e)
			}
		}
	}
	return heirs
}

func markHeirs(heirs []*entry, tier int) {
	for _, e := range heirs {
		e.inherits |= 1 << tier
	}
}

// surrender moves the calls of a tier from an entry to its parent, which it must have.
func (l *ledger) surrender(e *entry, tier int) {
	l.parent(e).tier[tier].add(e.tier[tier])
	e.tier[tier].clear()
	e.inherits |= 1 << tier
}

// inherit moves the calls of a tier from the overflows to the entries that the table has them under. They stay
// in the overflow's total. So do late calls among them, which the overflow then seems to have gained.
func (l *ledger) inherit(tier int, t *table) {
	for level := ownSeries; level < sharedOverflow; level++ {
		for _, e := range l.entries {
			if e.subject != t.subject || e.level != level || e.inherits&(1<<tier) == 0 {
				continue
			}
			// An overflow's tier is negative after it has handed on calls that it has yet to inherit itself.
			if p := l.parent(e); p != nil {
				more := t.countersOf(e).above(e.tier[tier])
				e.tier[tier].add(more)
				p.tier[tier].subtract(more)
			}
		}
	}
}
