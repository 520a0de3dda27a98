package gateway

import (
	"net/url"
	"strings"
	"testing"
)

// TestBasePath has proxies show the gateway under a path, which they leave in requests or take
// away. All that leads on has it, and so have the cookies.
func TestBasePath(t *testing.T) {
	users := "users: [{name: ann, bcrypt: '" + hashOf(t, "pass") + "'}]"
	for proxy, sent := range map[string]string{"leaves it": "/clew/ui", "takes it away": ""} {
		t.Run(proxy, func(t *testing.T) {
			c := write(t, t.TempDir(), "tenants: [{name: a, "+users+"}]", roles)
			c.BasePath = "/clew/ui/"
			g, s := newGateway(t, c)
			ann := newVisitor(t, g)
			const page = "/api/traces/v1/a/"
			for in, want := range map[string]string{
				"/a": "/clew/ui" + page, "/api/traces/v1/a": "/clew/ui" + page,
				page + "?x=%2F": "/clew/ui/password/a/login?rd=" + url.QueryEscape("/clew/ui"+page+"?x=%2F"), "//evil.example.test": "", "/clew/uix/a": "",
			} {
				if got := ann.ask("GET", sent+in, nil, "X-Forwarded-Prefix", "//evil.example.test").Header().Get("Location"); got != want {
					t.Errorf("%s leads to %q, want %q", in, got, want)
				}
			}
			if body := ann.ask("GET", sent+"/password/a/login", nil).Body.String(); !strings.Contains(body, `action="/clew/ui/password/a/login?rd=%2Fclew%2Fui%2Fa"`) {
				t.Errorf("the form:\n%s", body)
			}
			if w := ann.ask("POST", sent+"/password/a/login", url.Values{"user": {"ann"}, "password": {"pass"}}); w.Header().Get("Location") != "/clew/ui/a" {
				t.Errorf("after the login: %d, leads to %q", w.Code, w.Header().Get("Location"))
			}
			for _, c := range ann.cookies {
				if c.Path != "/clew/ui/" {
					t.Errorf("a cookie for %s", c.Path)
				}
			}
			w := ann.ask("GET", sent+page, nil)
			if w.Code != 200 || s.last == nil {
				t.Fatalf("after the login: %d", w.Code)
			}
			account := s.last.Header.Get("Clew-Account")
			if s.last.URL.Path != "/" || s.last.Header.Get("X-Forwarded-Prefix") != "/clew/ui/api/traces/v1/a" || !strings.Contains(account, `"at":"/clew/ui/api/traces/v1/a/"`) || !strings.Contains(account, `"logout":"/clew/ui/password/a/logout"`) {
				t.Errorf("the web app gets %s, %v", s.last.URL, s.last.Header)
			}
			if body := ann.ask("POST", sent+"/password/a/logout", nil).Body.String(); !strings.Contains(body, `href="/clew/ui/api/traces/v1/a/"`) || len(ann.cookies) > 0 {
				t.Errorf("after the logout: cookies %v,\n%s", ann.cookies, body)
			}
		})
	}
}

func TestBasePaths(t *testing.T) {
	for base, says := range map[string]string{
		"": "", "/": "", "/clew": "", "/team.a/clew_1/": "", "/apis": "", "/api/clew": "",
		"clew": "slash", "//evil": "path of letters", "/a/../b": "path of letters", "/a b": "path of letters", "/a;b": "path of letters", "https://x": "path of letters",
		"/api": "own", "/api/traces/v1": "own", "/api/traces/v1/x": "own", "/oidc": "own", "/password/x": "own",
	} {
		c := DefaultConfig()
		c.BasePath = base
		if err := c.Validate(); (err == nil) != (says == "") || err != nil && !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, want %q", base, err, says)
		}
	}
	c := write(t, t.TempDir(), "tenants: [{name: a, oidc: {clientID: c, issuerURL: 'https://x', redirectURL: 'https://y/oidc/a/callback'}}]", roles)
	c.BasePath = "/clew"
	if _, err := New(c, Options{}); err == nil || !strings.Contains(err.Error(), "redirectURL") {
		t.Errorf("a callback that is elsewhere: %v", err)
	}
}
