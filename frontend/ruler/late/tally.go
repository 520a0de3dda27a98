// Package late lets alerting rules see the spans that arrive after the evaluation that should have counted them. A span
// is dated by its start and sent at its end, so a long span is a late one.
//
//	Tally of the tenant ─► Changes ─► due evaluations of a Record ─► the ruler repeats them ─► News
//
// Nothing stores when a span has arrived. So one query a minute tallies the tenant's spans by their start, and shows
// which minutes have changed. Only the evaluations that have counted such a minute are repeated, whatever their language.
// Those of a rule that relates spans are also repeated at some fixed ages.
// A Record knows what they found before, and tells what is new.
//
// Tallies and records are stored as CBOR, so their fields must keep their names, types and order. They are immutable.
package late

import (
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Bound is how long after its start a span may arrive.
const Bound = 24 * time.Hour

// Tally has the totals of a tenant's spans.
type Tally struct {
	Totals map[slot]total
}

// slot is twice a minute for its first instant, and one more for the rest of it. TraceQL counts that instant with the
// minute before.
type slot uint32

// total has more than the number of spans, because a span can be replaced by a copy that ends later.
type total struct {
	_             struct{} `cbor:",toarray"`
	Spans, Errors uint64
	Seconds       float64
}

// Change says that spans have arrived which start from First to Last.
type Change struct {
	First, Last time.Time
	// Longest is at least the duration of each.
	Longest time.Duration
}

// Request returns the request whose answer NewTally takes.
func Request(now time.Time) *rollups.Request {
	return &rollups.Request{From: rollups.Of(now.Add(-Bound - time.Minute)), To: rollups.Of(now) + 1, Step: 1, By: rollups.ByState, Durations: true}
}

// NewTally adds up an answer. If that is incomplete, the totals of an earlier tally stay where they are higher, so that
// spans do not seem to arrive when they can be read again. old may be nil.
func NewTally(req *rollups.Request, a *rollups.Answer, old *Tally) *Tally {
	t := &Tally{Totals: map[slot]total{}}
	for _, s := range a.Series {
		for i := range s.Points {
			p := &s.Points[i]
			at := 2 * slot(p.Minute)
			if s.State&rollups.OnMinute == 0 {
				at++
			}
			sum := t.Totals[at]
			sum.Spans += uint64(p.Calls)
			sum.Errors += uint64(p.Errors)
			sum.Seconds += p.Durations.Seconds()
			t.Totals[at] = sum
		}
	}
	if old != nil && !a.Completeness.Complete() {
		for at, was := range old.Totals {
			if rollups.Minute(at/2) >= req.From && was.Spans > t.Totals[at].Spans {
				t.Totals[at] = was
			}
		}
	}
	return t
}

// Since returns what has arrived since an earlier tally, in order. Spans that are gone are no change.
func (t *Tally) Since(old *Tally) (changes []Change) {
	for _, at := range slices.Sorted(maps.Keys(t.Totals)) {
		was, is := old.Totals[at], t.Totals[at]
		if is.Spans <= was.Spans && is.Seconds <= was.Seconds && (is.Spans < was.Spans || is.Errors == was.Errors) {
			continue
		}
		c := Change{First: rollups.Minute(at / 2).Time(), Longest: Bound}
		c.Last = c.First
		if at%2 == 1 {
			c.Last = c.First.Add(time.Minute - 1)
			c.First = c.First.Add(1)
		}
		if gained := is.Seconds - was.Seconds; is.Spans > was.Spans && gained >= 0 && gained < Bound.Seconds() {
			c.Longest = time.Duration(gained * float64(time.Second))
		}
		changes = append(changes, c)
	}
	return changes
}

// All returns every time with spans as a change.
func (t *Tally) All() []Change { return t.Since(&Tally{}) }
