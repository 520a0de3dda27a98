package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	collectorlogs "go.opentelemetry.io/proto/otlp/collector/logs/v1"
	logspb "go.opentelemetry.io/proto/otlp/logs/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

const (
	loggedTrace = "01010101010101010101010101010101"
	loggedSpan  = "0202020202020202"
)

// logsClient sends the spans and records of loggedTrace to a process with multitenancy.
type logsClient struct {
	*testing.T
	addr map[string]string
	at   int64
}

func (c logsClient) post(id, path, body string) (int, string) {
	c.Helper()
	r, err := http.NewRequestWithContext(c.Context(), http.MethodPost, "http://"+c.addr["ports.otlp_http"]+path, strings.NewReader(body))
	if err != nil {
		c.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Scope-OrgID", id)
	return do(c.T, r)
}

func resourceIn(namespace string) string {
	return `"resource":{"attributes":[{"key":"service.name","value":{"stringValue":"shop"}},{"key":"k8s.namespace.name","value":{"stringValue":"` + namespace + `"}}]}`
}

// log sends one record. severity is JSON.
func (c logsClient) log(id, namespace, span, severity, text string) (int, string) {
	c.Helper()
	return c.post(id, "/v1/logs", fmt.Sprintf(`{"resourceLogs":[{%s,"scopeLogs":[{"logRecords":[{"traceId":%q,"spanId":%q,"timeUnixNano":"%d","severityNumber":%s,"body":{"stringValue":%q}}]}]}]}`,
		resourceIn(namespace), loggedTrace, span, c.at, severity, text))
}

func (c logsClient) span(id string) {
	c.Helper()
	code, body := c.post(id, "/v1/traces", fmt.Sprintf(`{"resourceSpans":[{%s,"scopeSpans":[{"spans":[{"traceId":%q,"spanId":%q,"name":"pay","startTimeUnixNano":"%d","endTimeUnixNano":"%[4]d"}]}]}]}`,
		resourceIn("front"), loggedTrace, loggedSpan, c.at))
	if code != http.StatusOK {
		c.Fatalf("span: %d %s", code, body)
	}
}

// expect checks how often some texts are in the answer of a port.
func (c logsClient) expect(id, namespaces, port, path string, code int, counts map[string]int) {
	c.Helper()
	r, err := http.NewRequestWithContext(c.Context(), http.MethodGet, "http://"+c.addr[port]+path, nil)
	if err != nil {
		c.Fatal(err)
	}
	r.Header.Set("X-Scope-OrgID", id)
	if namespaces != "" {
		r.Header.Set("Clew-Namespaces", namespaces)
	}
	got, body := do(c.T, r)
	if got != code {
		c.Fatalf("%s of %s: %d %.2000s, want %d", path, id, got, body, code)
	}
	for text, n := range counts {
		if strings.Count(body, text) != n {
			c.Errorf("%s of %s: want %q %d times in %.2000s", path, id, text, n, body)
		}
	}
}

func TestLogRecordsReachTheirTrace(t *testing.T) {
	cfg := testConfig(t)
	cfg.Multitenancy, cfg.SelfTracing.Enabled = true, false
	cfg.Frontend.MultiTenantQueries = true
	const path = "/api/traces/" + loggedTrace
	check := func(c logsClient) {
		all := map[string]int{"card declined": 1, "span is lost": 1, "clew.log.span_id": 1, "of the bank": 1, "over.grpc": 1, "chatter": 0}
		c.expect("a", "", "ports.tempo", path, http.StatusOK, all)
		c.expect("a", "", "ports.jaeger", path, http.StatusOK, all)
		c.expect("a|b", "", "ports.tempo", path, http.StatusOK, all)
		c.expect("a", "front", "ports.tempo", path, http.StatusOK, map[string]int{"card declined": 1, "of the bank": 0, `"clew.log"`: 2})
		c.expect("b", "", "ports.tempo", path, http.StatusOK, map[string]int{"clew.log": 0})
		c.expect("a~logs", "", "ports.tempo", path, http.StatusBadRequest, nil)
		c.expect("a", "", "ports.tempo", "/status/tenants", http.StatusOK, map[string]int{"~logs": 0})
	}
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		for _, r := range [][4]string{
			{"front", loggedSpan, "17", "card declined"},
			{"front", loggedSpan, `"error"`, "card declined"}, // a retry, as a person would spell it
			{"front", "0303030303030303", "13", "span is lost"},
			{"bank", loggedSpan, "13", "of the bank"},
			{"front", loggedSpan, "9", "chatter"},
		} {
			if code, body := c.log("a", r[0], r[1], r[2], r[3]); code != http.StatusOK || body != "{}" {
				t.Fatalf("%v: %d %s", r, code, body)
			}
		}
		if code, _ := c.log("a~logs", "front", loggedSpan, "17", "direct"); code != http.StatusBadRequest {
			t.Errorf("a push to the companion: %d", code)
		}
		if resp, err := c.exportOverGRPC("a", "over.grpc"); err != nil || resp.PartialSuccess != nil {
			t.Fatalf("one record with a trace ID and one without: %v, %v", resp, err)
		}
		c.expect("a", "", "ports.tempo", path, http.StatusNotFound, nil)
		c.span("a")
		c.span("b")
		check(c)
		c.expect("a", "", "ports.tempo", "/metrics", http.StatusOK, map[string]int{"clew_ingester_live_spans 2\n": 1, `clew_distributor_spans_total{tenant="a"} 1` + "\n": 1})
		c.expect("a", "", "ports.tempo", "/metrics", http.StatusOK, map[string]int{
			`clew_distributor_log_records_rejected_total{reason="low_severity",tenant="a"} 1` + "\n": 1,
			`clew_distributor_log_records_rejected_total{reason="no_trace",tenant="a"} 1` + "\n":     1,
			`clew_distributor_log_records_without_level_total{tenant="a"} 1` + "\n":                  1,
		})
	})
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{T: t, addr: addr}
		check(c)
		if code, body, _ := ask(t, http.MethodPost, "http://"+addr["ports.tempo"]+"/flush", "a", "", ""); code >= 300 {
			t.Fatalf("flush: %d %s", code, body)
		}
		check(c)
	})
}

func (c logsClient) exportOverGRPC(id, name string) (*collectorlogs.ExportLogsServiceResponse, error) {
	conn, err := grpc.NewClient(c.addr["ports.otlp_grpc"], grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		c.Fatal(err)
	}
	defer conn.Close()
	r := &logspb.LogRecord{TraceId: []byte(strings.Repeat("\x01", 16)), SpanId: []byte(strings.Repeat("\x02", 8)), ObservedTimeUnixNano: uint64(c.at), EventName: name}
	req := &collectorlogs.ExportLogsServiceRequest{ResourceLogs: []*logspb.ResourceLogs{{ScopeLogs: []*logspb.ScopeLogs{{LogRecords: []*logspb.LogRecord{r, {}}}}}}}
	return collectorlogs.NewLogsServiceClient(conn).Export(metadata.AppendToOutgoingContext(c.Context(), "x-scope-orgid", id), req)
}

// logWith sends a record of loggedSpan that has some further fields, in JSON.
func (c logsClient) logWith(id, fields string) {
	c.Helper()
	code, body := c.post(id, "/v1/logs", fmt.Sprintf(`{"resourceLogs":[{%s,"scopeLogs":[{"logRecords":[{"traceId":%q,"spanId":%q,"timeUnixNano":"%d",%s}]}]}]}`,
		resourceIn("front"), loggedTrace, loggedSpan, c.at, fields))
	if code != http.StatusOK || body != "{}" {
		c.Fatalf("%s: %d %s", fields, code, body)
	}
}

func TestLogRecordsObeyLimits(t *testing.T) {
	cfg := testConfig(t)
	cfg.Multitenancy, cfg.SelfTracing.Enabled = true, false
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		set := func(id, patch string) {
			if code, body, _ := ask(t, http.MethodPatch, "http://"+addr["ports.tempo"]+"/api/overrides", id, "", patch); code != http.StatusOK {
				t.Fatalf("%s: %d %s", patch, code, body)
			}
		}
		const path = "/api/traces/" + loggedTrace
		const template = `"severityNumber":17,"body":{"stringValue":"{user} paid with {card}"},
			"attributes":[{"key":"user","value":{"stringValue":"ann"}},{"key":"card","value":{"stringValue":"secret"}}]`
		set("careful", `{"ingest":{"drop_attributes":["span.card"]}}`)
		c.logWith("careful", template)
		c.span("careful")
		c.expect("careful", "", "ports.tempo", path, http.StatusOK, map[string]int{`"clew.log"`: 1, "text removed": 1, "paid": 0, "secret": 0})
		set("careful", `{"logs":{"mode":"enabled"}}`)
		c.logWith("careful", template)
		c.expect("careful", "", "ports.tempo", path, http.StatusOK, map[string]int{"ann paid with {card}": 1, "{user} paid": 1, "secret": 0})

		set("bodiless", `{"ingest":{"drop_attributes":["event.log.body"]},"logs":{"min_severity":"all"}}`)
		c.log("bodiless", "front", loggedSpan, "1", "secret")
		c.span("bodiless")
		c.expect("bodiless", "", "ports.tempo", path, http.StatusOK, map[string]int{`"clew.log"`: 1, "secret": 0})

		set("picky", `{"logs":{"keep_events":["cart.*"]}}`)
		c.logWith("picky", `"eventName":"cart.filled","severityNumber":9`)
		c.logWith("picky", `"eventName":"ExecutingEndpoint","severityNumber":9`)
		set("picky", `{"logs":{"errors_only":true}}`)
		c.logWith("picky", `"eventName":"cart.emptied","severityNumber":13`)
		c.logWith("picky", `"eventName":"cart.lost","severityNumber":17`)
		c.span("picky")
		c.expect("picky", "", "ports.tempo", path, http.StatusOK, map[string]int{`"clew.log"`: 2, "cart.filled": 1, "cart.lost": 1})
		c.expect("picky", "", "ports.jaeger", "/api/clew/log-settings", http.StatusOK, map[string]int{`"errorsOnly":true`: 1})

		set("flood", `{"ingest":{"rate_bytes":"1KiB"}}`)
		c.log("flood", "front", loggedSpan, "17", strings.Repeat("x", 1<<20))
		if code, body := c.log("flood", "front", loggedSpan, "17", "more"); code != http.StatusTooManyRequests {
			t.Errorf("after a flood: %d %s", code, body)
		}
		c.span("flood")
	})
}

// mcpTrace returns the answer of the MCP tool get-trace for loggedTrace.
func (c logsClient) mcpTrace(id string) string {
	c.Helper()
	call := `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"get-trace","arguments":{"trace_id":"` + loggedTrace + `"}}}`
	r, err := http.NewRequestWithContext(c.Context(), http.MethodPost, "http://"+c.addr["ports.tempo"]+"/api/mcp", strings.NewReader(call))
	if err != nil {
		c.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")
	r.Header.Set("X-Scope-OrgID", id)
	_, body := do(c.T, r)
	return strings.ReplaceAll(body, `\"`, `"`)
}

func TestLogRecordsAreReadable(t *testing.T) {
	cfg := testConfig(t)
	cfg.Frontend.MCP = true
	cfg.Multitenancy, cfg.SelfTracing.Enabled = true, false
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		c.logWith("a", `"severityText":"WARN","body":{"kvlistValue":{"values":[{"key":"order","value":{"intValue":"7"}}]}}`)
		c.logWith("a", `"body":{"kvlistValue":{"values":[{"key":"ratio","value":{"doubleValue":"NaN"}}]}}`)
		c.span("a")
		const path = "/api/traces/" + loggedTrace
		c.expect("a", "", "ports.jaeger", path, http.StatusOK, map[string]int{`"value":"{\"order\":7}"`: 1, `"value":"{\"ratio\":\"NaN\"}"`: 1, `"WARN"`: 1})
		c.expect("a", "", "ports.tempo", path, http.StatusOK, map[string]int{`{"key":"order","value":{"intValue":"7"}}`: 1, `"WARN"`: 1})
		if got := c.mcpTrace("a"); !strings.Contains(got, `"log.body":{"order":7}`) || !strings.Contains(got, "NaN") {
			t.Errorf("over MCP: %s", got)
		}
		for i := range 5 {
			c.at++
			c.log("a", "front", loggedSpan, "17", strings.Repeat(fmt.Sprint(i), 1<<20))
		}
		if got := c.mcpTrace("a"); !strings.Contains(got, `"name":"pay"`) || !strings.Contains(got, "log records are left out") {
			t.Errorf("with a flood of records: %.1000s", got)
		}

		const settings = "/api/clew/log-settings"
		c.expect("a", "", "ports.jaeger", settings, http.StatusOK, map[string]int{`{"kept":true,"minSeverity":"warn"}`: 1})
		ask(t, http.MethodPatch, "http://"+addr["ports.tempo"]+"/api/overrides", "a", "", `{"logs":{"mode":"disabled","min_severity":"all"}}`)
		c.expect("a", "", "ports.jaeger", settings, http.StatusOK, map[string]int{`{"kept":false,"minSeverity":"all"}`: 1})
	})
}
