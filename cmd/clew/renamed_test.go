package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestRulesOfRenamedOperations migrates and evaluates the rules that release 5d311dea has stored for the operations graphql.execute
// and HOST:{id}/*, as it named them: an alert in PromQL, one in TraceQL, and an SLO for each. The file is never regenerated.
func TestRulesOfRenamedOperations(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	const minutes = 25
	runFor(t, c, func(addr map[string]string) {
		pushRenamedFailures(t, addr, minutes)
		flushAll(t, addr)
	})
	stored, err := os.ReadFile("testdata/5d311dea.stored_rules")
	folder := filepath.Join(c.DataDir, "store", "single-tenant", "state")
	err = errors.Join(err, os.MkdirAll(folder, 0o700))
	if err = errors.Join(err, os.WriteFile(filepath.Join(folder, "stored_rules"), stored, 0o600)); err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		testwait.NoError(t, "all rules fire", func() error {
			_, body := send(t, "GET", "http://"+addr["ports.jaeger"]+"/api/clew/rules", "")
			var overview struct {
				Rules []struct {
					Name, State string
					Warnings    []string
					Stored      struct{ Revision int }
					Objective   *struct{ Total struct{ Calls float64 } }
				}
			}
			if err := json.Unmarshal([]byte(body), &overview); err != nil || len(overview.Rules) != 6 {
				return fmt.Errorf("want 6 rules: %s", body)
			}
			for _, r := range overview.Rules {
				if r.State != "firing" || len(r.Warnings) > 0 || r.Stored.Revision != 2 {
					return fmt.Errorf("revision %d of %s is %s, with the warnings %q", r.Stored.Revision, r.Name, r.State, r.Warnings)
				}
				if r.Objective != nil && r.Objective.Total.Calls != minutes*20 {
					return fmt.Errorf("%s counts %+v, want %d calls", r.Name, r.Objective.Total, minutes*20)
				}
			}
			return nil
		})
	})
}

// pushRenamedFailures sends 20 failed calls to each operation in each of some past minutes, and as many good calls to
// another operation of each service.
func pushRenamedFailures(t *testing.T, addr map[string]string, minutes int) {
	batch := spans.New()
	end := time.Now().Add(-2 * time.Minute)
	var n uint64
	for i := range minutes * 20 {
		for _, s := range []spans.Span{
			{Service: "graph", Name: "graphql.execute", Attributes: spans.Attributes{"graphql.operation.type": "query", "graphql.operation.name": "Cart"}},
			{Service: "ratings.shop", Name: "ratings.shop.svc.cluster.local:9080/*", Attributes: spans.Attributes{"component": "proxy"}},
			{Service: "graph", Name: "query Stock"},
			{Service: "ratings.shop", Name: "GET /ready"},
		} {
			n++
			s.Trace = spans.TraceID(n)
			s.ID = spans.ID(n)
			s.Kind = ptrace.SpanKindServer
			s.Start = end.Add(-time.Duration(i) * 3 * time.Second)
			s.Status = spans.ErrorIf(s.Attributes != nil)
			batch.Add(s)
		}
	}
	pushBatch(t, addr, batch.OTLP())
}

// TestRulesOfRenamedPeers has a rule file of release bf2859b0. A rule whose text shows a former name must not be healthy.
func TestRulesOfRenamedPeers(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	want := map[string]string{
		"Local":    `localhost(:[0-9]+)?`,
		"Recorded": `localhost(:[0-9]+)?`,
		"Others":   `localhost(:[0-9]+)?`,
		"Anyone":   `localhost(:[0-9]+)?`,
		"Cache":    `1(:[0-9]+)?`,
		"Replies":  `temporary`,
	}
	c.Ruler.Path = "testdata/bf2859b0.rules.yaml"
	runFor(t, c, func(addr map[string]string) {
		testwait.NoError(t, "the rules have their present names in an error", func() error {
			_, body := send(t, "GET", "http://"+addr["ports.tempo"]+"/prometheus/api/v1/rules", "")
			type rule struct{ Name, Health, LastError string }
			var answer struct {
				Data struct{ Groups []struct{ Rules []rule } }
			}
			if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.Data.Groups) != 1 {
				return fmt.Errorf("want one group: %s", body)
			}
			for _, r := range answer.Data.Groups[0].Rules {
				if spelling := want[r.Name]; spelling != "" && (r.Health != "err" || !strings.Contains(r.LastError, spelling)) {
					return fmt.Errorf("got %+v, want an error with %s", r, spelling)
				}
			}
			return nil
		})
	})
}

func pushBatch(t *testing.T, addr map[string]string, otlp []byte) {
	code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(otlp), "Content-Type", "application/x-protobuf")
	if code != http.StatusOK {
		t.Fatalf("push: %d %s", code, body)
	}
}
