package thin

import (
	"errors"
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/retention"
)

// TestOnlyLargeTracesAreTolerated uses names that suggest another kind.
func TestOnlyLargeTracesAreTolerated(t *testing.T) {
	large := storage.FailedSource{Name: "block", Kind: storage.FailureLargeTrace}
	if err := obstacle([]storage.FailedSource{large}); err != nil {
		t.Errorf("a large trace: %v", err)
	}
	var unreadable *retention.UnreadableError
	err := obstacle([]storage.FailedSource{large, storage.Failure("trace index", storage.ErrNoTime)})
	if err == nil || errors.As(err, &unreadable) {
		t.Errorf("the trace index: %v", err)
	}
	block := storage.FailedSource{Name: "trace", Kind: storage.FailureOther, Block: [16]byte{7}}
	err = obstacle([]storage.FailedSource{large, block})
	if !errors.As(err, &unreadable) || unreadable.Block != block.Block {
		t.Errorf("a block: %v", err)
	}
}
