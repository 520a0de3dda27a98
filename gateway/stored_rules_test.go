package gateway

import (
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestWhoMayChangeAlerts(t *testing.T) { inBothModes(t, testWhoMayChangeAlerts) }

func testWhoMayChangeAlerts(t *testing.T, m mode) {
	var tokens []string
	for _, name := range []string{"saver", "sre", "blind", "some"} {
		tokens = append(tokens, "{subject: "+name+", sha256: "+token(name)+"}")
	}
	known := "tokens: [" + strings.Join(tokens, ", ") + "]"
	g, s := newGateway(t, m.config(t, known, `
roles:
- {name: read, resources: [traces], tenants: [a, b], permissions: [read]}
- {name: others, resources: [traces], tenants: [a], permissions: [write, save]}
- {name: alert, resources: [traces], tenants: [a], permissions: [alert]}
- {name: some, resources: [traces], tenants: [a], permissions: [read], namespaces: [x]}
roleBindings:
- {name: saver, roles: [read, others], subjects: [{kind: user, name: saver}]}
- {name: sre, roles: [read, alert], subjects: [{kind: user, name: sre}]}
- {name: blind, roles: [alert], subjects: [{kind: user, name: blind}]}
- {name: some, roles: [some, alert], subjects: [{kind: user, name: some}]}
`))
	for _, c := range []struct {
		who, method, path   string
		headers             []string
		code                int
		account, namespaces string // that the frontend gets
	}{
		{"sre", "GET", "a" + rulesPath, nil, 200, `{"user":"sre"}`, ""},
		{"sre", "POST", "a" + rulesPath, nil, 200, `{"user":"sre"}`, ""},
		{"sre", "POST", "a" + rulesPath + "/preview", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "PUT", "a" + rulesPath + "/7", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "DELETE", "a" + rulesPath + "/7", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "POST", "b" + rulesPath, nil, m.deniedInB(), "", ""},
		{"sre", "POST", "a|b" + rulesPath, nil, 400, "", ""},
		{"sre", "PUT", "a" + queriesPath, nil, 403, "", ""},
		{"saver", "GET", "a" + rulesPath, []string{tenant.AccountHeader, `{"user":"sre"}`}, 200,
			`{"user":"saver","readOnly":"no role allows \"saver\" to change alerts and SLOs: that takes the permissions read and alert"}`, ""},
		{"saver", "GET", "a" + rulesPath + "/export", nil, 200, "", ""},
		{"saver", "POST", "a" + rulesPath, nil, 403, "", ""},
		{"saver", "POST", "a" + rulesPath + "/preview", nil, 403, "", ""},
		{"saver", "PUT", "a" + rulesPath + "/7", nil, 403, "", ""},
		{"saver", "DELETE", "a" + rulesPath + "/7", nil, 403, "", ""},
		{"sre", "GET", "a" + notificationsPath, nil, 200, `{"user":"sre"}`, ""},
		{"sre", "POST", "a" + notificationsPath + "/test", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "DELETE", "a" + notificationsPath + "/mutes/7", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "POST", "b" + notificationsPath + "/mutes", nil, m.deniedInB(), "", ""},
		{"saver", "POST", "a" + notificationsPath + "/test", nil, 403, "", ""},
		{"saver", "POST", "a" + notificationsPath + "/mutes", nil, 403, "", ""},
		{"saver", "DELETE", "a" + notificationsPath + "/mutes/7", nil, 403, "", ""},
		{"sre", "GET", "a" + incidentsPath, nil, 200, `{"user":"sre"}`, ""},
		{"sre", "PUT", "a" + incidentsPath + "/7/review", nil, 200, `{"user":"sre"}`, ""},
		{"sre", "PUT", "b" + incidentsPath + "/7/review", nil, m.deniedInB(), "", ""},
		{"some", "DELETE", "a" + incidentsPath + "/7/review", nil, 200, `{"user":"some"}`, "x"},
		{"saver", "PUT", "a" + incidentsPath + "/7/review", nil, 403, "", ""},
		{"saver", "DELETE", "a" + incidentsPath + "/7/review", nil, 403, "", ""},
		{"blind", "POST", "a" + rulesPath + "/preview", nil, 403, "", ""},
		{"some", "POST", "a" + rulesPath + "/preview", nil, 200, `{"user":"some"}`, "x"}, // which the frontend refuses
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
