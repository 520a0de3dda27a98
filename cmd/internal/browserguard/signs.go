package browserguard

import (
	"cmp"
	"net/http"
	"strings"
)

// fromBrowser reports whether a browser has sent a request, also if its page tries to hide that. The package
// comment has the reasoning.
func fromBrowser(r *http.Request) bool {
	switch {
	case has(r, "Origin"), isBrowserAgent(r.UserAgent()):
		return true
	case has(r, "Sec-Fetch-Site"):
		return !isProgramWithBrowserHeaders(r)
	case reads(r) && has(r, "Accept-Language"):
		return !has(r, "Sec-Fetch-Mode") && !isProgramWithBrowserHeaders(r)
	}
	return false
}

// isBrowserAgent reports whether a User-Agent is a browser's own. PowerShell and monitors begin theirs alike.
func isBrowserAgent(agent string) bool {
	return strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/") && !strings.Contains(agent, "(compatible;")
}

// isProgramWithBrowserHeaders recognizes Deno and Grafana. The latter's User-Agent can be configured.
func isProgramWithBrowserHeaders(r *http.Request) bool {
	agent := r.UserAgent()
	named := strings.HasPrefix(agent, "Deno/") || strings.HasPrefix(agent, "Grafana/") || has(r, "X-Grafana-Referer")
	return named && !keepsAlive(r)
}

// throughProxy reports whether a browser's request has passed a proxy. A page of another origin cannot forge that,
// because a header of its own needs a preflight.
func throughProxy(r *http.Request) bool { return !keepsAlive(r) || has(r, "X-Forwarded-For") }

func keepsAlive(r *http.Request) bool {
	return strings.EqualFold(r.Header.Get("Connection"), "keep-alive")
}

// followsLink reports whether a request opens a page in a tab of its own, and not in a frame.
func followsLink(r *http.Request) bool {
	return reads(r) && r.Header.Get("Sec-Fetch-Mode") == "navigate" && cmp.Or(r.Header.Get("Sec-Fetch-Dest"), "document") == "document"
}

func reads(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// has reports whether a request has a header, even an empty one. The name must be canonical.
func has(r *http.Request, name string) bool { return len(r.Header[name]) > 0 }
