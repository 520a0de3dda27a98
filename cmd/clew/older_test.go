package main

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

// TestOlderData opens the data that release f494173 left after being killed: blocks of versions 1 and 2,
// spans that are only in the WAL, manifests with a pin, and a tenant's overrides. The archive also has
// every pushed request, and is never regenerated.
func TestOlderData(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/f494173.tar.zst", dir)
	c := testConfig(t)
	c.DataDir, c.Multitenancy, c.SelfTracing.Enabled = filepath.Join(dir, "data"), true, false
	c.Compactor.Retention = 0 // the spans grow old

	lists, err := inspected[inspect.ManifestsReport](t, "manifest", "--verify", "--data-dir", c.DataDir)
	if err != nil || len(lists) != 2 {
		t.Fatalf("lists of blocks: %v, %+v", err, lists)
	}
	for _, l := range lists {
		if len(l.Pins) != 1 || l.Pins[0].Name != "kept" || len(l.Blocks) != 2 {
			t.Errorf("tenant %s: %+v", l.Tenant, l)
		}
	}
	for range 2 { // from blocks and log, and when it was stopped in this release
		runFor(t, c, func(addr map[string]string) {
			api := "http://" + addr["ports.tempo"]
			awaitReady(t, api)
			compareOlder(t, api, filepath.Join(dir, "pushed"), "a", "b")
			if code, body := asked(t, api+"/api/overrides", "a", ""); code != 200 || strings.TrimSpace(body) != `{"query":{"max_results":123},"ingest":{"drop_attributes":["span.secret.*"]}}` {
				t.Errorf("limits of a: %d %s", code, body)
			}
			if code, body := send(t, "POST", api+"/flush", ""); code != 200 {
				t.Fatalf("flush: %d %s", code, body)
			}
			compareOlder(t, api, filepath.Join(dir, "pushed"), "a", "b")
		})
	}
}

// TestDataWithLogRecords opens the data that release 5d311dea left after being killed. Trace 1 and its log records
// are in blocks and in the archive of traces. Trace 2 is in a block, and its records are in the WAL. Trace 3 is only
// in the WAL, and trace 4 was deleted. The file also has the release's answer for each trace, and is never regenerated.
func TestDataWithLogRecords(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/5d311dea.tar.zst", dir)
	c := testConfig(t)
	c.DataDir = filepath.Join(dir, "data")
	c.Multitenancy = true
	c.SelfTracing.Enabled = false
	c.Compactor.Retention = 0 // the spans grow old

	report, err := clew(t, "check-rollback", "0.4.0", "--data-dir", c.DataDir)
	if err != nil || strings.Contains(report, "Warning") {
		t.Errorf("a rollback to the release that wrote the data: %v\n%s", err, report)
	}
	for range 2 { // from blocks and WAL, and after this version has flushed and stopped
		runFor(t, c, func(addr map[string]string) {
			api := "http://" + addr["ports.tempo"]
			awaitReady(t, api)
			for n := 1; n <= 3; n++ {
				compareWithAnswer(t, api, filepath.Join(dir, "answers"), trace.ID{15: byte(n)})
			}
			shop := logsClient{T: t, addr: addr}
			shop.expect("shop", "", "ports.tempo", "/api/traces/4", http.StatusNotFound, nil)
			shop.expect("shop", "", "ports.jaeger", "/api/clew/archive", http.StatusOK, map[string]int{`"reason":"evidence"`: 1})
			shop.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{`environment: 'production'`: 1, `span:environment = \"staging\"`: 1})
			code, body := send(t, "POST", api+"/flush", "")
			if code != http.StatusOK {
				t.Fatalf("flush: %d %s", code, body)
			}
		})
	}
}

const rangeOfRequests = "start=1799028960&end=1799031360"

// TestDataWithRequests opens the data that release 03fa2427 left after being killed: 39 minutes in a block of format 6,
// one more in the WAL, overrides with a role, and stored rules of version 3. The file also has every pushed request,
// and is never regenerated. Its mute and its incident expire, so packages notify and incidents test copies of them.
func TestDataWithRequests(t *testing.T) {
	dir := t.TempDir()
	unpack(t, "testdata/03fa2427.tar.zst", dir)
	c := testConfig(t)
	c.DataDir = filepath.Join(dir, "data")
	c.Multitenancy = true
	c.SelfTracing.Enabled = false
	c.Compactor.Retention = 0 // the spans grow old

	// From the block and the WAL, after this version has flushed and stopped, and once it may write its own format.
	for _, format := range []int{6, 6, 0} {
		c.Storage.BlockFormat = format
		report, err := clew(t, "check-rollback", "0.5.0", "--data-dir", c.DataDir)
		if err != nil || strings.Contains(report, "Warning") {
			t.Errorf("a rollback to the release that wrote the data: %v\n%s", err, report)
		}
		runFor(t, c, func(addr map[string]string) {
			api := "http://" + addr["ports.tempo"]
			awaitReady(t, api)
			compareOlder(t, api, filepath.Join(dir, "pushed"), "shop")
			shop := logsClient{T: t, addr: addr}
			checkPushedRequests(shop)
			if format == 0 {
				awaitCountedAgain(t, addr)
				checkPushedRequests(shop)
			}
			shop.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{`requests: true`: 1, `span:class = \"probe\"`: 1})
			shop.expect("shop", "", "ports.tempo", "/api/overrides", http.StatusOK, map[string]int{`"pr-*"`: 1, `"order.placed"`: 1})
			code, body := send(t, "POST", api+"/flush", "")
			if code != http.StatusOK {
				t.Fatalf("flush: %d %s", code, body)
			}
		})
	}
}

// checkPushedRequests compares counts with what was pushed for TestDataWithRequests. The service checkout got 600 calls
// to GET /cart, of which 100 failed. Each other operation has 40 spans, and the overrides make GET /status a probe.
func checkPushedRequests(shop logsClient) {
	shop.Helper()
	for class, operation := range map[string]string{
		"probe":   "GET /healthz",
		"wait":    "BRPOP",
		"graphql": "query Cart",
		"proxy":   "ratings.shop.svc.cluster.local:9080/*",
	} {
		q := url.QueryEscape(fmt.Sprintf("{ span:class = %q } | count_over_time() by (span:operation)", class))
		shop.expect("shop", "", "ports.tempo", "/api/metrics/query?"+rangeOfRequests+"&q="+q, http.StatusOK, map[string]int{`"labels"`: 1, operation: 1, `"value":40}`: 1})
	}
	shop.expect("shop", "", "ports.jaeger", "/api/clew/services?"+rangeOfRequests, http.StatusOK, map[string]int{
		`"now":{"calls":600,"errors":100,`: 1,
		`"probes":{"calls":80,`:            1,
		`"waits":{"calls":40,`:             1,
		`"sidecars":["ratings.shop"]`:      1,
		`"kind":"unread"`:                  0,
	})
}

// awaitCountedAgain waits until the list of services no longer says that another release has counted the spans.
func awaitCountedAgain(t *testing.T, addr map[string]string) {
	t.Helper()
	testwait.NoError(t, "the blocks are counted again", func() error {
		code, body := asked(t, "http://"+addr["ports.jaeger"]+"/api/clew/services?"+rangeOfRequests, "shop", "")
		if code != http.StatusOK || strings.Contains(body, `"incomplete"`) {
			return fmt.Errorf("%d %s", code, body)
		}
		return nil
	})
}

// compareWithAnswer compares the spans of a trace of the tenant shop, including their log records, with those in a
// folder of answers.
func compareWithAnswer(t *testing.T, api, answers string, id trace.ID) {
	t.Helper()
	kept, err := os.ReadFile(filepath.Join(answers, id.String()+".otlp"))
	if err != nil {
		t.Fatal(err)
	}
	code, body := asked(t, api+"/api/traces/"+id.String(), "shop", "application/protobuf")
	if code != http.StatusOK {
		t.Fatalf("trace %s: %d %s", id, code, body)
	}
	want := map[[32]byte]int{}
	got := map[[32]byte]int{}
	if err := errors.Join(tracetest.Identities(want, kept), tracetest.Identities(got, []byte(body))); err != nil {
		t.Fatal(err)
	}
	const records = 5
	if strings.Count(body, "kept record") != records || !maps.Equal(got, want) {
		t.Errorf("trace %s:\n got %q\nwant %q", id, body, kept)
	}
}

// compareOlder asks for every trace of some tenants, and compares each span with what was pushed.
func compareOlder(t *testing.T, api, pushed string, tenants ...string) {
	t.Helper()
	for _, id := range tenants {
		want, got, traces := map[[32]byte]int{}, map[[32]byte]int{}, map[trace.ID]bool{}
		files, err := filepath.Glob(filepath.Join(pushed, id+"-*.otlp"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			req, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(tracetest.Identities(want, req), tracetest.TraceIDs(traces, req)); err != nil {
				t.Fatal(err)
			}
		}
		for tid := range traces {
			code, body := asked(t, api+"/api/traces/"+tid.String(), id, "application/protobuf")
			if code != 200 {
				t.Errorf("tenant %s, trace %s: %d %s", id, tid, code, body)
			} else if err := tracetest.Identities(got, []byte(body)); err != nil {
				t.Fatal(err)
			}
		}
		for span := range want {
			want[span] = 1 // pushed again, it is there once
		}
		if len(want) < 50 || !maps.Equal(got, want) {
			t.Errorf("tenant %s: %d different spans, want the %d that were pushed, each once", id, len(got), len(want))
		}
	}
}

func asked(t *testing.T, url, tenant, accept string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("X-Scope-OrgID", tenant)
	r.Header.Set("Accept", accept)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// unpack puts the files of an archive into a folder.
func unpack(t *testing.T, archive, to string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := zstd.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	defer z.Close()
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(to, filepath.FromSlash(h.Name))
		if h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(path, 0o755)
		} else {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(path, b, 0o644)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
