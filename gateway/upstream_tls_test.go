package gateway

import (
	"crypto/tls"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestUpstreamsOverTLS asks upstreams of both versions of HTTP in turn: a transport writes the versions
// that it offers into its tls.Config, and must not do that for the others.
func TestUpstreamsOverTLS(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	s.EnableHTTP2, s.TLS = true, &tls.Config{NextProtos: []string{"h2", "http/1.1"}}
	s.StartTLS()
	defer s.Close()
	address := s.Listener.Addr().String()
	c := UpstreamsConfig{Jaeger: address, Tempo: address}
	up := c.Remote(s.Client().Transport.(*http.Transport).TLSClientConfig.Clone(), slog.New(slog.NewTextHandler(t.Output(), nil)))
	for i, h := range []http.Handler{up.Tempo, up.Jaeger, up.Tempo, up.JaegerGRPC, up.Jaeger} {
		rec := httptest.NewRecorder()
		if h.ServeHTTP(rec, httptest.NewRequest("GET", "/", nil)); rec.Code != http.StatusOK {
			t.Errorf("request %d: %d %s", i, rec.Code, rec.Body)
		}
	}
}
