// Package compaction runs a compactor for a test, on the store of a lab or on any other.
package compaction

import (
	"context"
	"testing"
	"time"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/manifest"
)

// Run starts a compactor that can also thin, and stops it after d. Call it inside lab.At, where hours pass at once.
func Run(t testing.TB, store backend.Store, manifests *manifest.Manifests, cfg compactor.Config, d time.Duration) {
	t.Helper()
	c, err := compactor.New(manifests, store, cfg, compactor.Options{Judge: thin.New})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithTimeout(t.Context(), d)
	defer stop()
	c.Run(ctx)
}
