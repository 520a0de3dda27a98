package objective

import (
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

const (
	// FineWindow is the longest window that starts on a minute. Longer ones start on the preceding full hour.
	FineWindow = 6 * time.Hour
	// History is how far before its end a Ledger can still count full windows.
	History = time.Hour

	hour = 60 // minutes
)

// Ledger holds the calls of an Indicator: by minute for the last hours, and by hour before that. It is stored,
// so fields must keep their names and types, and those of Slot their order.
type Ledger struct {
	// Slots lists the slots with calls, in ascending order. They are hours before Fine, and minutes from then
	// on.
	Slots []Slot
	Fine  rollups.Minute
	// From and To bound the time that was counted.
	From, To rollups.Minute
	// Reviewed is the value of To when all minutes were last recounted for late spans.
	Reviewed rollups.Minute
	// Kinds are the span kinds that calls have had.
	Kinds Kinds
	// MinutesLack and HoursLack describe what is missing from the slots of each size. Empty means nothing.
	MinutesLack, HoursLack string

	// If a stored ledger lacks the following fields, they are counted again from the spans.

	// LastSampled is the start of the latest slot with sampled calls, or 0.
	LastSampled rollups.Minute `cbor:",omitempty"`
	// Unreviewed is the end of the hours that the current review has not reached, or 0 between reviews. Slice is
	// the number of hours that it counts with one query.
	Unreviewed rollups.Minute `cbor:",omitempty"`
	Slice      uint32         `cbor:",omitempty"`
	// Weighted has the same calls with their weights. The slots above always count stored spans. It doubles the queries,
	// so it is nil until a call is sampled.
	Weighted *Ledger `cbor:",omitempty"`
	// Spans is for Indicator.Requests, and counts the spans of all roles. It tells requests that have got another role
	// from those that have expired.
	Spans *Ledger `cbor:",omitempty"`
	// Renamed is set if calls have had another operation than the indicator's, so that a search for that misses them.
	Renamed bool `cbor:",omitempty"`
}

// Slot holds the calls of a minute or an hour. Errors, Slow and Near are disjoint.
type Slot struct {
	_             struct{} `cbor:",toarray"`
	Start         rollups.Minute
	Calls, Errors Number
	// Slow counts the calls in coarse buckets above the threshold's bucket, and Near those in that bucket.
	Slow, Near Number
	// Read is the value of Near when those calls were decided, and NearSlow the number of them that were slow.
	Read, NearSlow Number
	// Expired is set if some of the spans were deleted. The counts stay.
	Expired bool
}

func (s *Slot) add(o *Slot) {
	s.Calls, s.Errors, s.Slow, s.Near = s.Calls+o.Calls, s.Errors+o.Errors, s.Slow+o.Slow, s.Near+o.Near
	s.Read, s.NearSlow, s.Expired = s.Read+o.Read, s.NearSlow+o.NearSlow, s.Expired || o.Expired
}

// Clone returns a copy that shares nothing.
func (l *Ledger) Clone() *Ledger {
	c := *l
	if c.Slots = slices.Clone(l.Slots); l.Weighted != nil {
		c.Weighted = l.Weighted.Clone()
	}
	if l.Spans != nil {
		c.Spans = l.Spans.Clone()
	}
	return &c
}

// start returns the beginning of the window that ends before a minute.
func start(to rollups.Minute, window time.Duration) rollups.Minute {
	from := to - min(to, rollups.Minute(window/time.Minute))
	if window > FineWindow {
		from -= from % hour
	}
	return from
}

// find returns the index of the first slot that starts at a minute or later.
func (l *Ledger) find(m rollups.Minute) int {
	i, _ := slices.BinarySearchFunc(l.Slots, m, func(s Slot, m rollups.Minute) int { return int(int64(s.Start) - int64(m)) })
	return i
}

// Count returns the calls of a window that ends before a minute: To, or one up to History earlier.
func (l *Ledger) Count(to rollups.Minute, window time.Duration) Count {
	return l.Between(start(to, window), to)
}

// Steps divides the time from a minute, or from the first calls after it, up to To into at most n steps that split no
// slot. It returns the start of the first step and their length.
func (l *Ledger) Steps(from rollups.Minute, n int) (first, step rollups.Minute) {
	first = from
	if len(l.Slots) > 0 {
		first = max(from, l.Slots[0].Start)
	}
	unit := rollups.Minute(1)
	if first < l.Fine {
		unit, first = hour, first-first%hour
	}
	reach := unit * rollups.Minute(n)
	return first, unit * max(1, (l.To-min(first, l.To)+reach-1)/reach)
}

// Between returns the calls of the slots that start in a time range.
func (l *Ledger) Between(from, to rollups.Minute) Count {
	sum := l.sum(from, to)
	stored := sum.Calls
	if l.Weighted != nil {
		sum = l.Weighted.sum(from, to)
	}
	return Count{From: from.Time(), Calls: sum.Calls, Errors: sum.Errors, Slow: sum.Slow + sum.NearSlow, Undecided: minus(sum.Near, sum.Read), Stored: stored}
}

func (l *Ledger) sum(from, to rollups.Minute) (sum Slot) {
	for i, end := l.find(from), l.find(to); i < end; i++ {
		sum.add(&l.Slots[i])
	}
	return sum
}

// Lacks describes what is missing from the Count of a window. It is empty if the count is complete.
func (l *Ledger) Lacks(window time.Duration) string {
	switch {
	case l.Weighted != nil && l.Weighted.Lacks(window) != "":
		return l.Weighted.Lacks(window)
	case l.MinutesLack != "" || window <= FineWindow:
		return l.MinutesLack
	case l.HoursLack == "" && start(l.To, window) < l.From:
		return "the older hours of the window are not counted yet"
	}
	return l.HoursLack
}

// age drops the slots before from, and merges the minutes before fine into hours.
func (l *Ledger) age(from, fine rollups.Minute) {
	if l.Spans != nil {
		l.Spans.age(from, fine)
	}
	if fine < l.Fine { // the previous owner's clock was ahead, and hourly slots cannot be split
		l.Slots = l.Slots[:l.find(fine)]
	}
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

// markWhole enters a complete answer into l.Spans, and sets isWhole.
func (l *Ledger) markWhole(counted map[rollups.Minute]*recounted, from, to rollups.Minute) {
	all := map[rollups.Minute]*recounted{}
	for start, c := range counted {
		spans := Number(math.Round(float64(c.spans)))
		c.isWhole = spans >= l.Spans.sum(start, start+1).Calls
		all[start] = &recounted{Start: start, Calls: spans}
	}
	l.Spans.enter(all, from, to, true)
}

// enter stores the counts of a time range. Only a slot that is whole can shrink: spans disappear only when they expire
// or cannot be read, and they still were calls.
func (l *Ledger) enter(counted map[rollups.Minute]*recounted, from, to rollups.Minute, complete bool) {
	for i, end := l.find(from), l.find(to); i < end; i++ {
		old := &l.Slots[i]
		now := counted[old.Start]
		delete(counted, old.Start)
		switch {
		case now == nil || !now.isWhole && (now.Calls < old.Calls || now.Near < old.Near):
			old.Expired = old.Expired || complete
		default:
			if now.Near >= old.Near {
				now.Read = old.Read
				now.NearSlow = old.NearSlow
			}
			*old = now.Slot
		}
	}
	for _, s := range counted {
		l.Slots = append(l.Slots, s.Slot)
	}
	l.Slots = slices.DeleteFunc(l.Slots, func(s Slot) bool { return s.Calls == 0 })
	slices.SortFunc(l.Slots, func(a, b Slot) int { return int(int64(a.Start) - int64(b.Start)) })
}

// enterWeighted stores the weighted counts of a time range, after enter has stored those without weights. A
// weighted slot may shrink, because the tenant's weight attribute may have changed. But if some of its spans
// are gone, it stays as it is. If they were gone before weights were turned on, it counts the stored spans.
func (l *Ledger) enterWeighted(counted map[rollups.Minute]*recounted, from, to rollups.Minute, complete bool) {
	w := l.Weighted
	var slots []Slot
	for _, plain := range l.Slots[l.find(from):l.find(to)] {
		var old *Slot
		if i := w.find(plain.Start); i < len(w.Slots) && w.Slots[i].Start == plain.Start {
			old = &w.Slots[i]
		}
		switch now := counted[plain.Start]; {
		case now != nil && (now.isWhole || now.stored >= plain.Calls):
			if old != nil && same(old.Near, now.Near) && same(old.Read, old.Near) {
				now.Read, now.NearSlow = now.Near, min(old.NearSlow, now.Near)
			}
			slots = append(slots, now.Slot)
		case old != nil:
			old.Expired = old.Expired || complete
			slots = append(slots, *old)
		case complete:
			plain.Expired = true
			slots = append(slots, plain)
		}
	}
	w.Slots = slices.Replace(w.Slots, w.find(from), w.find(to), slots...)
}
