// Package jaegerui serves a stock build of the Jaeger UI instead of Clew's own UI. The operator provides
// the build in a directory. Like Jaeger's server, the package injects the UI configuration, the version,
// the backend's capabilities and the base path into the page.
//
// The placeholders in the page are defined by the Jaeger UI (index.html and internal/…/static_handler.go
// in Jaeger 2, and the older forms in 1.x).
package jaegerui

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/internal/reload"
)

// Options configure the handler that New returns.
type Options struct {
	// Dir is the directory of the build, with index.html and static/.
	Dir string
	// ConfigFile is the optional configuration of the UI: a .json file, or a .js file with a function
	// UIConfig. It is reloaded when it changes.
	ConfigFile string
	// BasePath has the same meaning as in package ui.
	BasePath string
	// API answers the paths under /api/.
	API     http.Handler
	Version string
	Logger  *slog.Logger // may be nil
}

// reloadInterval is how often the files are checked for changes.
const reloadInterval = 10 * time.Second

type handler struct {
	o     Options
	files http.Handler
	root  fs.FS

	watcher reload.Watcher
	page    reload.Value[page]
}

// New returns the handler, or an error if the directory has no build of the Jaeger UI.
func New(o Options) (http.Handler, error) {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	root, err := os.OpenRoot(o.Dir) // symlinks must not escape the directory
	if err != nil {
		return nil, fmt.Errorf("ui.path: %w", err)
	}
	h := &handler{o: o, root: root.FS(), files: http.FileServerFS(root.FS())}
	h.watcher = reload.Watcher{Interval: reloadInterval, Load: h.reload, Failed: func(err error) {
		o.Logger.Warn("cannot reload the page of the Jaeger UI; keeping the previous one", "err", err)
	}}
	if _, err := h.load(); err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return frontend.StripBasePath(o.BasePath, h), nil
}

// load rebuilds the page if the files have changed.
func (h *handler) load() (changed bool, err error) {
	html, err := fs.ReadFile(h.root, "index.html")
	if err != nil {
		return false, fmt.Errorf("ui.path: %s holds no build of the Jaeger UI: %w", h.o.Dir, err)
	}
	var config []byte
	if h.o.ConfigFile != "" {
		config, err = os.ReadFile(h.o.ConfigFile)
		if err != nil {
			return false, fmt.Errorf("ui.config_file: %w", err)
		}
	}
	return h.page.Update(func() (*page, error) { return newPage(html, h.o.ConfigFile, config, h.o.Version) }, html, config)
}

func (h *handler) reload() error {
	changed, err := h.load()
	if changed {
		h.o.Logger.Info("reloaded the page of the Jaeger UI", "dir", h.o.Dir, "config_file", h.o.ConfigFile)
	}
	return err
}

// current returns the page. If the files cannot be reloaded, it keeps the previous page.
func (h *handler) current() *page {
	_ = h.watcher.ReloadIfDue() // the watcher has logged the error
	return h.page.Load()
}

func (h *handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p := r.URL.Path
	switch {
	case p == "/api" || strings.HasPrefix(p, "/api/"):
		h.o.API.ServeHTTP(w, r)
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "method not allowed", http.StatusMethodNotAllowed)
	case p == "" || p == "/" || p == "/services": // /services is the start page of Clew's UI, which users have bookmarked
		// The UI derives its base path from the URL, and would mistake the "trace" in a prefix such as
		// /api/traces/v1/TENANT/ for one of its own routes.
		frontend.RedirectBelow(w, r, "search", http.StatusFound)
	case strings.HasPrefix(p, "/static/") || p == "/favicon.ico":
		w.Header().Set("X-Content-Type-Options", "nosniff")
		if strings.HasPrefix(p, "/static/") {
			w.Header().Set("Cache-Control", "max-age=3600")
		}
		h.files.ServeHTTP(w, r)
	default:
		h.servePage(w, r)
	}
}

func (h *handler) servePage(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Type", "text/html; charset=utf-8")
	header.Set("Cache-Control", "no-cache")
	header.Set("X-Content-Type-Options", "nosniff")
	if r.Method == http.MethodGet {
		_, _ = w.Write(h.current().withBase(frontend.RelativeBase(r))) // the client may be gone
	}
}
