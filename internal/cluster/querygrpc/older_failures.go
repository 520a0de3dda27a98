package querygrpc

import (
	"errors"
	"regexp"
	"strings"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/traceql"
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

// olderUnknownField matches the words of the parser of releases up to 0.3.0.
var olderUnknownField = regexp.MustCompile(`unknown field "(span:\w+)"`)

// withOlderType gives the error of another process the type that an earlier release expresses only in its words.
func withOlderType(err error) error {
	var refused *traceql.RequestError
	if errors.As(err, &refused) && strings.HasPrefix(refused.Reason, "the spans in the answer would take more than") { // up to 0.4.0
		return &traceql.MemoryError{RequestError: refused}
	}
	if m := olderUnknownField.FindStringSubmatch(err.Error()); m != nil {
		return &call.UnknownFieldError{Name: m[1], Err: err}
	}
	return err
}

// classifyBlocks gives each failed block of a task or a report its kind.
func classifyBlocks(list []plan.FailedBlock) {
	for i, f := range list {
		list[i].Kind = kindOf(storage.FailedSource{Reason: f.Reason, Kind: f.Kind})
	}
}
