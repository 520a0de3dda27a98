package gateway

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

// mode says whether the components have multitenancy.
type mode struct{ single bool }

func inBothModes(t *testing.T, test func(*testing.T, mode)) {
	t.Run("multitenancy", func(t *testing.T) { test(t, mode{}) })
	t.Run("single tenant", func(t *testing.T) { test(t, mode{single: true}) })
}

// config has the tenant a, and with multitenancy also b. Both have the keys in logins.
func (m mode) config(t *testing.T, logins, roles string) Config {
	t.Helper()
	list := "tenants:\n- {name: a, " + logins + "}\n"
	if !m.single {
		list += "- {name: b, " + logins + "}\n"
	}
	c := write(t, t.TempDir(), list, roles)
	c.SingleTenant = m.single
	return c
}

// deniedInB is the status for a user who has no permission in the tenant b.
func (m mode) deniedInB() int {
	if m.single {
		return http.StatusNotFound
	}
	return http.StatusForbidden
}

var annsToken = "tokens: [{subject: ann, sha256: " + token("ann") + "}]"

func TestSecondTenantIsRefused(t *testing.T) {
	dir := t.TempDir()
	c := write(t, dir, "tenants: [{name: a, "+annsToken+"}]", roles)
	c.SingleTenant = true
	g, s := newGateway(t, c)
	for _, file := range []struct{ text, says string }{
		{twoTenants, "would share all spans"},
		{"tenants: [{name: a, id: a, " + annsToken + "}]", "leave out the id"},
		{"tenants: [{name: a, id: single-tenant, " + annsToken + "}]", ""},
	} {
		write(t, dir, file.text, roles)
		_, atStart := New(c, Options{})
		for when, err := range map[string]error{"start": atStart, "check": c.CheckFiles(), "reload": g.access.Reload()} {
			if (err == nil) != (file.says == "") || err != nil && !strings.Contains(err.Error(), file.says) {
				t.Errorf("%s with %s: %v", when, file.text, err)
			}
		}
		s.last = nil
		g.ServeHTTP(httptest.NewRecorder(), request("GET", tenantPrefix+"b/api/services", "bob"))
		if s.last != nil {
			t.Errorf("%s: the second tenant is served", file.text)
		}
		g.ServeHTTP(httptest.NewRecorder(), request("GET", tenantPrefix+"a/api/services", "ann"))
		if s.last == nil || s.last.Header.Get(tenant.Header) != string(tenant.Single) {
			t.Errorf("%s: the component gets %v", file.text, s.last)
		}
	}
}

func TestGRPCWithoutTenant(t *testing.T) {
	inBothModes(t, func(t *testing.T, m mode) {
		g, s := newGateway(t, m.config(t, annsToken, strings.ReplaceAll(roles, "write]", "write, delete]")))
		for _, c := range []struct {
			method, who string
			passes      bool
		}{
			{exportMethod, "ann", m.single},
			{exportMethod, "", false},
			{"/tempopb.StreamingQuerier/Search", "ann", m.single},
			{"/tempopb.BackendScheduler/SubmitRedaction", "ann", false},
		} {
			s.last = nil
			g.ServeHTTP(httptest.NewRecorder(), request("POST", c.method, c.who, "Content-Type", "application/grpc"))
			if (s.last != nil) != c.passes {
				t.Errorf("%+v: the component gets %v", c, s.last)
			}
		}
	})
}
