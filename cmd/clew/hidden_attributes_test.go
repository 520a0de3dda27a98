package main

import (
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// planted are attributes in OTLP's JSON. Each hunter2 is under a name that the tests hide.
const planted = `"attributes":[{"key":"card number","value":{"stringValue":"hunter2"}},{"key":"Password","value":{"stringValue":"hunter2"}},
	{"key":"form","value":{"arrayValue":{"values":[{"kvlistValue":{"values":[{"key":"password","value":{"stringValue":"hunter2"}},
		{"key":"user","value":{"kvlistValue":{"values":[{"key":"mail","value":{"stringValue":"hunter2"}},{"key":"plan","value":{"stringValue":"harmless"}}]}}}]}}]}}}]`

func hidingClew(t *testing.T, forwardTo string, use func(logsClient)) {
	cfg := recordsConfig(t)
	cfg.Limits.HashKey = "key"
	cfg.Limits.Ingest.DropAttributes = []string{".password"}
	cfg.Limits.File = file(t, `
a: &a
  ingest: {drop_attributes: ['."card number"'], hash_attributes: [.user.mail]}
talkative: {<<: *a, logs: {mode: enabled}}
`)
	if forwardTo != "" {
		cfg.Distributor.ForwardFile = file(t, "targets: [{name: old, tenants: [a], endpoint: '"+forwardTo+"'}]")
	}
	runFor(t, cfg, func(addr map[string]string) { use(logsClient{t, addr, time.Now().UnixNano()}) })
}

func TestHiddenAttributesOfSpans(t *testing.T) {
	var forwarded lockedBuffer
	other := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, err := unpacked(r)
		if err != nil {
			t.Error(err)
		}
		_, _ = forwarded.Write(body)
	}))
	defer other.Close()
	hidingClew(t, other.URL+"/v1/traces", func(c logsClient) {
		spans := fmt.Sprintf(`{"resourceSpans":[{"resource":{%[1]s},"scopeSpans":[{"scope":{%[1]s},"spans":[{"traceId":%[2]q,"spanId":%[3]q,"name":"pay",
			"startTimeUnixNano":"%[4]d","endTimeUnixNano":"%[4]d",%[1]s,"events":[{%[1]s}],"links":[{"traceId":%[2]q,"spanId":%[3]q,%[1]s}]}]}]}]}`,
			planted, loggedTrace, loggedSpan, c.at)
		if code, body := c.post("a", "/v1/traces", spans); code != http.StatusOK {
			t.Fatalf("%d %s", code, body)
		}
		zipkin := fmt.Sprintf(`[{"traceId":%q,"id":"0303030303030303","name":"old","timestamp":%d,"duration":1,"localEndpoint":{"serviceName":"till"},
			"tags":{"card number":"hunter2","password":"hunter2","user.mail":"hunter2","plan":"harmless"}},
			{"traceId":%[1]q,"id":"0404040404040404","tags":{"card number":"hunter2","password":"hunter2","user.mail":"hunter2"}}]`, loggedTrace, c.at/1e3)
		code, body := send(t, http.MethodPost, "http://"+c.addr["ports.zipkin"]+"/api/v2/spans", zipkin, "X-Scope-OrgID", "a", "Content-Type", "application/json")
		if code != http.StatusAccepted {
			t.Fatalf("%d %s", code, body)
		}
		code, body = send(t, http.MethodPost, "http://"+c.addr["ports.jaeger_http"]+"/api/traces", plantedBatch(t, c.at), "X-Scope-OrgID", "a", "Content-Type", "application/x-thrift")
		if code != http.StatusAccepted {
			t.Fatalf("%d %s", code, body)
		}
		c.expect("a", "", "ports.tempo", "/api/traces/"+loggedTrace, http.StatusOK, map[string]int{"hunter2": 0, "harmless": 9, `mail"`: 10})
		testwait.Until(t, "all pushes are forwarded", func() bool { return strings.Count(forwarded.String(), "harmless") == 9 })
		if strings.Contains(forwarded.String(), "hunter2") {
			t.Errorf("forwarded %q", forwarded.String())
		}
	})
}

// plantedBatch is a span of loggedTrace in Jaeger's Thrift, with tags on itself, its process and its log.
func plantedBatch(t *testing.T, at int64) string {
	var tags []*jaeger.Tag
	for key, value := range map[string]string{"card number": "hunter2", "password": "hunter2", "user.mail": "hunter2", "plan": "harmless"} {
		tags = append(tags, &jaeger.Tag{Key: key, VStr: &value})
	}
	const half = 0x0101010101010101
	batch := &jaeger.Batch{Process: &jaeger.Process{ServiceName: "stock", Tags: tags}, Spans: []*jaeger.Span{
		{TraceIdHigh: half, TraceIdLow: half, SpanId: 4, OperationName: "take", StartTime: at / 1e3, Tags: tags, Logs: []*jaeger.Log{{Timestamp: at / 1e3, Fields: tags}}},
	}}
	text, err := thrift.NewTSerializer().WriteString(t.Context(), batch)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func unpacked(r *http.Request) ([]byte, error) {
	if r.Header.Get("Content-Encoding") != "gzip" {
		return io.ReadAll(r.Body)
	}
	body, err := gzip.NewReader(r.Body)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(body)
}

func TestHiddenAttributesOfLogRecords(t *testing.T) {
	text := func(s string) string { return `{"stringValue":` + strconv.Quote(s) + `}` }
	with := func(key, s string) string { return `{"key":"` + key + `","value":` + text(s) + `}` }
	line := text(`{"msg":"declined","user":{"mail":"hunter2"},"err":{"type":"TypeError","message":"no card"},"password":"hunter2"}`)
	hidingClew(t, "", func(c logsClient) {
		const path = "/api/traces/" + loggedTrace
		records := []string{
			`"body":` + text("login with hunter2") + "," + planted,
			`"body":` + line,
			`"attributes":[` + with("log.record.original", "hunter2") + "," + with("msg", "hunter2") + "," + with("log", "hunter2") + "]",
			`"attributes":[` + with("exception.type", "CardError") + "," + with("exception.message", "hunter2") + "," + with("exception.stacktrace", "hunter2") + "]",
			`"body":` + text("failed\nValueError: hunter2\n    at pay (/app/pay.js:7:12)"),
		}
		for i, fields := range records {
			c.logWith("a", fmt.Sprintf(`"severityNumber":%d,%s`, 17+i, fields))
		}
		c.span("a")
		c.expect("a", "", "ports.tempo", path, http.StatusOK, map[string]int{
			"hunter2": 0, `"clew.log"`: len(records), "text removed": len(records), "harmless": 1, "CardError": 1, "ValueError": 1,
		})

		c.logWith("talkative", `"severityNumber":17,"body":`+line)
		c.logWith("talkative", `"severityNumber":18,"body":`+text("out of stock")+`,"attributes":[`+with("request", `{"password":"hunter2"}`)+"]")
		c.span("talkative")
		c.expect("talkative", "", "ports.tempo", path, http.StatusOK, map[string]int{"hunter2": 0, "text removed": 0, "no card": 1, "out of stock": 1})
	})
}
