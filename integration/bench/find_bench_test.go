package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"net/url"
	"runtime"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/tenant"
)

// BenchmarkFind pastes values without their keys, and asks for the slowest traces, over all blocks: as
// a process that was just started (but for the file system's cache), and with other values after that.
func BenchmarkFind(b *testing.B) {
	s := openFixture(b)
	text := func(text func(n int) string) func(int) string {
		return func(n int) string { return "find?text=" + url.QueryEscape(text(n)) }
	}
	rare := func(n int) string { return s.Rare[n*31%len(s.Rare)] }
	absent := text(func(n int) string { return fmt.Sprint("u0nobody", n) })
	for _, q := range []struct {
		name, namespace string
		some            bool
		path            func(n int) string
	}{
		{"trace", "", true, text(func(n int) string { return fmt.Sprintf("%x", s.Traces[n*7%len(s.Traces)].ID) })},
		{"frequent value", "", true, text(func(int) string { return "CardDeclinedError" })},
		{"rare value", "", true, text(rare)},
		{"rare value with key", "", true, text(func(n int) string { return "user.id=" + rare(n) })},
		{"absent text", "", false, absent},
		{"absent number", "", false, text(func(n int) string { return fmt.Sprint(987654321 + n) })},
		{"absent span", "", false, text(func(n int) string { return fmt.Sprintf("abcdef012345%04x", n) })},
		{"absent text, namespace-restricted user", "shop-orders", false, absent},
		{"slowest", "", true, func(int) string { return "search?sort=slowest" }},
		{"slowest of service", "", true, func(int) string { return "search?sort=slowest&service=checkout" }},
	} {
		for _, state := range []string{"cold", "warm"} {
			b.Run(state+"/"+q.name, func(b *testing.B) {
				o := s.open(b)
				defer func() { o.close() }()
				qu := querier.New(querier.DefaultConfig(), o, o, querier.Options{})
				var cpu time.Duration
				var gets, bytes, found, n int
				ask := func() {
					r, w := httptest.NewRequestWithContext(context.Background(), "GET", "/api/clew/"+q.path(n)+"&start=1&limit=20", nil), httptest.NewRecorder()
					if q.namespace != "" {
						r.Header.Set(tenant.NamespacesHeader, q.namespace)
					}
					api, used := clewapi.New(frontend.DefaultConfig(), qu, frontend.Options{}), cpuTime()
					api.ServeHTTP(w, r)
					cpu += cpuTime() - used
					var a struct{ Traces []struct{} }
					var g, by int
					if _, err := fmt.Sscanf(w.Header().Get(frontend.ReadsHeader), "gets=%d; bytes=%d", &g, &by); err != nil || json.Unmarshal(w.Body.Bytes(), &a) != nil || q.some != (len(a.Traces) > 0) {
						b.Fatalf("%s: %.300s", r.URL, w.Body)
					}
					gets, bytes, found, n = gets+g, bytes+by, found+len(a.Traces), n+1
				}
				if state == "warm" {
					ask()
					o.cache.Wait()
					cpu, gets, bytes, found = 0, 0, 0, 0
				}
				for b.Loop() {
					if state == "cold" {
						o.close()
						o = s.open(b)
						qu = querier.New(querier.DefaultConfig(), o, o, querier.Options{})
					}
					runtime.GC()
					ask()
				}
				for unit, sum := range map[string]float64{"cpu-ms": cpu.Seconds() * 1000, "gets": float64(gets), "read-KB": float64(bytes) / 1000, "found": float64(found)} {
					b.ReportMetric(sum/float64(b.N), unit)
				}
				b.ReportMetric(float64(o.bytes)/1000, "stored-KB")
			})
		}
	}
}
