package redact

import (
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks the request for a namespace-restricted user against the recording of the previous release.
func TestKept(t *testing.T) {
	wiretest.Check(t, map[string]any{"request": limited{}})
	if What != "redacted" {
		t.Error("the release before calls it redacted")
	}
}
