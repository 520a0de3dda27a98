package main

import (
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// TestChangedRatioLeavesThePast restarts with other sampling ratios, and sends one span each time.
func TestChangedRatioLeavesThePast(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	for i, step := range []struct {
		ratios  map[string]string
		history bool // false: it is missing, as after release 0.6.0
		want    int
	}{
		{nil, true, 1},
		{map[string]string{"shop": "0.1"}, true, 1 + 10},
		{map[string]string{"shop": "0.01"}, true, 1 + 10 + 100},
		{nil, true, 1 + 10 + 100 + 1},
		{map[string]string{"shop": "0.5"}, false, 5 * 2},
	} {
		c.Limits.Metrics.SamplingRatios = step.ratios
		if !step.history {
			if err := os.Remove(filepath.Join(c.DataDir, "store", "single-tenant", "state", "sampling_ratios")); err != nil {
				t.Fatal(err)
			}
		}
		runFor(t, c, func(addr map[string]string) {
			b := spans.New()
			b.Add(spans.Span{Trace: spans.TraceID(uint64(i + 1)), ID: spans.ID(1), Name: "GET", Service: "shop", Start: time.Now()})
			if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(b.OTLP()), "Content-Type", "application/x-protobuf"); code != 200 {
				t.Fatalf("push: %d %s", code, answer)
			}
			query := url.Values{"query": {"sum(increase(traces_spanmetrics_calls_total[1h]))"}, "time": {strconv.FormatInt(time.Now().Unix()+120, 10)}}
			check := func() {
				logsClient{T: t, addr: addr}.expect("", "", "ports.tempo", "/prometheus/api/v1/query?"+query.Encode(), 200, map[string]int{`,"` + strconv.Itoa(step.want) + `"]`: 1})
			}
			check()
			send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", "")
			check()
		})
	}
}
