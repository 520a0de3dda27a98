package distributor

import (
	"net/http"
	"slices"

	"github.com/rs/cors"
)

// withCORS lets pages from the allowed origins send spans. Exporters that use navigator.sendBeacon send
// requests with credentials. OpenTelemetry's did so by default before version 0.213. The response must
// then allow credentials and name the origin, even if all origins are allowed. Otherwise the browser drops
// the spans and reports success to the page. This is safe because the distributor never uses a browser's
// credentials.
func (d *Distributor) withCORS(h http.Handler) http.Handler {
	o := cors.Options{
		AllowedOrigins: d.cfg.CORSAllowedOrigins, AllowedMethods: []string{http.MethodPost},
		AllowedHeaders: []string{"*"}, AllowCredentials: true, MaxAge: 7200,
	}
	if slices.Contains(o.AllowedOrigins, "*") {
		o.AllowedOrigins, o.AllowOriginFunc = nil, func(string) bool { return true }
	}
	return cors.New(o).Handler(h)
}
