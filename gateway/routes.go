package gateway

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/clewtrace/clew/gateway/authz"
)

// tenantPrefix precedes the tenant name in paths.
const tenantPrefix = "/api/traces/v1/"

// queriesPath is the path of saved queries, and queriesRoute is the name of their route.
const queriesPath, queriesRoute = "/api/clew/queries", "queries"

// rulesPath is the path of stored alerts and objectives, and rulesRoute is the name of their route.
const rulesPath, rulesRoute = "/api/clew/rules", "rules"

// notificationsPath is the path of receivers and mutes, and incidentsPath that of incidents and their reviews. They
// share the route of rules, except that reading incidents stays in the route clew, under which metrics count it.
const notificationsPath, incidentsPath = "/api/clew/notifications", "/api/clew/incidents"

// archivePath is the path of the archive, and archiveRoute is the name of its route. archiveMethod is its
// method in Jaeger's gRPC API.
const archivePath, archiveRoute, archiveMethod = "/api/clew/archive", "archive", "ArchiveTrace"

// deletionsPath is the path of deletions, and deletionsRoute is the name of their route. A request may name
// the secret that is to be deleted, so the audit log gets neither its parameters nor its body.
const deletionsPath, deletionsRoute = "/api/clew/deletions", "deletions"

// checkPath is the path of the release check, which is read-only even with POST.
const checkPath = "/api/clew/check"

// route says what a request needs and where it goes.
type route struct {
	permission authz.Permission
	upstream   func(*Upstreams) http.Handler
	strip      string // prefix that the component does not see
	name       string // in metrics
}

func toOTLP(u *Upstreams) http.Handler       { return u.OTLPHTTP }
func toJaeger(u *Upstreams) http.Handler     { return u.Jaeger }
func toJaegerGRPC(u *Upstreams) http.Handler { return u.JaegerGRPC }
func toTempo(u *Upstreams) http.Handler      { return u.Tempo }

// routeOf returns the route of a path below a tenant, which begins with a slash. It is an allowlist: new
// endpoints of a component are not reachable until they are here.
func routeOf(method, p string) (route, bool) {
	get := method == http.MethodGet || method == http.MethodHead
	below := func(places ...string) bool {
		for _, at := range places {
			if p == at || strings.HasPrefix(p, at+"/") {
				return true
			}
		}
		return false
	}
	switch {
	case (get || method == http.MethodPost) && below(deletionsPath):
		return route{authz.Delete, toJaeger, "", deletionsRoute}, true
	case (get || method == http.MethodPost) && below("/tempo"+deletionsPath):
		return route{authz.Delete, toTempo, "/tempo", deletionsRoute}, true
	case strings.Contains(p, deletionsPath): // components also serve their API below a configured prefix
		return route{}, false
	case method == http.MethodPost && (p == "/v1/traces" || p == "/v1/logs"):
		return route{authz.Write, toOTLP, "", "otlp"}, true
	case get && below("/tempo/api"), get && p == "/tempo/status/services", method == http.MethodPost && p == "/tempo/api/mcp":
		return route{authz.Read, toTempo, "/tempo", "tempo"}, true
	case get && below("/api/traces", "/api/services", "/api/operations", "/api/dependencies", "/api/metrics", "/api/v3"):
		return route{authz.Read, toJaeger, "", "jaeger"}, true
	case get && p == queriesPath:
		return route{authz.Read, toJaeger, "", queriesRoute}, true
	case method == http.MethodPut && p == queriesPath, method == http.MethodDelete && strings.HasPrefix(p, queriesPath+"/"):
		return route{authz.Save, toJaeger, "", queriesRoute}, true
	case get && (p == rulesPath || p == notificationsPath):
		return route{authz.Read, toJaeger, "", rulesRoute}, true
	case (method == http.MethodPost || method == http.MethodPut || method == http.MethodDelete) && below(rulesPath, notificationsPath):
		return route{authz.Alert, toJaeger, "", rulesRoute}, true
	case (method == http.MethodPut || method == http.MethodDelete) && strings.HasPrefix(p, incidentsPath+"/"):
		return route{authz.Alert, toJaeger, "", rulesRoute}, true
	case get && below(archivePath):
		return route{authz.Read, toJaeger, "", archiveRoute}, true
	case (method == http.MethodPut || method == http.MethodDelete) && below(archivePath), method == http.MethodPost && below("/api/archive"):
		return route{authz.Archive, toJaeger, "", archiveRoute}, true
	case get && below("/api/clew"), method == http.MethodPost && p == checkPath:
		return route{authz.Read, toJaeger, "", "clew"}, true
	case get && below("/zipkin/api", "/zipkin/config.json"):
		return route{authz.Read, toJaeger, "", "zipkin"}, true
	case get && below("/prometheus"), method == http.MethodPost && isPromQuery(p):
		return route{authz.Read, toJaeger, "", "prometheus"}, true
	case method == http.MethodPost && (p == "/api/transform" || isJaegerSearch(p)):
		return route{authz.Read, toJaeger, "", "jaeger"}, true
	case get && !below("/api", "/tempo", "/v1", "/zipkin"):
		return route{authz.Read, toJaeger, "", "ui"}, true
	}
	return route{}, false
}

// isJaegerSearch reports whether a path is a search of Jaeger's API, which is read-only even with POST.
func isJaegerSearch(p string) bool {
	return p == "/api/v3/spans" || p == "/api/v3/traces" || p == "/api/v3/trace-summaries"
}

// isPromQuery reports whether a Prometheus API path is read-only even with POST.
func isPromQuery(p string) bool {
	name, ok := strings.CutPrefix(p, "/prometheus/api/v1/")
	return ok && (slices.Contains([]string{"query", "query_range", "query_exemplars", "series", "labels"}, name) ||
		strings.HasPrefix(name, "label/") && strings.HasSuffix(name, "/values"))
}

// isCleanPath reports whether a path has no ".", ".." or empty parts, which a component may resolve to
// another path than the one that was authorized. Escaped slashes are part of names.
func isCleanPath(u *url.URL) bool {
	for part := range strings.SplitSeq(u.Path, "/") {
		if part == "." || part == ".." {
			return false
		}
	}
	return !strings.Contains(normalizedPath(u), "//")
}

// normalizedPath returns the escaped path with each part escaped as url.PathEscape does. Clients differ,
// above all with the | between tenants, and URL.EscapedPath loses escaped slashes if a client left
// another character unescaped.
func normalizedPath(u *url.URL) string {
	parts := strings.Split(cmp.Or(u.RawPath, u.EscapedPath()), "/")
	for i, part := range parts {
		if plain, err := url.PathUnescape(part); err == nil { // always: net/http has parsed it
			parts[i] = url.PathEscape(plain)
		}
	}
	return strings.Join(parts, "/")
}
