package storeclock

import (
	"context"
	"encoding/json"
	"errors"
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
	// maxDoubt is the longest time for which a jump is doubted.
	maxDoubt = 24 * time.Hour
)

// jump is a time by which the clock has advanced while no process saw it pass. A directory has the machine's
// clock, so nothing tells a wrong clock from an outage. The jump therefore adds to no age for a while, in
// which the operator can correct the clock.
type jump struct {
	Length time.Duration `json:"length_ns"`
	Until  time.Time     `json:"doubted_until"`
}

func newJump(now time.Time, length time.Duration) jump {
	return jump{Length: length, Until: now.Add(min(length, maxDoubt)).UTC()}
}

// jumps each end at their own time. Otherwise the doubt would never end on a machine that sleeps every day.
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

// recall reads what earlier processes have seen.
func (c *Clock) recall(ctx context.Context) error {
	last, err := c.store.Stat(ctx, Key)
	if errors.Is(err, backend.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	raw, _, err := c.store.Read(ctx, JumpKey, "")
	if err != nil && !errors.Is(err, backend.ErrNotFound) {
		return err
	}
	if json.Unmarshal(raw, &c.jumps) != nil {
		c.jumps = nil
	}
	c.storeTime = last.Modified.Round(0)
	return nil
}

// noteJump records that the clock is ahead of what was expected. A jump back cancels a jump ahead.
func (c *Clock) noteJump(ctx context.Context, now time.Time, ahead time.Duration) {
	if ahead.Abs() < minJump {
		return
	}
	level := slog.LevelInfo
	if ahead.Abs() > maxDoubt {
		level = slog.LevelWarn
	}
	if ahead > 0 {
		added := newJump(now, ahead)
		c.jumps = slices.DeleteFunc(c.jumps, func(j jump) bool { return !now.Before(j.Until) })
		c.jumps = append(c.jumps, added)
		c.o.Logger.Log(ctx, level, "the clock has jumped ahead, or Clew was not running; that time does not count toward any retention yet, so correct the clock now if it is wrong",
			"by", ahead.Round(time.Minute), "counts_from", added.Until.Format(time.RFC3339))
	} else {
		doubted, _ := c.jumps.inDoubt(now)
		c.jumps = jumps{newJump(now, max(doubted+ahead, 0))}
		c.o.Logger.Log(ctx, level, "the clock was set back; if it is wrong now, correct it, because new data would expire early", "by", -ahead.Round(time.Minute))
	}
	raw, err := json.Marshal(c.jumps)
	if err == nil {
		err = c.store.Put(ctx, JumpKey, raw)
	}
	if err != nil { // retention must go on, because it may be what frees the disk
		c.o.Logger.Warn("cannot record the jump of the clock, so it will count after a restart", "err", err)
	}
}
