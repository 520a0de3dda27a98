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

// TestRulesOfRenamedOperations evaluates the rules that release 5d311dea has stored for the operations graphql.execute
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
					Objective   *struct{ Total struct{ Calls float64 } }
				}
			}
			if err := json.Unmarshal([]byte(body), &overview); err != nil || len(overview.Rules) != 6 {
				return fmt.Errorf("want 6 rules: %s", body)
			}
			for _, r := range overview.Rules {
				if r.State != "firing" || len(r.Warnings) > 0 {
					return fmt.Errorf("%s is %s, with the warnings %q", r.Name, r.State, r.Warnings)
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

// TestRulesOfRenamedPeers evaluates a rule file of release bf2859b0. A rule must have the value that this release gives
// it, or a warning.
func TestRulesOfRenamedPeers(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		pushFailuresOfPeers(t, addr)
		flushAll(t, addr)
	})
	want := map[string]struct {
		value   float64
		warning string
	}{
		"Local":    {value: 7},
		"Recorded": {value: 7},
		"Replies":  {value: 16},
		"Orders":   {value: 32},
		"Others":   {value: 64},
		"Cache":    {8, `also selects "redis"`},
		"Anyone":   {15, `also selects "redis"`},
		"OneOrder": {0, `such as "orders.{id}", so change the rule`},
		"Exchange": {0, "so change the rule to the names"},
	}
	c.Ruler.Path = "testdata/bf2859b0.rules.yaml"
	runFor(t, c, func(addr map[string]string) {
		testwait.NoError(t, "the rules watch their calls", func() error {
			_, body := send(t, "GET", "http://"+addr["ports.tempo"]+"/prometheus/api/v1/rules", "")
			type rule struct {
				Name     string
				Warnings []string
				Alerts   []struct{ Value json.Number }
			}
			var answer struct {
				Data struct{ Groups []struct{ Rules []rule } }
			}
			if err := json.Unmarshal([]byte(body), &answer); err != nil || len(answer.Data.Groups) != 1 {
				return fmt.Errorf("want one group: %s", body)
			}
			for _, r := range answer.Data.Groups[0].Rules {
				var value float64
				if len(r.Alerts) == 1 {
					value, _ = r.Alerts[0].Value.Float64()
				}
				w := want[r.Name]
				warnings := strings.Join(r.Warnings, "\n")
				if value != w.value || !strings.Contains(warnings, w.warning) || (warnings == "") != (w.warning == "") {
					return fmt.Errorf("%s has the value %v and the warnings %q, want %+v", r.Name, value, warnings, w)
				}
			}
			return nil
		})
	})
}

// pushFailuresOfPeers gives each peer another power of two, so that a sum shows which of them were counted.
func pushFailuresOfPeers(t *testing.T, addr map[string]string) {
	const (
		client   = ptrace.SpanKindClient
		producer = ptrace.SpanKindProducer
		consumer = ptrace.SpanKindConsumer
	)
	batch := spans.New()
	var n uint64
	for power, s := range []spans.Span{
		{Service: "shop", Kind: client, Attributes: spans.Attributes{"server.address": "localhost", "db.system": "postgresql", "db.name": "orders"}},
		{Service: "shop", Kind: client, Attributes: spans.Attributes{"server.address": "localhost", "server.port": 3307, "db.system": "mysql", "db.name": "users"}},
		{Service: "shop", Kind: client, Attributes: spans.Attributes{"server.address": "localhost", "server.port": 8081}},
		{Service: "cart", Kind: client, Attributes: spans.Attributes{"server.address": "127.0.0.1", "db.system": "redis"}},
		{Service: "shop", Kind: producer, Attributes: spans.Attributes{"messaging.system": "rabbitmq", "messaging.destination.name": "amq.gen-Xa2"}},
		{Service: "mail", Kind: consumer, Attributes: spans.Attributes{"messaging.destination.name": "orders.42", "messaging.destination.template": "orders.{id}"}},
		{Service: "shop", Kind: client, Attributes: spans.Attributes{"server.address": "db.example", "db.system": "postgresql", "db.name": "orders"}},
		{Service: "bank", Kind: producer, Attributes: spans.Attributes{"messaging.destination.name": "<default>", "messaging.rabbitmq.destination.routing_key": "tasks"}},
	} {
		s.Name = "call"
		s.Start = time.Now().Add(-3 * time.Minute)
		s.Status = spans.ErrorIf(true)
		for range 1 << power {
			n++
			s.Trace = spans.TraceID(n)
			s.ID = spans.ID(n)
			batch.Add(s)
		}
	}
	pushBatch(t, addr, batch.OTLP())
}

func pushBatch(t *testing.T, addr map[string]string, otlp []byte) {
	code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(otlp), "Content-Type", "application/x-protobuf")
	if code != http.StatusOK {
		t.Fatalf("push: %d %s", code, body)
	}
}
