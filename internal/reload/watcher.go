// Package reload follows configuration files while a process runs. A Watcher decides when they are read and
// reports their errors. A Value keeps their last valid content.
package reload

import (
	"context"
	"sync"
	"time"

	"github.com/clewtrace/clew/internal/wait"
)

// Watcher loads files repeatedly, and reports an error once for as long as it stays the same. Its methods are
// safe for concurrent use, and never call its functions concurrently.
type Watcher struct {
	// Interval is how often Run and ReloadIfDue load the files.
	Interval time.Duration
	// Load reads the files and puts them into effect. It must not replace valid content with invalid content.
	Load func() error
	// Failed receives each error of Load that differs from the one before.
	Failed func(error)
	// Recovered is called when Load succeeds after an error. It may be nil.
	Recovered func()
	// Stale is a gauge that is 1 while Load fails, and otherwise 0. It may be nil.
	Stale interface{ Set(float64) }

	mu     sync.Mutex
	loaded time.Time
	err    error
}

// Run reloads the files after each Interval, until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	for range wait.Every(ctx, w.Interval) {
		_ = w.Reload() // Failed has received the error
	}
}

// Reload loads the files now, and returns the error of Load.
func (w *Watcher) Reload() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reload()
	return w.err
}

// ReloadIfDue loads the files unless that was done within the last Interval, and returns the latest error of
// Load. It replaces Run for an owner that has no goroutine.
func (w *Watcher) ReloadIfDue() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if time.Since(w.loaded) >= w.Interval {
		w.reload()
	}
	return w.err
}

func (w *Watcher) reload() {
	before := w.err
	w.err = w.Load()
	w.loaded = time.Now()
	stale := 0.0
	if w.err != nil {
		stale = 1
	}
	if w.Stale != nil {
		w.Stale.Set(stale)
	}
	switch {
	case w.err != nil && (before == nil || before.Error() != w.err.Error()):
		w.Failed(w.err)
	case w.err == nil && before != nil && w.Recovered != nil:
		w.Recovered()
	}
}
