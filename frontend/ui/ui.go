// Package ui contains Clew's web app and the handler that serves it. The app's sources are in src. `make
// ui` builds them into dist, which is committed so that building Clew needs only Go.
package ui

import (
	"bytes"
	"embed"
	"fmt"
	"html"
	"io/fs"
	"net/http"
	"strings"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/tenant"
)

//go:embed all:dist
var embedded embed.FS

// Options configures Handler.
type Options struct {
	// API serves the paths under /api/. If it is nil, they return 404.
	API http.Handler
	// BasePath is the app's path prefix, such as "/clew/ui", if the reverse proxy keeps the prefix in the
	// path. It is not needed if the proxy strips the prefix.
	BasePath string
	// Version is Clew's version, for programs that read it from the page.
	Version string
	// OTLPGRPC and OTLPHTTP are the ports that receive spans, which an empty start page names. 0 is unknown.
	OTLPGRPC, OTLPHTTP int
}

// The handler replaces these placeholders in the built page with the app's base path and the version.
const (
	baseHref       = `<base href="/" />`
	defaultVersion = "DEFAULT_VERSION"
)

// policy is the Content Security Policy. It allows only resources from the page's own origin. The app has
// no inline scripts or styles.
const policy = "default-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; " +
	"base-uri 'self'; form-action 'self'; frame-ancestors 'self'; object-src 'none'"

type handler struct {
	api        http.Handler
	files      map[string]*file
	head, tail []byte // index.html, before and after its <base> element
	ports      string // the <meta> element with the OTLP ports
}

// Handler returns a handler with the app at / and the API at /api/. Every path
// that is neither a file nor under /api/ is a page of the app.
func Handler(o Options) http.Handler {
	dist, err := fs.Sub(embedded, "dist")
	if err != nil {
		panic(err) // the name is a constant
	}
	return newHandler(dist, o)
}

func newHandler(dist fs.FS, o Options) http.Handler {
	files, err := load(dist)
	if err != nil {
		panic(err) // embedded files are always there
	}
	page := files["index.html"]
	if page == nil {
		panic("ui: dist has no index.html: run make ui")
	}
	head, tail, ok := bytes.Cut(page.plain, []byte(baseHref))
	if !ok {
		panic("ui: dist/index.html has no " + baseHref)
	}
	delete(files, "index.html")
	h := &handler{api: o.API, files: files, head: head, tail: bytes.Replace(tail, []byte(defaultVersion), frontend.JaegerVersion(o.Version), 1)}
	h.ports = fmt.Sprintf(`<meta name="otlp-ports" content="%d,%d" />`, o.OTLPGRPC, o.OTLPHTTP)
	if h.api == nil {
		h.api = http.NotFoundHandler()
	}
	return frontend.StripBasePath(o.BasePath, h)
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p := r.URL.Path
	if p == "/api" || strings.HasPrefix(p, "/api/") {
		h.api.ServeHTTP(w, r)
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
		return
	}
	if p == "" { // without the trailing slash, relative links would resolve wrongly
		frontend.RedirectBelow(w, r, "", http.StatusPermanentRedirect)
		return
	}
	header := w.Header()
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "same-origin")
	if f := h.files[p[1:]]; f != nil {
		f.serve(w, r)
		return
	}
	if strings.HasPrefix(p, assets) { // an asset of another Clew version
		http.NotFound(w, r)
		return
	}
	h.servePage(w, r)
}

// servePage serves index.html with the base path filled in, and the user's account or else the OTLP ports.
func (h *handler) servePage(w http.ResponseWriter, r *http.Request) {
	base := `<base href="` + frontend.RelativeBase(r) + `" />`
	if account := r.Header.Get(tenant.AccountHeader); account != "" { // set by the gateway
		base += `<meta name="account" content="` + html.EscapeString(account) + `" />`
	} else {
		base += h.ports
	}
	if some := r.Header.Values(tenant.NamespacesHeader); len(some) > 0 { // absent if the user is not namespace-restricted
		base += `<meta name="namespaces" content="` + html.EscapeString(some[0]) + `" />`
	}
	page := bytes.Join([][]byte{h.head, []byte(base), h.tail}, nil)
	w.Header().Set("Content-Security-Policy", policy)
	newFile("index.html", page).serve(w, r)
}
