package objective

import (
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// Missed is a past time at which an alert would have fired, if the calls had arrived in time.
type Missed struct {
	Burn
	At          rollups.Minute
	Long, Short Count
	// Length is the time that all such evaluations cover. This is the latest.
	Length time.Duration
}

// Missed compares the evaluations of an alert since a minute in a ledger and in an earlier version of it. Those that
// have lost their minutes are judged at full hours.
func (o *Objective) Missed(fast bool, old, l *Ledger, since rollups.Minute) (m Missed, found bool) {
	changed := false
	if since = max(since, old.From); old.Weighted != nil { // what it has not counted has not arrived since
		since = max(since, old.Weighted.From)
	}
	for from := since - since%hour; from+1 < l.To; {
		at := from + 1
		if from < l.Fine {
			at = from + hour
		}
		// Weights and decided calls change the counts too, but no call has arrived then.
		was, is := old.sum(from, at), l.sum(from, at)
		changed = changed || is.Calls > was.Calls || is.Errors > was.Errors || is.Slow+is.Near > was.Slow+was.Near
		if changed {
			now, burns := o.burningAt(fast, l, at, l.Fine)
			if burns && !o.wasBurning(fast, old, min(at, old.To), l.Fine) { // after old.To, the alert has stayed as it was
				now.Length = m.Length + at.Time().Sub(from.Time())
				m, found = now, true
			}
		}
		from = at
	}
	return m, found
}

func (o *Objective) wasBurning(fast bool, l *Ledger, at, fine rollups.Minute) bool {
	_, burns := o.burningAt(fast, l, at, fine)
	return burns
}

// burningAt returns the first condition of an alert that holds at a minute. A window that starts before fine does so at
// a full hour.
func (o *Objective) burningAt(fast bool, l *Ledger, at, fine rollups.Minute) (Missed, bool) {
	count := func(window time.Duration) Count {
		from := start(at, window)
		if from < fine {
			from -= from % hour
		}
		return l.Between(from, at)
	}
	for _, b := range o.Burns(fast) {
		short := count(b.Short)
		if o.BurnRate(short) <= b.Rate {
			continue
		}
		long := count(b.Long)
		if burns, _ := o.Burning(b, long, short); burns {
			return Missed{Burn: b, At: at, Long: long, Short: short}, true
		}
	}
	return Missed{}, false
}
