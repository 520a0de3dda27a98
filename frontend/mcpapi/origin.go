package mcpapi

import (
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"github.com/rs/cors"

	"github.com/clewtrace/clew/frontend"
)

// checkOrigin answers 403 to requests from web pages of other sites, as the MCP specification requires.
// Programs other than browsers send no Origin header and pass. Allowed origins also get CORS headers,
// without which a browser would not send the request.
func checkOrigin(allowed frontend.Origins, h http.Handler) http.Handler {
	h = cors.New(cors.Options{AllowOriginFunc: allowed.Has, AllowedMethods: []string{http.MethodPost}, AllowedHeaders: []string{"*"}, MaxAge: 7200}).Handler(h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for _, origin := range r.Header.Values("Origin") {
			if !allowed.Has(origin) && !isOwnOrigin(origin, r.Host) {
				writeError(w, http.StatusForbidden, fmt.Sprintf("origin %.200q may not use MCP: to allow it, add it to frontend.mcp_allowed_origins", origin))
				return
			}
		}
		h.ServeHTTP(w, r)
	})
}

// isOwnOrigin reports whether the page of an origin was served by the host that the request goes to.
//
// Equal names do not prove that. With DNS rebinding, the name of another site resolves to this server,
// and the browser sends that name in both headers. This cannot happen with an IP address, with localhost,
// or with HTTPS, where this server would need that site's certificate.
func isOwnOrigin(origin, host string) bool {
	u, err := url.Parse(origin)
	if err != nil || u.Host == "" || !strings.EqualFold(origin, u.Scheme+"://"+host) {
		return false
	}
	_, notIP := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || u.Scheme == "http" && (notIP == nil || strings.EqualFold(u.Hostname(), "localhost"))
}
