package compactor

import (
	"time"

	"github.com/clewtrace/clew/storage/failpoint"
)

// MinGrace is by how much Grace is longer than any query.
var MinGrace = minGrace()

func minGrace() time.Duration {
	if failpoint.Armed() {
		return 0 // tests wait for deletions
	}
	return 10 * time.Minute
}
