package pushdown

import (
	"testing"

	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks that the messages between queriers and ingesters are compatible with the releases
// that wrote the files.
func TestKept(t *testing.T) {
	wiretest.CheckReleases(t, map[string]any{"request": wire.Request{}, "response": wire.Response{}})
	for _, what := range []string{"match", "touch", "spansets", "metrics", "names", "values"} {
		if evaluators[what] == nil {
			t.Errorf("queriers of the release before ask for %s", what)
		}
	}
}
