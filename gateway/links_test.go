package gateway

import (
	"net/url"
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestLinks(t *testing.T) {
	inBothModes(t, func(t *testing.T, m mode) {
		for _, proxy := range []struct{ base, sent string }{{"", ""}, {"/clew", "/clew"}, {"/clew", ""}} {
			cfg := m.config(t, annsToken, roles)
			cfg.BasePath = proxy.base
			g, s := newGateway(t, cfg)
			v := newVisitor(t, g)
			for _, c := range []struct {
				link, page string
				redirects  bool
			}{
				{"/a/", "/", true},
				{"/a/trace/7?uiFind=%2F&x", "/trace/7?uiFind=%2F&x", true},
				{"/a/trace/a%2Fb%0D", "/trace/a%2Fb%0D", true},
				{"/", "/", m.single},
				{"?service=cart", "/?service=cart", m.single},
				{"/trace/7?uiFind=8", "/trace/7?uiFind=8", m.single},
				{"/trace/../../b/search", "", false},
				{"/misspelt/trace/7", "", false},
				{"/api/services", "", false},
				{"/a/api/services", "", false},
				{"/ready", "", false},
			} {
				want := ""
				if c.redirects {
					want = proxy.base + tenantPrefix + "a" + c.page
				}
				w := v.ask("GET", "http://clew.test"+proxy.sent+c.link, nil)
				if got := w.Header().Get("Location"); got != want || (w.Code == 302) != c.redirects || s.last != nil {
					t.Errorf("%+v, %s: %d to %q, want %q", proxy, c.link, w.Code, got, want)
				}
				if c.redirects && v.ask("GET", want, nil).Code != 401 {
					t.Errorf("%s does not ask for credentials", want)
				}
			}
		}
	})
}

func TestVisitorNamesTheTenant(t *testing.T) {
	g, _ := newGateway(t, write(t, t.TempDir(), strings.ReplaceAll(twoTenants, "name: b", "name: bank"), roles))
	v := newVisitor(t, g)
	for link, page := range map[string]string{"/": "/", "/trace/7?x=1": "/trace/7?x=1"} {
		if body := v.ask("GET", link, nil).Body.String(); !strings.Contains(body, `name="tenant"`) || strings.Contains(body, "bank") {
			t.Errorf("%s must have the form, and name no tenant:\n%s", link, body)
		}
		for name, want := range map[string]string{"bank": tenantPrefix + "bank" + page, "//evil.example.test": ""} {
			if got := v.ask("POST", link, url.Values{"tenant": {name}}).Header().Get("Location"); got != want {
				t.Errorf("%s in %s leads to %q, want %q", link, name, got, want)
			}
		}
	}
}

func TestEveryPageHasAShortLink(t *testing.T) {
	source, err := os.ReadFile("../frontend/ui/src/app/routes.ts")
	routes := regexp.MustCompile(`pattern: '/([^']*)'`).FindAllStringSubmatch(string(source), -1)
	if len(routes) == 0 {
		t.Fatalf("no routes: %v", err)
	}
	for _, route := range routes {
		if !isPage(route[1]) {
			t.Errorf("add %s to pages in links.go", route[1])
		}
	}
}
