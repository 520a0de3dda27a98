package storage

import (
	"fmt"
	"time"
)

// An offer is the length of a shorter time range, with the same end, that a query should be able to read within its
// budgets. 0 means that there is none.

// Offer returns the offer of an answer that ran out of time.
func (c *Completeness) Offer() (shortest time.Duration) {
	for _, f := range c.Failed {
		if f.Offer > 0 && (shortest == 0 || f.Offer < shortest) {
			shortest = f.Offer
		}
	}
	return shortest
}

// OfferClause returns the end of a message that has an offer, such as "; try the last 3 days of the range".
func OfferClause(offer time.Duration) string {
	if offer < time.Minute {
		return ""
	}
	n, unit := offer/time.Minute, "minute"
	if day := 24 * time.Hour; offer > day && offer%day == 0 {
		n, unit = offer/day, "day"
	} else if offer%time.Hour == 0 {
		n, unit = offer/time.Hour, "hour"
	}
	if n > 1 {
		unit = fmt.Sprintf("%d %ss", int64(n), unit)
	}
	return "; try the last " + unit + " of the range"
}
