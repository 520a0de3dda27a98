package authz

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/kube"
	"github.com/clewtrace/clew/gateway/tenants"
)

func TestRBAC(t *testing.T) {
	f, err := tenants.ParseRBAC([]byte(`
roles:
- {name: shop-all, resources: [traces, logs], tenants: [shop], permissions: [read, write]}
- {name: shop-read, resources: [traces], tenants: [shop, bank], permissions: [read]}
- {name: shop-logs, resources: [logs], tenants: [shop], permissions: [write]}
- {name: shop-a, resources: [traces], tenants: [shop], permissions: [read], namespaces: [a, b]}
- {name: shop-c, resources: [traces], tenants: [shop], permissions: [read], namespaces: [c]}
- {name: empty, resources: [traces], tenants: [shop], permissions: [read], namespaces: []}
- name: emptied
  resources: [traces]
  tenants: [shop]
  permissions: [read]
  namespaces:
roleBindings:
- {name: empty, roles: [empty], subjects: [{kind: group, name: empty}]}
- {name: emptied, roles: [emptied], subjects: [{kind: group, name: emptied}]}
- {name: admins, roles: [shop-all], subjects: [{kind: group, name: admins}]}
- {name: ann, roles: [shop-read], subjects: [{kind: user, name: ann}]}
- {name: logs, roles: [shop-logs], subjects: [{kind: user, name: logger}]}
- {name: some, roles: [shop-a], subjects: [{kind: user, name: bob}, {kind: group, name: a}]}
- {name: more, roles: [shop-c], subjects: [{kind: group, name: c}]}
`))
	if err != nil {
		t.Fatal(err)
	}
	a := RBAC(f)
	all := Decision{Allowed: true}
	for _, c := range []struct {
		user, groups string
		permission   Permission
		tenant       string
		want         Decision
	}{
		{"ann", "", Read, "shop", all}, {"ann", "", Read, "bank", all}, {"ann", "", Write, "shop", Decision{}}, {"ann", "", Read, "other", Decision{}},
		{"eve", "admins", Write, "shop", all}, {"admins", "", Write, "shop", Decision{}}, {"eve", "ann", Read, "shop", Decision{}},
		{"logger", "", Write, "shop", Decision{}}, {"", "", Read, "shop", Decision{}},
		{"bob", "", Read, "shop", Decision{true, []string{"a", "b"}}},
		{"bob", "c", Read, "shop", Decision{true, []string{"a", "b", "c"}}},
		{"eve", "empty", Read, "shop", Decision{true, []string{}}},
		{"eve", "emptied", Read, "shop", Decision{true, []string{}}},
		{"bob", "empty emptied", Read, "shop", Decision{true, []string{"a", "b"}}},
		{"bob", "c admins", Read, "shop", all}, // one role without a limit lifts those of others
	} {
		got, err := a.Authorize(t.Context(), &Request{Caller: &authn.Caller{Subject: c.user, Groups: strings.Fields(c.groups)}, Permission: c.permission, Tenant: c.tenant})
		if err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s (%s) to %s %s: %+v, %v, want %+v", c.user, c.groups, c.permission, c.tenant, got, err, c.want)
		}
	}
}

// TestOPA reads all the answers that agents give.
func TestOPA(t *testing.T) {
	var status int
	var answer, body, token string
	elsewhere := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("the hook has Clew ask %s, with token %q", r.URL, r.Header.Get("X-Forwarded-Access-Token"))
		_, _ = w.Write([]byte(`{"result":true}`))
	}))
	defer elsewhere.Close()
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if status/100 == 3 {
			w.Header().Set("Location", elsewhere.URL)
		}
		var b json.RawMessage
		_ = json.NewDecoder(r.Body).Decode(&b)
		body, token = string(b), r.Header.Get("X-Forwarded-Access-Token")
		w.WriteHeader(status)
		_, _ = w.Write([]byte(answer))
	}))
	defer s.Close()
	for _, c := range []struct {
		status int
		answer string
		want   Decision
		fails  bool
	}{
		{200, `{"result":true}`, Decision{Allowed: true}, false},
		{200, `{"result":false}`, Decision{}, false},
		{200, `{}`, Decision{}, false},
		{200, `{"result":null}`, Decision{}, false},
		{200, `{"result":{"allowed":"true","data":""}}`, Decision{Allowed: true}, false},
		{200, `{"result":{"allowed":"false","data":""}}`, Decision{}, false},
		{200, `{"result":{"allowed":"true","data":"{\"matchers\":[{\"Type\":2,\"Name\":\"kubernetes_namespace_name\",\"Value\":\"a|b\"}]}"}}`, Decision{true, []string{"a", "b"}}, false},
		{200, `{"result":{"allowed":"true","data":"x"}}`, Decision{}, true},
		{200, `{"result":{"allowed":"perhaps"}}`, Decision{}, true},
		{200, `{"result":"true"}`, Decision{}, true},
		{200, `<html>`, Decision{}, true},
		{403, ``, Decision{}, false},
		{500, `{"result":true}`, Decision{}, true},
		{302, `{"result":true}`, Decision{}, true},
		{307, `{"result":true}`, Decision{}, true},
	} {
		status, answer = c.status, c.answer
		a, err := OPA(tenants.OPA{URL: s.URL + "/v1/data/x", WithAccessToken: true}, false)
		if err != nil {
			t.Fatal(err)
		}
		got, err := a.Authorize(t.Context(), &Request{Caller: &authn.Caller{Subject: "ann", Token: "tok"}, Permission: Read, Tenant: "shop", TenantID: "id"})
		if (err != nil) != c.fails || got.Allowed != c.want.Allowed && !c.fails || !c.fails && !slices.Equal(got.Namespaces, c.want.Namespaces) || (got.Namespaces == nil) != (c.want.Namespaces == nil) && !c.fails || c.fails && got.Allowed {
			t.Errorf("%d %s: %+v, %v, want %+v", c.status, c.answer, got, err, c.want)
		}
	}
	if want := `{"input":{"groups":null,"permission":"read","resource":"traces","subject":"ann","tenant":"shop","tenantID":"id"}}`; body != want || token != "tok" {
		t.Errorf("asked %s with token %q, want %s", body, token, want)
	}
	s.Close()
	a, _ := OPA(tenants.OPA{URL: s.URL}, false)
	if got, err := a.Authorize(t.Context(), &Request{Caller: &authn.Caller{Subject: "ann"}}); err == nil || got.Allowed {
		t.Errorf("the hook is away: %+v, %v", got, err)
	}
	for _, bad := range []tenants.OPA{{}, {URL: "file:///etc/passwd"}, {URL: "x"}, {Query: "data.x"}} {
		if _, err := OPA(bad, false); err == nil {
			t.Errorf("%+v is taken", bad)
		}
	}
}

// TestOpenShift looks at what the API server is asked.
func TestOpenShift(t *testing.T) {
	var asked []string
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var b struct {
			Spec struct {
				A kube.Access `json:"resourceAttributes"`
			} `json:"spec"`
		}
		_ = json.NewDecoder(r.Body).Decode(&b)
		asked = append(asked, strings.Join([]string{r.Header.Get("Authorization"), r.URL.Path, b.Spec.A.Verb, b.Spec.A.Group, b.Spec.A.Resource, b.Spec.A.Name}, " "))
		switch {
		case r.URL.Path == "/apis/project.openshift.io/v1/projects":
			_, _ = w.Write([]byte(`{"items":[{"metadata":{"name":"a","annotations":{"note":"` + strings.Repeat("x", 8<<20) + `"}}},{"metadata":{"name":"b"}}]}`))
		case r.Header.Get("Authorization") == "Bearer good":
			_ = json.NewEncoder(w).Encode(map[string]any{"status": map[string]any{"allowed": b.Spec.A.Verb == "get"}})
		case r.Header.Get("Authorization") == "Bearer stale":
			http.Error(w, "{}", http.StatusUnauthorized)
		default:
			http.Error(w, "{}", http.StatusInternalServerError)
		}
	}))
	defer s.Close()
	server := &kube.Server{Address: s.URL, Client: s.Client()}
	ask := func(a Authorizer, p Permission, token string) (Decision, error) {
		return a.Authorize(t.Context(), &Request{Caller: &authn.Caller{Subject: "ann", Token: token}, Permission: p, Tenant: "shop"})
	}
	plain, limited := OpenShift(server, false), OpenShift(server, true)
	if d, err := ask(plain, Read, "good"); err != nil || !d.Allowed || d.Namespaces != nil {
		t.Errorf("read: %+v, %v", d, err)
	}
	if d, err := ask(plain, Write, "good"); err != nil || d.Allowed {
		t.Errorf("write: %+v, %v", d, err)
	}
	if d, err := ask(plain, Save, "good"); err != nil || d.Allowed || !strings.HasSuffix(asked[len(asked)-1], " save tempo.grafana.com shop traces") {
		t.Errorf("save: %+v, %v, asked %q", d, err, asked)
	}
	if d, err := ask(limited, Read, "good"); err != nil || !slices.Equal(d.Namespaces, []string{"a", "b"}) {
		t.Errorf("limited: %+v, %v", d, err)
	}
	if d, err := ask(plain, Read, "stale"); err != nil || d.Allowed {
		t.Errorf("stale token: %+v, %v", d, err)
	}
	if d, err := ask(plain, Read, "other"); err == nil || d.Allowed || errors.Is(err, http.ErrAbortHandler) {
		t.Errorf("the server fails: %+v, %v", d, err)
	}
	if d, err := ask(plain, Read, ""); err != nil || d.Allowed {
		t.Errorf("no token: %+v, %v", d, err)
	}
	n := len(asked)
	if _, err := ask(plain, Read, "good"); err != nil || len(asked) != n {
		t.Errorf("asked again within seconds: %v", asked[n:])
	}
	const review = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
	if want := []string{"Bearer good " + review + " get tempo.grafana.com shop traces", "Bearer good " + review + " create tempo.grafana.com shop traces"}; !slices.Equal(asked[:2], want) {
		t.Errorf("asked %q, want %q", asked[:2], want)
	}
}
