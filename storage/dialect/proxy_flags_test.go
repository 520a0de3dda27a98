package dialect

import (
	"strings"
	"testing"
)

// envoysFlags has the names in the manual of Envoy's access log, under %RESPONSE_FLAGS%, and a word of each meaning.
const envoysFlags = `UH NoHealthyUpstream healthy
UF UpstreamConnectionFailure connect
UO UpstreamOverflow circuit
NR NoRouteFound route
URX UpstreamRetryLimitExceeded retry
NC NoClusterFound cluster
DT DurationTimeout duration
DC DownstreamConnectionTermination client
LH FailedLocalHealthCheck health
UT UpstreamRequestTimeout timed
LR LocalReset reset
UR UpstreamRemoteReset reset
UC UpstreamConnectionTermination closed
DI DelayInjected delay
FI FaultInjected fault
RL RateLimited rate
UAEX UnauthorizedExternalService authorization
RLSE RateLimitServiceError rate
IH InvalidEnvoyRequestHeaders header
SI StreamIdleTimeout idle
DPE DownstreamProtocolError protocol
UPE UpstreamProtocolError protocol
UMSDR UpstreamMaxStreamDurationReached duration
RFCF ResponseFromCacheFilter cache
NFCF NoFilterConfigFound filter
OM OverloadManagerTerminated overload
DF DnsResolutionFailed DNS
DO DropOverload dropped
DR DownstreamRemoteReset reset
UDO UnconditionalDropOverload all`

func TestEveryFlagOfEnvoyHasItsWords(t *testing.T) {
	taken := map[string]bool{}
	for line := range strings.Lines(envoysFlags) {
		names := strings.Fields(line)
		reason := ProxyReason(names[0])
		words, isNamed := strings.CutSuffix(reason, " ("+names[0]+")")
		if !isNamed || !strings.Contains(words, names[2]) || taken[words] || ProxyReason(names[1]) != reason {
			t.Errorf("%s is %q, and %s is %q", names[0], reason, names[1], ProxyReason(names[1]))
		}
		taken[words] = true
	}
	if len(taken) != len(proxyFlags) {
		t.Errorf("Envoy has %d flags, and the table %d", len(taken), len(proxyFlags))
	}
}

func TestProxyReason(t *testing.T) {
	for flags, want := range map[string]string{
		"UO":         "the circuit breaker refused the call (UO)",
		"UF,URX":     "the proxy could not connect to the callee (UF) and the retry limit was reached (URX)",
		"XYZ":        "the proxy set the flag XYZ",
		"-":          "",
		"":           "",
		"0x8180":     "",
		"[redacted]": "",
	} {
		if got := ProxyReason(flags); got != want {
			t.Errorf("%q is %q, want %q", flags, got, want)
		}
	}
}
