package main

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/setting"
)

// urlAttributes are the attributes of log lines that can have a configured URL. Libraries put it into their
// errors and messages. Other attributes, such as queries, are users' text.
var urlAttributes = []string{slog.MessageKey, "err", "detail", "url"}

// hideURLsInLog is a slog.HandlerOptions.ReplaceAttr that hides the secrets in URLs.
func hideURLsInLog(_ []string, a slog.Attr) slog.Attr {
	if slices.Contains(urlAttributes, a.Key) {
		a.Value = slog.StringValue(setting.HideURLs(a.Value.String()))
	}
	return a
}

// commandLine replaces pprof.Cmdline, which would show the secrets in --set.
func (o *ops) commandLine(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	fmt.Fprint(w, strings.Join(o.c.HideSecrets(os.Args), "\x00"))
}
