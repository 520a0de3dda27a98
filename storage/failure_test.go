package storage

import (
	"errors"
	"fmt"
	"testing"

	"github.com/clewtrace/clew/internal/memory"
)

// TestKindsFollowErrorsNotTexts also gives the texts of the errors without the errors.
func TestKindsFollowErrorsNotTexts(t *testing.T) {
	for _, c := range []struct {
		err                  error
		outOfTime, overLimit bool
	}{
		{ErrNoTime, true, false}, {ErrAskAgain, true, false}, {ErrAbandoned, true, false},
		{new(memory.FullError), false, true}, {errors.New("checksum mismatch"), false, false},
	} {
		got := Completeness{Failed: []FailedSource{Failure("block", fmt.Errorf("page 1: %w", c.err))}}
		if got.OutOfTime() != c.outOfTime || got.OverLimit() != c.overLimit {
			t.Errorf("%v: kind %d", c.err, got.Failed[0].Kind)
		}
		got.Failed[0] = Failure("block", errors.New(c.err.Error()))
		if got.OutOfTime() || got.OverLimit() {
			t.Errorf("only the text of %v: kind %d", c.err, got.Failed[0].Kind)
		}
	}
}
