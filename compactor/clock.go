package compactor

import (
	"context"
	"fmt"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/base/failpoint"
)

// clockObject is written to read the store's clock from its modification time. It cannot collide with a
// tenant, because tenant names contain no tilde.
const clockObject = "~clock"

// maxSkew is the largest difference between the clocks that does not mean that one has jumped.
const maxSkew = time.Minute

// justWritten is the age up to which the write of another compactor tells the time.
const justWritten = 5 * time.Second

// resyncInterval is how often the store's clock is read.
var resyncInterval = func() time.Duration {
	if failpoint.Armed() {
		return 3 * time.Second // tests wait for retention
	}
	return 10 * time.Minute
}()

// storeClock estimates the time on the store's clock, which determines the age of every block. Between two
// readings it advances with the local monotonic clock, so the estimate is never ahead of the store. It is
// safe for concurrent use.
type storeClock struct {
	store     backend.Store
	monotonic func() time.Time // the local clock

	mu                    lock
	syncedAt, agreedSince time.Time // local times: the last sync, and since when both clocks agree
	storeTime             time.Time // the store's time at the last sync
}

// now returns the store's time. settled reports whether that time has agreed with the local clock for a
// while, so that a wrong clock that is about to be corrected does not expire data.
func (c *storeClock) now(ctx context.Context) (now time.Time, settled bool, err error) {
	defer c.mu.hold()()
	if c.syncedAt.IsZero() || c.monotonic().Sub(c.syncedAt) >= resyncInterval {
		if err := c.sync(ctx); err != nil && c.syncedAt.IsZero() { // after the first sync, the local clock bridges failures
			return time.Time{}, false, fmt.Errorf("read the store's clock: %w", err)
		}
	}
	return c.storeTime.Add(c.monotonic().Sub(c.syncedAt)), c.syncedAt.Sub(c.agreedSince) >= resyncInterval, nil
}

// newJob returns an ID that records the time of a manifest change.
func newJob(now time.Time) ulid.ULID {
	return ulid.MustNew(ulid.Timestamp(now), ulid.DefaultEntropy())
}

func (c *storeClock) sync(ctx context.Context) error {
	refused := c.store.Put(ctx, clockObject, nil)
	o, err := c.store.Stat(ctx, clockObject)
	// Some stores accept one write a second to a key. What another compactor has just written serves as well.
	if refused != nil && (err != nil || time.Since(o.Modified).Abs() > justWritten) {
		return refused
	} else if err != nil {
		return err
	}
	now := c.monotonic()
	if c.syncedAt.IsZero() || o.Modified.Sub(c.storeTime.Add(now.Sub(c.syncedAt))).Abs() > maxSkew {
		c.agreedSince = now
	}
	c.syncedAt, c.storeTime = now, o.Modified
	return nil
}
