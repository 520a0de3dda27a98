package storeclock

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"github.com/clewtrace/clew/storage/backend"
)

// JumpKey is the object that keeps the last jump, so that a restart does not end the doubt.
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

// inDoubt returns the length of the jump if it is still doubted, and otherwise 0.
func (j jump) inDoubt(now time.Time) time.Duration {
	if now.Before(j.Until) {
		return max(j.Length, 0)
	}
	return 0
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
	if json.Unmarshal(raw, &c.jump) != nil {
		c.jump = jump{}
	}
	c.storeTime = last.Modified.Round(0)
	return nil
}

// noteJump records that the clock is ahead of what was expected. A jump back cancels a jump ahead.
func (c *Clock) noteJump(ctx context.Context, now time.Time, ahead time.Duration) {
	if ahead.Abs() < minJump {
		return
	}
	length := max(c.jump.inDoubt(now)+ahead, 0)
	c.jump = jump{Length: length, Until: now.Add(min(length, maxDoubt)).UTC()}
	level := slog.LevelInfo
	if ahead.Abs() > maxDoubt {
		level = slog.LevelWarn
	}
	if ahead > 0 {
		c.o.Logger.Log(ctx, level, "the clock has jumped ahead, or Clew was not running; that time does not count toward any retention yet, so correct the clock now if it is wrong",
			"by", ahead.Round(time.Minute), "counts_from", c.jump.Until.Format(time.RFC3339))
	} else {
		c.o.Logger.Log(ctx, level, "the clock was set back; if it is wrong now, correct it, because new data would expire early", "by", -ahead.Round(time.Minute))
	}
	raw, err := json.Marshal(c.jump)
	if err == nil {
		err = c.store.Put(ctx, JumpKey, raw)
	}
	if err != nil { // retention must go on, because it may be what frees the disk
		c.o.Logger.Warn("cannot record the jump of the clock, so it will count after a restart", "err", err)
	}
}
