package remotewrite

import (
	"slices"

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
)

const (
	// maxValueBytes is the longest label value that Mimir accepts by default.
	maxValueBytes = 2048
	// maxIDBytes bounds the labels of all entries, so that they fit into the state object.
	maxIDBytes = 2 << 20
)

// overflowLabel is the only label of the series that count calls without a series of their own. Tempo uses the
// same one.
var overflowLabel = label{"metric_overflow", "true"}

// entry is an operation or an edge.
type entry struct {
	subject rollups.Subject
	labels  []label
	tier    [tiers]counters
	// total is everything that was counted, and can decrease. sent is its maximum so far.
	total, sent counters
	// inherits has a bit for each tier in which the overflow entry may have counted calls of this entry before
	// it existed.
	inherits uint8

	active      bool   // it gets samples
	created     int64  // the time of its initial 0 sample; 0 before that
	idleSamples uint32 // accepted samples since the last change
}

// ledger holds the counters of one tenant for one target.
type ledger struct {
	at         int64 // the time of the last samples, in milliseconds since the Unix epoch
	edges      [tiers + 1]rollups.Minute
	attributes []string // that the operations in the tiers are grouped by
	entries    []*entry

	byID            map[string]*entry
	series, idBytes int // of all entries except the overflow
	maxSeries       int
}

func newLedger(begin rollups.Minute) *ledger {
	l := &ledger{at: begin.Time().UnixMilli(), byID: map[string]*entry{}}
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

func (e *entry) isOverflow() bool { return len(e.labels) == 1 && e.labels[0] == overflowLabel }

func (l *ledger) add(s rollups.Subject, labels []label) *entry {
	e := &entry{subject: s, labels: labels, total: newCounters(s), sent: newCounters(s)}
	for i := range e.tier {
		e.tier[i] = newCounters(s)
	}
	id := idOf(s, labels)
	l.entries, l.byID[id] = append(l.entries, e), e
	if !e.isOverflow() {
		l.series, l.idBytes = l.series+seriesOf(s), l.idBytes+len(id)
	}
	return e
}

// overflow returns the overflow entry of a subject, or nil.
func (l *ledger) overflow(s rollups.Subject) *entry { return l.byID[idOf(s, []label{overflowLabel})] }

// entryOf returns the entry that counts a label set: its own if that exists or fits, otherwise the overflow.
func (l *ledger) entryOf(s rollups.Subject, labels []label) *entry {
	id := idOf(s, labels)
	if e := l.byID[id]; e != nil {
		return e
	}
	over := l.overflow(s)
	if l.series+seriesOf(s) > l.maxSeries || l.idBytes+len(id) > maxIDBytes || slices.ContainsFunc(labels, func(l label) bool { return len(l.value) > maxValueBytes }) {
		if over == nil {
			over = l.add(s, []label{overflowLabel})
		}
		return over
	}
	e := l.add(s, labels)
	for i := 0; i < tiers && over != nil; i++ {
		if over.tier[i][atCalls] != 0 {
			e.inherits |= 1 << i
		}
	}
	return e
}

// table holds the counts of a time range.
type table struct {
	subject  rollups.Subject
	of       map[*entry]counters
	complete bool
}

// refresh adds the changes in a tier to the totals, and reports whether the number of calls has decreased.
//
// Calls that have disappeared have either expired or turned out to belong to another edge. If expired is set,
// they stay in the totals. Otherwise the total falls below the sent value, and the next calls fill the
// difference.
func (l *ledger) refresh(tier int, t table, expired bool) (fewer bool) {
	over, zeros := l.overflow(t.subject), newCounters(t.subject)
	of := func(e *entry) counters {
		if c := t.of[e]; c != nil {
			return c
		}
		return zeros
	}
	for _, e := range l.entries {
		if e.subject != t.subject || e.inherits&(1<<tier) == 0 || over == nil {
			continue
		}
		for i, v := range of(e) { // the calls move to this entry, and stay in the overflow's total
			more := max(v-e.tier[tier][i], 0)
			e.tier[tier][i] += more
			over.tier[tier][i] -= more
		}
	}
	for _, e := range l.entries {
		if e.subject != t.subject {
			continue
		}
		was, now := e.tier[tier], of(e)
		if t.complete {
			e.inherits &^= 1 << tier
			fewer = fewer || now[atCalls] < was[atCalls]
		}
		for i, v := range now {
			if !t.complete {
				v = max(v, was[i])
			}
			if v > was[i] || !expired {
				e.total[i] += v - was[i]
			}
			was[i] = v
		}
	}
	return fewer
}

// extend adds the new minutes up to to.
func (l *ledger) extend(to rollups.Minute, tables ...table) {
	for _, e := range l.entries {
		e.tier[hours].add(e.tier[lastMinute], 1)
		clear(e.tier[lastMinute])
		if e.inherits&(1<<lastMinute) != 0 {
			e.inherits = e.inherits&^(1<<lastMinute) | 1<<hours
		}
	}
	for _, t := range tables {
		for e, c := range t.of {
			e.tier[lastMinute].add(c, 1)
			e.total.add(c, 1)
		}
	}
	l.edges[1], l.edges[0] = l.edges[0], to
}

// age moves the minutes before to from a tier to the next, or drops them from the last. No total changes. If
// the tables have spans that the tier lacked, the tier is now short by as many, and the next refresh finds
// them.
func (l *ledger) age(tier int, to rollups.Minute, tables ...table) {
	for _, t := range tables {
		for e, c := range t.of {
			if e.tier[tier].add(c, -1); tier+1 < tiers {
				e.tier[tier+1].add(c, 1)
			}
		}
	}
	l.edges[tier+1] = to
}

// spans returns the number of spans that were counted in a tier.
func (l *ledger) spans(tier int) (n float64) {
	for _, e := range l.entries {
		if e.subject == rollups.Operations {
			n += e.tier[tier][atCalls]
		}
	}
	return n
}

// settle makes all minutes final. With other attributes, they cannot be compared with their earlier counts.
func (l *ledger) settle(attributes []string) {
	for _, e := range l.entries {
		for _, c := range e.tier {
			clear(c)
		}
		e.inherits = 0
	}
	for i := range l.edges {
		l.edges[i] = l.edges[0]
	}
	l.attributes = attributes
}

// forget removes the entries that get no samples and have no calls in any tier.
func (l *ledger) forget() {
	l.entries = slices.DeleteFunc(l.entries, func(e *entry) bool {
		if e.active || e.total.exceeds(e.sent) || slices.ContainsFunc(e.tier[:], func(c counters) bool { return c[atCalls] != 0 }) {
			return false
		}
		id := idOf(e.subject, e.labels)
		delete(l.byID, id)
		if !e.isOverflow() {
			l.series, l.idBytes = l.series-seriesOf(e.subject), l.idBytes-len(id)
		}
		return true
	})
}
