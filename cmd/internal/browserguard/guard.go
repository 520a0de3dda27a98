package browserguard

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/rs/cors"
)

// The reasons for a refusal.
const (
	OtherOrigin = "other_origin"
	UnknownHost = "unknown_host"
)

// checkedHeader marks a request that has passed the guard of a gateway. The component behind it sees the browser's
// headers under the gateway's name, which it need not know. No page can set a header that begins with Sec-.
const checkedHeader = "Sec-Clew-Checked"

// Guard describes what browsers may do on one port.
type Guard struct {
	Hosts Hosts
	// Gateway says that the port authenticates its clients. It answers under any name, because a browser keeps
	// its cookies and certificates from a rebound one.
	Gateway bool
	Shares  []Share
	// Refuse answers a request with a message for the user.
	Refuse func(w http.ResponseWriter, r *http.Request, reason, message string)
}

// Share opens some routes to the pages of other origins, under any host name.
type Share struct {
	// Key is the setting that lists the origins.
	Key string
	// Allows reports whether the setting lists an origin.
	Allows func(origin string) bool
	// Paths are the ends of the routes' paths. Empty means all routes.
	Paths []string
	// Methods and Headers are what a page may send. The header * stands for all.
	Methods, Headers []string
	// Credentials lets the page send its request with cookies.
	Credentials bool
}

// Handler returns a handler that passes the allowed requests to next, and answers CORS preflights.
func (g Guard) Handler(next http.Handler) http.Handler {
	if g.Gateway {
		next = markChecked(next)
	}
	shared := make([]http.Handler, len(g.Shares))
	for i, s := range g.Shares {
		shared[i] = cors.New(cors.Options{
			AllowOriginFunc: s.Allows, AllowedMethods: s.Methods, AllowedHeaders: s.Headers, AllowCredentials: s.Credentials, MaxAge: 7200,
		}).Handler(next)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !fromBrowser(r) || has(r, checkedHeader) {
			next.ServeHTTP(w, r)
			return
		}
		origin := r.Header.Get("Origin")
		share := slices.IndexFunc(g.Shares, func(s Share) bool { return s.covers(r) })
		switch {
		case share >= 0 && len(r.Header["Origin"]) == 1 && g.Shares[share].Allows(origin):
			shared[share].ServeHTTP(w, r)
		case g.fromOtherOrigin(r):
			g.Refuse(w, r, OtherOrigin, g.otherOriginMessage(r, share))
		case !g.Gateway && r.TLS == nil && !g.Hosts.knows(r.Host):
			g.Refuse(w, r, UnknownHost, fmt.Sprintf("browsers may not use Clew under the name %.200q, because another site could have "+
				"pointed that name here: if it is yours, add it to allowed_hosts in Clew's configuration", addressOf(r.Host)))
		default:
			w.Header().Set("X-Frame-Options", "SAMEORIGIN")
			w.Header().Set("Cross-Origin-Resource-Policy", "same-origin")
			next.ServeHTTP(w, r)
		}
	})
}

func markChecked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if fromBrowser(r) {
			r.Header.Set(checkedHeader, "?1")
		}
		next.ServeHTTP(w, r)
	})
}

// covers reports whether a request, or the one that a preflight announces, goes to a shared route.
func (s *Share) covers(r *http.Request) bool {
	method := r.Method
	if method == http.MethodOptions {
		method = r.Header.Get("Access-Control-Request-Method")
	}
	ends := func(path string) bool { return strings.HasSuffix(r.URL.EscapedPath(), path) }
	return slices.Contains(s.Methods, method) && (len(s.Paths) == 0 || slices.ContainsFunc(s.Paths, ends))
}

// fromOtherOrigin reports whether a page of another origin has sent a request, other than by a link.
func (g *Guard) fromOtherOrigin(r *http.Request) bool {
	switch r.Header.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return false
	case "":
		return slices.ContainsFunc(r.Header["Origin"], func(origin string) bool { return !g.isOwnOrigin(r, origin) })
	}
	return !followsLink(r)
}

// isOwnOrigin reports whether an origin is the one to which a request was sent. A proxy may have replaced Host, or
// dropped its port.
func (g *Guard) isOwnOrigin(r *http.Request, origin string) bool {
	return strings.Contains(origin, "://") && (addressOf(origin) == addressOf(r.Host) || throughProxy(r) && g.Hosts.listsOrigin(origin, r.Host))
}

// otherOriginMessage names the settings that would allow a request. share is the index of its Share, or -1.
func (g *Guard) otherOriginMessage(r *http.Request, share int) string {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return "a page of another site may not use Clew: open Clew in a tab of its own"
	}
	message := fmt.Sprintf("a page of the origin %.200q may not use Clew", origin)
	if share >= 0 {
		message += ": the origins that may are listed in " + g.Shares[share].Key
	}
	switch {
	case has(r, "Sec-Fetch-Site"), !strings.HasPrefix(origin, "http"): // no proxy can be the cause
		return message
	case throughProxy(r):
		return message + fmt.Sprintf(". If this is Clew's own address behind a reverse proxy, add %.200q to allowed_hosts", addressOf(origin))
	}
	return message + ". If this is Clew's own address behind a reverse proxy, let the proxy send X-Forwarded-For, and list the address in allowed_hosts"
}
