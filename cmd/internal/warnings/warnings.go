// Package warnings follows what is wrong with the valid settings of a running process. It logs each warning when
// it appears, and keeps the current ones for /status. Package config words those that --verify-config has too.
package warnings

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/internal/reload"
	"github.com/clewtrace/clew/internal/wait"
)

// List has the current warnings. Its Watch methods run side by side until their context ends, and look for changes
// after each limits.reload.
type List struct {
	c   *config.Config
	log *slog.Logger
	// ofSettings is computed again only if a file has changed.
	ofSettings reload.Value[[]string]

	mu        sync.Mutex
	bySubject map[string][]string
}

// New logs the warnings about the settings, and returns a List with them.
func New(c *config.Config, log *slog.Logger) *List {
	w := &List{c: c, log: log, bySubject: map[string][]string{}}
	w.checkSettings()
	return w
}

// All returns the current warnings.
func (w *List) All() (list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, subject := range slices.Sorted(maps.Keys(w.bySubject)) {
		list = append(list, w.bySubject[subject]...)
	}
	return list
}

// set replaces the warnings about a subject, and logs those that are new.
func (w *List) set(subject string, list []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	logged := map[string]bool{}
	for _, warning := range w.bySubject[subject] {
		logged[warning] = true
	}
	for _, warning := range list {
		if !logged[warning] {
			w.log.Warn(warning)
		}
	}
	w.bySubject[subject] = list
}

// WatchSettings warns of the settings that do not apply, whenever their files change.
func (w *List) WatchSettings(ctx context.Context) {
	for range wait.Every(ctx, w.c.Limits.Reload) {
		w.checkSettings()
	}
}

func (w *List) checkSettings() {
	compute := func() (*[]string, error) {
		list := w.c.Warnings()
		return &list, nil
	}
	if changed, _ := w.ofSettings.Update(compute, w.c.WarningSources()...); changed {
		w.set("settings", *w.ofSettings.Load())
	}
}
