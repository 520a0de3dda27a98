package main

import (
	"encoding/hex"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"
)

// cacheRequests scrapes how often each part of blocks was looked for in memory, by
// result.
func cacheRequests(t *testing.T, tempo string) map[string]int {
	t.Helper()
	out := map[string]int{}
	_, body := fetch(t, tempo+"/metrics")
	for _, m := range regexp.MustCompile(`(?m)^clew_storage_cache_requests_total\{part="(\w+)",result="(\w+)"\} (\d+)$`).FindAllStringSubmatch(body, -1) {
		out[m[1]+" "+m[2]], _ = strconv.Atoi(m[3])
	}
	return out
}

// TestCacheMetrics repeats a query. /metrics must show misses at first, and then hits for every part of
// the block that the query needs.
func TestCacheMetrics(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	runFor(t, c, func(addr map[string]string) {
		tempo := "http://" + addr["ports.tempo"]
		pushSpans(t, addr["ports.otlp_http"], "", 10)
		if code, body := send(t, "POST", tempo+"/flush", ""); code != 200 {
			t.Fatalf("flush: %d %s", code, body)
		}
		for _, q := range []struct {
			url   string
			parts []string
		}{
			{tempo + "/api/v2/traces/" + hex.EncodeToString([]byte("a trace's 16 IDs")), []string{"bloom", "shard", "row_group", "dictionary"}},
			{tempo + "/api/search?q=" + url.QueryEscape(`{ name = "`+telling+`" && duration > 1ms }`), []string{"index", "traces", "column"}},
			{"http://" + addr["ports.jaeger"] + "/api/operations?service=" + url.QueryEscape(telling), []string{"operations"}},
		} {
			was := cacheRequests(t, tempo)
			for begin, n := time.Now(), 1; ; n++ {
				if code, body := fetch(t, q.url); code != 200 || !strings.Contains(body, telling) {
					t.Fatalf("%s: %d %s", q.url, code, body)
				}
				now, cold := cacheRequests(t, tempo), []string{}
				for _, part := range q.parts {
					if n == 1 && now[part+" miss"] == was[part+" miss"] {
						t.Errorf("%s: no miss of %s at first: %v", q.url, part, now)
					}
					if now[part+" hit"] == was[part+" hit"] {
						cold = append(cold, part)
					}
				}
				if n > 1 && len(cold) == 0 {
					break
				}
				if time.Since(begin) > time.Minute { // what was read is kept a little later
					t.Fatalf("%s, %d times: no hits of %v", q.url, n, cold)
				}
			}
		}
	})
}
