package spanfilter

import (
	"strings"

	"github.com/clewtrace/clew/storage/rollups/naming"
)

// The parts of the patterns with which this package tests URLs.
const (
	anyScheme = `[^/?#]*://`
	anyHost   = anyScheme + `[^/?#].*`
	anyURL    = anyScheme + `.*`
	// The pattern for a host goes between these two.
	beforeHost, afterHost = `(?is)` + anyScheme + `([^/?#]*@)?`, `([/?#].*)?`
)

// Origin returns a short text that every pattern for which MatchesOrigin is true matches just if it matches a URL.
func Origin(url string) string {
	scheme, rest, ok := strings.Cut(url, "://")
	if !ok || strings.ContainsAny(scheme, "/?#") {
		return ""
	}
	end := strings.IndexAny(rest, "/?#")
	if end < 0 || strings.Contains(rest, "\n") { // some patterns do not match across lines
		return url
	}
	return url[:len(url)-len(rest)+end]
}

// MatchesOrigin reports whether a pattern is one of this package that tests only the Origin of a URL.
func MatchesOrigin(pattern string) bool {
	host, begins := strings.CutPrefix(pattern, beforeHost+`\[?`)
	host, ends := strings.CutSuffix(host, afterHost)
	host = strings.TrimSuffix(strings.TrimSuffix(host, `(:[0-9]+)?`), `\]?`)
	if several, ok := strings.CutPrefix(host, "("); ok && strings.HasSuffix(several, ")") {
		host = strings.ReplaceAll(strings.TrimSuffix(several, ")"), "|", "")
	}
	isPlain := !strings.ContainsAny(strings.NewReplacer(`\.`, "", `\[`, "", `\]`, "").Replace(host), `/?#\.+*()|[]{}^$`)
	isLocal := pattern == beforeHost+`\[?`+naming.LocalPattern+`\]?(:[0-9]+)?`+afterHost
	return begins && ends && isPlain || isLocal || pattern == anyHost || pattern == anyURL
}
