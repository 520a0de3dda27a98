// Package storeclock tells the time to everything that removes data because of its age. It compares the store's
// clock with the machine's. Ages end at the earlier of the two and begin at the later, so one wrong clock can
// only delay a removal.
package storeclock

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
	"github.com/clewtrace/clew/storage/backend"
)

// Key is the object that is written to read the store's clock from its modification time. It cannot collide
// with a tenant, because tenant names contain no tilde.
const Key = "~clock"

// MaxSkew is the largest difference at which two clocks still agree.
const MaxSkew = time.Minute

const (
	// justWritten is the age up to which the write of another process tells the time.
	justWritten = 5 * time.Second
	// lagTimeout is how long Lag and Behind wait for the store, and unknownLag what Lag returns without an answer.
	lagTimeout, unknownLag = 5 * time.Second, 100 * 365 * 24 * time.Hour
)

// Interval is how often the store's clock is read.
var Interval = func() time.Duration {
	if failpoint.Armed() {
		return 3 * time.Second // tests wait for retention
	}
	return 10 * time.Minute
}()

// Stamp returns the time from which the age of an object counts, given its times by both clocks.
func Stamp(byStore, byMachine time.Time) time.Time {
	if byMachine.Sub(byStore) > MaxSkew {
		return byMachine
	}
	return byStore
}

// Options configure a Clock. All are optional.
type Options struct {
	// Now is the machine's clock. nil means time.Now.
	Now func() time.Time
	// DoubtJumps is for a store that has no clock of its own; see jump. Only one Clock may then use the store.
	DoubtJumps bool
	// Trusted makes every Reading settled, for tests that cannot wait.
	Trusted bool
	Logger  *slog.Logger
}

// Clock reads the store's clock when it is needed, at most once in an Interval. In between it advances with the
// machine's monotonic clock. It is safe for concurrent use.
type Clock struct {
	store          backend.Store
	o              Options
	offset, jumped atomic.Int64 // see Offset and Jump

	turn                  chan struct{} // held while the fields below are used
	syncedAt, steadySince time.Time     // by the machine: the last sync, and since when the store's clock has not jumped
	storeTime             time.Time     // at the last sync, which may have been that of an earlier process
	lastRun               time.Time     // see Reading.LastRun
	jumps                 jumps
	setbacks              []setback
}

// New returns the clock of a store. It sends no request.
func New(store backend.Store, o Options) *Clock {
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Clock{store: store, o: o, turn: make(chan struct{}, 1)}
}

// Reading is the time by both clocks.
type Reading struct {
	// Store is the time by the store's clock.
	Store time.Time
	// Earliest and Latest are the earlier and the later of the two clocks. Record Latest as the start of a delay.
	Earliest, Latest time.Time
	// Due is the time by which ages are judged. It is Earliest, without the jumps that are still in doubt.
	Due time.Time
	// Settled reports whether the store's clock has run steadily for an Interval. A clock that is wrong after a
	// boot is usually corrected by then.
	Settled bool
	// LastRun is when another process had last read the store's clock before this one first did, or zero.
	LastRun time.Time
	// Unconfirmed is the longest jump that For has left out because it exceeds a retention, or 0.
	Unconfirmed time.Duration

	jumps    jumps
	setbacks []setback
}

// Read returns the time. It fails only if the store's clock has never been read.
func (c *Clock) Read(ctx context.Context) (Reading, error) {
	if err := c.takeTurn(ctx); err != nil {
		return Reading{}, err
	}
	defer func() { <-c.turn }()
	if c.syncedAt.IsZero() || c.isStale() {
		if err := c.sync(ctx); err != nil && c.syncedAt.IsZero() {
			return Reading{}, fmt.Errorf("read the store's clock: %w", err)
		}
	}
	now := c.o.Now()
	store, machine := c.storeTimeAt(now), now.Round(0)
	r := Reading{Store: store, Earliest: earlier(store, machine), Latest: Stamp(store, machine), LastRun: c.lastRun, jumps: c.jumps, setbacks: c.setbacks}
	r.Settled = c.o.Trusted || c.syncedAt.Sub(c.steadySince) >= Interval
	doubted, longest := c.jumps.inDoubt(store)
	r.Due = earlier(store.Add(-doubted), machine)
	c.jumped.Store(int64(longest))
	return r, nil
}

func (c *Clock) takeTurn(ctx context.Context) error {
	select {
	case c.turn <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("read the store's clock: %w", ctx.Err())
	}
}

// isStale reports whether an Interval has passed since the last sync, or the machine's clock was set by as much.
func (c *Clock) isStale() bool {
	now := c.o.Now()
	return now.Sub(c.syncedAt).Abs() >= Interval || now.Round(0).Sub(c.syncedAt).Abs() >= Interval
}

// Lag returns how far Reading.Due is behind the machine's clock, or 0 if they agree. Add it to a time that
// is measured on the machine's clock. If the store does not answer soon, the lag exceeds every retention.
func (c *Clock) Lag(ctx context.Context) time.Duration { return c.LagFor(ctx, 0) }

// LagFor is Lag for a retention. It includes the jumps that Reading.For leaves out, and what Reading.Misdated allows for.
func (c *Clock) LagFor(ctx context.Context, retention time.Duration) time.Duration {
	r, err := c.readSoon(ctx)
	if err != nil {
		return unknownLag
	}
	due := r.For(retention).Due
	for _, s := range r.setbacks {
		if s.Correction > 0 && due.Sub(s.To.Add(s.Correction)) < retention {
			due = due.Add(-s.Correction)
		}
	}
	lag := c.o.Now().Sub(due)
	if lag <= MaxSkew {
		return 0
	}
	return min(lag, unknownLag)
}

// Behind returns how far the machine's clock is behind the store's, or 0 if it is not. Store it with a date by the
// machine's clock, and count the age from their sum, which is the date's Stamp. It is unknown, and 0, if the store's
// clock has never been read and the store does not answer soon.
func (c *Clock) Behind(ctx context.Context) (behind time.Duration, isKnown bool) {
	r, err := c.readSoon(ctx)
	if behind = r.Store.Sub(r.Earliest); behind <= MaxSkew {
		behind = 0
	}
	return behind, err == nil
}

func (c *Clock) readSoon(ctx context.Context) (Reading, error) {
	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()
	return c.Read(ctx)
}

// Passed reports whether a retention has passed since a date by both clocks, as LagFor judges that. It asks the store only
// if it has by the machine's.
func (c *Clock) Passed(ctx context.Context, date time.Time, retention time.Duration) bool {
	over := c.o.Now().Sub(date.Add(retention))
	return over > 0 && over > c.LagFor(ctx, retention)
}

// Offset returns how far the store's clock was ahead of the machine's when it was last read.
func (c *Clock) Offset() time.Duration { return time.Duration(c.offset.Load()) }

// Jump returns the longest jump that Reading.Due left out at the last call of Read, or 0.
func (c *Clock) Jump() time.Duration { return time.Duration(c.jumped.Load()) }

// storeTimeAt estimates the store's time. Before the first sync, it is the last time that an earlier process saw.
func (c *Clock) storeTimeAt(now time.Time) time.Time {
	if c.syncedAt.IsZero() {
		return c.storeTime
	}
	return c.storeTime.Add(now.Sub(c.syncedAt))
}

func (c *Clock) sync(ctx context.Context) error {
	if c.storeTime.IsZero() {
		if err := c.recall(ctx); err != nil {
			return err
		}
	}
	began := c.o.Now()
	refused := c.store.Put(ctx, Key, nil)
	o, err := c.store.Stat(ctx, Key)
	// Some stores accept one write a second to a key. What another process has just written serves as well.
	if refused != nil && (err != nil || c.o.Now().Sub(o.Modified).Abs() > justWritten) {
		return refused
	} else if err != nil {
		return err
	}
	now, store := c.o.Now(), o.Modified.Round(0)
	expected := c.storeTimeAt(now)
	if c.syncedAt.IsZero() || store.Sub(expected).Abs() > MaxSkew {
		c.steadySince = now
	}
	if c.o.DoubtJumps && !expected.IsZero() {
		c.noteJump(ctx, store, store.Sub(expected))
	}
	c.syncedAt, c.storeTime = now, store
	// The object was written at some time during the requests, so a slow store has no offset.
	c.noteOffset(max(store.Sub(now), 0) + min(store.Sub(began), 0))
	return nil
}

func (c *Clock) noteOffset(offset time.Duration) {
	before := time.Duration(c.offset.Swap(int64(offset)))
	switch differ, differed := offset.Abs() > MaxSkew, before.Abs() > MaxSkew; {
	case differ && !differed:
		c.o.Logger.Warn("the clocks of the store and of this machine disagree, so data is kept until it is due by both; correct the wrong clock",
			"store", c.store, "store_ahead_by", offset.Round(time.Second))
	case differed && !differ:
		c.o.Logger.Info("the clocks of the store and of this machine agree again", "store", c.store)
	}
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
