package logintest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
)

const tenants = `
tenants:
- name: shop
  id: 1610b0c3-c509-4592-a256-a1871353dbfa
  oidc: {clientID: clew, clientSecret: secret, issuerURL: ISSUER, redirectURL: BASE/oidc/shop/callback, usernameClaim: name, groupClaim: groups}
- name: annex
  oidc: {clientID: clew, clientSecret: secret, issuerURL: ISSUER, redirectURL: BASE/oidc/annex/callback, usernameClaim: name, groupClaim: groups}
- name: bank
  oidc: {clientID: other, clientSecret: secret, issuerURL: ISSUER, redirectURL: BASE/oidc/bank/callback, usernameClaim: name, groupClaim: groups}
- name: kiosk
  oidc: {clientID: clew, clientSecret: secret, issuerURL: HASTY, redirectURL: BASE/oidc/kiosk/callback, usernameClaim: name, groupClaim: groups}
`

const roles = `
roles:
- {name: shop, resources: [traces], tenants: [shop, annex, kiosk], permissions: [read, write]}
roleBindings:
- {name: shop, roles: [shop], subjects: [{kind: group, name: shop}]}
`

// loadBalancer is an address that leads to others in turn, once they are known.
type loadBalancer struct {
	*httptest.Server
	to []atomic.Pointer[url.URL]
}

func newLoadBalancer(t *testing.T, n int) *loadBalancer {
	e := &loadBalancer{to: make([]atomic.Pointer[url.URL], n)}
	var turn atomic.Uint64
	e.Server = httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(p *httputil.ProxyRequest) {
		p.SetURL(e.to[turn.Add(1)%uint64(n)].Load())
		p.Out.Host = p.In.Host
	}})
	t.Cleanup(e.Close)
	return e
}

// withRoles is like Clew, with an rbac.yaml.
func withRoles(t *testing.T, dir, tenants, roles string) (args []string) {
	t.Helper()
	rbac := filepath.Join(dir, "rbac.yaml")
	if err := os.WriteFile(rbac, []byte(roles), 0o600); err != nil {
		t.Fatal(err)
	}
	return append(Clew(t, dir, tenants), "--set=gateway.rbac_file="+rbac)
}

// gateways starts processes of Clew with a gateway each, behind one address.
func gateways(t *testing.T, balancer *loadBalancer, tenants, roles string) {
	t.Helper()
	dir := t.TempDir()
	args := withRoles(t, dir, tenants, roles)
	var inside []*loadBalancer
	var peers []string
	for range balancer.to {
		in := newLoadBalancer(t, 1)
		inside, peers = append(inside, in), append(peers, in.Listener.Addr().String())
	}
	args = append(args, "--set=gateway.peers=["+strings.Join(peers, ",")+"]")
	for i := range balancer.to {
		p := start(t, append(args, fmt.Sprintf("--data-dir=%s/data%d", dir, i))...)
		inside[i].to[0].Store(p.in)
		balancer.to[i].Store(p.out)
	}
}

// process is a running Clew.
type process struct {
	out, in *url.URL // of its gateway, for clients and for other gateways
	tempo   string   // host:port of its frontend
	kill    func()
}

// start starts a process, which ends with the test.
func start(t *testing.T, args ...string) *process {
	t.Helper()
	p, err := harness.LaunchCommand(t, exec.Command(args[0], args[1:]...))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = p.End(syscall.SIGTERM, time.Minute) // the test may have killed it
		if TellsSecrets(p.Log()) {
			t.Error("the log has a password or a token")
		}
	})
	return &process{&url.URL{Scheme: "http", Host: p.AddressOf("Gateway ")}, &url.URL{Scheme: "http", Host: p.AddressOf("Gateway:")}, p.Tempo, p.Kill}
}

// TestLogin logs people in at a real provider, and tries what they may do.
func TestLogin(t *testing.T) {
	effort.Require(t, effort.Full)
	balancer := newLoadBalancer(t, 2) // the provider must know the address before the gateways are there
	base := balancer.URL
	issuer := StartProvider(t, []string{base + "/oidc/shop/callback", base + "/oidc/bank/callback"})
	hasty := StartProvider(t, []string{base + "/oidc/kiosk/callback"}, "-lifetime=3s")
	gateways(t, balancer, strings.NewReplacer("ISSUER", issuer, "HASTY", hasty, "BASE", base).Replace(tenants), roles)
	page := base + "/api/traces/v1/shop/search?limit=7"

	alice := NewPerson(t, nil)
	if resp, body := alice.Login(page, "alice"); resp.StatusCode != 200 || resp.Request.URL.String() != page || !strings.Contains(body, "<base") {
		t.Fatalf("after the login: %s %s %.300s", resp.Status, resp.Request.URL, body)
	}
	if resp, body := alice.Ask(http.MethodGet, base+"/api/traces/v1/shop/api/services", nil); resp.StatusCode != 200 || !strings.Contains(body, `"data"`) {
		t.Errorf("services: %s %.300s", resp.Status, body)
	}
	if resp, body := alice.Ask(http.MethodGet, base+"/api/traces/v1/annex/search", nil); resp.StatusCode != 200 || !strings.Contains(body, "v1/shop/") || strings.Contains(body, "v1/bank/") {
		t.Errorf("a session of shop at a tenant with the same login: %s %.1000s", resp.Status, body)
	}
	if resp, _ := alice.Ask(http.MethodGet, base+"/api/traces/v1/bank/api/services", nil); !strings.HasPrefix(resp.Request.URL.String(), issuer) {
		t.Errorf("a session of shop is good for bank: %s %s", resp.Status, resp.Request.URL)
	}
	if resp, _ := alice.Login(base+"/bank", "alice"); resp.StatusCode != http.StatusForbidden {
		t.Errorf("alice has no role in bank: %s", resp.Status)
	}

	bob := NewPerson(t, nil)
	if resp, body := bob.Login(page, "bob"); resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "logged in as “bob”") {
		t.Errorf("bob is in no group: %s %.300s", resp.Status, body)
	}

	t.Run("renewed", func(t *testing.T) { renewed(t, base) })

	if resp, _ := alice.Ask(http.MethodGet, base+"/oidc/shop/logout", nil); resp.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("a link can log out: %s", resp.Status)
	}
	alice.Ask(http.MethodPost, base+"/oidc/shop/logout", url.Values{})
	alice.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	if resp, _ := alice.Ask(http.MethodGet, page, nil); resp.StatusCode != http.StatusFound || !strings.Contains(resp.Header.Get("Location"), "/oidc/shop/login") {
		t.Errorf("after the logout: %s to %s", resp.Status, resp.Header.Get("Location"))
	}
}

// renewed has a session outlive the tokens that it rests on, which are good for seconds,
// without the browser going to the provider. It sends several requests at a time, and each
// refresh token is good once, for both gateways together.
func renewed(t *testing.T, base string) {
	services := base + "/api/traces/v1/kiosk/api/services"
	var alice *Person
	login := func() {
		alice = NewPerson(t, nil) // without cookies, so that it leads to the provider
		if resp, body := alice.Login(services, "alice"); resp.StatusCode != http.StatusOK {
			t.Fatalf("the login: %s %.300s", resp.Status, body)
		}
		alice.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	login()
	renewals := 0
	for begin := time.Now(); renewals < 2; time.Sleep(100 * time.Millisecond) {
		answers, sent := make(chan *http.Response, 8), time.Now()
		for range cap(answers) {
			go func() {
				resp, err := alice.Get(services)
				if err != nil {
					t.Error(err)
					resp = &http.Response{Body: http.NoBody}
				}
				resp.Body.Close()
				answers <- resp
			}()
		}
		ended, renewed := false, false
		for range cap(answers) {
			switch resp := <-answers; {
			case resp.StatusCode == http.StatusUnauthorized:
				ended = true
			case resp.StatusCode != http.StatusOK:
				t.Fatal(resp.Status)
			case len(resp.Cookies()) > 0:
				renewed = true
			}
		}
		if renewed && ended && time.Since(sent) < time.Second { // so it was one renewal
			t.Fatal("the session was renewed for some requests, and had ended for others")
		}
		if renewed {
			renewals++
		}
		if ended { // a token came too late to be of use, on a slow machine
			renewals = 0
			login()
		}
		if time.Since(begin) > 2*time.Minute {
			t.Fatalf("the session was renewed %d times", renewals)
		}
	}
}
