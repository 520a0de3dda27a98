package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestWhoMaySaveQueries(t *testing.T) { inBothModes(t, testWhoMaySaveQueries) }

func testWhoMaySaveQueries(t *testing.T, m mode) {
	var tokens []string
	for _, name := range []string{"writer", "saver", "blind", "some"} {
		tokens = append(tokens, "{subject: "+name+", sha256: "+token(name)+"}")
	}
	known := "tokens: [" + strings.Join(tokens, ", ") + "]"
	g, s := newGateway(t, m.config(t, known, `
roles:
- {name: read, resources: [traces], tenants: [a, b], permissions: [read]}
- {name: write, resources: [traces], tenants: [a], permissions: [write]}
- {name: save, resources: [traces], tenants: [a], permissions: [save]}
- {name: some, resources: [traces], tenants: [a], permissions: [read], namespaces: [x]}
roleBindings:
- {name: writer, roles: [read, write], subjects: [{kind: user, name: writer}]}
- {name: saver, roles: [read, save], subjects: [{kind: user, name: saver}]}
- {name: blind, roles: [save], subjects: [{kind: user, name: blind}]}
- {name: some, roles: [some, save], subjects: [{kind: user, name: some}]}
`))
	const at = "/api/clew/queries"
	for _, c := range []struct {
		who, method, path   string
		headers             []string
		code                int
		account, namespaces string // that the frontend gets
	}{
		{"saver", "GET", "a" + at, nil, 200, `{"user":"saver"}`, ""},
		{"saver", "PUT", "a" + at, nil, 200, `{"user":"saver"}`, ""},
		{"saver", "DELETE", "a" + at + "/7", []string{"Sec-Fetch-Site", "same-origin"}, 200, `{"user":"saver"}`, ""},
		{"saver", "PUT", "b" + at, nil, m.deniedInB(), "", ""},
		{"saver", "PUT", "a|b" + at, nil, 400, "", ""},
		{"saver", "POST", "a" + at, nil, 404, "", ""},
		{"saver", "PUT", "a/api/clew/errors", nil, 404, "", ""},
		{"saver", "POST", "a/v1/traces", nil, 403, "", ""},
		{"writer", "GET", "a" + at, []string{tenant.AccountHeader, `{"user":"saver"}`}, 200,
			`{"user":"writer","readOnly":"no role allows \"writer\" to change the team's queries: that takes the permissions read and save"}`, ""},
		{"writer", "PUT", "a" + at, nil, 403, "", ""},
		{"writer", "DELETE", "a" + at + "/7", nil, 403, "", ""},
		{"blind", "GET", "a" + at, nil, 403, "", ""},
		{"blind", "PUT", "a" + at, nil, 403, "", ""},
		{"some", "PUT", "a" + at, nil, 200, `{"user":"some"}`, "x"}, // which the frontend refuses
		{"", "PUT", "a" + at, nil, 401, "", ""},
	} {
		s.last = nil
		w := httptest.NewRecorder()
		g.ServeHTTP(w, request(c.method, tenantPrefix+c.path, c.who, c.headers...))
		account, namespaces := "", ""
		if s.last != nil {
			account, namespaces = s.last.Header.Get(tenant.AccountHeader), s.last.Header.Get(tenant.NamespacesHeader)
		}
		if w.Code != c.code || account != c.account || namespaces != c.namespaces {
			t.Errorf("%+v: %d %s, the frontend gets %s and %q", c, w.Code, w.Body, account, namespaces)
		}
	}
}
