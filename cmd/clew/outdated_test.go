package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

const rulesOfFailures = `
objectives:
  - {name: Spans, service: shop, target: 99.9%}
  - {name: Requests, service: shop, requests: true, target: 99.9%, faster_than: 1s}
groups:
  - name: shop
    rules:
      - alert: Edge
        expr: 'sum(increase(traces_service_graph_request_failed_total{server="shop"}[1h])) > 0'
      - alert: RequestsOfEdge
        requests: true
        expr: 'sum(increase(traces_service_graph_request_failed_total{server="shop"}[1h])) > 0'
      - alert: RequestsOfService
        requests: true
        expr: 'sum(increase(traces_spanmetrics_calls_total{service="shop", status_code="STATUS_CODE_ERROR"}[1h])) > 0'
      - alert: Outcome
        range: 1h
        expr: '{ span:outcome = "failed" } | count_over_time() > 0'
`

// TestFailuresBesideOutdatedBlocks lets a service fail after a change of its rules, while the block with its past is not counted again.
func TestFailuresBesideOutdatedBlocks(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	c.Limits.Metrics.OperationPatterns = []string{"/cart/{id}"}
	changed := time.Now().Add(-15 * time.Minute)
	runFor(t, c, func(addr map[string]string) {
		pushCallsOfShop(t, addr, changed.Add(-time.Hour), changed, false)
		flushAll(t, addr)
	})
	c.Limits.Metrics.OperationPatterns = nil
	c.Compactor.UpgradeRateBytes = 0
	runFor(t, c, func(addr map[string]string) { pushCallsOfShop(t, addr, changed, time.Now(), true) }) // before an SLO counts
	c.Ruler.Path = file(t, rulesOfFailures)
	c.Ruler.EvaluationInterval = time.Second
	runFor(t, c, func(addr map[string]string) {
		api := "http://" + addr["ports.jaeger"]
		testwait.NoError(t, "all rules fire", func() error { return checkAllFire(t, api) })

		_, body := send(t, "GET", api+"/api/clew/findings", "")
		if !strings.Contains(body, `"kind":"errors","service":"shop"`) {
			t.Errorf("shop has no incident: %s", body)
		}
		res, err := http.Get(api + "/api/dependencies")
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		var links struct{ Data, Errors []any }
		err = json.NewDecoder(res.Body).Decode(&links)
		if err != nil || len(links.Data) == 0 || len(links.Errors) > 0 || res.Header.Get(frontend.WarningHeader) != "" {
			t.Errorf("the dependencies are %+v, with the headers %v: %v", links, res.Header, err)
		}
	})
}

func checkAllFire(t *testing.T, api string) error {
	_, body := send(t, "GET", api+"/api/clew/rules", "")
	var overview struct {
		Rules []struct{ Name, State string }
	}
	if err := json.Unmarshal([]byte(body), &overview); err != nil || len(overview.Rules) != 6 {
		return fmt.Errorf("want 6 rules: %s", body)
	}
	for _, r := range overview.Rules {
		if r.State != "firing" {
			return fmt.Errorf("%s is %s: %s", r.Name, r.State, body)
		}
	}
	return nil
}

// pushCallsOfShop sends a call from web to shop for every other second of a period.
func pushCallsOfShop(t *testing.T, addr map[string]string, from, to time.Time, failed bool) {
	batch := spans.New()
	for at := from; at.Before(to); at = at.Add(2 * time.Second) {
		call := spans.Span{Trace: spans.TraceID(uint64(at.Unix())), ID: spans.ID(1), Service: "web", Name: "GET /cart", Kind: ptrace.SpanKindClient,
			Start: at, Status: spans.ErrorIf(failed)}
		batch.Add(call)
		call.Parent = call.ID
		call.ID = spans.ID(2)
		call.Service = "shop"
		call.Kind = ptrace.SpanKindServer
		batch.Add(call)
	}
	pushBatch(t, addr, batch.OTLP())
}
