package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/agent"
	"github.com/jaegertracing/jaeger-idl/thrift-gen/jaeger"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestFormats sends a span to each non-OTLP receiver. It finds all spans, and their forwarded copies in a
// second Clew.
func TestFormats(t *testing.T) {
	old := testConfig(t)
	old.SelfTracing.Enabled = false
	runFor(t, old, func(beside map[string]string) {
		c := testConfig(t)
		c.SelfTracing.Enabled = false
		dir := t.TempDir()
		c.Distributor.ForwardFile, c.Distributor.SamplingFile = filepath.Join(dir, "forward.yaml"), filepath.Join(dir, "strategies.json")
		for file, text := range map[string]string{
			c.Distributor.ForwardFile:  fmt.Sprintf("targets:\n- {name: old, endpoint: 'grpc://%s'}\n", beside["ports.otlp_grpc"]),
			c.Distributor.SamplingFile: `{"default_strategy": {"type": "probabilistic", "param": 0.5}}`,
		} {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		runFor(t, c, func(addr map[string]string) {
			const start = 1_700_000_000_000_000
			zipkin := func(path, service string) {
				span := fmt.Sprintf(`[{"traceId":"0000000000000001","id":"0000000000000001","name":"x","timestamp":%d,"localEndpoint":{"serviceName":%q},
					"annotations":[{"timestamp":%[1]d,"value":"sr","endpoint":{"serviceName":%[2]q}}]}]`, start, service)
				if code, answer := send(t, "POST", "http://"+addr["ports.zipkin"]+path, span, "Content-Type", "application/json"); code != 202 {
					t.Errorf("%s: %d %s", path, code, answer)
				}
			}
			zipkin("/api/v2/spans", "zipkin-v2")
			zipkin("/api/v1/spans", "zipkin-v1")
			batch := func(service string) *jaeger.Batch {
				return &jaeger.Batch{Process: &jaeger.Process{ServiceName: service}, Spans: []*jaeger.Span{{TraceIdLow: 1, SpanId: 1, OperationName: "x", StartTime: start}}}
			}
			buf := thrift.NewTMemoryBuffer()
			if err := batch("jaeger-http").Write(context.Background(), thrift.NewTBinaryProtocolConf(buf, nil)); err != nil {
				t.Fatal(err)
			}
			if code, answer := send(t, "POST", "http://"+addr["ports.jaeger_http"]+"/api/traces", buf.String(), "Content-Type", "application/x-thrift"); code != 202 {
				t.Errorf("thrift: %d %s", code, answer)
			}
			for port, protocol := range map[string]thrift.TProtocolFactory{"jaeger_compact": thrift.NewTCompactProtocolFactoryConf(nil), "jaeger_binary": thrift.NewTBinaryProtocolFactoryConf(nil)} {
				buf := thrift.NewTMemoryBuffer()
				p := protocol.GetProtocol(buf)
				if err := agent.NewAgentClient(thrift.NewTStandardClient(p, p)).EmitBatch(context.Background(), batch(port)); err != nil {
					t.Fatal(err)
				}
				conn, err := net.Dial("udp", addr["ports."+port])
				if err != nil {
					t.Fatal(err)
				}
				if _, err := conn.Write(buf.Bytes()); err != nil {
					t.Error(err)
				}
				conn.Close()
			}
			for _, jaeger := range []string{addr["ports.jaeger"], beside["ports.jaeger"]} {
				const want = `["jaeger-http","jaeger_binary","jaeger_compact","zipkin-v1","zipkin-v2"]`
				testwait.NoError(t, "all spans can be found", func() error {
					if _, body := fetch(t, "http://"+jaeger+"/api/services"); !strings.Contains(body, want) {
						return fmt.Errorf("%s, want %s", body, want)
					}
					return nil
				})
			}
			for _, prefix := range []string{"", "/zipkin"} { // on the port that they came in by
				if code, body := fetch(t, "http://"+addr["ports.zipkin"]+prefix+"/api/v2/trace/1"); code != 200 || !strings.Contains(body, `"localEndpoint":{"serviceName":"zipkin-v2"}`) {
					t.Errorf("%s/api/v2/trace/1: %d %s", prefix, code, body)
				}
			}
			if code, body := fetch(t, "http://"+addr["ports.sampling_http"]+"/sampling?service=any"); code != 200 || !strings.Contains(body, `"samplingRate":0.5`) {
				t.Errorf("sampling: %d %s", code, body)
			}
		})
	})
}

// TestUndatedZipkinSpans sends a span without a timestamp and late tags, and retries both.
func TestUndatedZipkinSpans(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		const (
			shop    = `{"traceId":"1","localEndpoint":{"serviceName":"shop"},`
			late    = shop + `"id":"1","tags":{"coupon":"late-tag"}}`
			undated = shop + `"id":"2","parentId":"1","name":"undated-call","kind":"CLIENT","duration":7}`
		)
		whole := fmt.Sprintf(shop+`"id":"1","name":"get","kind":"SERVER","timestamp":%d,"duration":900}`, time.Now().Add(-2*time.Hour).UnixMicro())
		for _, spans := range []string{whole + "," + undated, late, whole + "," + undated, late} {
			code, answer := send(t, "POST", "http://"+addr["ports.zipkin"]+"/api/v2/spans", "["+spans+"]", "Content-Type", "application/json")
			if code != 202 || strings.Contains(answer, "no_timestamp") != (spans == late) {
				t.Errorf("%s: %d %s", spans, code, answer)
			}
		}
		_, body := fetch(t, "http://"+addr["ports.zipkin"]+"/api/v2/trace/1")
		if strings.Count(body, `"traceId"`) != 2 || !strings.Contains(body, "late-tag") || !strings.Contains(body, "undated-call") {
			t.Errorf("want two spans and the late tag: %s", body)
		}
		if n := spansOfLastDays(t, addr); n != 2 {
			t.Errorf("%d spans count, want 2", n)
		}
	})
}

func TestLatePartIsNotLostWithoutLogs(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	c.Limits.Logs.Mode = "disabled"
	runFor(t, c, func(addr map[string]string) {
		const late = `[{"traceId":"1","id":"1","tags":{"coupon":"late-tag"}}]`
		if code, answer := send(t, "POST", "http://"+addr["ports.zipkin"]+"/api/v2/spans", late, "Content-Type", "application/json"); code != 202 {
			t.Errorf("%d %s", code, answer)
		}
		if _, body := fetch(t, "http://"+addr["ports.zipkin"]+"/api/v2/trace/1"); !strings.Contains(body, "late-tag") {
			t.Errorf("the trace is %s", body)
		}
	})
}

// TestClosedPorts covers disabled ports, and UDP ports without a tenant.
func TestClosedPorts(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.Ports.Zipkin, c.Ports.JaegerQueryGRPC = true, -1, -1
	runFor(t, c, func(addr map[string]string) {
		for _, key := range []string{"ports.zipkin", "ports.jaeger_query_grpc", "ports.jaeger_compact", "ports.jaeger_binary"} {
			if addr[key] != "" {
				t.Errorf("%s is open at %s", key, addr[key])
			}
		}
		if addr["ports.jaeger_http"] == "" {
			t.Error("ports.jaeger_http is closed")
		}
	})
}

// TestZipkinQueriesOff checks that the Zipkin port can receive spans without serving queries.
func TestZipkinQueriesOff(t *testing.T) {
	c := testConfig(t)
	c.Frontend.ZipkinQueries = false
	runFor(t, c, func(addr map[string]string) {
		port := "http://" + addr["ports.zipkin"]
		if code, answer := send(t, "POST", port+"/api/v2/spans", `[{"traceId":"1","id":"1","name":"x"}]`, "Content-Type", "application/json"); code != 202 {
			t.Errorf("spans: %d %s", code, answer)
		}
		for path, want := range map[string]int{"/api/v2/services": 404, "/api/v2/trace/1": 404, "/api/v2/spans?serviceName=x": 405} {
			if code, body := fetch(t, port+path); code != want {
				t.Errorf("%s: %d %s, want %d", path, code, body, want)
			}
		}
	})
}
