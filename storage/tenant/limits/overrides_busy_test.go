package limits

import (
	"errors"
	"testing"
	"testing/synctest"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/document"
)

// TestPatchWithEndlessConflicts checks that Patch gives up without ErrChanged, which the API reports as a failed
// precondition. A patch has none.
func TestPatchWithEndlessConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &backendtest.Memory{Around: func(op, _ string, do func() error) error {
			if op == "Swap" {
				return backend.ErrConflict
			}
			return do()
		}}
		_, _, err := open(t, quick(), store).Patch(t.Context(), "acme", []byte(`{"query":{"max_results":5}}`))
		if !errors.Is(err, document.ErrBusy) || errors.Is(err, ErrChanged) {
			t.Errorf("got %v, want only ErrBusy", err)
		}
	})
}
