package snapshot

import (
	"math"
	"time"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
)

// This file chooses the shorter time range that is offered to a query which exceeds a budget.

// rangeAfter returns the length of the part of the query's time range that follows a time.
func (s *Snapshot) rangeAfter(start uint64) time.Duration {
	if s.within == nil {
		return 0
	}
	part := storage.TimeRange{Start: max(start, s.within.Start), End: s.within.End}
	if part.End != 0 && part.End <= part.Start {
		return 0
	}
	return time.Duration(min(part.Length(s.began), math.MaxInt64))
}

// offer is plan.Offer for the query's range. fits shows where blocks end and what they cost, so the offer to a
// namespace-restricted user does not use it.
func (s *Snapshot) offer(fits time.Duration) time.Duration {
	if s.reader != nil {
		fits = 0
	}
	return plan.Offer(s.rangeAfter(0), fits)
}

// refusal returns the error for a query that exceeds a budget. One that aggregates a time range gets an offer.
func (s *Snapshot) refusal(field, reason string, fits time.Duration) *storage.RequestError {
	err := &storage.RequestError{Field: field, Reason: reason}
	if s.forecast != nil {
		err.Offer = s.offer(fits)
		err.Reason += storage.OfferClause(err.Offer)
	}
	return err
}

// offerWithout returns the offer for an answer that had no time for a source. Sources are read newest first, so
// the query has got as far as that one, with nearly all of its time, of which an offer should need half.
func (s *Snapshot) offerWithout(src *Source) time.Duration {
	return s.offer(s.rangeAfter(src.Bounds.MaxStart) / 2)
}
