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
