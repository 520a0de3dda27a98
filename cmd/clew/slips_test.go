package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/deletions"
	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend/s3test"
)

const (
	savedQuery = `{"name": "slow", "query": "{ duration > 1s }"}`
	savedAlert = `"name": "Ann", "labels": {"team": "web"}, "alert": {"query": "{ span.user = \"ann\" } | rate()", "op": ">", "threshold": 9, "for": "5m"}`
)

// furnished is a process whose only tenant has two traces, and one of everything else that a request can remove.
type furnished struct {
	*testing.T
	ui, ops, queryID, ruleID string
}

func furnish(t *testing.T, addr map[string]string) *furnished {
	f := &furnished{T: t, ui: "http://" + addr["ports.jaeger"], ops: "http://" + addr["ports.tempo"]}
	for n, user := range []string{"ann", "bob"} {
		pushOTLP(t, addr, at.Span{Trace: n + 1, N: 1, Service: "cart", Name: "pay", Start: time.Now().Add(-time.Minute), Attributes: map[string]any{"user": user}})
	}
	f.must("PUT", f.ui+"/api/clew/archive/"+at.ID(1).String(), `{"reason": "evidence", "by": "eve"}`)
	f.must("PATCH", f.ops+"/api/overrides", `{"findings": {"retention": "90d"}}`)
	var saved struct {
		ID      string
		Queries []struct{ ID string }
	}
	for _, answer := range []string{f.must("PUT", f.ui+"/api/clew/queries", savedQuery), f.must("POST", f.ui+"/api/clew/rules", "{"+savedAlert+"}")} {
		if err := json.Unmarshal([]byte(answer), &saved); err != nil {
			t.Fatal(err)
		}
	}
	f.queryID, f.ruleID = saved.Queries[0].ID, saved.ID
	return f
}

func (f *furnished) must(method, url, body string) string {
	f.Helper()
	code, answer := send(f.T, method, url, body)
	if code != http.StatusOK {
		f.Fatalf("%s %s: %d %s", method, url, code, answer)
	}
	return answer
}

// documents returns everything but the spans.
func (f *furnished) documents() (all string) {
	for _, path := range []string{"archive", "queries", "rules/export", "deletions"} {
		all += f.must("GET", f.ui+"/api/clew/"+path, "")
	}
	return all + f.must("GET", f.ops+"/api/overrides", "")
}

// TestSlipsChangeNothing sends each request and command that removes or replaces data with parameters that are
// null, empty, zero, without a unit, repeated or unknown. Package deletions has more cases for its own routes.
func TestSlipsChangeNothing(t *testing.T) {
	c := testConfig(t)
	c.Deletion.Enabled, c.SelfTracing.Enabled = true, false
	manifest := func(args ...string) (string, error) {
		return clew(t, append([]string{"inspect", "manifest", "--data-dir", c.DataDir}, args...)...)
	}
	runFor(t, c, func(addr map[string]string) {
		f := furnish(t, addr)
		flushAll(t, addr)
		f.must("PUT", f.ops+"/pins/backup", "")
		before := f.documents()
		slipInRequests(f)
		slipInCommands(f)
		if after := f.documents(); after != before {
			t.Errorf("before:\n%s\nafter:\n%s", before, after)
		}
	})
	before, err := manifest("--tenant", "single-tenant", "--output", "json")
	if err != nil || !strings.Contains(before, "backup") {
		t.Fatal(before, err)
	}
	for _, args := range [][]string{
		{"--unpin", "backup", "--tenant", ""},
		{"--unpin", "backup", "--config", ""},
		{"--unpin", "other", "--unpin", "backup"},
		{"--unpin", ""},
		{"--pin", ""},
		{"--unpin", "backup", "--pin", ""},
		{"--rebuild", "--replace", "--tenant", ""},
		{"--rebuild", "--replace", "--tenant", "other", "--tenant", "single-tenant"},
		{"--rebuild", "--replace=", "--tenant", "single-tenant"},
		{"--rebuild", "--replace=0", "--tenant", "single-tenant"},
		{"--rebuild", "--replace", "--tenant", "single-tenant", "--data-dir", ""},
	} {
		if out, err := manifest(args...); err == nil {
			t.Errorf("clew inspect manifest %q: %s", args, out)
		}
	}
	if after, err := manifest("--tenant", "single-tenant", "--output", "json"); err != nil || after != before {
		t.Errorf("%v; before:\n%s\nafter:\n%s", err, before, after)
	}
}

func slipInRequests(f *furnished) {
	archived, queries, rule := f.ui+"/api/clew/archive/", f.ui+"/api/clew/queries", f.ui+"/api/clew/rules/"+f.ruleID
	overrides, trace := f.ops+"/api/overrides", at.ID(1).String()
	_, _, etag := ask(f.T, "GET", overrides, "", "", "")
	expect := func(code int, method, url, body string) {
		f.Helper()
		if got, answer := send(f.T, method, url, body, "If-Match", etag); got != code {
			f.Errorf("%s %s %s: %d %s, want %d", method, url, body, got, answer, code)
		}
	}
	for _, url := range []string{archived + trace, queries + "/" + f.queryID, rule, overrides, f.ops + "/pins/backup"} {
		expect(400, "DELETE", url+"?dryRun=true", "")
		expect(400, "DELETE", url+"?tenant=", "")
		expect(400, "DELETE", url, `{"dryRun": true}`)
	}
	expect(400, "DELETE", archived+trace+"?by=a&by=b", "")
	for _, id := range []string{"", "0", "null"} { // none of them stands for all
		for _, url := range []string{archived, queries + "/", f.ui + "/api/clew/rules/", f.ops + "/pins/"} {
			send(f.T, "DELETE", url+id, "")
		}
	}
	for _, note := range []string{``, `null`, `{"reason": null, "by": null}`, `{"reason": "", "by": ""}`, `{"reason": " "}`} {
		expect(200, "PUT", archived+trace, note) // which keeps the note
	}
	expect(200, "POST", f.ui+"/api/archive/"+trace+"?reason=&by=", "")

	for _, slip := range []string{`null`, `""`, `0`} {
		expect(400, "PUT", queries, `{"name": "slow", "query": `+slip+`, "replace": true}`)
		expect(400, "PUT", queries, `{"name": `+slip+`, "query": "{}", "replace": true}`)
		expect(400, "PUT", rule, strings.Replace("{"+savedAlert+"}", `"Ann"`, slip, 1))
		expect(400, "PUT", rule, strings.Replace("{"+savedAlert+"}", `{"team": "web"}`, slip, 1))
		expect(400, "PUT", rule, `{"name": "Ann", "alert": `+slip+`}`)
		expect(400, "PUT", rule, slip)
		expect(400, "POST", overrides, slip)
		expect(400, "PATCH", overrides, slip)
		expect(400, "POST", overrides, `{"findings": `+slip+`}`)
	}
	expect(409, "PUT", queries, `{"name": "slow", "query": "{}", "replace": null}`)
	expect(400, "PUT", queries, `{"name": "slow", "query": "{}", "replace": false, "Replace": true}`)
	expect(400, "PUT", queries, `{"name": "slow", "query": "{}", "replace": true, "dryRun": true}`)
	expect(400, "PUT", queries+"?dryRun=true", `{"name": "slow", "query": "{}", "replace": true}`)
	for _, change := range [][2]string{{`"5m"`, `null`}, {`"5m"`, `"5"`}, {`"5m"`, `5`}, {`9`, `null`}, {`9`, `9, "Threshold": 0`}, {`"name"`, `"id": "other", "name"`}} {
		expect(400, "PUT", rule, "{"+strings.Replace(savedAlert, change[0], change[1], 1)+"}")
	}
	expect(400, "PUT", rule, `{"revision": "", `+savedAlert+`}`)
	expect(400, "PUT", rule, "{"+savedAlert+"}}")
	expect(400, "PUT", rule+"?dryRun=true", "{"+savedAlert+"}")
	for _, method := range []string{"POST", "PATCH"} {
		for _, body := range []string{``, `{"findings": {"retention": 90}}`, `{"findings": {"retention": "90"}}`, `{"findings": {"retention": ""}}`, `{"findings": {"retention": "3m"}}`,
			`{"findings": {"retention": "90d", "retention": "1h"}}`, `{"ingest": {"keep_attributes": [""]}}`, `{"ingest": {"drop_attributes": [null]}}`} {
			expect(400, method, overrides, body)
		}
		expect(400, method, overrides+"?dryRun=true", `{"query": {"max_results": 5}}`)
	}
	for _, etag := range []string{"", "0", "null"} {
		if code, answer := send(f.T, "DELETE", overrides, "", "If-Match", etag); code != 412 && code != 428 {
			f.Errorf("If-Match %q: %d %s", etag, code, answer)
		}
	}
	// A valid request gets 404 here, because there is no ring.
	for _, params := range []string{"", "name=", "name=&spans=lost", "name=a&spans=0", "name=a&spans=null", "name=a&name=b", "name=a&spans=lost&spans=", "name=a&spans=lost&dryRun=1"} {
		expect(400, "POST", f.ops+"/ring/forget?"+params, "")
	}
	expect(404, "POST", f.ops+"/ring/forget?name=a&spans=lost", "")
}

func slipInCommands(f *furnished) {
	trace, empty := at.ID(1).String(), file(f.T, "\r\n")
	for _, args := range [][]string{
		{"--all", "--attribute", ""},
		{"--all", "--attribute", "", "--attribute", "user"},
		{"--all", "--attribute", "user", "--attribute", "other"},
		{"--all", "--attribute", "--dry-run"},
		{"--all", "--reason", "--dry-run"},
		{"--all", "--header", "--attribute=user"},
		{"--all", "--query-file", ""},
		{"--all", "--query-file", empty},
		{"--all", "--trace-id", ""},
		{"--all", "--trace-id-file", ""},
		{"--all", "--tenant", ""},
		{"--all", "--tenant", "other", "--tenant", "single-tenant"},
		{"--all", "--tenant", "single-tenant", "--header", "X-Scope-OrgID=other"},
		{"--all", "--dry-run="},
		{"--all", "--dry-run", "--dry-run=false"},
		{"--trace-id", "0"},
		{"--trace-id", "null"},
		{"--trace-id-file", empty},
		{"--trace-id-file", file(f.T, "[]")},
		{"--query", "{ .user = 1 }", "--query", "{ .user != nil }"},
		{"--query", "{}", "--end", "now", "--tenant", "other"},
		{"--query", "{}", "--end", "now", "--start", ""},
		{"--query", "{}", "--end", "now", "--start", "0"},
		{"--query", "{}", "--end", "now", "--start", "null"},
		{"--query", "{}", "--end", "now-9d", "--end", "now"},
		{"--query", "{}", "--end", "now-7"},
		{"--query", "{}", "--end", "now-3M"},
		{"--query", "{}", "--end", "now-6m"},
		{"--query", "{}", "--end", "2026123005"},
		{"--query", "{}", "--start", "202612300730"},
	} {
		if out, _, err := clewDelete(f.T, "", append(args, "--yes", "--url", f.ui)...); err == nil {
			f.Errorf("clew delete %q: %s", args, out)
		}
	}
	for _, args := range [][]string{{}, {""}, {"0"}, {"null"}, {trace, "--tenant", ""}, {trace, "--tenant", "other"}, {trace, "--tenant", "a", "--tenant", "b"}} {
		if out, err := clew(f.T, append([]string{"archive", "release", "--url", f.ui}, args...)...); err == nil {
			f.Errorf("clew archive release %q: %s", args, out)
		}
	}
}

// TestPreviewListsWhatElseGoes previews each kind of deletion, and then checks that a tenant's documents go at once.
func TestPreviewListsWhatElseGoes(t *testing.T) {
	c := testConfig(t)
	c.Deletion.Enabled, c.SelfTracing.Enabled = true, false
	c.Compactor.RetentionRulesFile = file(t, `rules: [{name: customers, query: '{ span.user != nil }', retention: 90d}]`)
	runFor(t, c, func(addr map[string]string) {
		f := furnish(t, addr)
		notes := map[string]string{
			"archive":    "Archived traces that would be deleted from the archive, with their reasons: 1 (" + at.ID(1).String() + ").",
			"redacted":   "Archived traces that would lose the attribute in the archive too: 1",
			"queries":    "Saved queries that would be deleted: 1.",
			"rules":      "Stored rules (alerts and SLOs) that would be deleted: 1.",
			"values":     "Stored rules that would lose a deleted value, and stop alerting until they are edited: 1.",
			"protection": `end the protection of retention rule "customers", which reads this attribute. Traces that no longer match may be removed at the age of 14d, instead of being kept for 90d.`,
		}
		before := f.documents()
		for _, c := range []struct {
			want string
			args []string
		}{
			{"archive", []string{"--trace-id", at.ID(1).String()}},
			{"", []string{"--trace-id", at.ID(2).String()}},
			{"archive values", []string{"--query", `{ span.user = "ann" }`}},
			{"", []string{"--query", `{ span.user = "bob" }`}},
			{"archive queries rules", []string{"--all"}},
			{"redacted values protection", []string{"--all", "--attribute", "user"}},
			{"redacted", []string{"--all", "--attribute", "other"}},
		} {
			out, _, err := clewDelete(t, "n\n", append(c.args, "--url", f.ui)...)
			if fmt.Sprint(err) != "nothing was deleted" || strings.Contains(out, "Not searched") {
				t.Fatalf("%q: %v\n%s", c.args, err, out)
			}
			for name, note := range notes {
				if strings.Contains(out, note) != strings.Contains(c.want, name) {
					t.Errorf("%q is wrong about %q:\n%s", c.args, note, out)
				}
			}
		}
		if f.documents() != before {
			t.Error("a preview has changed something")
		}

		f.must("POST", f.ui+deletions.Path+"?wait=1m", `{"all": true}`)
		if left := f.documents(); strings.Contains(left, "slow") || strings.Contains(left, "Ann") || strings.Contains(left, "evidence") {
			t.Errorf("the deleted tenant still has %s", left)
		}
	})
}

func bucketFlags(s *s3test.Server) (flags []string) {
	for _, setting := range []string{"backend=s3", "s3.endpoint=" + s.Endpoint, "s3.bucket=" + s.Bucket, "s3.region=" + s.Region,
		"s3.access_key_id=" + s.AccessKey, "s3.secret_access_key=" + s.SecretKey} {
		flags = append(flags, "--set", "storage."+setting)
	}
	return flags
}

func TestReceiptNamesTheStoreThatACopyLeft(t *testing.T) {
	server := s3test.Start(t)
	local, c := testConfig(t), bucketConfig(t, server)
	c.DataDir, c.Deletion.Enabled, c.SelfTracing.Enabled = local.DataDir, true, false
	c.Compactor.Grace, c.Compactor.Interval = time.Second, time.Second
	runFor(t, local, func(addr map[string]string) {
		pushOTLP(t, addr, at.Span{Trace: 1, N: 1, Service: "cart", Name: "pay", Start: time.Now()})
		flushAll(t, addr)
	})
	if out, err := clew(t, append([]string{"store", "copy", "--data-dir", c.DataDir}, bucketFlags(server)...)...); err != nil {
		t.Fatal(out, err)
	}
	old := filepath.Join(c.DataDir, "store")
	runFor(t, c, func(addr map[string]string) {
		receipt := func(args ...string) string {
			out, _, err := clewDelete(t, "", append(args, "--trace-id", at.ID(1).String(), "--url", addr["ports.jaeger"])...)
			if err != nil {
				t.Fatal(out, err)
			}
			return out
		}
		for _, args := range [][]string{{"--dry-run"}, {"--yes", "--now", "--wait"}} {
			if out := receipt(args...); !strings.Contains(out, "The folder "+old+"/,") || strings.Contains(out, "Any folder or bucket") {
				t.Errorf("%q:\n%s", args, out)
			}
		}
		if err := os.RemoveAll(old); err != nil {
			t.Fatal(err)
		}
		if out := receipt("--dry-run"); strings.Contains(out, old) || !strings.Contains(out, "Any folder or bucket") {
			t.Errorf("without the folder:\n%s", out)
		}
	})
}

// TestRebuildStopsIfTheManifestCannotBeRead fails the first read of an intact manifest. Going on would lose its
// record of what is flushed.
func TestRebuildStopsIfTheManifestCannotBeRead(t *testing.T) {
	proxy := s3test.Start(t).Proxy(t)
	c := bucketConfig(t, &proxy.Server)
	runFor(t, c, func(addr map[string]string) {
		pushOTLP(t, addr, at.Span{Trace: 1, N: 1, Service: "cart", Name: "pay", Start: time.Now()})
		flushAll(t, addr)
	})
	var failed atomic.Bool
	proxy.Hook(func(method, key string) s3test.Fault {
		if strings.Contains(key, "single-tenant/manifest/root") && !failed.Swap(true) {
			return s3test.Fault{Status: http.StatusForbidden}
		}
		return s3test.Fault{}
	})
	args := append([]string{"inspect", "manifest", "--data-dir", c.DataDir, "--tenant", "single-tenant", "--rebuild", "--replace"}, bucketFlags(&proxy.Server)...)
	if out, err := clew(t, args...); err == nil || !strings.Contains(err.Error(), "nothing was replaced") {
		t.Errorf("%v\n%s", err, out)
	}
	if out, err := clew(t, args...); err != nil {
		t.Errorf("again: %v\n%s", err, out)
	}
}
