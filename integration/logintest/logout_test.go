package logintest

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestLogoutOfProcesses keeps a copy of a cookie, and tries it at a process with all components and at separate gateways.
func TestLogoutOfProcesses(t *testing.T) {
	effort.Require(t, effort.Full)
	balancer := newLoadBalancer(t, 1)
	base := balancer.URL
	issuer := StartProvider(t, []string{base + "/oidc/shop/callback"})
	args := withRoles(t, t.TempDir(), strings.NewReplacer("ISSUER", issuer, "HASTY", issuer, "BASE", base).Replace(tenants), roles)
	whole := start(t, args...)
	separate := func() *process {
		more := []string{"--target=gateway"}
		for _, key := range []string{"tempo", "jaeger", "otlp_grpc", "otlp_http"} { // only Tempo's API is used
			more = append(more, "--set=gateway.upstreams."+key+"="+whole.tempo)
		}
		return start(t, slices.Concat(args, more)...)
	}
	first := separate()
	second := separate()
	balancer.to[0].Store(first.out)

	const echo = "/api/traces/v1/shop/tempo/api/echo"
	alice := NewPerson(t, nil)
	resp, _ := alice.Login(base+echo, "alice")
	cookie := resp.Request.Header.Get("Cookie")
	status := func(p *process) int {
		resp, _ := NewPerson(t, nil).Ask(http.MethodGet, p.out.String()+echo, nil, "Cookie", cookie, "Accept", "*/*")
		return resp.StatusCode
	}
	for _, p := range []*process{first, second, whole} {
		if got := status(p); got != http.StatusOK {
			t.Fatalf("before the logout: %d", got)
		}
	}

	alice.Ask(http.MethodPost, base+"/oidc/shop/logout", url.Values{})
	if got := status(first); got != http.StatusUnauthorized {
		t.Errorf("at the gateway of the logout: %d", got)
	}
	first.kill()
	if got := status(separate()); got != http.StatusUnauthorized {
		t.Errorf("at a new gateway: %d", got)
	}
	testwait.Until(t, "the other gateways follow", func() bool {
		return status(second) == http.StatusUnauthorized && status(whole) == http.StatusUnauthorized
	})
	whole.kill()
	if got := status(start(t, args...)); got != http.StatusUnauthorized {
		t.Errorf("after a crash: %d", got)
	}
}
