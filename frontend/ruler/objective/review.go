package objective

import (
	"cmp"
	"context"
	"time"

	"github.com/clewtrace/clew/storage/rollups"
)

// A review counts the hours of a window from the newest to the oldest, for the first time or for late spans. For
// most tenants that is one query. The window of a large tenant has 100,000 blocks and takes minutes, so a
// review goes in slices, and may last for many updates.

// reviewNeed says whether the hours need a review, in ascending order of urgency.
type reviewNeed int

const (
	notDue  reviewNeed = iota
	due                // unless one is under way
	restart            // the newest hours may be wrong
)

const (
	// slowSlice is how long the query for a slice should take at most. A slice of several hours is given up after
	// sliceTimeout.
	slowSlice, sliceTimeout = 2 * time.Second, 5 * time.Second
	// sliceFactor is the factor by which slices grow and shrink.
	sliceFactor = 4
	maxSlice    = uint32(2 * MaxWindow / time.Hour)

	// firstCountFactor multiplies the budget while hours were never counted, because alerts wait for them. The
	// result is at most maxFirstCount.
	firstCountFactor, maxFirstCount = 10, 10 * time.Second
)

// ReviewNow has the next Update begin to count the whole window again.
func (l *Ledger) ReviewNow() {
	l.Reviewed = 0
	l.Unreviewed = 0
	if l.Weighted != nil {
		l.Weighted.ReviewNow()
	}
}

// reviewHours continues the review towards from, until it is complete or has used its budget.
func (l *Ledger) reviewHours(ctx context.Context, src Source, i *Indicator, from rollups.Minute, budget time.Duration) {
	parts := []*Ledger{l}
	if l.Weighted != nil {
		parts = append(parts, l.Weighted)
	}
	if l.Unreviewed = min(l.Unreviewed, l.Fine); from < parts[len(parts)-1].From || from < l.From {
		budget = max(budget, min(firstCountFactor*budget, maxFirstCount))
	}
	// After a slice that lacks something, older ones are still counted, but the next update returns to it.
	lacking := false
	for to, began := l.Unreviewed, time.Now(); to > from && ctx.Err() == nil && time.Since(began) < budget; {
		first := to - min(rollups.Minute(max(l.Slice, 1))*hour, to-from)
		lacks, tooLong := l.countSlice(ctx, src, i, first, to)
		if tooLong {
			continue
		}
		if to = first; lacking {
			continue
		}
		lacking = lacks != ""
		for _, p := range parts {
			if p.HoursLack = lacks; !lacking {
				p.From, l.Unreviewed = min(p.From, first), first
			}
		}
	}
	if l.Unreviewed <= from {
		l.Unreviewed = 0
	}
}

// countSlice counts some hours, and adapts Slice to the time that this takes. tooLong is true if they should be
// counted again in smaller slices.
func (l *Ledger) countSlice(ctx context.Context, src Source, i *Indicator, from, to rollups.Minute) (lacks string, tooLong bool) {
	began, hours := time.Now(), uint32(to-from)/hour
	if hours > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, sliceTimeout)
		defer cancel()
	}
	if lacks = l.recount(ctx, query{src, i, false}, from, to, hour); l.Weighted != nil {
		lacks = cmp.Or(lacks, l.recount(ctx, query{src, i, true}, from, to, hour))
	}
	took := time.Since(began)
	if took > slowSlice {
		l.Slice = max(hours/sliceFactor, 1)
	} else if took < slowSlice/sliceFactor {
		l.Slice = min(max(l.Slice, hours*sliceFactor), maxSlice)
	}
	return lacks, lacks != "" && hours > 1 && took > slowSlice
}
