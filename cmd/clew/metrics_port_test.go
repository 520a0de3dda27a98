package main

import (
	"net/http"
	"strings"
	"testing"
)

func TestMetricsPortServesNothingElse(t *testing.T) {
	c := testConfig(t)
	c.Ports.Metrics = 0
	runFor(t, c, func(addr map[string]string) {
		port := "http://" + addr["ports.metrics"]
		for path, want := range map[string]string{"/ready": "ready", "/metrics": "\nclew_"} {
			if code, body := send(t, "GET", port+path, ""); code != http.StatusOK || !strings.Contains(body, want) {
				t.Errorf("%s: %d %.200s", path, code, body)
			}
		}
		for _, route := range []string{"GET /api/search/tags", "GET /status/config", "GET /usage_metrics", "GET /debug/pprof/", "POST /flush"} {
			method, path, _ := strings.Cut(route, " ")
			if code, _ := send(t, method, "http://"+addr["ports.tempo"]+path, ""); code == http.StatusNotFound {
				t.Errorf("%s is no route", route)
			}
			if code, body := send(t, method, port+path, ""); code != http.StatusNotFound {
				t.Errorf("%s: %d %.200s", route, code, body)
			}
		}
	})
}
