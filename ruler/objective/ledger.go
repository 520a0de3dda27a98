package objective

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/engine/minutes"
)

const (
	// FineWindow is the longest that begins on the minute. Longer ones begin on the whole hour before.
	FineWindow = 6 * time.Hour
	// History is how long before its end a Ledger can still count whole windows.
	History = time.Hour

	hour = 60 // minutes
)

// Ledger is the calls of an Indicator: by minute for the last hours, by hour before. It is stored:
// fields keep their names and types, those of Slot their order.
type Ledger struct {
	// Slots are those with calls, ascending. Each is an hour before Fine, and a minute from then on.
	Slots []Slot
	Fine  minutes.Minute
	// From and To are the time that was counted.
	From, To minutes.Minute
	// Reviewed is what To was when all of that time was counted again, for late spans.
	Reviewed minutes.Minute
	// Kinds are those that calls were seen to have.
	Kinds Kinds
	// MinutesLack and HoursLack say what is missing from the slots of each size; empty: nothing.
	MinutesLack, HoursLack string
}

// Slot is the calls of a minute or an hour. Errors, Slow and Near have none in common.
type Slot struct {
	_             struct{} `cbor:",toarray"`
	Start         minutes.Minute
	Calls, Errors uint64
	// Slow are in the buckets of durations above that with the threshold, Near in that one.
	Slow, Near uint64
	// Read is what Near was when its spans were read, and NearSlow how many of those were slow.
	Read, NearSlow uint64
	// Expired: some of its spans are no longer there. Its numbers stay.
	Expired bool
}

func (s *Slot) add(o *Slot) {
	s.Calls, s.Errors, s.Slow, s.Near = s.Calls+o.Calls, s.Errors+o.Errors, s.Slow+o.Slow, s.Near+o.Near
	s.Read, s.NearSlow, s.Expired = s.Read+o.Read, s.NearSlow+o.NearSlow, s.Expired || o.Expired
}

// Clone returns a copy that shares nothing.
func (l *Ledger) Clone() *Ledger {
	c := *l
	c.Slots = slices.Clone(l.Slots)
	return &c
}

// start returns where a window begins that ends before a minute.
func start(to minutes.Minute, window time.Duration) minutes.Minute {
	from := to - min(to, minutes.Minute(window/time.Minute))
	if window > FineWindow {
		from -= from % hour
	}
	return from
}

// find returns the index of the first slot that starts at a minute or later.
func (l *Ledger) find(m minutes.Minute) int {
	i, _ := slices.BinarySearchFunc(l.Slots, m, func(s Slot, m minutes.Minute) int { return int(int64(s.Start) - int64(m)) })
	return i
}

// Count returns the calls of a window that ends before a minute: To, or one up to History earlier.
func (l *Ledger) Count(to minutes.Minute, window time.Duration) Count {
	from := start(to, window)
	var sum Slot
	for i, end := l.find(from), l.find(to); i < end; i++ {
		sum.add(&l.Slots[i])
	}
	return Count{From: from.Time(), Calls: sum.Calls, Errors: sum.Errors, Slow: sum.Slow + sum.NearSlow, Undecided: sum.Near - sum.Read}
}

// Lacks says what is missing from the Count of a window; it is empty if nothing is.
func (l *Ledger) Lacks(window time.Duration) string {
	switch {
	case l.MinutesLack != "" || window <= FineWindow:
		return l.MinutesLack
	case start(l.To, window) < l.From:
		return "the window has become longer, and is not counted yet"
	}
	return l.HoursLack
}

// age forgets what is before from, and makes hours of the minutes before fine.
func (l *Ledger) age(from, fine minutes.Minute) {
	kept := l.Slots[:0]
	for _, s := range l.Slots[l.find(from):] {
		if s.Start < fine {
			s.Start -= s.Start % hour
		}
		if n := len(kept); n > 0 && kept[n-1].Start == s.Start {
			kept[n-1].add(&s)
		} else {
			kept = append(kept, s)
		}
	}
	l.Slots, l.Fine = kept, fine
}

// enter takes what was counted from one minute to another. No slot gets smaller: spans only go when
// they expire, or cannot be read, and they were calls all the same.
func (l *Ledger) enter(counted map[minutes.Minute]*Slot, from, to minutes.Minute, complete bool) {
	for i, end := l.find(from), l.find(to); i < end; i++ {
		old := &l.Slots[i]
		now := counted[old.Start]
		delete(counted, old.Start)
		switch {
		case now == nil || now.Calls < old.Calls || now.Near < old.Near:
			old.Expired = old.Expired || complete
		default:
			now.Read, now.NearSlow = old.Read, old.NearSlow
			*old = *now
		}
	}
	for _, s := range counted {
		l.Slots = append(l.Slots, *s)
	}
	slices.SortFunc(l.Slots, func(a, b Slot) int { return int(int64(a.Start) - int64(b.Start)) })
}
