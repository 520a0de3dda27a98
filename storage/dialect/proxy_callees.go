package dialect

import (
	"regexp"
	"slices"
	"strings"
)

// ProxyInstance is the attribute in which Envoy names its own process.
const ProxyInstance = "node_id"

// The patterns in this file are for TraceQL too, so they match whole values. The service graph depends on them, so digestOf
// must have each.

// meshPrefix comes before the host in Istio's outbound|PORT|SUBSET|HOST.
const meshPrefix = `outbound\|[^|]*\|[^|]*\|`

const ownApplicationPattern = `(inbound|local|localhost)([^a-z].*)?|local(app|service)`

// NoCalleePattern matches the values of ProxyCallee that name no callee: the proxy's own application, and the clusters that
// pass a call on to any address.
const NoCalleePattern = `(?is)|-|` + ownApplicationPattern + `|.*\||[^|]*(passthrough|blackhole|forward_proxy|original_dst)[^|]*`

var (
	noCallee       = regexp.MustCompile(`^(?:` + NoCalleePattern + `)$`)
	ownApplication = regexp.MustCompile(`(?is)^(?:` + ownApplicationPattern + `)$`)
	meshStart      = regexp.MustCompile(`^` + meshPrefix)
)

// CalleeIn returns the name of the callee in a value of ProxyCallee, or "".
func CalleeIn(cluster string) string {
	if noCallee.MatchString(cluster) {
		return ""
	}
	return cluster[len(meshStart.FindString(cluster)):]
}

// IsOwnApplication reports whether a value of ProxyCallee names the application beside the proxy.
func IsOwnApplication(cluster string) bool { return ownApplication.MatchString(cluster) }

// CalleePattern matches the values for which CalleeIn returns a name that matches a pattern, and some of NoCalleePattern.
func CalleePattern(name string) string { return "(" + meshPrefix + ")?" + name }

// ownReplyFlags say that a proxy has answered for a reason of its own, for which the callee is not at fault. An injected
// fault and a circuit breaker are not among them, because they stand for the callee.
var ownReplyFlags = []string{"NR", "NC", "RL", "RLSE", "UAEX", "IH", "NFCF", "LH", "OM", "DPE"}

// OwnReplyPattern matches the values of ProxyFlags with one of ownReplyFlags.
var OwnReplyPattern = "(.*,)?(" + strings.Join(ownReplyFlags, "|") + ")(,.*)?"

// IsOwnReply reports whether a value of ProxyFlags matches OwnReplyPattern.
func IsOwnReply(flags string) bool {
	return slices.ContainsFunc(strings.Split(flags, ","), func(flag string) bool { return slices.Contains(ownReplyFlags, flag) })
}

var gatewayName = regexp.MustCompile(`gateway|proxy|ingress|balancer|kong|nginx|envoy|traefik|apisix|(^|[-_])(gw|lb|tyk|edge|router)($|[-_])|^api(gw)?$`)

// NamesGateway reports whether the first label of a host, in lower case, is a usual name for what passes calls on.
func NamesGateway(label string) bool { return gatewayName.MatchString(label) }
