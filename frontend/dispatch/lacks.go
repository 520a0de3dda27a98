package dispatch

import (
	"errors"

	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/storage"
)

// lacksOf counts the sources that a querier could not read and another one might. What the limits on time and memory
// have left out does not count, because all queriers have those.
func lacksOf(kind call.AnyKind, answer any) (lacks int) {
	if sources := kind.BasisOf(answer).Sources; sources != nil {
		for _, f := range sources.Failed {
			if f.Kind == storage.FailureOther {
				lacks++
			}
		}
	}
	return lacks
}

// changesPlan reports whether an error asks for the query to be divided in another way.
func changesPlan(err error) bool {
	return errors.Is(err, plan.ErrOtherManifest) || errors.Is(err, plan.ErrDifferingCopies) || errors.Is(err, errNoAgreement) || errors.As(err, new(*plan.TooMuchWorkError))
}
