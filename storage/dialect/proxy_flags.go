package dialect

import (
	"slices"
	"strings"
)

// proxyFlag is one of Envoy's response flags, in its two spellings.
type proxyFlag struct{ short, long, words string }

// proxyFlags has all flags of https://github.com/envoyproxy/envoy/blob/main/source/common/stream_info/utility.h.
// Envoy's upstream is the callee, and its downstream the client.
var proxyFlags = []proxyFlag{
	{"LH", "FailedLocalHealthCheck", "the service failed its health check"},
	{"UH", "NoHealthyUpstream", "no healthy instance was ready for the call"},
	{"UT", "UpstreamRequestTimeout", "the call timed out"},
	{"LR", "LocalReset", "the proxy reset the connection"},
	{"UR", "UpstreamRemoteReset", "the callee reset the connection"},
	{"UF", "UpstreamConnectionFailure", "the proxy could not connect to the callee"},
	{"UC", "UpstreamConnectionTermination", "the callee closed the connection"},
	{"UO", "UpstreamOverflow", "the circuit breaker refused the call"},
	{"NR", "NoRouteFound", "no route matched the request"},
	{"DI", "DelayInjected", "the proxy injected a delay"},
	{"FI", "FaultInjected", "the proxy injected a fault"},
	{"RL", "RateLimited", "the rate limit refused the call"},
	{"UAEX", "UnauthorizedExternalService", "the external authorization service denied the call"},
	{"RLSE", "RateLimitServiceError", "the rate limit service failed"},
	{"DC", "DownstreamConnectionTermination", "the client closed the connection"},
	{"URX", "UpstreamRetryLimitExceeded", "the retry limit was reached"},
	{"SI", "StreamIdleTimeout", "the stream was idle until its timeout"},
	{"IH", "InvalidEnvoyRequestHeaders", "the request had an invalid header for the proxy"},
	{"DPE", "DownstreamProtocolError", "the client's request broke the HTTP protocol"},
	{"UMSDR", "UpstreamMaxStreamDurationReached", "the call reached the maximum duration of a stream"},
	{"RFCF", "ResponseFromCacheFilter", "the proxy answered from its cache"},
	{"NFCF", "NoFilterConfigFound", "the configuration of a filter did not arrive in time"},
	{"DT", "DurationTimeout", "the connection reached its maximum duration"},
	{"UPE", "UpstreamProtocolError", "the callee's response broke the HTTP protocol"},
	{"NC", "NoClusterFound", "the proxy has no cluster for the route"},
	{"OM", "OverloadManagerTerminated", "the overloaded proxy ended the request"},
	{"DF", "DnsResolutionFailed", "DNS did not resolve the callee's name"},
	{"DO", "DropOverload", "the proxy dropped a share of the calls to shed load"},
	{"DR", "DownstreamRemoteReset", "the client reset the stream"},
	{"UDO", "UnconditionalDropOverload", "the proxy dropped all calls to shed load"},
}

// maxProxyFlags bounds the bytes of a value that ProxyReason reads.
const maxProxyFlags = 200

// ProxyReason returns a value of the attribute ProxyFlags in words, such as "the circuit breaker refused the call (UO)".
// It joins several flags with "and". The result is empty for "-", and for a text that is no list of flags.
func ProxyReason(flags string) string {
	if len(flags) > maxProxyFlags {
		return ""
	}
	var reasons []string
	for name := range strings.SplitSeq(flags, ",") {
		name = strings.TrimSpace(name)
		at := slices.IndexFunc(proxyFlags, func(f proxyFlag) bool { return f.short == name || f.long == name })
		switch {
		case at >= 0:
			reasons = append(reasons, proxyFlags[at].words+" ("+proxyFlags[at].short+")")
		case isCustomFlag(name):
			reasons = append(reasons, "the proxy set the flag "+name)
		default:
			return ""
		}
	}
	return strings.Join(reasons, " and ")
}

// isCustomFlag reports whether a name has the form of the flags that extensions and later versions add.
func isCustomFlag(name string) bool {
	return name != "" && !strings.ContainsFunc(name, func(r rune) bool { return r < 'A' || r > 'Z' })
}
