package main

import (
	"bytes"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/pages"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// ask sends a request of a tenant, and returns the status, the body and the ETag.
func ask(t *testing.T, method, url, id, ifMatch, body string) (code int, answer, etag string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Scope-OrgID", id)
	if ifMatch != "" {
		r.Header.Set("If-Match", ifMatch)
	}
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b), resp.Header.Get("ETag")
}

// TestLimitsChangeLive changes the limits of a running process through the file and the API. They must
// take effect and survive a restart.
func TestLimitsChangeLive(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	c.Limits.Reload, c.Limits.File = 100*time.Millisecond, filepath.Join(t.TempDir(), "limits.yaml")
	write := func(doc string) {
		t.Helper()
		if err := os.WriteFile(c.Limits.File+".new", []byte(doc), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(c.Limits.File+".new", c.Limits.File); err != nil {
			t.Fatal(err)
		}
	}
	write("")
	body, err := oneSpan(1, "shop").MarshalProto()
	if err != nil {
		t.Fatal(err)
	}
	push := func(addr map[string]string, id string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr["ports.otlp_http"]+"/v1/traces", bytes.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-protobuf")
		r.Header.Set("X-Scope-OrgID", id)
		return do(t, r)
	}
	search := func(addr map[string]string, id, limit string) (int, string) {
		t.Helper()
		code, answer, _ := ask(t, "GET", "http://"+addr["ports.tempo"]+"/api/search?q=%7B%7D&limit="+limit, id, "", "")
		return code, answer
	}
	runFor(t, c, func(addr map[string]string) {
		if code, answer := push(addr, "acme"); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		write("acme: {ingest: {rate_bytes: 1}}\n")
		testwait.Until(t, "the rate of the file", func() bool {
			code, answer := push(addr, "acme")
			return code == 429 && strings.Contains(answer, "rate_bytes")
		})
		if code, answer := push(addr, "other"); code != 200 {
			t.Errorf("push of another tenant: %d %s", code, answer)
		}
		write("acme: {ingest: {max_span_age: 1h}}\n") // the span is of 2023
		testwait.Until(t, "the age of the file", func() bool {
			code, answer := push(addr, "acme")
			return code == 200 && strings.Contains(answer, "too_old")
		})

		api := "http://" + addr["ports.tempo"] + "/api/overrides"
		if code, answer := search(addr, "acme", "10"); code != 200 {
			t.Fatalf("search: %d %s", code, answer)
		}
		if code, _, _ := ask(t, "GET", api, "acme", "", ""); code != 404 {
			t.Errorf("nothing set: %d, want 404", code)
		}
		const few = `{"query":{"max_results":5}}`
		if code, answer, _ := ask(t, "POST", api, "acme", "", few); code != 428 {
			t.Errorf("without a state: %d %s, want 428", code, answer)
		}
		code, answer, first := ask(t, "POST", api, "acme", "0", few)
		if code != 200 || first == "" {
			t.Fatalf("set: %d %s", code, answer)
		}
		testwait.Until(t, "the results of the API", func() bool {
			code, answer := search(addr, "acme", "10")
			return code == 400 && strings.Contains(answer, "limits.query.max_results")
		})
		for _, c := range []struct {
			method, state, body, id string
			want                    int
		}{
			{"POST", "0", `{"query":{"max_results":6}}`, "acme", 412}, {"POST", `"another"`, few, "acme", 412}, {"DELETE", "", "", "acme", 428}, {"DELETE", `"another"`, "", "acme", 412},
			{"POST", first, `{"query":{"results":6}}`, "acme", 400}, {"PATCH", "", `{`, "acme", 400}, {"GET", "", "", "", 401}, {"GET", "", "", "acme|other", 400}, {"GET", "", "", "other", 404},
		} {
			if code, answer, _ := ask(t, c.method, api, c.id, c.state, c.body); code != c.want {
				t.Errorf("%s %s as %q with state %q: %d %s, want %d", c.method, c.body, c.id, c.state, code, answer, c.want)
			}
		}
		if code, answer, _ := ask(t, "GET", api+"?scope=merged", "acme", "", ""); code != 200 || !strings.Contains(answer, `"max_span_age":"1h"`) || !strings.Contains(answer, `"max_results":5`) {
			t.Errorf("merged: %d %s", code, answer)
		}
		if code, answer, second := ask(t, "PATCH", api, "acme", "", `{"query":{"concurrency":9}}`); code != 200 || second == first || strings.TrimSpace(answer) != `{"query":{"concurrency":9,"max_results":5}}` {
			t.Errorf("patched: %d %s", code, answer)
		}
		of := jsonAt[[]pages.TenantStatus](t, "http://"+addr["ports.tempo"]+"/status/tenants")
		if len(of) != 2 || of[0].Refused["pushes rate_bytes"] == 0 || of[0].Refused["spans too_old"] == 0 || of[0].Refused["queries results"] == 0 || of[0].ReceivedSpans == 0 || !strings.Contains(string(of[0].Limits), `"concurrency": 9`) {
			t.Errorf("status: %+v", of)
		}
	})
	runFor(t, c, func(addr map[string]string) {
		testwait.Until(t, "the same limits after a start", func() bool { code, _ := search(addr, "acme", "10"); return code == 400 })
		api := "http://" + addr["ports.tempo"] + "/api/overrides"
		_, _, state := ask(t, "GET", api, "acme", "", "")
		if code, answer, _ := ask(t, "DELETE", api, "acme", state, ""); code != 200 {
			t.Errorf("taken back: %d %s", code, answer)
		}
		testwait.Until(t, "no limits", func() bool { code, _ := search(addr, "acme", "10"); return code == 200 })
	})
}

// TestQueriesOverTenants asks two tenants that have spans of the same trace.
func TestQueriesOverTenants(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled, c.Frontend.MultiTenantQueries = true, false, true
	runFor(t, c, func(addr map[string]string) {
		pushSpans(t, addr["ports.otlp_http"], "a", 3)
		pushSpans(t, addr["ports.otlp_http"], "b", 5) // 3 of them have the IDs of the others
		for _, q := range []struct {
			id    string
			code  int
			spans string
		}{{"a", 200, `"matched":3`}, {"b", 200, `"matched":5`}, {"b|a", 200, `"matched":8`}, {"a|a", 200, `"matched":3`}, {"a|c", 200, `"matched":3`}, {"a|", 401, ""}, {"a|b/c", 400, ""}} {
			code, answer, _ := ask(t, "GET", "http://"+addr["ports.tempo"]+"/api/search?q=%7B%7D", q.id, "", "")
			if code != q.code || !strings.Contains(answer, q.spans) {
				t.Errorf("%s: %d %s, want %s", q.id, code, answer, q.spans)
			}
		}
	})
}

// TestTenantsCannotSetRetention checks that the API for a tenant's limits refuses retention and its rules, which
// come only from the operator's files.
func TestTenantsCannotSetRetention(t *testing.T) {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled = true, false
	runFor(t, c, func(addr map[string]string) {
		url := "http://" + addr["ports.tempo"] + "/api/overrides"
		const rules = `[{"query":"{}","retention":"1h"}]`
		for _, body := range []string{`{"rules":` + rules + `}`, `{"retention":{"rules":` + rules + `}}`, `{"compaction":{"block_retention":"1h"}}`,
			`{"compactor":{"retention_rules_file":"rules.yaml"}}`} {
			if code, answer, _ := ask(t, "PATCH", url, "acme", "", body); code != http.StatusBadRequest {
				t.Errorf("%s: %d %s", body, code, answer)
			}
		}
		if code, answer, _ := ask(t, "PATCH", url, "acme", "", `{"findings":{"min_severity":"minor"}}`); code != http.StatusOK {
			t.Errorf("a valid change: %d %s", code, answer)
		}
	})
}
