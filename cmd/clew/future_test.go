package main

import (
	"bytes"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// TestAhead queries the last hour through every API for a service whose clock is 20 minutes ahead, with
// its spans live and in a block. Spans that are years ahead are not returned.
func TestAhead(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		now := time.Now()
		for service, ahead := range map[string]time.Duration{"early": 20 * time.Minute, "broken": 100 * 365 * 24 * time.Hour} {
			pushCalls(t, addr["ports.otlp_http"], service, now.Add(ahead))
		}
		jaeger, zipkin, tempo := "http://"+addr["ports.jaeger"], "http://"+addr["ports.zipkin"], "http://"+addr["ports.tempo"]
		hour := now.Add(-time.Hour)
		// What is live has one range of times; in a block, traces out of window are apart.
		for _, most := range []time.Duration{24 * time.Hour, 20 * time.Minute} {
			for _, url := range []string{
				jaeger + "/api/traces?lookback=1h",
				jaeger + fmt.Sprintf("/api/traces?lookback=1h&start=%d&end=%d", hour.UnixMicro(), now.UnixMicro()), // Jaeger's UI
				jaeger + "/api/v3/traces?query.startTimeMin=" + hour.UTC().Format(time.RFC3339),
				jaeger + "/api/v3/trace-summaries?query.startTimeMin=" + hour.UTC().Format(time.RFC3339),
				jaeger + fmt.Sprintf("/api/dependencies?endTs=%d&lookback=3600000", now.UnixMilli()),
				jaeger + fmt.Sprintf("/api/dependencies?endTs=%d&lookback=604800000", now.UnixMilli()),      // more than it may ask for
				tempo + "/api/metrics/query?since=24h&q=" + "{}|count_over_time()by(resource.service.name)", // just as much
				zipkin + "/api/v2/traces",
				zipkin + fmt.Sprintf("/api/v2/dependencies?endTs=%d&lookback=3600000", now.UnixMilli()),
				zipkin + "/api/v2/autocompleteValues?key=who",
				tempo + "/api/search?q={}&since=1h",
				tempo + fmt.Sprintf("/api/search?q={}&start=%d", hour.Unix()) + "&limit=100",
				tempo + "/api/metrics/query_range?since=1h&q=" + "{}|count_over_time()by(resource.service.name)",
				tempo + "/api/metrics/query?since=1h&q=" + "{}|count_over_time()by(resource.service.name)",
				tempo + fmt.Sprintf("/api/v2/search/tag/resource.service.name/values?start=%d", hour.Unix()),
			} {
				code, body := fetch(t, url)
				if code != 200 || !strings.Contains(body, "early") {
					t.Errorf("%s: %d %s", url, code, body)
				}
				if strings.Contains(body, "broken") && !strings.Contains(url, "start=") { // which names no end at all
					t.Errorf("%s has spans of a clock that is years ahead", url)
				}
			}
			// An end that is named stays one.
			if _, body := fetch(t, jaeger+fmt.Sprintf("/api/traces?start=%d&end=%d", hour.UnixMicro(), now.UnixMicro())); strings.Contains(body, "early") {
				t.Errorf("up to now: %s", body)
			}
			// It is said.
			resp, err := http.Get(jaeger + "/api/traces?lookback=1h")
			if err != nil {
				t.Fatal(err)
			}
			resp.Body.Close()
			if d, err := time.ParseDuration(resp.Header.Get("Clew-Ahead")); err != nil || d < 19*time.Minute || d > most {
				t.Errorf("Clew-Ahead: %q", resp.Header.Get("Clew-Ahead"))
			}
			if _, body := fetch(t, tempo+"/api/search?q={}&since=1h&completeness=true"); !strings.Contains(body, "ahead of now") {
				t.Errorf("nothing is said of clocks: %s", body)
			}
			if code, body := send(t, "POST", tempo+"/flush", ""); code != 200 {
				t.Fatal(body)
			}
		}
	})
}

// pushCalls pushes a trace in which one service calls another.
func pushCalls(t *testing.T, addr, service string, at time.Time) {
	t.Helper()
	all := ptrace.NewTraces()
	for i, name := range []string{service, service + "-db"} {
		r := all.ResourceSpans().AppendEmpty()
		r.Resource().Attributes().PutStr("service.name", name)
		s := r.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1, 15: byte(len(service))})
		s.SetSpanID(pcommon.SpanID{7: byte(i + 1)})
		s.SetParentSpanID(pcommon.SpanID{7: byte(i)})
		s.SetName("call")
		s.Attributes().PutStr("who", name)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(at))
		s.SetEndTimestamp(pcommon.NewTimestampFromTime(at.Add(time.Millisecond)))
	}
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.Post("http://"+addr+"/v1/traces", "application/x-protobuf", bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != 200 {
		t.Fatal(resp.Status)
	}
}
