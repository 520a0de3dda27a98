package gateway

import (
	"encoding/json"
	"net/http"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authz"
)

// pageAccountHeader is the account's ID in the requests of the web app. All tabs of a browser share its cookies, so a
// tab would otherwise go on with the session of whoever logs in next.
const pageAccountHeader = "Clew-Page-Account"

// readableTenant is a tenant that a person may read.
type readableTenant struct {
	Name string `json:"name"`
	URL  string `json:"at"`
}

// readableTenants returns the tenants that the browser can read without logging in again.
func (g *Gateway) readableTenants(r *http.Request, p *access.Grant) (out []readableTenant) {
	for _, name := range g.access.Readable(r, p) {
		out = append(out, readableTenant{name, g.uiRoot(name)})
	}
	return out
}

// accountJSON returns the value of tenant.AccountHeader, from which the web app builds its menu: the user,
// the tenants and the logout URL.
func (g *Gateway) accountJSON(r *http.Request, p *access.Grant) string {
	a := struct {
		ID      string           `json:"id"`
		User    string           `json:"user"`
		Tenant  string           `json:"tenant"`
		Tenants []readableTenant `json:"tenants"`          // the tenants that the user may read, including this one
		Logout  string           `json:"logout,omitempty"` // empty: there is no session to end
		Vault   *access.Vault    `json:"vault,omitempty"`
	}{ID: access.AccountID(p.Caller), User: p.Caller.Subject, Tenant: p.Tenant.Name, Tenants: g.readableTenants(r, p), Vault: p.Vault()}
	if l := p.Tenant.Login(p.Caller.By); l != nil {
		a.Logout = g.base + "/" + l.Kind() + "/" + p.Tenant.Name + "/logout"
	}
	return headerJSON(a)
}

// authorJSON returns tenant.AccountHeader for saved queries and stored rules. It holds the user name to store
// with a change and, if the user lacks the permission that a change needs, the reason.
func authorJSON(r *http.Request, p *access.Grant, granted, needed authz.Permission) string {
	a := struct {
		User     string `json:"user"`
		ReadOnly string `json:"readOnly,omitempty"`
	}{User: p.Caller.Subject}
	if granted != needed {
		a.ReadOnly = p.WhyNot(r.Context(), needed)
	}
	return headerJSON(a)
}

// headerJSON returns JSON in ASCII, as headers must be.
func headerJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return "" // cannot happen for strings
	}
	out := make([]byte, 0, len(b))
	for _, c := range string(b) {
		if c < 0x80 {
			out = append(out, byte(c))
		} else {
			out = appendEscaped(out, c)
		}
	}
	return string(out)
}

// appendEscaped appends a character as \uXXXX.
func appendEscaped(out []byte, r rune) []byte {
	const hex = "0123456789abcdef"
	if r > 0xFFFF {
		r -= 0x10000
		return appendEscaped(appendEscaped(out, 0xD800+r>>10), 0xDC00+r&0x3FF)
	}
	return append(out, '\\', 'u', hex[r>>12], hex[r>>8&15], hex[r>>4&15], hex[r&15])
}
