package frontend

import (
	"net/http"
	"net/url"
	"path"
	"strings"
)

// StripBasePath removes base from paths that start with it. Other paths are served unchanged, for health
// checks and for proxies that already removed it. A path that equals base becomes empty: see
// RedirectBelow.
func StripBasePath(base string, h http.Handler) http.Handler {
	base = strings.TrimRight(path.Clean("/"+base), "/")
	if base == "" {
		return h
	}
	stripped := http.StripPrefix(base, h)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == base || strings.HasPrefix(r.URL.Path, base+"/") {
			stripped.ServeHTTP(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

// RelativeBase returns the relative path from the requested page to the root of the web app, for the HTML
// base element. It works behind any proxy, whatever prefix the proxy strips.
func RelativeBase(r *http.Request) string {
	if up := strings.Repeat("../", strings.Count(r.URL.EscapedPath(), "/")-1); up != "" {
		return up
	}
	return "./"
}

// RedirectBelow redirects the client to place, relative to the requested path. An empty place adds the
// trailing slash that relative links need. It avoids http.Redirect, which would build an absolute URL from
// the stripped path.
func RedirectBelow(w http.ResponseWriter, r *http.Request, place string, code int) {
	if r.URL.Path == "" {
		place = path.Base(requestedPath(r)) + "/" + place
	}
	w.Header().Set("Location", place)
	w.WriteHeader(code)
}

// requestedPath returns the path as the client sent it, before any prefix was stripped.
func requestedPath(r *http.Request) string {
	if u, err := url.ParseRequestURI(r.RequestURI); err == nil {
		return u.EscapedPath()
	}
	return r.URL.EscapedPath()
}
