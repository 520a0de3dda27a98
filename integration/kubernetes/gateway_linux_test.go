package kubernetes

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/authz"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
)

// testTokens has the gateway ask whose tokens are, as the chart lets it.
func (c *cluster) testTokens(t *testing.T) {
	c.must(t, "", `{apiVersion: v1, kind: Namespace, metadata: {name: tokens}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: token-reviews}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: gateway, namespace: tokens}]
`)
	c.must(t, "tokens", `{apiVersion: v1, kind: ServiceAccount, metadata: {name: gateway}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: collector}}
`)
	own := c.token(t, "tokens", "gateway")
	c.awaitRole(t, own, "", "create", "authentication.k8s.io", "tokenreviews", "")
	asker := c.as(t, own)
	good, general := c.token(t, "tokens", "collector", "clew"), c.token(t, "tokens", "collector")
	old := time.Now().Add(-time.Hour).Unix()
	stranger, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]struct {
		token    string
		audience []string
		known    bool
	}{
		"good":             {good, []string{"clew"}, true},
		"general":          {general, nil, true},
		"signed anew":      {sign(t, good, nil, c.key), []string{"clew"}, true}, // so the next ones are refused for what they say
		"expired":          {sign(t, good, map[string]any{"iat": old - 600, "nbf": old - 600, "exp": old}, c.key), []string{"clew"}, false},
		"of an old one":    {sign(t, good, map[string]any{"kubernetes.io": map[string]any{"namespace": "tokens", "serviceaccount": map[string]any{"name": "collector", "uid": "old"}}}, c.key), []string{"clew"}, false},
		"of another key":   {sign(t, good, nil, stranger), []string{"clew"}, false},
		"for somebody":     {good, []string{"other"}, false},
		"for the server":   {general, []string{"clew"}, false},
		"for the gateway":  {good, nil, false},
		"without a sense":  {"tok", nil, false},
		"without a signer": {good[:strings.LastIndexByte(good, '.')+1], []string{"clew"}, false},
	} {
		a, err := authn.TokenReview(tenants.TokenReview{Kubeconfig: asker, Audiences: want.audience})
		if err != nil {
			t.Fatal(err)
		}
		caller, err := a.Authenticate(t.Context(), bearer(want.token))
		if !want.known {
			if refused := new(authn.Refused); !errors.As(err, &refused) {
				t.Errorf("%s: let in as %+v, %v", name, caller, err)
			}
			continue
		}
		if err != nil || caller.Subject != "system:serviceaccount:tokens:collector" || !strings.Contains(strings.Join(caller.Groups, " "), "system:serviceaccounts:tokens") {
			t.Errorf("%s: %+v, %v", name, caller, err)
		}
	}

	// An account that may not ask gets no answer, which is no refusal of others' tokens.
	a, err := authn.TokenReview(tenants.TokenReview{Kubeconfig: c.as(t, general)})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := a.Authenticate(t.Context(), bearer(general)); err == nil || errors.As(err, new(*authn.Refused)) || !strings.Contains(err.Error(), "cannot create resource") {
		t.Errorf("who may not ask: %v", err)
	}
}

func bearer(token string) *authn.Credentials {
	return &authn.Credentials{Header: http.Header{"Authorization": {"Bearer " + token}}}
}

// sign returns a token that says something else, and is signed with a key.
func sign(t *testing.T, token string, say map[string]any, key *rsa.PrivateKey) string {
	t.Helper()
	parts := strings.Split(token, ".")
	body, err := base64.RawURLEncoding.DecodeString(parts[1])
	claims := map[string]any{}
	if err == nil {
		err = json.Unmarshal(body, &claims)
	}
	maps.Copy(claims, say)
	if err == nil {
		body, err = json.Marshal(claims)
	}
	if err != nil {
		t.Fatal(err)
	}
	text := parts[0] + "." + base64.RawURLEncoding.EncodeToString(body)
	sum := sha256.Sum256([]byte(text))
	signature, err := rsa.SignPKCS1v15(nil, key, crypto.SHA256, sum[:])
	if err != nil {
		t.Fatal(err)
	}
	return text + "." + base64.RawURLEncoding.EncodeToString(signature)
}

// testRoles has roles of Kubernetes decide on tenants, as the Tempo operator writes them.
func (c *cluster) testRoles(t *testing.T) {
	c.must(t, "", `{apiVersion: v1, kind: Namespace, metadata: {name: roles}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: dev-reader}
rules: [{apiGroups: [tempo.grafana.com], resources: [dev], resourceNames: [traces], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: dev-writer}
rules: [{apiGroups: [tempo.grafana.com], resources: [dev], resourceNames: [traces], verbs: [create]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: dev-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: dev-reader}
subjects: [{kind: ServiceAccount, name: reader, namespace: roles}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: dev-writer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: dev-writer}
subjects: [{kind: Group, name: "system:serviceaccounts:roles"}]
`)
	c.must(t, "roles", `{apiVersion: v1, kind: ServiceAccount, metadata: {name: reader}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: writer}}
---
# A role in one namespace says nothing of a tenant.
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: dev-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: dev-reader}
subjects: [{kind: ServiceAccount, name: writer, namespace: roles}]
`)
	reader, writer := c.token(t, "roles", "reader"), c.token(t, "roles", "writer")
	c.awaitRole(t, reader, "", "get", "tempo.grafana.com", "dev", "traces")
	c.awaitRole(t, writer, "", "create", "tempo.grafana.com", "dev", "traces")
	a := authz.OpenShift(c.Server, false)
	for _, want := range []struct {
		name, token, tenant string
		permission          authz.Permission
		allowed             bool
	}{
		{"reader", reader, "dev", authz.Read, true}, {"reader", reader, "prod", authz.Read, false},
		{"reader", reader, "dev", authz.Write, true}, {"reader", reader, "prod", authz.Write, false},
		{"writer", writer, "dev", authz.Read, false}, {"writer", writer, "dev", authz.Write, true}, {"writer", writer, "prod", authz.Write, false},
		{"admin", admin, "prod", authz.Write, true},
		{"reader, for somebody else", c.token(t, "roles", "reader", "clew"), "dev", authz.Read, false},
		{"nobody", "tok", "dev", authz.Read, false},
	} {
		d, err := a.Authorize(t.Context(), &authz.Request{Caller: &authn.Caller{Subject: want.name, Token: want.token}, Permission: want.permission, Tenant: want.tenant})
		if err != nil || d.Allowed != want.allowed {
			t.Errorf("%s to %s %s: %+v, %v, want %v", want.name, want.permission, want.tenant, d, err, want.allowed)
		}
	}
}

// testStay asks for a StatefulSet of the chart, with the role that the chart gives to its
// ingesters: the account is there since testChart.
func (c *cluster) testStay(t *testing.T) {
	for _, o := range c.manifests(t, "cluster") {
		if kind := o["kind"]; kind == "Role" || kind == "RoleBinding" || kind == "StatefulSet" {
			if err := c.create(t, namespace, "", o); err != nil {
				t.Fatalf("%s: %v", o, err)
			}
		}
	}
	own := c.token(t, namespace, "traces-clew")
	c.awaitRole(t, own, namespace, "get", "apps", "statefulsets", "traces-clew-ingester-a")
	s, err := kube.Open(c.as(t, own))
	if err != nil {
		t.Fatal(err)
	}
	for pod, want := range map[string]bool{"traces-clew-ingester-a-0": true, "traces-clew-ingester-a-1": false} {
		if back, err := s.PodReturns(t.Context(), namespace, "traces-clew-ingester-a", pod); err != nil || back != want {
			t.Errorf("%s comes back: %v, %v", pod, back, err)
		}
	}
	if _, err := s.PodReturns(t.Context(), namespace, "other", "other-0"); err == nil || !strings.Contains(err.Error(), "forbidden") {
		t.Errorf("a set of others: %v", err)
	}
}
