package remotewrite

import (
	"slices"

	"github.com/clewtrace/clew/engine/minutes"
)

// The minutes that may still change are in tiers, the newest first. Of each tier an entry keeps the
// sum, so that reading the tier again shows what has changed: no number is kept by the minute.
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
	// maxValueBytes is the longest value of a label that Mimir takes by default.
	maxValueBytes = 2048
	// maxIDBytes bounds the labels of all entries, so that they fit into a state.
	maxIDBytes = 2 << 20
)

// overflowLabel is all that the series have which count what has none of its own. It is Tempo's.
var overflowLabel = label{"metric_overflow", "true"}

// entry is an operation or an edge.
type entry struct {
	subject minutes.Subject
	labels  []label
	tier    [tiers]counters
	// total is all that was counted. It can fall; sent, the highest that it has been, cannot.
	total, sent counters
	// inherits has a bit for each tier in which the overflow may have counted calls of this entry,
	// before there was room for it.
	inherits uint8

	active      bool   // it gets samples
	created     int64  // the time of its sample 0; 0: it had none yet
	idleSamples uint32 // samples that the receiver has taken since the last change
}

// ledger is the counters of a tenant for one target.
type ledger struct {
	at         int64 // the time of the last samples, in milliseconds since the Unix epoch
	edges      [tiers + 1]minutes.Minute
	attributes []string // of the operations in the tiers, as the tenant's limits name them
	entries    []*entry

	byID            map[string]*entry
	series, idBytes int // of the entries, but for the overflow
	maxSeries       int
}

func newLedger(begin minutes.Minute) *ledger {
	l := &ledger{at: begin.Time().UnixMilli(), byID: map[string]*entry{}}
	for i := range l.edges {
		l.edges[i] = begin
	}
	return l
}

func idOf(s minutes.Subject, labels []label) string {
	b := []byte{byte(s)}
	for _, l := range labels {
		b = append(append(append(append(b, l.name...), 0xff), l.value...), 0xff) // which UTF-8 lacks
	}
	return string(b)
}

func (e *entry) isOverflow() bool { return len(e.labels) == 1 && e.labels[0] == overflowLabel }

func (l *ledger) add(s minutes.Subject, labels []label) *entry {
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

// overflow returns that of a subject; nil if there is none.
func (l *ledger) overflow(s minutes.Subject) *entry { return l.byID[idOf(s, []label{overflowLabel})] }

// entryOf returns the entry that counts for some labels: theirs if there is one or room for one.
func (l *ledger) entryOf(s minutes.Subject, labels []label) *entry {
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

// table is what was read of some minutes.
type table struct {
	subject  minutes.Subject
	of       map[*entry]counters
	complete bool
}

// refresh adds to the totals what has changed in a tier, and reports whether there are fewer calls.
//
// Calls that are gone have expired, or turned out to be another edge's. If expired is set they stay in
// the totals. If not, the total falls below what was sent, and the next calls make up for it.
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
		for i, v := range of(e) { // they change hands, and stay in the total that has them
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

// extend counts the minutes from the newest edge up to another.
func (l *ledger) extend(to minutes.Minute, tables ...table) {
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

// age passes the oldest minutes of a tier, those before to, on to the next; from the last they go
// nowhere. No total changes: if the tables have spans that the tier lacked, it lacks as many now, and
// the next refresh finds that.
func (l *ledger) age(tier int, to minutes.Minute, tables ...table) {
	for _, t := range tables {
		for e, c := range t.of {
			if e.tier[tier].add(c, -1); tier+1 < tiers {
				e.tier[tier+1].add(c, 1)
			}
		}
	}
	l.edges[tier+1] = to
}

// spans returns how many were counted in a tier.
func (l *ledger) spans(tier int) (n float64) {
	for _, e := range l.entries {
		if e.subject == minutes.Operations {
			n += e.tier[tier][atCalls]
		}
	}
	return n
}

// settle takes all minutes as final: with other attributes they cannot be compared with what they were.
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

// forget makes room: it takes out the entries that get no samples, and that no tier has.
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
