package querygrpc

import (
	"strings"

	"github.com/clewtrace/clew/engine/plan"
	"github.com/clewtrace/clew/storage"
)

// kindOf returns the kind of a failure from another process. Releases up to 0.3.0 send none, so this is the
// one place that derives it from their texts.
func kindOf(f storage.FailedSource) storage.FailureKind {
	switch {
	case f.Kind != 0:
		return f.Kind
	case strings.HasPrefix(f.Reason, "not read: the query was about to time out"),
		strings.HasPrefix(f.Reason, "read abandoned to respond before the query timeout"):
		return storage.FailureNoTime
	case f.Name == "older traces":
		return storage.FailureOlderTraces
	case strings.Contains(f.Reason, "use a shorter time range"):
		return storage.FailureLimit
	}
	return storage.FailureOther
}

// classifyBlocks gives each failed block of a task or a report its kind.
func classifyBlocks(list []plan.FailedBlock) {
	for i, f := range list {
		list[i].Kind = kindOf(storage.FailedSource{Reason: f.Reason, Kind: f.Kind})
	}
}
