package limits

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestCustomerAttributes(t *testing.T) {
	for _, c := range []struct {
		keys    []string
		problem string
	}{
		{[]string{"account.id", "http.request.header.x-tenant", "spanner.user"}, ""},
		{[]string{}, ""},
		{[]string{"span.customer.id"}, "without a scope"},
		{[]string{"resource.tenant"}, "without a scope"},
		{[]string{".customer.id"}, "without a scope"},
		{[]string{""}, "want a key of letters"},
		{[]string{"customer.*"}, "want a key of letters"},
		{[]string{"a } || { b"}, "want a key of letters"},
		{[]string{strings.Repeat("a", 129)}, "at most 128 bytes"},
		{slices.Repeat([]string{"a"}, 17), "at most 16"},
	} {
		cfg := DefaultConfig()
		cfg.Findings.CustomerAttributes = c.keys
		bad := cfg.Check()
		if (len(bad) == 0) != (c.problem == "") || !strings.Contains(fmt.Sprint(bad), c.problem) {
			t.Errorf("configuration with %q: %v, want %q", c.keys, bad, c.problem)
		}
		s := open(t, DefaultConfig(), newStore(t))
		list, _ := json.Marshal(c.keys)
		_, err := s.Replace(t.Context(), "acme", fmt.Appendf(nil, `{"findings":{"customer_attributes":%s}}`, list), "")
		if (err == nil) != (c.problem == "") || !strings.Contains(fmt.Sprint(err), c.problem) {
			t.Errorf("override with %q: %v, want %q", c.keys, err, c.problem)
		}
		// The detection takes nil for the defaults.
		if got := s.Of("acme").Findings.CustomerAttributes; err == nil && (got == nil || !slices.Equal(got, c.keys)) {
			t.Errorf("override with %q gives %#v", c.keys, got)
		}
	}
}

func TestLabelAttributes(t *testing.T) {
	for keys, problem := range map[string]string{
		"team service.criticality k8s.pod.label.app.kubernetes.io/part-of": "",
		"a b c d e f":             "at most 5",
		"resource.team":           "without a scope",
		"team*":                   "want a key of letters",
		strings.Repeat("a", 129):  "at most 128 bytes",
		"severity":                "reserved",
		"tenant":                  "reserved",
		"service.namespace":       "reserved",
		"__name__":                "reserved",
		"cost.center cost-center": "both be the label cost_center",
	} {
		cfg := DefaultConfig()
		cfg.Findings.LabelAttributes = strings.Fields(keys)
		if bad := cfg.Check(); (len(bad) == 0) != (problem == "") || !strings.Contains(fmt.Sprint(bad), problem) {
			t.Errorf("%s: %v, want %q", keys, bad, problem)
		}
	}
}

// TestRetentionRank sets the retention to its default in each place, so that only the rank tells them apart.
func TestRetentionRank(t *testing.T) {
	const entry = `{"findings": {"retention": "336h"}}`
	for text, want := range map[string]int{"{}": 0, `{"*": ` + entry + `}`: 1, `{"*": ` + entry + `, acme: ` + entry + `}`: 2} {
		cfg := DefaultConfig()
		cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
		if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s := open(t, cfg, newStore(t))
		if got := s.Of("acme").Findings.RetentionRank(); got != want {
			t.Errorf("%s has rank %d, want %d", text, got, want)
		}
		_, err := s.Replace(t.Context(), "acme", []byte(entry), "")
		if got := s.Of("acme").Findings.RetentionRank(); err != nil || got != 3 {
			t.Errorf("stored overrides have rank %d: %v", got, err)
		}
	}
}
