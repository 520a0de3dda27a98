// Package loglevel parses the log level, and changes it over HTTP.
package loglevel

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"net/http"
	"net/url"
	"strings"
)

// New returns a level that can be changed.
func New(name string) (*slog.LevelVar, error) {
	l, err := parseLevel(name)
	if err != nil {
		return nil, err
	}
	v := new(slog.LevelVar)
	v.Set(l)
	return v, nil
}

// parseLevel parses a level name. It is stricter than slog, which also accepts forms such as warn+2.
func parseLevel(s string) (l slog.Level, err error) {
	switch s {
	case "debug", "info", "warn", "error":
		return l, l.UnmarshalText([]byte(s))
	}
	return 0, fmt.Errorf("%.80q is not debug, info, warn or error", s)
}

// Name returns a level as the configuration spells it.
func Name(l slog.Level) string { return strings.ToLower(l.String()) }

// Handler reports the log level (GET) or changes it until the process exits (PUT or POST). The
// new level is in the parameter log_level, as in Loki, or in the body: debug, log_level=debug or
// {"log_level":"debug"}.
func Handler(level *slog.LevelVar, log *slog.Logger) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet && r.Method != http.MethodHead {
			name, err := askedLevel(w, r)
			var to slog.Level
			if err == nil {
				to, err = parseLevel(name)
			}
			if err != nil {
				http.Error(w, "log_level: "+err.Error(), http.StatusBadRequest)
				return
			}
			from := level.Level()
			level.Set(min(from, to)) // so that the next line is logged
			log.Log(r.Context(), max(slog.LevelInfo, min(from, to)), "log level changed", "from", Name(from), "to", Name(to), "client", r.RemoteAddr)
			level.Set(to)
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"log_level": Name(level.Level())})
	})
}

func askedLevel(w http.ResponseWriter, r *http.Request) (string, error) {
	const key = "log_level"
	if s := r.URL.Query().Get(key); s != "" {
		return s, nil
	}
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, 1<<10))
	if err != nil {
		return "", err
	}
	body := strings.TrimSpace(string(b))
	if strings.HasPrefix(body, "{") {
		var asked map[string]string
		if err := json.Unmarshal(b, &asked); err != nil {
			return "", err
		}
		return asked[key], nil
	}
	if form, _, _ := mime.ParseMediaType(r.Header.Get("Content-Type")); form == "application/x-www-form-urlencoded" && strings.Contains(body, "=") {
		v, err := url.ParseQuery(body)
		return v.Get(key), err
	}
	return body, nil
}
