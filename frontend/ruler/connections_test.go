package ruler

import (
	"testing"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestRuleOnFailedCallsFiresWhileConnectionsFail(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newLab(t)
		l.write("a.yaml", `groups: [{name: g, rules: [
  {alert: Calls, expr: &ratio 'rate(traces_service_graph_request_failed_total{server="db"}[2m]) / rate(traces_service_graph_request_total[2m]) == 1'},
  {alert: Requests, requests: true, expr: *ratio}]}]`)
		query := span{service: "shop", peer: "db", peerKind: rollups.Database}
		connect := query
		connect.stage, connect.status = derived.Connect, ptrace.StatusCodeError
		l.calls(tenant.Single, -5, 2, 1, query)
		l.calls(tenant.Single, 2, 9, 1, connect)
		l.start(nil)
		l.wantFiring(2, "")
		l.wantFiring(7, "Calls Requests")
	})
}
