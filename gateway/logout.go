package gateway

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/clewtrace/clew/gateway/access"
	"github.com/clewtrace/clew/gateway/authn"
	"github.com/clewtrace/clew/gateway/loginpage"
)

// logout ends a browser's session with a tenant, or with all tenants if the query parameter "all" is set,
// and shows the remaining sessions.
func (g *Gateway) logout(w http.ResponseWriter, r *http.Request, t *access.TenantAuth, l authn.Login) {
	if r.Method != http.MethodPost {
		w.Header().Set("Allow", http.MethodPost)
		writeError(w, r, http.StatusMethodNotAllowed, "log out with POST")
		return
	}
	all := r.URL.Query().Has("all")
	sessions := g.access.Sessions(r)
	hint := l.EndSession(w, r) // also one that cannot be decrypted any more
	var ended, left []string
	from, realm := []authn.Login{l}, t.Realm(l.Kind())
	for _, s := range sessions {
		what := fmt.Sprintf("%s (as %s)", s.Tenant, s.Caller.Subject)
		if !all && s.Login != l && (realm == "" || s.Realm != realm) { // a session in the same realm would stay valid for this tenant, so it ends too
			left = append(left, what)
			continue
		}
		if s.Login != l {
			hint = cmp.Or(hint, s.Login.EndSession(w, r))
			from = append(from, s.Login)
		}
		ended = append(ended, what)
		g.log.Info("audit", "outcome", "logout", "subject", s.Caller.Subject, "by", s.Login.Kind(), "tenant", s.Tenant)
	}
	p := loginpage.Page{Title: "You are logged out", LoggedOut: true}
	if len(ended) > 0 {
		p.Text = append(p.Text, "Ended: "+strings.Join(ended, ", ")+".")
	}
	if len(ended) > 0 && g.logouts.HasUnstored() {
		p.Text = append(p.Text, "The logout is not stored yet, and Clew keeps trying. Until then, a copy of your session's cookie may still work.")
	}
	if len(left) > 0 {
		p.Text = append(p.Text, "You are still logged in to "+strings.Join(left, ", ")+".")
	}
	again := loginpage.Action{Label: "Log in again", URL: g.uiRoot(t.Name), Primary: true}
	if all {
		addProviderLogouts(w, r, &p, from, cmp.Or(r.PostFormValue("hint"), hint)) // the form has one if the session ended earlier
	} else if name := l.Provider(); name != "" || len(left) > 0 {
		if name != "" {
			p.Text = append(p.Text, name+" has logged you in, and keeps its own session.")
		}
		p.Actions = append(p.Actions, loginpage.Action{Label: "Log out everywhere", URL: g.base + "/" + l.Kind() + "/" + t.Name + "/logout?all=1", Post: true, Primary: true, Hint: hint})
		again.Primary = false
	}
	p.Actions = append(p.Actions, again)
	p.Write(w, http.StatusOK)
}

// addProviderLogouts adds a button for each identity provider that ends its own session. If there is only
// one, the browser goes there by itself.
func addProviderLogouts(w http.ResponseWriter, r *http.Request, p *loginpage.Page, from []authn.Login, hint string) {
	ends := map[string]string{}
	for _, l := range from {
		if name := l.Provider(); name != "" && ends[name] == "" {
			ends[name] = l.ProviderLogout(r.Context(), hint)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(ends)) {
		end := ends[name]
		if end == "" {
			p.Text = append(p.Text, name+" keeps its own session: log out there too.")
			continue
		}
		p.Text = append(p.Text, name+" has its own logout page.")
		p.Actions = append(p.Actions, loginpage.Action{Label: "Log out of " + name, URL: end, Primary: true})
		if len(ends) == 1 {
			w.Header().Set("Refresh", "0; url="+end) // not a redirect: form-action of the page's policy forbids it
		}
	}
}
