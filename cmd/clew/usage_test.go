package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/clewtrace/clew/internal/usage"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
)

// TestUsage follows the page's first suggestion, and checks that the attribute is no longer stored.
func TestUsage(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled, c.Usage.StoragePrice, c.Limits.Ingest.UsageDimensions = false, 0.5, []string{"resource.service.name"}
	requests := func(service string) (spans []at.Span) {
		for n := range 200 {
			spans = append(spans, at.Span{Trace: n + 1000*len(service), N: 1, Service: service, Name: "POST", Start: time.Now(), Attributes: map[string]any{"http.request.body": rand.Text() + rand.Text() + rand.Text()}})
		}
		return spans
	}
	report := func(addr map[string]string, parameters string) (r usage.Report, body string) {
		code, body := fetch(t, "http://"+addr["ports.jaeger"]+"/api/clew/usage?"+parameters)
		if err := json.Unmarshal([]byte(body), &r); err != nil || code != 200 {
			t.Fatalf("%d %s", code, body)
		}
		return r, body
	}
	var suggested usage.Saving
	runFor(t, c, func(addr map[string]string) {
		if r, body := report(addr, ""); r.Total.StoredBytes != 0 || strings.Contains(body, "null") {
			t.Errorf("without blocks: %s", body)
		}
		spans := requests("checkout")
		pushOTLP(t, addr, spans...)
		flushAll(t, addr)
		r, body := report(addr, "")
		if _, status := fetch(t, "http://"+addr["ports.tempo"]+"/status/tenants"); !strings.Contains(status, fmt.Sprint(r.Total.StoredBytes)) || r.Total.MonthlyCost != float64(r.Total.StoredBytes)/1e9*0.5 || len(r.Savings) == 0 {
			t.Fatalf("%s\n%s", body, status)
		}
		suggested = r.Savings[0]
		want := fmt.Sprintf(`tempo_usage_tracker_bytes_received_total{service_name="checkout",tenant="single-tenant",tracker="cost-attribution"} %d`+"\n", len(at.OTLP(spans...)))
		if _, got := fetch(t, "http://"+addr["ports.tempo"]+"/usage_metrics"); !strings.Contains(got, want) {
			t.Errorf("/usage_metrics: %s, want %s", got, want)
		}
		for _, bad := range []string{"limit=0", "limit=x", "start=soon", "start=2000000000&end=1000000000"} {
			if code, body := fetch(t, "http://"+addr["ports.jaeger"]+"/api/clew/usage?"+bad); code != 400 {
				t.Errorf("%s: %d %s", bad, code, body)
			}
		}
	})
	if _, err := clew(t, "run", "--verify-config", "--config", file(t, suggested.Config)); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(suggested.Config), c); err != nil {
		t.Fatal(err)
	}
	runFor(t, c, func(addr map[string]string) {
		pushOTLP(t, addr, requests("cart")...)
		flushAll(t, addr)
		if r, body := report(addr, "service=cart"); r.Total.Spans != 200 || strings.Contains(body, "http.request.body") {
			t.Errorf("after following %q: %s", suggested.Text, body)
		}
	})
}
