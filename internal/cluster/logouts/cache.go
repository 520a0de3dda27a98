package logouts

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/clewtrace/clew/internal/wait"
)

// Source stores the entries of add, which may be empty, and returns all that it has. With an error, the entries may
// not be stored, and the List may be incomplete.
type Source func(ctx context.Context, add List) (List, error)

const (
	// syncInterval is how often a gateway asks for the logouts at other gateways.
	syncInterval = 10 * time.Second
	// storeTimeout is shorter than syncTimeout, so that a frontend whose store hangs still answers.
	storeTimeout = 3 * time.Second
	syncTimeout  = 4 * time.Second
	// endPatience and stopPatience are how long a logout and a stop go on trying, as while a frontend restarts.
	endPatience  = time.Second
	stopPatience = 5 * time.Second
	// keepTime is how long an entry lasts. A cookie lasts a week, but a gateway that is cut off may go on renewing it.
	keepTime = 30 * 24 * time.Hour
)

// Cache holds the List in memory, and keeps it while its Source fails. It is safe for concurrent use.
type Cache struct {
	source Source
	log    *slog.Logger
	first  singleflight.Group

	mu      sync.Mutex
	known   List
	stored  List      // the last complete answer of source
	learned bool      // there was such an answer
	retryAt time.Time // until then, List does not wait for one
	failing bool
}

// NewCache returns an empty Cache. With a nil source, logouts last until the process exits.
func NewCache(source Source, log *slog.Logger) *Cache {
	return &Cache{source: source, log: log, learned: source == nil}
}

// List returns the ended sessions. Until the Source has answered once, it asks first, so that a new process does not
// accept ended sessions. If the Source hangs, only a fraction of the calls wait for it.
func (c *Cache) List(ctx context.Context) List {
	c.mu.Lock()
	ask := !c.learned && !time.Now().Before(c.retryAt)
	c.mu.Unlock()
	if ask {
		_, _, _ = c.first.Do("", func() (any, error) { return nil, c.sync(context.WithoutCancel(ctx), syncTimeout) }) // sync logs the error
	}
	return c.add(nil)
}

// End ends a session in this process at once, and tries to store that. After a failure, Run tries again.
func (c *Cache) End(ctx context.Context, s Session) {
	c.add(List{{Session: s, Until: time.Now().Add(keepTime).Unix()}})
	c.deliver(ctx, endPatience)
}

// HasUnstored reports whether the Source lacks a logout that this process knows.
func (c *Cache) HasUnstored() bool { return c.source != nil && len(c.unstored()) > 0 }

// Exchange is the Source for the caches of gateways.
func (c *Cache) Exchange(ctx context.Context, add List) (List, error) {
	c.add(add)
	err := c.sync(ctx, storeTimeout)
	return c.add(nil), err
}

// Run follows the Source until ctx ends. It then tries to store what the Source lacks.
func (c *Cache) Run(ctx context.Context) {
	for range wait.Every(ctx, syncInterval) {
		_ = c.sync(ctx, syncTimeout) // sync logs the error
	}
	if c.HasUnstored() && !c.deliver(ctx, stopPatience) {
		c.log.Error("stopping with logouts that are not stored: start again with the same data_dir, or change the tenant's cookieSecret to end all sessions", "logouts", len(c.unstored()))
	}
}

// deliver reports whether the Source has stored all entries. It begins no attempt after patience, and outlasts ctx.
func (c *Cache) deliver(ctx context.Context, patience time.Duration) bool {
	ctx = context.WithoutCancel(ctx)
	retrying, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	backoff := wait.Backoff{First: 50 * time.Millisecond, Max: time.Second}
	for c.sync(ctx, syncTimeout) != nil { // sync logs the error
		if !backoff.Sleep(retrying) {
			return false
		}
	}
	return true
}

// add merges entries into the known ones, and returns those.
func (c *Cache) add(entries List) List {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(entries) > 0 {
		c.known = merge(time.Now(), c.known, entries)
	}
	return c.known
}

func (c *Cache) unstored() List {
	c.mu.Lock()
	defer c.mu.Unlock()
	return merge(time.Now(), c.stored.lacking(c.known))
}

// sync exchanges entries with the Source, and logs when that begins to fail or to work.
func (c *Cache) sync(ctx context.Context, timeout time.Duration) error {
	if c.source == nil {
		return nil
	}
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	got, err := c.source(limited, c.unstored())
	got = merge(time.Now(), got)
	c.add(got)
	if err != nil && ctx.Err() != nil { // not the Source's fault
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err != nil && !c.failing:
		c.log.Warn("logouts cannot be stored or read: until that works, a logout may not reach all gateways", "err", err)
	case err == nil && c.failing:
		c.log.Info("logouts are stored and read again")
	}
	c.failing = err != nil
	c.retryAt = time.Now().Add(5 * time.Since(began))
	if err == nil {
		c.stored = got
		c.learned = true
	}
	return err
}
