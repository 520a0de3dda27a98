package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"
)

// TestManyGroups creates more groups than fit in a query's memory budget. The result has the first groups
// by label, and both the body and a header say that it is partial.
func TestManyGroups(t *testing.T) {
	c := testConfig(t)
	c.Querier.MaxMemoryBytes = 1 << 20
	runFor(t, c, func(addr map[string]string) {
		now := time.Now()
		var spans []string
		for i := range 1000 {
			spans = append(spans, fmt.Sprintf(`{"traceId":"%032x","spanId":"%016x","name":"op","startTimeUnixNano":"%d","endTimeUnixNano":"%[3]d","attributes":[{"key":"user","value":{"stringValue":"%03d"}}]}`,
				i+1, i+1, now.Add(-time.Minute).UnixNano(), i*7%1000))
		}
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", `{"resourceSpans":[{"scopeSpans":[{"spans":[`+strings.Join(spans, ",")+`]}]}]}`, "Content-Type", "application/json"); code != 200 {
			t.Fatal(code, answer)
		}
		resp, err := http.Get("http://" + addr["ports.tempo"] + "/api/metrics/query_range?q={}|count_over_time()by(span.user)")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var got struct {
			Status, Message string
			Series          []struct {
				Labels []struct{ Value struct{ StringValue string } }
			}
		}
		if err := json.NewDecoder(resp.Body).Decode(&got); err != nil || resp.StatusCode != 200 {
			t.Fatal(resp.Status, err)
		}
		if got.Status != "PARTIAL" || !strings.Contains(got.Message, "querier.max_memory_bytes") || !strings.Contains(resp.Header.Get("Clew-Coverage"), `"truncated":"by() finds more`) {
			t.Errorf("%s %q, %s", got.Status, got.Message, resp.Header.Get("Clew-Coverage"))
		}
		if n := len(got.Series); n < 10 || n > 900 {
			t.Errorf("%d series", n)
		}
		for i, s := range got.Series {
			if want := fmt.Sprintf("%03d", i); s.Labels[0].Value.StringValue != want {
				t.Fatalf("series %d is of %s, want %s", i, s.Labels[0].Value.StringValue, want)
			}
		}
	})
}
