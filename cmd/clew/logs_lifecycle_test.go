package main

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/cmd/internal/config"
	"github.com/clewtrace/clew/frontend/deletions"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

const loggedPath = "/api/traces/" + loggedTrace

func recordsConfig(t *testing.T) *config.Config {
	c := testConfig(t)
	c.Multitenancy, c.SelfTracing.Enabled, c.Deletion.Enabled = true, false, true
	return c
}

// logSecret sends a record with a body and the attribute card, each of which ends in a suffix.
func (c logsClient) logSecret(id, suffix string) {
	c.Helper()
	code, body := c.post(id, "/v1/logs", fmt.Sprintf(`{"resourceLogs":[{%s,"scopeLogs":[{"logRecords":[{"traceId":%q,"spanId":%q,"timeUnixNano":"%d","severityNumber":17,
		"body":{"stringValue":"body-%s"},"attributes":[{"key":"card","value":{"stringValue":"card-%[5]s"}}]}]}]}]}`, resourceIn("front"), loggedTrace, loggedSpan, c.at+int64(len(suffix)), suffix))
	if code != http.StatusOK || body != "{}" {
		c.Fatalf("record: %d %s", code, body)
	}
}

func (c logsClient) call(method, id, path, body string) string {
	c.Helper()
	code, answer := send(c.T, method, "http://"+c.addr["ports.jaeger"]+path, body, "X-Scope-OrgID", id)
	if code >= http.StatusMultipleChoices {
		c.Fatalf("%s %s: %d %s", method, path, code, answer)
	}
	return answer
}

func (c logsClient) delete(id, request string) (r deletions.Receipt) {
	c.Helper()
	answer := c.call(http.MethodPost, id, deletions.Path+"?wait=1m", request)
	if err := json.Unmarshal([]byte(answer), &r); err != nil || r.State != deletion.Purging && r.State != deletion.Finished {
		c.Fatalf("%s: %s", request, answer)
	}
	return r
}

func (c logsClient) shows(id string, counts map[string]int) {
	c.Helper()
	c.expect(id, "", "ports.tempo", loggedPath, http.StatusOK, counts)
}

func TestRedactionReachesLogRecords(t *testing.T) {
	runFor(t, recordsConfig(t), func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().Add(-time.Minute).UnixNano()}
		const byID = `"traceIds":["` + loggedTrace + `"]`
		for id, selection := range map[string]string{"ids": byID, "query": `"query":"{ name = \"pay\" }"`, "all": `"all":true`} {
			c.logSecret(id, "a")
			flushAll(t, addr)
			c.logSecret(id, "bb")
			c.span(id)
			c.call(http.MethodPut, id, "/api/clew/archive/"+loggedTrace, "")
			preview := c.delete(id, `{`+selection+`,"attribute":"span.card","dryRun":true}`)
			if notes := strings.Join(preview.Notes, "\n"); !strings.Contains(notes, "log records") || strings.Contains(notes, deletion.RecordsNotSearched) != (id == "query") {
				t.Errorf("preview by %s: %+v", id, preview)
			}
			c.shows(id, map[string]int{"card-": 2, "body-": 2})
			receipt := c.delete(id, `{`+selection+`,"attribute":"span.card"}`)
			const remedy = "redact event.log.body"
			if !strings.Contains(fmt.Sprint(preview.Notes), remedy) || !strings.Contains(fmt.Sprint(receipt.Notes), remedy) {
				t.Errorf("the notes must say that bodies stay: %q, %q", preview.Notes, receipt.Notes)
			}
			c.logSecret(id, "late")
			c.shows(id, map[string]int{"card-": 0, "body-": 3})
			receipt = c.delete(id, `{`+selection+`,"attribute":"event.log.body"}`)
			if strings.Contains(fmt.Sprint(receipt.Notes), remedy) {
				t.Errorf("the bodies are gone, but the notes say %q", receipt.Notes)
			}
			c.shows(id, map[string]int{"body-": 0, `"clew.log"`: 3})
		}

		c.logWith("template", `"severityNumber":17,"body":{"stringValue":"paid with {card}"},"attributes":[{"key":"card","value":{"stringValue":"card-7"}}]`)
		c.span("template")
		c.shows("template", map[string]int{"paid with card-7": 1})
		c.delete("template", `{`+byID+`,"attribute":"span.card"}`)
		c.shows("template", map[string]int{"card-": 0, "paid with {card}": 1})

		c.span("first")
		c.delete("first", `{`+byID+`,"attribute":"card"}`)
		c.logSecret("first", "ever")
		c.shows("first", map[string]int{"card-": 0, "body-": 1})

		c.logSecret("leaver", "a")
		if preview := c.delete("leaver", `{"all":true,"dryRun":true}`); !strings.Contains(fmt.Sprint(preview.Notes), "Log records that would be deleted: 1.") {
			t.Errorf("preview of a tenant: %+v", preview)
		}
		if r := c.delete("leaver", `{"all":true}`); r.Matched.Traces != 0 {
			t.Errorf("records alone count as a trace: %+v", r)
		}
	})
}

func TestDroppedAttributesReachLogRecords(t *testing.T) {
	cfg := recordsConfig(t)
	cfg.Limits.Ingest.DropAttributes, cfg.Limits.Logs.Mode = []string{"span.card"}, "enabled"
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		c.logSecret("a", "a")
		c.span("a")
		c.shows("a", map[string]int{"card-": 0, "body-": 1})
	})
}

// TestLogRecordsAfterARollback keeps the companion away from a redaction, as an earlier release does.
func TestLogRecordsAfterARollback(t *testing.T) {
	cfg := recordsConfig(t)
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().Add(-time.Minute).UnixNano()}
		c.logSecret("a", "a")
		c.span("a")
		flushAll(t, addr)
	})
	folders, err := filepath.Glob(filepath.Join(cfg.DataDir, "*", "a~logs", "blocks"))
	if err != nil || len(folders) != 1 {
		t.Fatal(folders, err)
	}
	companion, aside := filepath.Dir(folders[0]), t.TempDir()
	if err := os.CopyFS(aside, os.DirFS(companion)); err != nil {
		t.Fatal(err)
	}
	runFor(t, cfg, func(addr map[string]string) {
		logsClient{T: t, addr: addr}.delete("a", `{"all":true,"attribute":"span.card"}`)
	})
	if err := os.RemoveAll(companion); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(aside, companion); err != nil {
		t.Fatal(err)
	}
	runFor(t, cfg, func(addr map[string]string) {
		logsClient{T: t, addr: addr}.shows("a", map[string]int{"card-": 0, "body-": 1})
	})
}

// TestLogRecordsAreCopiedAndArchived takes records through both kinds of copy, and then lets all blocks expire.
func TestLogRecordsAreCopiedAndArchived(t *testing.T) {
	from, whole, merged := recordsConfig(t), recordsConfig(t), recordsConfig(t)
	at := time.Now().Add(-time.Minute).UnixNano()
	runFor(t, from, func(addr map[string]string) {
		c := logsClient{t, addr, at}
		for _, id := range []string{"archived", "plain"} {
			c.logSecret(id, "a")
			c.span(id)
		}
		c.call(http.MethodPut, "archived", "/api/clew/archive/"+loggedTrace, "")
		flushAll(t, addr)
		c.expect("plain", "", "ports.jaeger", "/api/clew/usage", http.StatusOK, map[string]int{`"logRecords":{"records":1,`: 1, `"blocks":{"count":1,"spans":1,`: 1})
		c.expect("plain", "", "ports.tempo", "/metrics", http.StatusOK, map[string]int{"clew_storage_block_spans 2\n": 1, "clew_storage_block_written_spans_total 2\n": 1})
		c.expect("plain", "", "ports.tempo", "/status/blocks?format=html", http.StatusOK, map[string]int{">plain~logs<": 0, "plain (log records)": 1})
	})
	runFor(t, merged, func(addr map[string]string) {
		c := logsClient{t, addr, at}
		c.logSecret("plain", "own")
		c.delete("plain", `{"traceIds":["`+loggedTrace+`"],"attribute":"span.card"}`)
		flushAll(t, addr)
	})
	for _, args := range [][]string{{"--data-dir", whole.DataDir}, {"--merge", "--data-dir", merged.DataDir}} {
		if out, err := clew(t, append([]string{"store", "copy", "--from-data-dir", from.DataDir}, args...)...); err != nil {
			t.Fatalf("%v: %v\n%s", args, err, out)
		}
	}
	if out, err := clew(t, "inspect", "manifest", "--data-dir", whole.DataDir); err != nil || !strings.Contains(out, "plain (log records)") {
		t.Errorf("%v\n%s", err, out)
	}
	runFor(t, whole, func(addr map[string]string) {
		logsClient{T: t, addr: addr}.shows("plain", map[string]int{"card-a": 1, "body-a": 1})
	})
	runFor(t, merged, func(addr map[string]string) {
		logsClient{T: t, addr: addr}.shows("plain", map[string]int{"card-": 0, "body-a": 1, "body-own": 1})
	})
	merged.Compactor.RetentionBytes, merged.Compactor.MinRetention, merged.Compactor.Interval = 4, 0, time.Second
	merged.Compactor.RetentionRulesDelay = 0
	runFor(t, merged, func(addr map[string]string) {
		c := logsClient{T: t, addr: addr}
		testwait.Until(t, "the blocks have expired", func() bool {
			usage := c.call(http.MethodGet, "archived", "/api/clew/usage", "")
			return strings.Contains(usage, `"blocks":{"count":0`) && !strings.Contains(usage, "logRecords")
		})
	})
	onlyArchive := recordsConfig(t)
	runFor(t, onlyArchive, func(addr map[string]string) {
		logsClient{t, addr, at}.span("other")
		flushAll(t, addr)
	})
	if out, err := clew(t, "store", "copy", "--merge", "--from-data-dir", merged.DataDir, "--data-dir", onlyArchive.DataDir); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	runFor(t, onlyArchive, func(addr map[string]string) {
		logsClient{T: t, addr: addr}.shows("archived", map[string]int{"body-a": 1})
	})
	runFor(t, merged, func(addr map[string]string) {
		c := logsClient{T: t, addr: addr}
		c.shows("archived", map[string]int{"body-a": 1})
		c.expect("archived", "bank", "ports.tempo", loggedPath, http.StatusOK, map[string]int{"body-": 0, "clew.log": 0})
		c.call(http.MethodDelete, "archived", "/api/clew/archive/"+loggedTrace, "")
	})
	if left, err := filepath.Glob(filepath.Join(merged.DataDir, "*", "archived~logs", "archive", "*.zst")); len(left) > 0 || err != nil {
		t.Errorf("after the release: %v, %v", left, err)
	}
}

// logFromPod sends errors of the logged trace, each given as the JSON of its other fields, and returns the answer.
func (c logsClient) logFromPod(id string, records ...string) string {
	c.Helper()
	start := fmt.Sprintf(`{"traceId":%q,"severityNumber":17,`, loggedTrace)
	code, body := c.post(id, "/v1/logs", `{"resourceLogs":[{"resource":{"attributes":[{"key":"k8s.pod.name","value":{"stringValue":"pod-7"}}]},
		"scopeLogs":[{"logRecords":[`+start+strings.Join(records, "},"+start)+`}]}]}]}`)
	if code != http.StatusOK {
		c.Fatalf("records: %d %s", code, body)
	}
	return body
}

func TestLogRecordsAtTheirLimits(t *testing.T) {
	cfg := recordsConfig(t)
	cfg.Archive.MaxBytes = 8 << 10
	runFor(t, cfg, func(addr map[string]string) {
		c := logsClient{t, addr, time.Now().UnixNano()}
		const archived = "/api/clew/archive/" + loggedTrace
		for id, texts := range map[string]int{"fits": 200, "heavy": 1000} { // of 16 random bytes each
			var body strings.Builder
			for range texts {
				body.WriteString(rand.Text())
			}
			c.span(id)
			c.logFromPod(id, fmt.Sprintf(`"body":{"stringValue":%q}`, body.String()))
		}
		c.shows("fits", map[string]int{"clew.log.resource.k8s.pod.name": 1, "pod-7": 1})
		for _, answer := range []string{c.call(http.MethodPut, "fits", archived, ""), c.call(http.MethodGet, "fits", archived, ""), c.call(http.MethodGet, "fits", "/api/clew/archive", "")} {
			var got struct{ Traces []struct{ Bytes int } }
			if err := json.Unmarshal([]byte(answer), &got); err != nil || len(got.Traces) != 1 || got.Traces[0].Bytes < 200*16 {
				t.Errorf("the size lacks the records: %s", answer)
			}
		}
		if code, answer := send(t, http.MethodPut, "http://"+addr["ports.jaeger"]+archived, "", "X-Scope-OrgID", "heavy"); code != http.StatusConflict {
			t.Errorf("records above archive.max_bytes: %d %s", code, answer)
		}

		c.span("many")
		c.logFromPod("many", slices.Repeat([]string{`"flags":1`}, 10_001)...)
		c.shows("many", map[string]int{`"clew.log"`: 10_000})
		answer := c.call(http.MethodGet, "many", loggedPath, "")
		if !strings.Contains(answer, "it has 10,001 records, and the limit is 10,000") || strings.Contains(answer, "could not be read") {
			t.Errorf("the warning must name the limit: %s", answer[len(answer)-500:])
		}

		deep := strings.Repeat(`{"arrayValue":{"values":[`, 50) + strings.Repeat(`]}}`, 50)
		for record, want := range map[string]string{`"timeUnixNano":"1800000000000"`: "log records stored, but fields not understood: 1 invalid_time", `"body":` + deep: "40 deep"} {
			if got := c.logFromPod("odd", record); !strings.Contains(got, want) {
				t.Errorf("answer %s, want %q", got, want)
			}
		}
		if _, got := c.post("odd", "/v1/logs", `{"resourceSpans":[{}]}`); !strings.Contains(got, "spans go to /v1/traces") || strings.Contains(got, "stored") {
			t.Errorf("answer to spans: %s", got)
		}
	})
}
