package findings

import (
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
)

// broadest lists attributes that are often correlated, in the order in which they are preferred as an
// explanation. A pod comes before its node, because a faulty node would cause findings in other services
// too.
var broadest = []string{
	"resource.service.name", "span:operation", "name", "resource.service.version", "resource.container.image.tag", "resource.container.image.name",
	"resource.deployment.environment.name", "resource.deployment.environment", "resource.cloud.region", "resource.k8s.cluster.name",
	"resource.cloud.availability_zone", "resource.k8s.namespace.name", "resource.k8s.deployment.name", "resource.k8s.replicaset.name",
	"resource.k8s.pod.name", "resource.k8s.node.name", "resource.host.name",
}

// breadth ranks attributes that have equal scores. The lowest rank comes first.
func breadth(attribute string) int {
	switch i := slices.Index(broadest, attribute); {
	case i >= 0:
		return i
	case isID(attribute):
		return len(broadest) + 1
	}
	return len(broadest)
}

// keyOf returns an attribute without its scope.
func keyOf(attribute string) string {
	if _, key, ok := strings.Cut(attribute, "."); ok {
		return strings.Trim(key, `"`)
	}
	return attribute
}

// isID reports whether the name of an attribute suggests an identifier.
func isID(attribute string) bool {
	key := keyOf(attribute)
	last := strings.ToLower(key[strings.LastIndexAny(key, "._-:")+1:])
	return slices.Contains([]string{"id", "uid", "uuid", "guid", "pid"}, last) || strings.HasSuffix(key, "Id") || strings.HasSuffix(key, "ID")
}

// describesOutcome reports whether an attribute describes whether or how a call failed.
func describesOutcome(attribute string) bool {
	if attribute == "status" || attribute == "statusMessage" {
		return true
	}
	key := keyOf(attribute)
	first, _, _ := strings.Cut(key, ".")
	return first == "error" || first == "exception" || strings.HasSuffix(key, "status_code") || strings.HasSuffix(key, "error_code") ||
		slices.Contains([]string{"otel.status_description", "http.status_text", "grpc.status", "response_flags"}, key)
}

// repeatsSelection returns a function that reports whether an attribute merely repeats the selection:
// either the selection names the attribute, or both describe the outcome of a call.
func repeatsSelection(selection *traceql.Filter) func(attribute string) bool {
	named, outcome := map[string]bool{}, false
	var walk func(traceql.FieldExpr)
	walk = func(e traceql.FieldExpr) {
		switch e := e.(type) {
		case *traceql.Binary:
			walk(e.L)
			walk(e.R)
		case *traceql.Unary:
			walk(e.X)
		case *traceql.Field:
			name := e.String()
			named[name], outcome = true, outcome || !e.Parent && describesOutcome(name)
			if strings.HasPrefix(name, ".") {
				named["span"+name], named["resource"+name] = true, true
			}
		}
	}
	walk(selection.Expr)
	return func(attribute string) bool { return named[attribute] || outcome && describesOutcome(attribute) }
}
