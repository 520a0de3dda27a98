package frontend

import (
	"fmt"
	"strings"
)

// Origins lists web origins such as https://app.example.com. One * in an entry matches any run of
// characters. Case, a trailing slash and a default port make no difference.
type Origins []string

// Has reports whether the list allows the value of an Origin header. It never allows "null", which any
// site can make a browser send.
func (list Origins) Has(origin string) bool {
	if origin = normalOrigin(origin); !strings.Contains(origin, "://") {
		return false
	}
	for _, entry := range list {
		before, after, wildcard := strings.Cut(normalOrigin(entry), "*")
		if rest, ok := strings.CutPrefix(origin, before); ok && (rest == "" && !wildcard || wildcard && strings.HasSuffix(rest, after)) {
			return true
		}
	}
	return false
}

// Check reports the first entry that no browser would send.
func (list Origins) Check() error {
	for _, entry := range list {
		origin := normalOrigin(entry)
		scheme, host, _ := strings.Cut(origin, "://")
		if origin != "*" && (scheme == "" || host == "" || strings.ContainsAny(host, "/?#@,; ") || strings.Count(origin, "*") > 1) {
			return fmt.Errorf("%.200q is not an origin: want a scheme, a host and optionally a port, such as https://app.example.com or http://localhost:*, with at most one *", entry)
		}
	}
	return nil
}

func normalOrigin(s string) string {
	s = strings.TrimSuffix(strings.ToLower(strings.TrimSpace(s)), "/")
	switch {
	case strings.HasPrefix(s, "https://"):
		return strings.TrimSuffix(s, ":443")
	case strings.HasPrefix(s, "http://"):
		return strings.TrimSuffix(s, ":80")
	}
	return s
}
