package traffic

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func TestMatchedRoles(t *testing.T) {
	entries := []string{
		"checkout | GET /status => probe",
		"chekout | GET /status => probe",
		"checkout | GET /state => probe",
		"GET /status => wait", // the first entry takes all its spans
		"nightly * => request",
		"checkout | inbound => request", // of its sidecar
	}
	rules := Rules{Roles: (&limits.Metrics{Roles: entries}).RoleRules()}
	source := &fleet{rows: []row{
		spansOf(5, "checkout", "GET /status", server, 0),
		spansOf(5, "checkout.shop", "inbound", server, istio),
		spansOf(1, "billing", "nightly run", internal, 0),
	}}
	got, err := MatchedRoles(t.Context(), source, tenant.Single, rules, 0, minutes)
	if want := []bool{true, false, false, false, true, true}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	got, err = MatchedRoles(t.Context(), &fleet{}, tenant.Single, rules, 0, minutes)
	if got != nil || err != nil {
		t.Errorf("without spans: %v, %v", got, err)
	}
}
