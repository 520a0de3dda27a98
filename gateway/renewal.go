package gateway

import (
	"net/http"

	"github.com/clewtrace/clew/gateway/authn"
)

// RenewalHandler renews sessions for other gateways, and gives them the parts of large ones, see authn.Peers. It is
// for the internal port, and needs no credentials: requests and answers are sealed like cookies.
func (g *Gateway) RenewalHandler() http.Handler {
	const pattern = "POST " + authn.RenewalPath + "{kind}/{tenant}"
	mux := http.NewServeMux()
	mux.Handle(pattern, g.toRenewer(authn.Renewer.ServeRenewal))
	mux.Handle(pattern+authn.PartPath, g.toRenewer(authn.Renewer.ServePart))
	return mux
}

// toRenewer passes a request to the login that its path names.
func (g *Gateway) toRenewer(serve func(authn.Renewer, http.ResponseWriter, *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		t := g.access.Tenant(r.PathValue("tenant"))
		var l authn.Renewer
		if t != nil {
			l, _ = t.Login(r.PathValue("kind")).(authn.Renewer)
		}
		if l == nil {
			http.Error(w, "this gateway has no such login: do all gateways have the same tenants.yaml?", http.StatusNotFound)
			return
		}
		serve(l, w, r)
	}
}
