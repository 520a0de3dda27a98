package redact

import (
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks the request for a namespace-restricted user against the files that releases wrote.
func TestKept(t *testing.T) {
	wiretest.CheckReleases(t, map[string]any{"request": limited{}})
	if What != "redacted" {
		t.Error("the release before calls it redacted")
	}
}
