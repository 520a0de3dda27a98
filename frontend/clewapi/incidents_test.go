package clewapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestPartsOfAnIncidentAskOnlyItsTenant(t *testing.T) {
	var mu sync.Mutex
	var asked tenant.ID
	q := call.Methods{Runner: call.RunnerFunc(func(_ context.Context, c call.Call) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		asked = c.Tenant
		return nil, errors.New("no spans")
	})}
	cfg := frontend.DefaultConfig()
	cfg.MultiTenantQueries = true
	h := New(cfg, q, frontend.Options{Multitenancy: true})
	for _, route := range []string{"breakdown", "deployments"} {
		for selected, want := range map[string]tenant.ID{"": "a|b", "b": "b", "c": "", "b%7Cc": ""} {
			asked = ""
			r, w := httptest.NewRequest(http.MethodGet, "/api/clew/"+route+"?service=pay&tenant="+selected, nil), httptest.NewRecorder()
			r.Header.Set(tenant.Header, "a|b")
			h.ServeHTTP(w, r)
			if asked != want || (want == "") != (w.Code == http.StatusBadRequest) {
				t.Errorf("%s of %q has asked %q: %d %s", route, selected, asked, w.Code, w.Body)
			}
		}
	}
}
