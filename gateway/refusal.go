package gateway

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/loginpage"
	"github.com/clewtrace/clew/storage/tenant/reasons"
)

// writeRefusal responds with an access.Refusal. A browser gets a redirect to the login or an error page,
// and other clients get writeError.
func (g *Gateway) writeRefusal(w http.ResponseWriter, r *http.Request, err error) {
	var refusal *access.Refusal
	if !errors.As(err, &refusal) {
		refusal = &access.Refusal{Code: http.StatusInternalServerError, Msg: "internal error: see the log of the server"}
	}
	authn.SetCookies(w, r, refusal.Renewed) // the provider may not accept the old refresh token again
	if refusal.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(refusal.RetryAfter))
	}
	people := isFromBrowser(r)
	if people && refusal.Login != nil {
		http.Redirect(w, r, g.loginURL(r, refusal.Login), http.StatusFound)
		return
	}
	if refusal.Code == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", `Bearer realm="clew"`)
		if refusal.BasicAuth && !strings.HasPrefix(r.UserAgent(), "Mozilla/") { // browsers would open a dialog while the web app fetches data
			w.Header().Add("WWW-Authenticate", `Basic realm="clew", charset="UTF-8"`)
		}
	}
	if refusal.ClientCerts && r.TLS != nil && len(r.TLS.PeerCertificates) == 0 {
		w.Header().Set("Connection", "close") // the connection's handshake may not have requested a certificate; see ServerTLS
	}
	if people {
		g.refusalPage(r, refusal).Write(w, refusal.Code)
		return
	}
	if refusal.Reason == reasons.GatewayTenant && isGRPC(r) {
		refusal.Code = http.StatusBadRequest // in gRPC 404 is UNIMPLEMENTED
	}
	writeError(w, r, refusal.Code, refusal.Msg)
}

// isFromBrowser reports whether a person is opening a page.
func isFromBrowser(r *http.Request) bool {
	return r.Method == http.MethodGet && strings.Contains(r.Header.Get("Accept"), "text/html") && !isGRPC(r)
}

// refusalPage explains a refusal to a person.
func (g *Gateway) refusalPage(r *http.Request, refusal *access.Refusal) *loginpage.Page {
	if refusal.Denied != nil {
		return g.deniedPage(r, refusal)
	}
	p := &loginpage.Page{Failed: true, Title: "This page cannot be shown", Text: []string{strings.ToUpper(refusal.Msg[:1]) + refusal.Msg[1:] + "."}}
	switch refusal.Reason {
	case reasons.GatewayTenant:
		p.Title = "There is no such tenant"
		p.Text = []string{"Check the address: the tenant name comes after " + g.base + tenantPrefix + "."}
	case reasons.GatewayLogin, reasons.GatewayCredentials:
		p.Title = "Browser login is not enabled"
		p.Text = []string{"This tenant accepts only tokens or client certificates. Your Clew administrator can enable browser login with users, oidc or openshift in tenants.yaml."}
	case reasons.GatewayUnavailable, reasons.GatewayRate:
		p.Title = "Try again in a moment"
	}
	return p
}

const (
	maxGroupsShown  = 20
	maxTenantsShown = 4
)

// deniedPage is the page for a logged-in user without permission. It shows the user's name and groups,
// because the usual cause is that they differ from what the roles expect. It also links to the tenants
// that the user may read.
func (g *Gateway) deniedPage(r *http.Request, refusal *access.Refusal) *loginpage.Page {
	who, t := refusal.Denied.Caller, refusal.Denied.Tenant
	groups := "none"
	if n := len(who.Groups); n > 0 {
		groups = strings.Join(who.Groups[:min(n, maxGroupsShown)], ", ")
		if n > maxGroupsShown {
			groups += fmt.Sprintf(" and %d more", n-maxGroupsShown)
		}
	}
	if who.MoreGroups {
		groups = "many, of which roles name: " + groups
	}
	by := who.By
	if l := t.Login(who.By); l != nil && l.Provider() != "" {
		by += ", " + l.Provider()
	}
	p := &loginpage.Page{
		Failed: true, Title: "You may not read the traces of " + t.Name,
		Text:  []string{"You are logged in as “" + who.Subject + "”, whom " + t.Denial() + " to read here.", "To get access, show this page to your Clew administrator."},
		Facts: []loginpage.Fact{{Name: "Name", Value: who.Subject}, {Name: "Groups", Value: groups}, {Name: "Login method", Value: by}, {Name: "Tenant", Value: t.Name}, {Name: "Time", Value: loginpage.FormatTime(time.Now())}},
	}
	others := slices.DeleteFunc(g.readableTenants(r, refusal.Denied), func(o readableTenant) bool { return o.Name == t.Name })
	for _, o := range others[:min(len(others), maxTenantsShown)] {
		p.Actions = append(p.Actions, loginpage.Action{Label: "Go to " + o.Name, URL: o.URL})
	}
	if len(t.Logins) > 0 {
		p.Actions = append(p.Actions, loginpage.Action{Label: "Log in as somebody else", URL: g.loginURL(r, t.Logins[0]) + "&again=1"})
	}
	if len(p.Actions) > 0 {
		p.Actions[0].Primary = true
	}
	return p
}

// loginURL returns the address of a login that leads back to the requested page.
func (g *Gateway) loginURL(r *http.Request, l authn.Login) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, tenantPrefix), "/")
	return g.base + "/" + l.Kind() + "/" + url.PathEscape(name) + "/login?rd=" + url.QueryEscape(g.base+r.URL.RequestURI())
}
