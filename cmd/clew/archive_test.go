package main

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jaegertracing/jaeger-idl/proto-gen/api_v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// pushOTLP sends spans to a process without multitenancy.
func pushOTLP(t *testing.T, addr map[string]string, spans ...at.Span) {
	t.Helper()
	if code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(at.OTLP(spans...)), "Content-Type", "application/x-protobuf"); code != 200 {
		t.Fatalf("push: %d %s", code, body)
	}
}

func flushAll(t *testing.T, addr map[string]string) {
	t.Helper()
	if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
		t.Fatalf("flush: %d %s", code, body)
	}
}

// TestArchive archives one trace in each way, sends late spans, and restarts with a retention that keeps nothing.
func TestArchive(t *testing.T) {
	c, now := testConfig(t), time.Now().Add(-time.Minute)
	c.SelfTracing.Enabled = false
	span := func(trace, n int) at.Span {
		return at.Span{Trace: trace, N: n, Service: "cart", Name: "archived-span", Start: now}
	}
	id := func(n int) string { return at.ID(n).String() }
	// spansOf returns the number of spans that all APIs have of a trace.
	spansOf := func(addr map[string]string, n int) int {
		t.Helper()
		counts := map[int]bool{}
		for _, path := range []string{"/api/traces/", "/api/traces?traceID=", "/api/v3/traces/", "/tempo/api/v2/traces/", "/zipkin/api/v2/trace/"} {
			_, body := fetch(t, "http://"+addr["ports.jaeger"]+path+id(n))
			if counts[strings.Count(body, "archived-span")] = true; len(counts) > 1 {
				t.Fatalf("%s disagrees about trace %d: %s", path, n, body)
			}
		}
		return slices.Collect(maps.Keys(counts))[0]
	}
	counted := func(addr map[string]string) int {
		var totals struct{ Spans int }
		_, body := fetch(t, "http://"+addr["ports.jaeger"]+"/api/clew/totals")
		if err := json.Unmarshal([]byte(body), &totals); err != nil {
			t.Fatal(body)
		}
		return totals.Spans
	}
	archive := func(addr map[string]string, args ...string) (string, error) {
		return clew(t, append([]string{"archive", "--url", addr["ports.jaeger"] + "/"}, args...)...)
	}

	runFor(t, c, func(addr map[string]string) {
		pushOTLP(t, addr, span(1, 1), span(2, 1), span(3, 1), span(4, 1))
		if code, body := send(t, "POST", "http://"+addr["ports.jaeger"]+"/api/archive/"+id(1), ""); code != 200 {
			t.Fatalf("as Jaeger's UI: %d %s", code, body)
		}
		conn := at.Must(grpc.NewClient(addr["ports.jaeger_query_grpc"], grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		var req api_v2.ArchiveTraceRequest
		second := at.ID(2)
		if err := req.TraceID.Unmarshal(second[:]); err != nil {
			t.Fatal(err)
		}
		if parts := streamedParts(t, conn, "/jaeger.api_v2.QueryService/ArchiveTrace", at.Must(req.Marshal()), metadata.Pairs("clew-account", `{"user":"bob"}`)); len(parts) != 2 {
			t.Fatalf("over gRPC: %q", parts)
		}
		flushAll(t, addr)
		out, err := archive(addr, strings.ToUpper(id(3))+","+id(9), "--reason", "incident 42", "--by", "ann")
		if out != "archived "+id(3)+": 1 span\n" || fmt.Sprint(err) != id(9)+": trace not found" {
			t.Errorf("the command: %q, %v", out, err)
		}
		pushOTLP(t, addr, span(1, 2), span(2, 2), span(3, 2), span(4, 2), span(1, 1))
		flushAll(t, addr)
		if spansOf(addr, 1) != 2 || counted(addr) != 8 {
			t.Errorf("%d spans in the trace, and %d in all", spansOf(addr, 1), counted(addr))
		}
	})

	c.Compactor.RetentionBytes, c.Compactor.MinRetention, c.Compactor.Interval = 1, 0, time.Second
	c.Compactor.RetentionRulesDelay = 0
	runFor(t, c, func(addr map[string]string) {
		testwait.Until(t, "all blocks have expired", func() bool { return counted(addr) == 0 })
		if got := fmt.Sprint(spansOf(addr, 1), spansOf(addr, 2), spansOf(addr, 3), spansOf(addr, 4)); got != "2 2 2 0" {
			t.Errorf("spans after retention: %s", got)
		}
		out, err := archive(addr, "list")
		for _, want := range []string{id(3) + `  cart archived-span  2 .* ann +incident 42\n`, id(2) + `.* bob +-\n`, id(1) + `.* - +-\n`} {
			if !regexp.MustCompile(want).MatchString(out) {
				t.Errorf("the list lacks %s: %v\n%s", want, err, out)
			}
		}
		if out, err := archive(addr, "release", id(3)); err != nil || spansOf(addr, 3) != 0 || spansOf(addr, 2) != 2 {
			t.Errorf("release: %q, %v", out, err)
		}
		for want, args := range map[string][]string{"at least one trace ID": nil, "not a trace ID": {id(1), "lst"}, "not in the archive": {"release", id(3)},
			"does not serve this API": {"list", "--url", addr["ports.otlp_http"]}, "--url: want": {"list", "--url", "ftp://x"}} {
			if _, err := archive(addr, args...); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%q: %v, want %q", args, err, want)
			}
		}
	})
	if out, err := clew(t, "inspect", "bucket", "--data-dir", c.DataDir); err != nil || strings.Contains(out, "/archive/") {
		t.Errorf("clew inspect does not know the archive: %v\n%s", err, out)
	}
}
