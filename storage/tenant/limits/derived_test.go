package limits

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestRulesForOperationsAndWeights(t *testing.T) {
	cfg := DefaultConfig()
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte(`
a: {metrics: {operation_patterns: ["/users/{name}", "job-[a-z]+ => job"], weight_attribute: SampleRate}}
b: {metrics: {operation_patterns: ["/users/{name}"], weight_attribute: " .SampleRate", weighted: false}}
c: {metrics: {operation_patterns: ["/users/{name}"], weight_attribute: SampleRate, weight_attribute_is: probability, weighted: false}}
d: {metrics: {weight_attribute_is: probability}}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if s.Of("d").Derived() != nil || s.Of("d|e").Derived() != nil {
		t.Error("tenants without patterns and a weight attribute do not have the default rules")
	}
	for _, c := range []struct {
		tenants, operationsOf, weightsOf tenant.ID
		mixed                            derived.Parts
		weighted                         bool
	}{
		{"a|b", "b", "a", derived.Parts{Operations: true}, true},
		{"b|c", "b", "d", derived.Parts{Weights: true}, false},
		{"a|d|e", "d", "d", derived.Parts{Operations: true, Weights: true}, true},
	} {
		l := s.Of(c.tenants)
		r, want := l.Derived(), s.Of(c.operationsOf).Derived().OperationsID()+"/"+s.Of(c.weightsOf).Derived().WeightsID()+"/1"
		if r.ID() != want || r.Mixed() != c.mixed || l.Metrics.Weighted != c.weighted {
			t.Errorf("%s: rules %s, want %s; mixed %+v; weighted %v", c.tenants, r.ID(), want, r.Mixed(), l.Metrics.Weighted)
		}
		if back, err := derived.Parse(r.String()); err != nil || back.ID() != want {
			t.Errorf("%s: parsed again, the rules are %s: %v", c.tenants, back.ID(), err)
		}
	}
	for keys, want := range map[string]string{
		`"operation_patterns": ["/users/[a-z]+"]`:                             "want a template",
		`"operation_patterns": ["^/users/{name}"]`:                            "want a template",
		`"operation_patterns": ["{a} {b}"]`:                                   "every name",
		`"operation_patterns": ["( => x"]`:                                    "missing closing )",
		`"operation_patterns": ["a* => x"]`:                                   "matches the empty text",
		`"operation_patterns": ["(a)b => $1x"]`:                               "no group $1x",
		`"operation_patterns": ["a{999}b{999}c{999} => x"]`:                   "too large",
		`"operation_patterns": ["` + strings.Repeat("a", 500) + `{b}"]`:       "at most 500",
		`"operation_patterns": [` + strings.Repeat(`"a{b}",`, 50) + `"a{b}"]`: "at most 50",
		`"weight_attribute": "span."`:                                         "metrics.weight_attribute: ",
		`"environment_attribute": "span.env"`:                                 "metrics.environment_attribute: ",
		`"weight_attribute_is": "rate"`:                                       "one_in_n or probability",
	} {
		if _, err := s.parse([]byte(`{"metrics": {` + keys + `}}`)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %v, want %q", keys, err, want)
		}
	}
}

func TestSamplingRatios(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Metrics.SamplingRatios = map[string]string{"shop": "0.007", "pay": "0.5"}
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte(`
a: {metrics: {sampling_ratios: {shop: 0.7 %, pay: 1/2}}}
b: {metrics: {sampling_ratios: {pay: 5e-1, "*": 25%}}}
c: {metrics: {sampling_ratios: {}}}
`), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if a, b := s.Of("a").Derived(), s.Of("default").Derived(); a.ID() != b.ID() || s.Of("c").Derived() != nil {
		t.Errorf("equal ratios give %s and %s, and none give %s", a, b, s.Of("c").Derived())
	}
	if r := s.Of("b").Derived(); r.Config().SamplingRatios[derived.AllServices] != 0.25 || s.Of("a").Metrics.Equal(&s.Of("b").Metrics) {
		t.Errorf("the override has not replaced the default: %s", r)
	}
	if r := s.Of("a|b").Derived(); !maps.Equal(r.Config().SamplingRatios, map[string]float64{"pay": 0.5}) || !r.Mixed().Weights {
		t.Errorf("both tenants have %s, and differ in %+v", r, r.Mixed())
	}
	for ratios, want := range map[string]string{
		`{"shop": 0}`:           "at least 1e-09",
		`{"shop": -0.5}`:        "at least 1e-09",
		`{"shop": "NaN"}`:       "at least 1e-09",
		`{"shop": 10}`:          "write 10% for a percentage, or 1/10",
		`{"shop": "0,1"}`:       "such as 0.05, 5% or 1/20",
		`{"shop": "1/0"}`:       "such as 0.05, 5% or 1/20",
		`{"shop-*": 0.5}`:       "exact name",
		`{"": 0.5}`:             "want a service name",
		`{"shop": null}`:        "has no value",
		`{"a": 0.5, "a": 0.25}`: "twice",
		`0.5`:                   "want keys with values",
	} {
		_, err := s.parse([]byte(`{"metrics": {"sampling_ratios": ` + ratios + `}}`))
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", ratios, err, want)
		}
	}
}
