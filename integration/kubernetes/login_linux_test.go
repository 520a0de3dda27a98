package kubernetes

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/clewtrace/clew/integration/logintest"
)

// route is the address at which the world finds a gateway, which comes later.
type route struct {
	*httptest.Server
	to atomic.Pointer[url.URL]
}

func newRoute(t *testing.T) *route {
	r := &route{}
	r.Server = httptest.NewTLSServer(&httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {
		p.SetURL(r.to.Load())
		p.Out.Host = p.In.Host
		p.SetXForwarded()
	}})
	t.Cleanup(r.Close)
	return r
}

func (r *route) callback(tenant string) string { return r.URL + "/openshift/" + tenant + "/callback" }

// start runs Clew with a gateway in a pod behind the route.
func (r *route) start(t *testing.T, o *openShift, space, account string) {
	t.Helper()
	text := "tenants:\n"
	for _, tenant := range []string{"dev", "prod"} {
		text += fmt.Sprintf("- {name: %s, openshift: {serviceAccount: %s, redirectURL: %q, cookieSecret: 0123456789abcdef0123456789abcdef}}\n", tenant, account, r.callback(tenant))
	}
	p := o.pod(t, space, o.api.token(t, space, account), logintest.Clew(t, t.TempDir(), text)...)
	err := p.await(t, func() error {
		log, err := os.ReadFile(p.log)
		if err != nil {
			return err
		}
		at := gatewayLine.FindSubmatch(log)
		if at == nil || !strings.Contains(string(log), "msg=started") {
			return errors.New("it has not started")
		}
		to, err := url.Parse("http://" + string(at[1]))
		r.to.Store(to)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if log, err := os.ReadFile(p.log); t.Failed() {
			t.Logf("log of clew: %v\n%s", err, log)
		} else if logintest.TellsSecrets(string(log)) {
			t.Errorf("the log has a token or a password:\n%s", log)
		}
	})
}

var gatewayLine = regexp.MustCompile(`(?m)^Gateway\s+(\S+)$`)

// testLogin logs people in as OpenShift does; its roles say what they see.
func (o *openShift) testLogin(t *testing.T, r *route) {
	o.api.must(t, "", `{apiVersion: v1, kind: Namespace, metadata: {name: login}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: login-token-reviews}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:auth-delegator"}
subjects: [{kind: ServiceAccount, name: clew-gateway, namespace: login}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: login-reader}
rules: [{apiGroups: [tempo.grafana.com], resources: [dev], resourceNames: [traces], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: login-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: login-reader}
subjects: [{kind: Group, name: shop}, {kind: ServiceAccount, name: grafana, namespace: login}]
`)
	o.api.must(t, "login", fmt.Sprintf(`apiVersion: v1
kind: ServiceAccount
metadata:
  name: clew-gateway
  annotations:
    serviceaccounts.openshift.io/oauth-redirecturi.dev: %s
    serviceaccounts.openshift.io/oauth-redirecturi.prod: %s
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: grafana}}
`, r.callback("dev"), r.callback("prod")))
	r.start(t, o, "login", "clew-gateway")
	page := r.URL + "/api/traces/v1/dev/search?limit=7"
	services := func(tenant string) string { return r.URL + "/api/traces/v1/" + tenant + "/api/services" }

	trusting := r.Client().Transport          // the certificates of this test, which are all the same
	alice := logintest.NewPerson(t, trusting) // of the group shop
	if resp, body := alice.Login(page, "alice"); resp.StatusCode != http.StatusOK || resp.Request.URL.String() != page || !strings.Contains(body, "<base") {
		t.Fatalf("after the login: %s %s %.300s", resp.Status, resp.Request.URL, body)
	}
	if resp, body := alice.Ask(http.MethodGet, services("dev"), nil); resp.StatusCode != http.StatusOK || !strings.Contains(body, `"data"`) {
		t.Errorf("services: %s %.300s", resp.Status, body)
	}
	// She need not log in again, and is told that this does not help.
	if resp, body := alice.Ask(http.MethodGet, r.URL+"/prod", nil, "Accept", "text/html"); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "You may not read the traces of prod") {
		t.Errorf("alice has no role in prod: %s %.300s", resp.Status, body)
	}
	if resp, body := logintest.NewPerson(t, trusting).Login(page, "bob"); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "logged in as “Bob") {
		t.Errorf("bob is in no group: %s %.300s", resp.Status, body)
	}

	// A program has a token instead.
	grafana, program := o.api.token(t, "login", "grafana"), logintest.NewPerson(t, trusting)
	for tenant, want := range map[string]int{"dev": http.StatusOK, "prod": http.StatusForbidden} {
		if resp, body := program.Ask(http.MethodGet, services(tenant), nil, "Authorization", "Bearer "+grafana); resp.StatusCode != want {
			t.Errorf("grafana reads %s: %s %.300s", tenant, resp.Status, body)
		}
		// The OpenShift console forwards its user's token to this path.
		search := r.URL + "/api/traces/v1/" + tenant + "/tempo/api/search?q=%7B%7D&limit=20"
		if resp, body := program.Ask(http.MethodGet, search, nil, "Authorization", "Bearer "+grafana); resp.StatusCode != want {
			t.Errorf("the console searches %s: %s %.300s", tenant, resp.Status, body)
		}
	}
}
