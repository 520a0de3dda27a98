package pushdown

import (
	"testing"

	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks that the messages between queriers and ingesters are compatible with the previous release.
func TestKept(t *testing.T) {
	wiretest.Check(t, map[string]any{"request": wire.Request{}, "response": wire.Response{}}, ".Metrics[].g", ".Metrics[].f", ".Metrics[].k") // for peers before 0.6.0
	for _, what := range []string{"match", "touch", "spansets", "metrics", "weighted metrics", "names", "values"} {
		if evaluators[what] == nil {
			t.Errorf("queriers of the release before ask for %s", what)
		}
	}
}
