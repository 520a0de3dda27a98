package gateway

import (
	"net/http"
	"strings"
)

// noStore keeps a component's response out of all caches, from which a browser would show it after a logout.
type noStore struct {
	http.ResponseWriter
	// keepAssets exempts responses with a max-age, which are the scripts and styles of a UI.
	keepAssets bool
	marked     bool
}

func (w *noStore) mark() {
	if w.marked {
		return
	}
	w.marked = true
	if !w.keepAssets || !strings.Contains(w.Header().Get("Cache-Control"), "max-age") {
		w.Header().Set("Cache-Control", "no-store")
	}
}

// WriteHeader implements http.ResponseWriter.
func (w *noStore) WriteHeader(code int) {
	if code >= http.StatusOK {
		w.mark()
	}
	w.ResponseWriter.WriteHeader(code)
}

// Write implements http.ResponseWriter.
func (w *noStore) Write(b []byte) (int, error) {
	w.mark()
	return w.ResponseWriter.Write(b)
}

// Flush implements http.Flusher.
func (w *noStore) Flush() {
	w.mark()
	_ = http.NewResponseController(w.ResponseWriter).Flush() // the next write reports a client that is gone
}

// Unwrap serves http.ResponseController.
func (w *noStore) Unwrap() http.ResponseWriter { return w.ResponseWriter }
