package request

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
)

// An application without a router and an unknown proxy both answer 200 above one failed RPC. Only the path tells them apart.
func TestRPCIsTheRequestOnlyAtItsPath(t *testing.T) {
	const procedure = "shop.Prices/Get"
	only := func(key, value string) func(string) string {
		return func(asked string) string { return map[string]string{key: value}[asked] }
	}
	unavailable := only("rpc.grpc.status_code", "14")
	for path, want := range map[string]derived.Outcome{
		"/cart":         derived.OutcomeOK,
		"/":             derived.OutcomeOK,
		"/" + procedure: derived.OutcomeFailed,
	} {
		chain := []span{{
			index: 0, service: "web", operation: "POST", kind: ptrace.SpanKindServer, class: derived.ClassCall,
			start: 1e6, end: 100e6, outcome: derived.OutcomeOK, attribute: only("url.path", path),
		}, {
			index: 1, service: "web", operation: procedure, kind: ptrace.SpanKindClient, class: derived.ClassOther,
			start: 10e6, end: 90e6, outcome: derived.OutcomeFailed, attribute: unavailable,
		}, {
			index: 2, service: "prices", operation: procedure, kind: ptrace.SpanKindServer, class: derived.ClassCall,
			start: 20e6, end: 80e6, outcome: derived.OutcomeFailed, attribute: unavailable,
		}}
		var tree spans.Tree
		tree.Link(len(chain), func(i int) int { return i - 1 })
		got := chooser{&tree, func(i int) *span { return &chain[i] }}.choose(0)
		if got.Outcome != want {
			t.Errorf("a request for %s is %+v, want the outcome %s", path, got.Summary, want)
		}
	}
}

// A gateway's 200 hides no failure. That of a sidecar is the answer of its application, which has handled a failed call.
func TestSidecarOfASilentApplicationCarriesNothing(t *testing.T) {
	for upstream, want := range map[string]derived.Outcome{
		"inbound|8080||":     derived.OutcomeOK,
		"PassthroughCluster": derived.OutcomeFailed,
		"outbound|8080||reviews.shop.svc.cluster.local": derived.OutcomeFailed,
	} {
		proxy := func(index int, service string, kind ptrace.SpanKind, outcome derived.Outcome, path string) span {
			attributes := map[string]string{"url.path": path, "upstream_cluster": upstream}
			return span{
				index: index, service: service, operation: "GET " + path, kind: kind, class: derived.ClassProxy, outcome: outcome,
				start: uint64(index+1) * 1e6, end: uint64(100-index) * 1e6, attribute: func(key string) string { return attributes[key] },
			}
		}
		chain := []span{
			proxy(0, "web", ptrace.SpanKindServer, derived.OutcomeOK, "/product"),
			proxy(1, "web", ptrace.SpanKindClient, derived.OutcomeFailed, "/reviews"),
			proxy(2, "reviews", ptrace.SpanKindServer, derived.OutcomeFailed, "/reviews"),
		}
		chain[1].class = derived.ClassOther
		var tree spans.Tree
		tree.Link(len(chain), func(i int) int { return i - 1 })
		if got := (chooser{&tree, func(i int) *span { return &chain[i] }}).choose(0); got.Outcome != want {
			t.Errorf("a request for %s is %+v, want the outcome %s", upstream, got.Summary, want)
		}
	}
}
