package main

import (
	"bytes"
	"net/http"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// TestReadyFollowsPushes sends only requests that are larger than the ingester's memory budget.
// No probe notices that, because the ingester is empty.
func TestReadyFollowsPushes(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled, c.Ingester.MaxLiveBytes, c.Ingester.Block.MaxBytes = false, 1<<20, 1<<20
	runFor(t, c, func(addr map[string]string) {
		for _, tc := range []struct {
			service       string
			status        int
			ready, metric string
		}{
			{strings.Repeat("x", 600<<10), http.StatusTooManyRequests, "ready; no spans can be written: ", "0"},
			{"shop", http.StatusOK, "ready\n", "1"},
		} {
			body, err := oneSpan(1, tc.service).MarshalProto()
			if err != nil {
				t.Fatal(err)
			}
			api := "http://" + addr["ports.tempo"]
			testwait.Until(t, "/ready says "+tc.ready, func() bool {
				resp, err := http.Post("http://"+addr["ports.otlp_http"]+"/v1/traces", "application/x-protobuf", bytes.NewReader(body))
				if err != nil {
					t.Fatal(err)
				}
				resp.Body.Close()
				code, text := fetch(t, api+"/ready")
				if resp.StatusCode != tc.status || code != http.StatusOK {
					t.Fatalf("push: %s; /ready: %d %s", resp.Status, code, text)
				}
				_, metrics := fetch(t, api+"/metrics")
				return strings.HasPrefix(text, tc.ready) && strings.Contains(metrics, "\nclew_distributor_writable "+tc.metric+"\n")
			})
		}
	})
}
