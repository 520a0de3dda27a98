package traffic

import (
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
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
	got, err := MatchedEntries(t.Context(), source, tenant.Single, rules, 0, minutes)
	if want := []bool{true, false, false, false, true, true}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
	got, err = MatchedEntries(t.Context(), &fleet{}, tenant.Single, rules, 0, minutes)
	if got != nil || err != nil {
		t.Errorf("without spans: %v, %v", got, err)
	}
}

func TestMatchedOutcomes(t *testing.T) {
	entries := limits.Metrics{Roles: []string{"GET /cart => probe"}, Outcomes: []string{
		"checkout | POST /pay | refused => failed",
		"checkout | POST /pay | refused => ok", // the first entry takes all its spans
		"chekout | POST /pay | ok => failed",
		"checkout | POST /pay | 503 => ok",
		"* | ok => ok",
	}}
	source := &fleet{rows: []row{
		spansOf(5, "checkout", "POST /pay", server, derived.Refused),
		spansOf(5, "checkout", "POST /pay", server, 0),
	}}
	got, err := MatchedEntries(t.Context(), source, tenant.Single, Rules{Roles: entries.RoleRules(), Outcomes: entries.OutcomeRules()}, 0, minutes)
	if want := []bool{false, true, false, false, false, true}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}
}
