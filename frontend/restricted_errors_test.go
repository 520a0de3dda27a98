package frontend_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
)

// TestErrorsForRestrictedUsers checks that storage errors, which may reveal hidden data, are masked.
func TestErrorsForRestrictedUsers(t *testing.T) {
	f := frontend.New(frontend.DefaultConfig(), frontend.Options{})
	bad := fmt.Errorf("page 7 of 8123 bytes: %w", errors.New("checksum"))
	for err, want := range map[error]int{bad: 500, fmt.Errorf("block x: %w", context.DeadlineExceeded): 504} {
		for _, namespaces := range [][]string{nil, {"bank"}} {
			code, msg := f.Call(t.Context(), "test", "x", frontend.Caller{Namespaces: namespaces}, "", func(context.Context) error { return err })
			if code != want || strings.Contains(msg, err.Error()) != (namespaces == nil) {
				t.Errorf("%v for a reader of %q: %d %s", err, namespaces, code, msg)
			}
		}
	}
}
