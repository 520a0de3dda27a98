package redact

import (
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/wiretest"
)

// TestKept checks the request for a namespace-restricted user against a file that release f494173 wrote.
func TestKept(t *testing.T) {
	wiretest.Check(t, "testdata/f494173.txt", map[string]any{"request": limited{}})
	if What != "redacted" {
		t.Error("the release before calls it redacted")
	}
}
