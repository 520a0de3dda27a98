package main

import (
	"archive/tar"
	"encoding/json"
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
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/cmd/internal/commands/inspect"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
	"github.com/clewtrace/clew/storage/versions"
)

// dataOfRelease is a data directory that a release left after being killed. Its archive, testdata/COMMIT.tar.zst, is
// never written again. Beside data/ it may have:
//
//   - pushed/TENANT-N.otlp: the pushed spans that must be found, without the attributes that were redacted;
//   - gone/TENANT-N.otlp: those that a deletion or a retention rule has removed;
//   - retention.yaml: the retention rules with which the release ran.
type dataOfRelease struct {
	release string
	commit  string
	tenants []string // those in pushed/
	check   func(c logsClient, dir string)
}

var dataOfReleases = []dataOfRelease{
	// Blocks of versions 1 and 2, a WAL, manifests with a pin, and a tenant's overrides.
	{release: "0.1.0", commit: "f494173", tenants: []string{"a", "b"}, check: checkPinsAndLimits},
	// Blocks of version 3 with split traces and duplicates, a WAL, overrides and a saved query.
	{release: "0.2.0", commit: "bf2859b0", tenants: []string{"shop"}, check: func(c logsClient, _ string) {
		checkOrders(c, 1799167200, `"span.http.route"`)
	}},
	// The same in version 4, and removed spans, deletions, an archived trace, and stored rules of version 1.
	{release: "0.3.0", commit: "1f598f6c", tenants: []string{"shop", "thinned", "erased"}, check: func(c logsClient, _ string) {
		checkOrders(c, 1799167800, `"/users/{name}"`)
		checkRemovedOrders(c, 1798908600)
		c.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{"checkout works": 1, "status = error": 1})
	}},
	// Log records in blocks, in the WAL and in the archive, a deletion, and stored rules of version 2.
	{release: "0.4.0", commit: "5d311dea", check: checkLogRecords},
	// A block of version 6 with probes, waits and a sidecar, overrides with a role, and stored rules of version 3.
	{release: "0.5.0", commit: "03fa2427", tenants: []string{"shop"}, check: checkPushedRequests},
	// What 0.3.0 has, in version 7 and with stored rules of version 4. Also outcomes, a dialect and log records.
	{release: "0.6.0", commit: "4d53d9ba", tenants: []string{"shop", "thinned", "erased"}, check: func(c logsClient, _ string) {
		checkOrders(c, 1799167920, `"ledger | * | 503 => refused"`)
		checkRemovedOrders(c, 1798908660)
		checkOutcomes(c, 1799167920, 1798908660)
		c.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{"requests: true": 1, "span:outcome": 1})
		c.expect("logged", "", "ports.tempo", "/api/traces/a176eeb31e601c3877c87c2843a2f584", http.StatusOK, map[string]int{"record in a block": 1, "record in the WAL": 1})
	}},
}

// TestDataOfReleases opens the data of each release, and compares it with what was pushed. Incidents and mutes expire,
// so packages incidents and notify test copies of them on a virtual clock.
func TestDataOfReleases(t *testing.T) {
	for _, data := range dataOfReleases {
		t.Run(data.release, func(t *testing.T) {
			dir := t.TempDir()
			unpack(t, "testdata/"+data.commit+".tar.zst", dir)
			c := testConfig(t)
			c.DataDir = filepath.Join(dir, "data")
			c.Multitenancy = true
			c.SelfTracing.Enabled = false
			c.Compactor.Retention = 0 // the spans grow old
			rules := filepath.Join(dir, "retention.yaml")
			if _, err := os.Stat(rules); err == nil {
				c.Compactor.RetentionRulesFile = rules
			}
			// From the release's blocks and WAL, after this version has flushed and stopped, and in the newest format.
			rate := c.Compactor.UpgradeRateBytes
			c.Compactor.UpgradeRateBytes = 0 // so that the blocks are read before they are rewritten
			for _, rewrites := range []bool{false, false, true} {
				if rewrites {
					c.Compactor.UpgradeRateBytes, c.Compactor.Interval = rate, time.Second
				}
				runFor(t, c, func(addr map[string]string) {
					api := "http://" + addr["ports.tempo"]
					check := func() {
						compareOlder(t, api, filepath.Join(dir, "pushed"), data.tenants...)
						checkGone(t, api, filepath.Join(dir, "gone"))
						if data.check != nil {
							data.check(logsClient{T: t, addr: addr}, dir)
						}
					}
					awaitReady(t, api)
					check()
					code, body := send(t, "POST", api+"/flush", "")
					if code != http.StatusOK {
						t.Fatalf("flush: %d %s", code, body)
					}
					if rewrites {
						awaitRewritten(t, c.DataDir)
						check()
					}
				})
			}
		})
	}
}

// awaitRewritten waits until the compactor has brought all blocks to the newest format, by upgrades or by merges.
func awaitRewritten(t *testing.T, dataDir string) {
	t.Helper()
	testwait.NoError(t, "the blocks are rewritten", func() error {
		lists, err := inspected[inspect.ManifestsReport](t, "manifest", "--data-dir", dataDir)
		for _, l := range lists {
			for _, b := range l.Blocks {
				var meta struct{ Format, Assembly int }
				text, _ := os.ReadFile(filepath.Join(dataDir, "store", string(l.Tenant), "blocks", b.Block.String(), block.MetaObject))
				if err := json.Unmarshal(text, &meta); err != nil || meta.Format != block.FormatVersion() || meta.Assembly != versions.Assembly && b.Spans > 0 {
					return fmt.Errorf("block %s of tenant %s has %+v", b.Block, l.Tenant, meta)
				}
			}
		}
		return err
	})
}

func checkPinsAndLimits(c logsClient, dir string) {
	c.Helper()
	lists, err := inspected[inspect.ManifestsReport](c.T, "manifest", "--verify", "--data-dir", filepath.Join(dir, "data"))
	if err != nil || len(lists) != 2 {
		c.Fatalf("manifests: %v, %+v", err, lists)
	}
	for _, l := range lists {
		if len(l.Pins) != 1 || l.Pins[0].Name != "kept" {
			c.Errorf("tenant %s: %+v", l.Tenant, l)
		}
	}
	c.expect("a", "", "ports.tempo", "/api/overrides", http.StatusOK, map[string]int{`{"query":{"max_results":123},"ingest":{"drop_attributes":["span.secret.*"]}}`: 1})
}

// checkOrders checks the tenant shop. In the 40 minutes from start, web got 480 orders and called checkout for each.
// The last 96 failed. override is a text in the tenant's overrides.
func checkOrders(c logsClient, start int, override string) {
	c.Helper()
	checkCalls(c, "shop", start, 480, 96)
	c.expect("shop", "", "ports.tempo", "/api/overrides", http.StatusOK, map[string]int{`"max_results":123`: 1, override: 1})
	c.expect("shop", "", "ports.tempo", "/api/clew/queries", http.StatusOK, map[string]int{`"failed orders"`: 1})
}

// checkRemovedOrders checks the tenant thinned. Of its 120 orders from start on, a retention rule has kept only the 30
// that failed. One of the others is in the archive.
func checkRemovedOrders(c logsClient, start int) {
	c.Helper()
	checkCalls(c, "thinned", start, 120, 30)
	c.expect("thinned", "", "ports.jaeger", "/api/clew/archive", http.StatusOK, map[string]int{`"reason":"evidence"`: 1})
}

// checkCalls compares the spans of checkout, its row in the list of services, and its edge from web.
func checkCalls(c logsClient, id string, start, calls, failed int) {
	c.Helper()
	checkCount(c, id, start, `resource.service.name = "checkout"`, calls)
	checkCount(c, id, start, `resource.service.name = "checkout" && status = error`, failed)
	both := fmt.Sprintf(`"now":{"calls":%d,"errors":%d,`, calls, failed)
	c.expect(id, "", "ports.jaeger", "/api/clew/services?"+hourFrom(start), http.StatusOK, map[string]int{both: 2}) // web has the same
	edge := fmt.Sprintf(`"parent":"web","child":"checkout","callCount":%d`, calls)
	c.expect(id, "", "ports.jaeger", fmt.Sprintf("/api/dependencies?links=graph&endTs=%d000&lookback=3600000", start+3600), http.StatusOK, map[string]int{edge: 1})
}

// checkOutcomes checks what is new in the blocks of 0.6.0. Of the orders of shop, 32 got 429 and 32 got 499. The service
// ledger has Micrometer's attributes, and an override counts its four 503s as refused. Of the removed orders, 30 got 429.
func checkOutcomes(c logsClient, shopStart, thinnedStart int) {
	c.Helper()
	for outcome, n := range map[string]int{"ok": 320, "refused": 32, "cancelled": 32, "failed": 96} {
		checkCount(c, "shop", shopStart, fmt.Sprintf(`resource.service.name = "checkout" && span:outcome = %q`, outcome), n)
	}
	checkCount(c, "shop", shopStart, `resource.service.name = "ledger" && span:outcome = "failed"`, 4)
	c.expect("shop", "", "ports.jaeger", "/api/clew/services?"+hourFrom(shopStart), http.StatusOK, map[string]int{`"calls":40,"errors":0,"refused":4,`: 1})
	c.expect("thinned", "", "ports.jaeger", "/api/clew/services?"+hourFrom(thinnedStart), http.StatusOK, map[string]int{`"refused":30`: 2})
}

func checkCount(c logsClient, id string, start int, filter string, want int) {
	c.Helper()
	q := url.QueryEscape("{ " + filter + " } | count_over_time()")
	c.expect(id, "", "ports.tempo", "/api/metrics/query?"+hourFrom(start)+"&q="+q, http.StatusOK, map[string]int{fmt.Sprintf(`"value":%d}`, want): 1})
}

func hourFrom(start int) string { return fmt.Sprintf("start=%d&end=%d", start, start+3600) }

// checkLogRecords checks the data of 0.4.0. Trace 1 and its log records are in blocks and in the archive of traces.
// Trace 2 is in a block, and its records are in the WAL. Trace 3 is only in the WAL, and trace 4 was deleted.
// answers/ has the release's answer for each trace.
func checkLogRecords(shop logsClient, dir string) {
	shop.Helper()
	for n := 1; n <= 3; n++ {
		compareWithAnswer(shop.T, "http://"+shop.addr["ports.tempo"], filepath.Join(dir, "answers"), trace.ID{15: byte(n)})
	}
	shop.expect("shop", "", "ports.tempo", "/api/traces/4", http.StatusNotFound, nil)
	shop.expect("shop", "", "ports.jaeger", "/api/clew/archive", http.StatusOK, map[string]int{`"reason":"evidence"`: 1})
	shop.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{`environment: 'production'`: 1, `span:environment = \"staging\"`: 1})
}

// checkPushedRequests compares the counts in the data of 0.5.0 with what was pushed. The service checkout got 600 calls
// to GET /cart, of which 100 failed. Each other operation has 40 spans, and the overrides make GET /status a probe.
func checkPushedRequests(shop logsClient, _ string) {
	shop.Helper()
	const rangeOfRequests = "start=1799028960&end=1799031360"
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
	shop.expect("shop", "", "ports.jaeger", "/api/clew/rules/export", http.StatusOK, map[string]int{`requests: true`: 1, `span:class = \"probe\"`: 1})
	shop.expect("shop", "", "ports.tempo", "/api/overrides", http.StatusOK, map[string]int{`"pr-*"`: 1, `"order.placed"`: 1})
}

// checkGone asks for every trace in a folder of requests. None may be found.
func checkGone(t *testing.T, api, gone string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(gone, "*.otlp"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		traces := map[trace.ID]bool{}
		request, err := os.ReadFile(file)
		if err := errors.Join(err, tracetest.TraceIDs(traces, request)); err != nil {
			t.Fatal(err)
		}
		id, _, _ := strings.Cut(filepath.Base(file), "-")
		for tid := range traces {
			code, _ := asked(t, api+"/api/traces/"+tid.String(), id, "")
			if code != http.StatusNotFound {
				t.Errorf("tenant %s, removed trace %s: status %d", id, tid, code)
			}
		}
	}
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
