package storeclock

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// JumpKey is the object that keeps the jumps in doubt, so that a restart does not end the doubt.
const JumpKey = "~clock-jump"

const (
	// minJump is the shortest jump that is doubted.
	minJump = time.Hour
	// MaxDoubt is the longest time for which a jump is doubted for all purposes.
	MaxDoubt = 24 * time.Hour
	// maxJumps bounds the stored list.
	maxJumps = 100
)

// jump is a time by which the clock has advanced while no process saw it pass. A directory has the machine's
// clock, so nothing tells a wrong clock from an outage. The jump therefore adds to no age for a while, in
// which the operator can correct the clock. It never adds to a retention that is shorter than itself, unless it is confirmed.
type jump struct {
	Length time.Duration `json:"length_ns"`
	Until  time.Time     `json:"doubted_until"`
}

func newJump(now time.Time, length time.Duration) jump {
	return jump{Length: length, Until: now.Add(min(length, MaxDoubt)).UTC()}
}

// at returns the time by the clock just after the jump.
func (j jump) at() time.Time { return j.Until.Add(-min(j.Length, MaxDoubt)) }

// jumps each end at their own time. Otherwise the doubt would never end on a machine that sleeps every day. They are in
// the order in which they occurred. Readings share the list, so it is replaced and never modified.
type jumps []jump

// inDoubt returns the total length of the jumps that are still doubted, and the longest of them.
func (list jumps) inDoubt(now time.Time) (total, longest time.Duration) {
	for _, j := range list {
		if now.Before(j.Until) && j.Length > 0 {
			total += j.Length
			longest = max(longest, j.Length)
		}
	}
	return total, longest
}

// For returns the reading by which some retentions are judged. Its Due also leaves out each jump that would end one of
// them for all data at once, until the data from before the jump has reached that age without it. Data from after the
// jump therefore expires on time. Only Clock.Confirm makes such a jump count.
func (r Reading) For(retentions ...time.Duration) Reading {
	for _, retention := range retentions {
		due := r.Store
		for _, j := range slices.Backward(r.jumps) {
			switch {
			case j.Length > retention && due.Sub(j.at()) < retention:
				r.Unconfirmed = max(r.Unconfirmed, j.Length)
				due = due.Add(-j.Length)
			case r.Store.Before(j.Until):
				due = due.Add(-j.Length)
			}
		}
		r.Due = earlier(r.Due, due)
	}
	return r
}

// Confirm makes all jumps so far count toward ages. It returns their total length.
func (c *Clock) Confirm(ctx context.Context) (total time.Duration, err error) {
	if _, err := c.Read(ctx); err != nil {
		return 0, err
	}
	if err := c.takeTurn(ctx); err != nil {
		return 0, err
	}
	defer func() { <-c.turn }()
	if len(c.jumps) == 0 {
		return 0, nil
	}
	if err := c.store.Delete(ctx, JumpKey); err != nil {
		return 0, fmt.Errorf("confirm the jumps of the clock: %w", err)
	}
	for _, j := range c.jumps {
		total += j.Length
	}
	c.jumps = nil
	c.jumped.Store(0)
	c.o.Logger.Info("the clock was confirmed, so its jumps count toward retention", "by", total.Round(time.Minute))
	return total, nil
}

// recall reads what earlier processes have seen.
func (c *Clock) recall(ctx context.Context) error {
	last, err := c.store.Stat(ctx, Key)
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	c.lastRun = last.Modified.Round(0)
	if !c.o.DoubtJumps {
		return nil
	}
	if c.jumps, err = readList[jump](ctx, c.store, JumpKey); err != nil {
		return err
	}
	if c.setbacks, err = readList[setback](ctx, c.store, SetbackKey); err != nil {
		return err
	}
	c.storeTime = c.lastRun
	return nil
}

// readList returns nil for an object that is missing or damaged.
func readList[T any](ctx context.Context, store backend.Store, key string) (list []T, err error) {
	raw, _, err := store.Read(ctx, key, "")
	if err != nil && !errors.Is(err, backend.ErrNotFound) {
		return nil, err
	}
	if json.Unmarshal(raw, &list) != nil {
		list = nil
	}
	return list, nil
}

// save only logs a failure. Retention must go on, because it may be what frees the disk.
func (c *Clock) save(ctx context.Context, key string, list any) {
	raw, err := json.Marshal(list)
	if err == nil {
		err = c.store.Put(ctx, key, raw)
	}
	if err != nil {
		c.o.Logger.Warn("cannot record the jump of the clock, so it will count after a restart", "err", err)
	}
}

// noteJump records that the clock is ahead of what was expected, or behind.
func (c *Clock) noteJump(ctx context.Context, now time.Time, ahead time.Duration) {
	if ahead.Abs() < minJump {
		return
	}
	level := slog.LevelInfo
	if ahead.Abs() > MaxDoubt {
		level = slog.LevelWarn
	}
	if ahead < 0 {
		var undone bool
		c.jumps, undone = c.jumps.afterSetback(now, -ahead)
		c.noteSetback(ctx, now, -ahead, undone)
		c.o.Logger.Log(ctx, level, "the clock was set back; if it is wrong now, correct it", "by", -ahead.Round(time.Minute))
	} else {
		corrected := c.noteCorrection(ctx, now, ahead)
		c.jumps = c.jumps.moved(corrected)
		if rest := ahead - corrected; rest >= minJump {
			added := newJump(now, rest)
			c.jumps = append(c.jumps.stillNeeded(now.Add(-rest)), added)
			c.o.Logger.Log(ctx, level, "the clock has jumped ahead, or Clew was not running; that time does not count toward any retention yet, so correct the clock now if it is wrong",
				"by", rest.Round(time.Minute), "counts_from", added.Until.Format(time.RFC3339))
		}
	}
	c.save(ctx, JumpKey, c.jumps)
}

// afterSetback returns the jumps after the clock was set back, and whether that has undone one of them.
func (list jumps) afterSetback(now time.Time, by time.Duration) (_ jumps, undone bool) {
	for i, j := range slices.Backward(list) {
		if j.Length > by-minJump {
			rest := newJump(now, max(j.Length-by, 0))
			return slices.Concat(list[:i], list[i+1:].moved(-by), jumps{rest}), true
		}
	}
	return list.moved(-by), false
}

// moved returns the jumps as they are dated by a clock that was moved.
func (list jumps) moved(by time.Duration) jumps {
	out := slices.Clone(list)
	for i := range out {
		out[i].Until = out[i].Until.Add(by)
	}
	return out
}

// stillNeeded returns the jumps after which Clew has not yet run for as long as they were. No retention is affected by
// the others. It keeps the longest ones if there are too many.
func (list jumps) stillNeeded(now time.Time) (out jumps) {
	for _, j := range slices.Backward(list) {
		if now.Sub(j.at()) < j.Length {
			out = append(out, j)
		}
		now = now.Add(-j.Length)
	}
	if len(out) >= maxJumps {
		shortest := slices.Index(out, slices.MinFunc(out, func(a, b jump) int { return cmp.Compare(a.Length, b.Length) }))
		out = slices.Delete(out, shortest, shortest+1)
	}
	slices.Reverse(out)
	return out
}
