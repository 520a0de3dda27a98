package zipkinapi

import (
	"net/http"
	"time"

	"github.com/clewtrace/clew/frontend/jsonenc"
)

// These are the defaults that Zipkin's server gives its UI: the initial time range, and the error rates at
// which a dependency changes colour.
const (
	uiLookback    = 15 * time.Minute
	lowErrorRate  = 0.5
	highErrorRate = 0.75
)

// config serves the configuration of Zipkin's UI, which shows nothing without it.
func (a *api) config(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Cache-Control", "max-age=600")
	e := beginStatus(w, http.StatusOK)
	e.Object()
	e.Key("environment")
	e.Str("")
	e.Key("queryLimit")
	e.Int(defaultLimit)
	e.Key("defaultLookback")
	e.Int(uiLookback.Milliseconds())
	e.Key("searchEnabled")
	e.Bool(true)
	for _, none := range []string{"logsUrl", "supportUrl", "archivePostUrl", "archiveUrl"} {
		e.Key(none)
		e.Null()
	}
	e.Key("dependency")
	e.Object()
	e.Key("enabled")
	e.Bool(true)
	e.Key("lowErrorRate")
	e.Float(lowErrorRate)
	e.Key("highErrorRate")
	e.Float(highErrorRate)
	e.EndObject()
	e.EndObject()
	e.Close()
}

// health reports whether the process is ready, in the form of Zipkin's server.
func (a *api) health(w http.ResponseWriter, _ *http.Request) {
	text, ok := a.fe.Ready()
	code, status := http.StatusOK, "UP"
	if !ok {
		code, status = http.StatusServiceUnavailable, "DOWN"
	}
	e := beginStatus(w, code)
	e.Object()
	e.Key("status")
	e.Str(status)
	e.Key("zipkin")
	e.Object()
	e.Key("status")
	e.Str(status)
	e.Key("details")
	e.Object()
	e.Key("Clew")
	e.Object()
	e.Key("status")
	e.Str(status)
	if !ok {
		e.Key("details")
		e.Object()
		e.Key("error")
		e.Str(text)
		e.EndObject()
	}
	for range 4 {
		e.EndObject()
	}
	e.Close()
}

// beginStatus starts a JSON response that contains no span data.
func beginStatus(w http.ResponseWriter, code int) *jsonenc.Encoder {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(code)
	return jsonenc.New(w)
}
