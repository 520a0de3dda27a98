// Package derivedtest gives rules to the tests that read spans without a querier.
package derivedtest

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
)

// Context returns the context of a test, with the default rules. derived.NewContext sets others.
func Context(tb testing.TB) context.Context { return derived.NewContext(tb.Context(), nil) }
