package remotewrite

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Minutes that can still change are grouped into tiers, newest first. An entry keeps one sum per tier, so
// recounting a tier shows what has changed without storing anything per minute.
//
//	edges[3]          edges[2]              edges[1]          edges[0]
//	   │ days: read hourly │ hours: read every few minutes │ the last minute │
const (
	lastMinute = iota
	hours
	days
	tiers

	allTiers = 1<<tiers - 1
)

// entry is an operation or an edge.
type entry struct {
	subject rollups.Subject
	labels  []label
	id      string // idOf the two above
	level   level
	tier    [tiers]*counters
	// total is everything that was counted, and can decrease. sent is its maximum so far.
	total, sent *counters
	// inherits has a bit for each tier in which an overflow entry may have counted calls of this entry.
	inherits uint8

	active      bool   // it gets samples
	created     int64  // the time of its initial 0 sample; 0 before that
	idleSamples uint32 // accepted samples since the last change; while it is not active, rounds

	// These fields are not stored.
	serial    int     // its number among the entries that this process has added
	bytes     int     // what it counts in ledger.bytes
	claimed   float64 // the calls that it was added for, which may be in an overflow's total
	successor *entry  // the overflow that took over when it was evicted
	// owes has the calls that it has counted for other entries; see moves.go.
	owes   []change
	owedAt time.Time // when it last got a debt
}

// ledger holds the counters of one tenant for one target.
type ledger struct {
	at    int64 // the time of the last samples, in milliseconds since the Unix epoch
	edges [tiers + 1]rollups.Minute
	basis
	kinds   seriesKinds
	entries []*entry          // oldest first
	parked  map[string]*entry // by ID; see overflow.go

	byID          map[string]*entry
	series, bytes int // of all entries except the shared overflows
	maxSeries     int
	serial        int      // of the newest entry
	evicted       []*entry // that still need a stale marker
	// otherGraph has a bit for each tier whose edges were counted by other rules of the service graph.
	otherGraph uint8
	// outdated has a bit for each tier whose edges will change when the compactor counts their blocks again. It is not saved.
	outdated uint8
}

func newLedger(begin rollups.Minute) *ledger {
	l := &ledger{at: begin.Time().UnixMilli(), kinds: defaultKinds, byID: map[string]*entry{}, parked: map[string]*entry{}}
	for i := range l.edges {
		l.edges[i] = begin
	}
	return l
}

func idOf(s rollups.Subject, labels []label) string {
	b := []byte{byte(s)}
	for _, l := range labels {
		b = append(append(append(append(b, l.name...), 0xff), l.value...), 0xff) // 0xff does not occur in UTF-8
	}
	return string(b)
}

func newEntry(s rollups.Subject, labels []label) *entry {
	e := &entry{subject: s, labels: labels, id: idOf(s, labels), level: levelOf(labels), total: newCounters(s), sent: newCounters(s)}
	for i := range e.tier {
		e.tier[i] = newCounters(s)
	}
	e.bytes = len(e.id)
	return e
}

// hasRecentCalls reports whether any tier has calls.
func (e *entry) hasRecentCalls() bool {
	return slices.ContainsFunc(e.tier[:], func(c *counters) bool { return c.calls() != 0 })
}

// isDormant reports whether an entry has nothing to send and nothing to compare with a recount.
func (e *entry) isDormant() bool { return !e.active && !e.total.exceeds(e.sent) && !e.hasRecentCalls() }

func (l *ledger) add(e *entry) *entry {
	l.serial++
	e.serial = l.serial
	l.entries, l.byID[e.id] = append(l.entries, e), e
	l.charge(e, 1)
	return e
}

// release frees the room of an entry. The caller removes it from entries.
func (l *ledger) release(e *entry) {
	delete(l.byID, e.id)
	l.charge(e, -1)
}

func (l *ledger) charge(e *entry, sign int) {
	if e.level != sharedOverflow {
		l.series += sign * l.kinds.seriesOf(e.subject)
		l.bytes += sign * e.bytes
	}
}

// table holds the counts of a time range.
type table struct {
	subject  rollups.Subject
	of       map[*entry]*counters
	complete bool
	outdated bool // see storage.Completeness
	// serial is ledger.serial when the table was read. The calls of newer entries are under an overflow.
	serial int
	// unread, if not nil, reports whether calls of an entry may be under an overflow for another reason.
	unread func(*entry) bool
}

// countersOf returns the counts of an entry, and adds them if they are missing.
func (t *table) countersOf(e *entry) *counters {
	if t.of[e] == nil {
		t.of[e] = newCounters(t.subject)
	}
	return t.of[e]
}

// refresh adds the changes in a tier to the totals, and reports whether spans are gone.
//
// Calls that have moved to another entry count once; see moves.go. Other calls that have disappeared stay in the totals
// if expired is set. Otherwise the total falls below the sent value, and the next calls fill the difference.
func (l *ledger) refresh(tier int, t *table, expired bool) (fewer bool) {
	heirs := l.prepare(t)
	for _, e := range heirs {
		l.surrender(e, tier)
	}
	l.inherit(tier, t)
	// Other rules find other calls among the same spans. Those calls are not new, so no total changes.
	otherRules := t.subject == rollups.Edges && l.otherGraph&(1<<tier) != 0
	var changes []change
	for _, e := range l.entries {
		if e.subject != t.subject {
			continue
		}
		was, now := e.tier[tier], t.countersOf(e)
		if t.complete {
			e.inherits &^= 1 << tier
		} else {
			now.raiseTo(was)
		}
		e.tier[tier] = now
		if !otherRules {
			changes = append(changes, changeOf(e, was, now))
		}
	}
	fewer = removeMoves(t.subject, changes, expired)
	recounted := t.subject == rollups.Edges && l.outdated&(1<<tier) != 0
	for _, c := range changes {
		if expired || recounted {
			c.by.dropNegative()
		}
		c.total.add(c.by)
	}
	if t.subject == rollups.Edges && t.complete {
		l.otherGraph &^= 1 << tier
		l.outdated &^= 1 << tier
	}
	l.noteOutdated(t, tier)
	markHeirs(heirs, tier)
	return fewer
}

// noteOutdated records that a tier has taken the counts of a table. If those are outdated, they change once more when
// the compactor counts their blocks again.
func (l *ledger) noteOutdated(t *table, tier int) {
	if t.outdated {
		l.outdated |= 1 << tier
	}
}

// extend adds the new minutes up to to.
func (l *ledger) extend(to rollups.Minute, tables ...*table) {
	toHours := func(bits uint8) uint8 { return bits&^(1<<lastMinute) | bits>>lastMinute&1<<hours }
	for _, e := range l.entries {
		e.tier[hours].add(e.tier[lastMinute])
		e.tier[lastMinute].clear()
		e.inherits = toHours(e.inherits)
	}
	l.otherGraph = toHours(l.otherGraph)
	l.outdated = toHours(l.outdated)
	for _, t := range tables {
		markHeirs(l.prepare(t), lastMinute)
		l.noteOutdated(t, lastMinute)
		for e, c := range t.of {
			e.tier[lastMinute].add(c)
			e.total.add(c)
		}
	}
	l.edges[1], l.edges[0] = l.edges[0], to
}

// age moves the minutes before to from a tier to the next, or drops them from the last. No total changes. If
// the tables have spans that the tier lacked, the tier is now short by as many, and the next refresh finds
// them.
func (l *ledger) age(tier int, to rollups.Minute, tables ...*table) {
	for _, t := range tables {
		heirs := l.prepare(t)
		for _, e := range heirs {
			l.surrender(e, tier)
		}
		for e, c := range t.of {
			if e.tier[tier].subtract(c); tier+1 < tiers {
				e.tier[tier+1].add(c)
			}
		}
		if tier+1 < tiers {
			markHeirs(heirs, tier+1)
			l.noteOutdated(t, tier+1)
		}
	}
	l.edges[tier+1] = to
}

// spans returns the number of spans that were counted in a tier.
func (l *ledger) spans(tier int) (n spanCount) {
	for _, e := range l.entries {
		if e.subject == rollups.Operations {
			n.calls += e.tier[tier].calls()
			n.errors += e.tier[tier].classic[atErrors]
		}
	}
	return n
}

// settle makes all minutes final, and counts the next ones on another basis.
func (l *ledger) settle(b basis) {
	for e := range l.all {
		for _, c := range e.tier {
			c.clear()
		}
		if !b.options.has(withNative) {
			e.total.native, e.sent.native = nil, nil
		}
	}
	for _, e := range l.entries {
		e.inherits, e.owes = 0, nil
	}
	for i := range l.edges {
		l.edges[i] = l.edges[0]
	}
	l.basis, l.otherGraph = b, 0
}

// all yields the entries, and then the parked ones.
func (l *ledger) all(yield func(*entry) bool) {
	for _, e := range l.entries {
		if !yield(e) {
			return
		}
	}
	for _, e := range l.parked {
		if !yield(e) {
			return
		}
	}
}

// useKinds sets the kinds of series that each entry has.
func (l *ledger) useKinds(kinds seriesKinds) {
	for _, e := range l.entries {
		l.charge(e, -1)
	}
	l.kinds = kinds
	for _, e := range l.entries {
		l.charge(e, 1)
	}
}

// forget removes the entries that get no samples and have no calls in any tier. It is called once a round.
// An entry can lose its tiers early, to an overflow or by settle. So it is parked until it has been idle for
// some rounds.
func (l *ledger) forget(rounds uint32) {
	for e := range l.all {
		if !e.active && e.idleSamples < rounds {
			e.idleSamples++
		}
	}
	l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool {
		if !e.isDormant() {
			return false
		}
		l.release(e)
		l.park(e)
		return true
	})
	for id, e := range l.parked {
		if e.idleSamples >= rounds {
			delete(l.parked, id)
		}
	}
}
