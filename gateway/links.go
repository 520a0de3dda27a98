package gateway

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/clewtrace/clew/gateway/loginpage"
)

// pages has the first parts of the paths of Clew's UI and Jaeger's. The list tells a page from a misspelt tenant, and
// from paths such as /ready, for which a redirect would look like success.
var pages = []string{
	"", "alert", "alerts", "archive", "breakdown", "compare", "dependencies", "dependency", "errors", "explore", "findings",
	"incident", "incidents", "map", "models", "monitor", "objective", "search", "service", "services", "trace", "traces",
	"upload", "usage",
}

// isPage reports whether a path without its leading slash is a page of the UI.
func isPage(path string) bool {
	first, _, _ := strings.Cut(path, "/")
	return slices.Contains(pages, first)
}

// serveLink answers the short links /{tenant}, /{tenant}/{page} and /{page}, and reports whether r is one. It checks no
// credentials, because the page that a link leads to does. The redirects are temporary, because browsers cache
// permanent ones.
func (g *Gateway) serveLink(w http.ResponseWriter, r *http.Request) bool {
	if !isCleanPath(r.URL) {
		return false
	}
	get := r.Method == http.MethodGet || r.Method == http.MethodHead
	page := strings.TrimPrefix(normalizedPath(r.URL), "/")
	first, rest, _ := strings.Cut(page, "/")
	name, _ := url.PathUnescape(first) // normalizedPath has escaped it
	named := g.access.Tenant(name) != nil
	only := g.access.OnlyTenant()
	if r.URL.Path == g.base {
		page = ""
	}
	switch {
	case get && named && isPage(rest):
		g.redirectToPage(w, r, name, rest, http.StatusFound)
	case !isPage(page):
		return false
	case get && only != "":
		g.redirectToPage(w, r, only, page, http.StatusFound)
	case get && page == "":
		askForTenant(w, http.StatusOK, "")
	case isFromBrowser(r):
		askForTenant(w, http.StatusNotFound, "")
	case r.Method == http.MethodPost && r.Header.Get("Content-Type") == "application/x-www-form-urlencoded":
		g.openChosenTenant(w, r, page)
	default:
		return false
	}
	return true
}

// redirectToPage leads to a page of a tenant, with the request's query. page is escaped and has no leading slash.
func (g *Gateway) redirectToPage(w http.ResponseWriter, r *http.Request, name, page string, code int) {
	to := g.uiRoot(name) + page
	if r.URL.RawQuery != "" {
		to += "?" + r.URL.RawQuery
	}
	http.Redirect(w, r, to, code)
}

// uiRoot returns the escaped path of a tenant's UI. Link to it rather than to /services, because the UI restores
// the user's saved namespaces only at its root URL.
func (g *Gateway) uiRoot(name string) string {
	return (&url.URL{Path: g.base + tenantPrefix + name + "/"}).EscapedPath()
}

// askForTenant answers with a form. It lists no tenants, because the visitor has not logged in.
func askForTenant(w http.ResponseWriter, code int, problem string) {
	p := loginpage.Page{
		Title:  "Choose a tenant",
		Text:   []string{"This Clew has several tenants. Your Clew administrator knows the name of yours."},
		Tenant: &loginpage.Tenant{Error: problem},
	}
	p.Write(w, code)
}

const maxTenantFormBytes = 4 << 10

// openChosenTenant answers the form of askForTenant.
func (g *Gateway) openChosenTenant(w http.ResponseWriter, r *http.Request, page string) {
	r.Body = http.MaxBytesReader(w, r.Body, maxTenantFormBytes)
	name := strings.TrimSpace(r.PostFormValue("tenant"))
	if g.access.Tenant(name) == nil {
		askForTenant(w, http.StatusNotFound, "There is no such tenant.")
		return
	}
	g.redirectToPage(w, r, name, page, http.StatusSeeOther)
}
