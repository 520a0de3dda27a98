package dialect

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

// TestReleasedRowsAreFrozen compares the rows of version 2 with those of release 4d53d9ba. Its processes and its blocks
// count by them under that number, so a change belongs in a new version.
func TestReleasedRowsAreFrozen(t *testing.T) {
	const released = 2
	digest := sha256.New()
	for _, row := range All {
		if row.Since <= released {
			fmt.Fprintln(digest, row.Since, row.When, row.Means)
		}
	}
	if got := fmt.Sprintf("%.8x", digest.Sum(nil)); got != "fb74f38ed05538e2" {
		t.Errorf("the released rows have changed: their digest is %s", got)
	}
}
