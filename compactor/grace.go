package compactor

import (
	"time"

	"github.com/clewtrace/clew/internal/failpoint"
)

// MinGrace is the minimum margin by which Config.Grace must exceed the longest query.
var MinGrace = minGrace()

func minGrace() time.Duration {
	if failpoint.Armed() {
		return 0 // tests wait for deletions
	}
	return 10 * time.Minute
}
