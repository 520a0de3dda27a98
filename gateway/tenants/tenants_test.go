package tenants

import (
	"os"
	"strings"
	"testing"
	"time"
)

// operator is what the Tempo operator writes, and the documentation of Observatorium.
const operator = `
tenants:
- name: dev
  id: 1610b0c3-c509-4592-a256-a1871353dbfa
  openshift:
    serviceAccount: tempo-simplest-gateway
    redirectURL: https://tempo.example.test/openshift/dev/callback
    cookieSecret: 0123456789abcdef
  opa:
    url: http://localhost:8082/v1/data/tempostack/allow
    withAccessToken: true
- name: test-oidc
  id: 1610b0c3-c509-4592-a256-a1871353dbfb
  oidc:
    clientID: test
    clientSecret: ZXhhbXBsZS1hcHAtc2VjcmV0
    issuerCAPath: /etc/ca.pem
    issuerURL: https://dex.example.test:5556/dex
    redirectURL: https://localhost:8443/oidc/test-oidc/callback
    usernameClaim: name
    groupClaim: groups
  rateLimits:
  - endpoint: /api/traces/v1/.+/v1/traces
    limit: 1000
    window: 1s
    failOpen: true
    retryAfterMin: 1s
    retryAfterMax: 60s
- name: test-mtls
  id: 845cdfd9-f936-443c-979c-2ee7dc91f646
  authenticator:
    type: mtls
    config:
      caPath: /etc/ca.pem
`

func TestParse(t *testing.T) {
	f, err := Parse([]byte(operator), false)
	if err != nil {
		t.Fatal(err)
	}
	if len(f.Tenants) != 3 || f.Tenants[0].OpenShift.ServiceAccount != "tempo-simplest-gateway" || !f.Tenants[0].OPA.WithAccessToken ||
		f.Tenants[1].RateLimits[0].Window != time.Second || f.Tenants[1].OIDC.GroupClaim != "groups" || f.Tenants[2].MTLS == nil || f.Tenants[2].MTLS.CAPath != "/etc/ca.pem" {
		t.Errorf("read %+v", f)
	}
	if f, err := Parse([]byte("tenants: [{name: a}]"), false); err != nil || f.Tenants[0].ID != "a" {
		t.Errorf("without an id: %+v, %v", f, err)
	}
	for doc, says := range map[string]string{
		"": "empty", "tenants: []": "none", "tenants: [{name: a}, {name: a}]": "twice", "tenants: [{name: a, id: x}, {name: b, id: x}]": "id of tenant",
		"tenants: [{name: a/b}]": "name", "tenants: [{name: a, id: ..}]": "id", "tenants: [{name: a, tokenz: []}]": "tokenz", "tenants: [{name: a}]\n---\n{}": "more than one",
		"tenants: [{name: a, rateLimits: [{endpoint: '(', limit: 1, window: 1s}]}]": "rateLimits[0].endpoint",
		"tenants: [{name: a, rateLimits: [{endpoint: x, limit: 0, window: 1s}]}]":   "above 0",
		"tenants: [{name: a, authenticator: {type: magic}}]":                        "magic",
		"tenants: [{name: a, authenticator: {type: oidc, config: {clientId: x}}}]":  "clientId",
		"tenants: [{name: a, tokens: [{sha256: x}]}]":                               "tokens[0].subject",
		"tenants: [{name: a, users: [{bcrypt: x}]}]":                                "users[0].name",
		"tenants: {": "line",
	} {
		if _, err := Parse([]byte(doc), false); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q in it", doc, err, says)
		}
	}
}

func TestParseRBAC(t *testing.T) {
	for doc, says := range map[string]string{
		"roles: [{name: a, permissions: [ignite]}]": "ignite",
		"roles: [{name: a}, {name: a}]":             "no other",
		"roles: [{name: a}]\nroleBindings: [{name: b, roles: [a], subjects: [{kind: robot, name: x}]}]": "robot",
		"roles: [{name: a, namespaces: ['']}]":       "namespace",
		"roles: [null, {name: a, namespaces: null}]": "an item is empty",
		"rolls: []": "rolls",
	} {
		if _, err := ParseRBAC([]byte(doc)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q in it", doc, err, says)
		}
	}
}

// TestDocs reads the examples of the documentation.
func TestDocs(t *testing.T) {
	setup, err := os.ReadFile("../../docs/gateway.md")
	if err != nil {
		t.Fatal(err)
	}
	reference, err := os.ReadFile("../../docs/access.md")
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	for _, part := range strings.Split(string(setup)+string(reference), "```yaml\n")[1:] {
		doc, _, _ := strings.Cut(part, "```")
		if strings.HasPrefix(doc, "multitenancy:") || strings.HasPrefix(doc, "gateway:") {
			continue // that is Clew's configuration
		}
		if strings.HasPrefix(doc, "tenants:") {
			_, err = Parse([]byte(doc), false)
		} else {
			_, err = ParseRBAC([]byte(doc))
		}
		if found++; err != nil {
			t.Errorf("%v in\n%s", err, doc)
		}
	}
	if found < 3 {
		t.Errorf("only %d examples", found)
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(operator))
	f.Add([]byte("roles: [{name: a, permissions: [read]}]"))
	f.Fuzz(func(_ *testing.T, doc []byte) {
		_, _ = Parse(doc, false)
		_, _ = ParseRBAC(doc)
	})
}
