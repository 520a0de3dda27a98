package main

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// pushOrders sends two traces of cart in production, one of which fails, and one of ledger in staging.
func pushOrders(t *testing.T, base string) {
	t.Helper()
	batch, start := spans.New(), time.Now().Add(-5*time.Minute)
	for n, s := range []spans.Span{
		{Service: "cart", Namespace: "shop", Name: "GET /cart", Resource: spans.Attributes{semconv.Environment: "production"}},
		{Service: "cart", Namespace: "shop", Name: "pay\u202e\x1b[2J", Resource: spans.Attributes{semconv.Environment: "production"},
			Status: ptrace.StatusCodeError, Message: "declined", Attributes: spans.Attributes{"user.id": "ann"}},
		{Service: "ledger", Namespace: "bank", Name: "book", Resource: spans.Attributes{semconv.Environment: "staging"}},
	} {
		s.Trace, s.ID, s.Kind = spans.TraceID(uint64(0xa1+n)), spans.ID(1), ptrace.SpanKindServer
		s.Start, s.Duration = start.Add(time.Duration(n)*time.Second), 20*time.Millisecond
		if n == 0 {
			s.Duration = 7620 * time.Microsecond
		}
		batch.Add(s)
	}
	code, body := send(t, "POST", base+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf", "Authorization", "Bearer writer-b")
	if code != 200 {
		t.Fatalf("push: %d %s", code, body)
	}
}

func TestTablesLeaveOutOwnSpans(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		batch := spans.New()
		for n, service := range []string{"cart", "clew"} {
			start := time.Now().Add(time.Duration(n-5) * time.Minute)
			batch.Add(spans.Span{Trace: spans.TraceID(uint64(n + 1)), ID: spans.ID(1), Service: service, Name: "of " + service, Kind: ptrace.SpanKindServer, Start: start})
		}
		if code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf"); code != 200 {
			t.Fatalf("push: %d %s", code, body)
		}
		for command, hasOwn := range map[string]bool{
			"query {}":                false,
			"query {} --limit 1":      false,
			"query {}|select(kind)":   false,
			"query {}&&{kind=server}": false,
			"query {} -o json":        true,
			"query {name!=`clew`}":    true,
			"services":                false,
			"services -o json":        true,
		} {
			out, err := clew(t, append(strings.Fields(command), "--url", addr["ports.jaeger"])...)
			listsOwn := regexp.MustCompile(`of clew|\nclew |"clew"`).MatchString(out)
			if err != nil || listsOwn != hasOwn || !strings.Contains(out, "cart") {
				t.Errorf("%s: %v\n%s", command, err, out)
			}
		}
	})
}

func TestQueryAndTraceCommands(t *testing.T) {
	t.Setenv("COLUMNS", "")
	const calls = "sum by (service) (traces_spanmetrics_calls_total)"
	c := gatewayConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		gateway := "http://" + addr["ports.gateway"] + "/api/traces/v1/b"
		pushOrders(t, gateway)
		reader := []string{"--url", gateway, "--token", "reader-b"}
		for _, c := range []struct {
			args   []string
			want   string // a pattern
			status int
		}{
			{[]string{"query", "{}"}, `^TRACE .*\n0+a3 .* 20ms  ledger book .*\n0+a2 .*\n0+a1 .*\n$`, 0},
			{[]string{"query", "{ status = error }"}, `OUTCOME\n0+a2 .* failed.*, cart: `, 0},
			{[]string{"query", "{}", "--limit", "1", "--output", "json"}, `(?s)"traceId": "0+a3".*"more": true`, 0},
			{[]string{"query", "--query", "{ status = error } | select(span.user.id)"}, `user.id\n0+a2 .* ann\n$`, 0},
			{[]string{"query", "{ status = error }", "--output", "json"}, `"rootName": "pay\\u202e\\u001b\[2J"`, 0},
			{[]string{"query", "{}", "--environment", "staging"}, `^TRACE .*\n0+a3 .*\n$`, 0},
			{[]string{"query", "{}", "--end", "now-10m"}, `^Nothing matches from`, 0},
			{[]string{"query", "{}", "--start", "now-1m", "--output", "json"}, `"traces": \[\]`, 0},
			{[]string{"query", "{} | count_over_time() by (resource.service.name)"}, `\ncart +2\nledger +1\n$`, 0},
			{[]string{"query", "{} | count_over_time() by (name)", "--limit", "1"}, `there are 3 series`, 2},
			{[]string{"query", "{ name = `book` } | count_over_time()", "--step", "10m"}, `TIME +VALUE\n(.* 0\n)+.*:00 +1\n`, 0},
			{[]string{"query", "{} | compare({ status = error })"}, `^LABELS +VALUE\n(?s:.*)selection span.user.id=ann +1\n`, 0},
			{[]string{"query", calls}, `^service +VALUE\ncart +2\nledger +1\n$`, 0},
			{[]string{"query", calls, "--environment", "staging"}, `^service +VALUE\nledger +1\n$`, 0},
			{[]string{"query", calls, "--start", "now-2m"}, `^service +TIME +VALUE\n(cart .* 2\n){3}(ledger .* 1\n){3}$`, 0},
			{[]string{"query", calls, "--limit", "1", "--output", "json"}, `"incomplete": "there are more than 1 series`, 2},
			{[]string{"query", "0 / 0", "--output", "json"}, `"value": "NaN"`, 0},
			{[]string{"query", "up"}, `^there is no metric up`, 0},
			{[]string{"query", "traces_spanmetrics_latency"}, `ask for histogram_quantile`, 1},
			{[]string{"query", "{ span.user.id = `ann` }", "--token", "guest-b"}, `^Nothing matches`, 0},
			{[]string{"query", "{}", "--token", "nobody"}, `check --tenant and --token`, 1},
			{[]string{"query", "{}", "--url", addr["ports.tempo"], "--tenant", "id-of-b"}, `\n0+a1 `, 0},
			{[]string{"query", "{}", "--url", addr["ports.jaeger"]}, `check --tenant`, 1},
			{[]string{"query", "{}", "--since", "10m"}, `\n0+a1 .* 7.62ms `, 0},
			{[]string{"query", "{}", "--since", "1m"}, `^Nothing matches`, 0},
			{[]string{"query", "{}", "-o", "json"}, `"durationMs": 7,\s+"durationNanos": 7620000,`, 0},
			{[]string{"query", "{} | min_over_time(duration)"}, ` 7.62ms\n$`, 0},
			{[]string{"query", "{} | min_over_time(duration)", "-o", "json"}, `(?s)"value": 0.00762.*"unit": "seconds"`, 0},
			{[]string{"services"}, `\ncart +2 +50 % .*\nledger +1 `, 0},
			{[]string{"services", "--environment", "stagin"}, `did you mean "staging"`, 0},
			{[]string{"incidents", "--service", "cart"}, `^No incidents`, 0},
			{[]string{"incidents", "--token", "guest-b"}, `^No incidents`, 0},
			{[]string{"incidents", "--service", "crat"}, `did you mean "cart"`, 1},
			{[]string{"incidents", "--service", "crat", "--url", addr["ports.jaeger"], "--tenant", "id-of-b"}, `did you mean "cart"`, 1},
			{[]string{"trace", "a2"}, `(?s)in production\n20ms, 1 span.*█ ✗ cart pay.*\n  declined\n`, 0},
			{[]string{"trace", "a2", "--span", "0000000000000001"}, `\n  user.id = ann\n`, 0},
			{[]string{"trace", "a2", "--span", "0000000000000002"}, `no span with this ID`, 1},
			{[]string{"trace", "a2", "--token", "reader-a"}, ``, 1},
			{[]string{"trace", "a4"}, `was not found`, 1},
		} {
			out, err := clew(t, slices.Concat(c.args[:1], reader, c.args[1:])...)
			if err != nil {
				out += err.Error()
			}
			if exitStatus(err) != c.status || !regexp.MustCompile(c.want).MatchString(out) || strings.ContainsAny(out, "\x1b\u202e") {
				t.Errorf("%q: status %d, want %d and %s:\n%s", c.args, exitStatus(err), c.status, c.want, out)
			}
		}
	})
}

func TestCommandsCountErrorsAlike(t *testing.T) {
	t.Setenv("COLUMNS", "")
	c := testConfig(t)
	c.Limits.File = file(t, "single-tenant: {metrics: {outcomes: ['web | limited | 429 => failed']}}")
	runFor(t, c, func(addr map[string]string) {
		answered := func(name string, code int, status ptrace.StatusCode) spans.Span {
			return spans.Span{Name: name, Status: status, Attributes: spans.Attributes{"http.response.status_code": code}}
		}
		failed := answered("pay", 502, ptrace.StatusCodeError)
		traces := []struct {
			spans  []spans.Span
			errors int
		}{
			{[]spans.Span{failed, failed, answered("find", 404, ptrace.StatusCodeError)}, 2},
			{[]spans.Span{answered("unmarked", 500, ptrace.StatusCodeUnset)}, 1},
			{[]spans.Span{failed, answered("limited", 429, ptrace.StatusCodeUnset)}, 2},
		}
		batch := spans.New()
		for n, trace := range traces {
			for i, s := range trace.spans {
				s.Trace = spans.TraceID(uint64(0xa1 + n))
				s.ID = spans.ID(uint64(1 + i))
				s.Parent = spans.ID(uint64(i))
				s.Service = "web"
				s.Kind = ptrace.SpanKindClient
				s.Start = time.Now().Add(-time.Minute)
				batch.Add(s)
			}
		}
		send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf")
		for n, trace := range traces {
			id := fmt.Sprintf("%032x", 0xa1+n)
			listed, err := clew(t, "query", fmt.Sprintf("{ trace:id = %q }", id), "--url", addr["ports.jaeger"], "-o", "json")
			if err != nil || !strings.Contains(listed, fmt.Sprintf(`"errors": %d,`, trace.errors)) {
				t.Errorf("want %d errors: %v\n%s", trace.errors, err, listed)
			}
			drawn, err := clew(t, "trace", id, "--url", addr["ports.jaeger"])
			if err != nil || !strings.Contains(drawn, fmt.Sprintf("1 service, %d error", trace.errors)) {
				t.Errorf("want %d errors: %v\n%s", trace.errors, err, drawn)
			}
		}
	})
}

func TestFailureOfAServerThatSharesItsID(t *testing.T) {
	runFor(t, testConfig(t), func(addr map[string]string) {
		batch := spans.New()
		span := spans.Span{Trace: spans.TraceID(0xa1), ID: spans.ID(1), Service: "web", Name: "call", Kind: ptrace.SpanKindClient, Start: time.Now().Add(-time.Minute)}
		batch.Add(span)
		span.Service, span.Name, span.Kind, span.Status = "api", "serve", ptrace.SpanKindServer, ptrace.StatusCodeError
		batch.Add(span)
		send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(batch.OTLP()), "Content-Type", "application/x-protobuf")
		drawn, err := clew(t, "trace", "a1", "--url", addr["ports.jaeger"])
		if err != nil || !strings.Contains(drawn, "✗ api serve") || strings.Contains(drawn, "✗ web") {
			t.Errorf("%v\n%s", err, drawn)
		}
	})
}

// TestTraceByAddress pastes the address of a page, on a server with a path prefix.
func TestTraceByAddress(t *testing.T) {
	c := testConfig(t)
	c.UI.BasePath = "/tools/clew"
	runFor(t, c, func(addr map[string]string) {
		pushOrders(t, "http://"+addr["ports.otlp_http"])
		app := "http://" + addr["ports.jaeger"] + "/tools/clew"
		page := fmt.Sprintf("%s/trace/%032x?span=0000000000000001", app, 0xa2)
		out, err := clew(t, "trace", page)
		if err != nil || !strings.Contains(out, "► ✗ cart") {
			t.Errorf("%v\n%s", err, out)
		}
		out, err = clew(t, "trace", page, "--output", "json")
		read, readErr := new(ptrace.JSONUnmarshaler).UnmarshalTraces([]byte(out))
		if err != nil || readErr != nil || read.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Name() != "pay\u202e\x1b[2J" {
			t.Errorf("%v, %v\n%s", err, readErr, out)
		}
		for _, query := range []string{"{ status = error }", "vector(1)"} {
			out, err = clew(t, "query", query, "--url", app+"/", "--output", "json")
			var answer struct{ Traces, Series []any }
			if err != nil || json.Unmarshal([]byte(out), &answer) != nil || len(answer.Traces)+len(answer.Series) != 1 {
				t.Errorf("%s: %v\n%s", query, err, out)
			}
		}
	})
}
