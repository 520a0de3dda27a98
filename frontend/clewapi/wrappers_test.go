package clewapi

import (
	"context"
	"testing"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/tenant"
)

// A route can ask a kind that no wrapper knows, and the querier behind the wrappers computes it.
func TestWrappersPassAnyKind(t *testing.T) {
	querier := &ft.Querier{}
	kind := &call.Kind[int, bool]{Name: "Reached", Compute: func(_ context.Context, q any, _ tenant.ID, _ *int) (*bool, error) {
		return new(q == any(querier)), nil
	}}
	for name, wrapped := range map[string]frontend.Querier{
		"InEnvironment": frontend.InEnvironment(frontend.Instrument(querier)),
		"LimitNames":    frontend.New(frontend.DefaultConfig(), frontend.Options{}).LimitNames(querier),
	} {
		reached, err := kind.Ask(t.Context(), wrapped, "a", new(int))
		if err != nil || !*reached {
			t.Errorf("%s does not pass the call on: %v", name, err)
		}
	}
}
