package storeclock

import (
	"context"
	"slices"
	"time"
)

// SetbackKey is the object that keeps the times in which the clock was behind.
const SetbackKey = "~clock-setback"

// setback is a time in which the clock may have been behind, so that data got too early a date. From and To are by
// that clock. Only the last of a list is open, which means that it has no To and no Correction yet.
type setback struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to,omitzero"`
	// Length is by how much the clock was set back. Unexplained is the part of it that has undone no jump ahead.
	Length      time.Duration `json:"length_ns"`
	Unexplained time.Duration `json:"unexplained_ns,omitempty"`
	// Correction is the jump ahead that has ended the setback.
	Correction time.Duration `json:"correction_ns,omitempty"`
}

// Misdated reports whether data with a date may have been stored while the clock was behind, and may therefore be
// younger than a retention although its date says otherwise.
func (r Reading) Misdated(stored time.Time, retention time.Duration) bool {
	return slices.ContainsFunc(r.setbacks, func(s setback) bool {
		merged := s.To.Add(retention / 10) // a merge gives its outputs the date of its newest input
		isWithin := !stored.Before(s.From) && !stored.After(merged)
		return s.Correction > 0 && isWithin && r.Due.Sub(earlier(stored, s.To).Add(s.Correction)) < retention
	})
}

// takeOpen returns a copy of the closed setbacks, and the open one, which is zero if there is none.
func (c *Clock) takeOpen() (closed []setback, open setback) {
	closed = slices.Clone(c.setbacks)
	if last := len(closed) - 1; last >= 0 && closed[last].Correction == 0 {
		return closed[:last], closed[last]
	}
	return closed, setback{}
}

// noteSetback records that the clock was set back. undone says that it was probably ahead before.
func (c *Clock) noteSetback(ctx context.Context, now time.Time, by time.Duration, undone bool) {
	closed, open := c.takeOpen()
	if open.Unexplained == 0 { // the clock was probably right until now
		open = setback{From: now}
	}
	open.From = earlier(open.From, now.Add(-minJump)).UTC() // data is stored before the clock is read
	open.Length += by
	if !undone {
		open.Unexplained += by
	}
	c.setbacks = append(closed[max(len(closed)-maxJumps, 0):], open)
	c.save(ctx, SetbackKey, c.setbacks)
}

// noteCorrection ends the open setback if a jump ahead is long enough for that. It returns the part of the jump that
// has only corrected the clock.
func (c *Clock) noteCorrection(ctx context.Context, now time.Time, ahead time.Duration) time.Duration {
	closed, open := c.takeOpen()
	if open.Length == 0 || ahead <= open.Length-minJump {
		return 0
	}
	open.To = now.Add(-ahead).UTC()
	open.Correction = ahead
	c.setbacks = append(closed, open)
	c.save(ctx, SetbackKey, c.setbacks)
	c.o.Logger.Info("the clock was behind; what was stored meanwhile is kept for its whole retention", "by", open.Length.Round(time.Minute))
	return min(open.Unexplained, ahead)
}
