package main

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/transfer/importer/tempo/tempotest"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// oldSpans writes a file with 30 traces of two services, that are from 1 to 10 days old.
func oldSpans(t *testing.T) string {
	var otlp []byte
	for n := range uint64(30) {
		start := time.Now().Add(-time.Duration(1+n%10)*24*time.Hour + time.Duration(n)*time.Second)
		otlp = append(otlp, it.Request("shop", it.Span(n+1, 1, start))...)
		otlp = append(otlp, it.Request("db", it.Span(n+1, 2, start))...)
	}
	return file(t, string(otlp))
}

func mustImport(t *testing.T, want string, args ...string) {
	t.Helper()
	if out, err := clew(t, append([]string{"import"}, args...)...); err != nil || !strings.Contains(out, want) {
		t.Fatalf("%q: %v, want %q in:\n%s", args, err, want, out)
	}
}

// spansOfLastDays returns what a metrics query counts in the last 12 days.
func spansOfLastDays(t *testing.T, addr map[string]string) (n int) {
	q := url.Values{"q": {"{} | count_over_time()"}, "start": {fmt.Sprint(time.Now().Add(-12 * 24 * time.Hour).Unix())}, "end": {fmt.Sprint(time.Now().Unix())}, "step": {"1h"}}
	for _, s := range jsonAt[struct {
		Series []struct{ Samples []struct{ Value float64 } }
	}](t, "http://"+addr["ports.tempo"]+"/api/metrics/query_range?"+q.Encode()).Series {
		for _, sample := range s.Samples {
			n += int(sample.Value)
		}
	}
	return n
}

func TestImportSaysWhenSpansAreFrom(t *testing.T) {
	first := time.Date(2020, 1, 2, 3, 4, 5, 0, time.UTC)
	otlp := append(it.Request("shop", it.Span(1, 1, first.Add(time.Minute))), it.Request("shop", it.Span(2, 1, first))...)
	const times = "from 2020-01-02T03:04:05Z to 2020-01-02T03:05:05Z"
	args := []string{"files", file(t, string(otlp)), "--data-dir", t.TempDir()}
	out, err := clew(t, append([]string{"import"}, args...)...)
	if exitStatus(err) != 1 || !strings.Contains(out, times) {
		t.Fatalf("all spans are past retention: %v\n%s", err, out)
	}
	mustImport(t, times, append(args, "--start", "now-1d")...) // no span was asked for
	advised := regexp.MustCompile(`compactor\.retention=\w+`).FindString(err.Error())
	mustImport(t, times+": choose", append(args, "--set", advised)...)
}

// TestImportFilesAndJaeger imports a file into one Clew, and imports that through its Jaeger API into another.
func TestImportFilesAndJaeger(t *testing.T) {
	first, second, spans := testConfig(t), testConfig(t), oldSpans(t)
	first.SelfTracing.Enabled, second.SelfTracing.Enabled = false, false
	absent := filepath.Join(t.TempDir(), "absent")
	mustImport(t, "would import 60 spans", "files", spans, "--data-dir", absent, "--dry-run")
	if _, err := os.Stat(absent); err == nil {
		t.Error("a dry run has created the data directory")
	}
	mustImport(t, "18 spans: too recent", "files", spans, "--data-dir", first.DataDir, "--set", "ruler.alertmanager.urls=[http://alertmanager.test]")
	mustImport(t, "Imported   18 spans", "files", spans, "--data-dir", first.DataDir)
	mustImport(t, "60 spans: imported before", "files", spans, "--data-dir", first.DataDir)
	out, err := clew(t, "import", "files", file(t, "order,price\n"), spans, "--data-dir", first.DataDir, "--again")
	if err == nil || !strings.Contains(out, "clew.yaml: it is not OTLP") || !strings.Contains(out, "Imported   60 spans") {
		t.Errorf("with a foreign file: %v\n%s", err, out)
	}
	runFor(t, first, func(addr map[string]string) {
		if n := spansOfLastDays(t, addr); n != 60 {
			t.Errorf("after importing twice, %d spans count", n)
		}
		if _, err := clew(t, "import", "files", spans, "--data-dir", first.DataDir); err == nil || !strings.Contains(err.Error(), "stop Clew first") {
			t.Errorf("while Clew runs: %v", err)
		}
		args := []string{"jaeger", addr["ports.jaeger"], "--data-dir", second.DataDir, "--rate", "1000", "--search-depth", "2", "--start", "now-50h"}
		mustImport(t, "Imported   12 spans", args...)
		mustImport(t, "Imported   0 spans", args...)
		// Another token may stand for another tenant. If it does not, the spans still count once.
		mustImport(t, "Imported   12 spans", append(args, "--header", "Authorization=Bearer rotated")...)
	})
	runFor(t, second, func(addr map[string]string) {
		if n := spansOfLastDays(t, addr); n != 12 {
			t.Errorf("%d spans count", n)
		}
	})
}

// TestImportFromJaegerNeedsEnd has two spans in a Jaeger that truncates their starts. Clew has received the later one too.
func TestImportFromJaegerNeedsEnd(t *testing.T) {
	source, c := testConfig(t), testConfig(t)
	source.SelfTracing.Enabled, c.SelfTracing.Enabled = false, false
	toBoth := time.Now().Add(-2 * time.Hour).Truncate(time.Second)
	earlier, later := toBoth.Add(-time.Minute), toBoth.Add(time.Minute)
	mustImport(t, "Imported   2 spans", "files", file(t, string(it.Request("shop", it.Span(1, 1, earlier), it.Span(2, 1, later)))), "--data-dir", source.DataDir)
	runFor(t, c, func(addr map[string]string) {
		sent := it.Request("shop", it.Span(2, 1, later.Add(300*time.Nanosecond)))
		if code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(sent), "Content-Type", "application/x-protobuf"); code != http.StatusOK {
			t.Fatalf("push: %d %s", code, body)
		}
	})
	runFor(t, source, func(addr map[string]string) {
		args := []string{"jaeger", addr["ports.jaeger"], "--data-dir", c.DataDir, "--rate", "1000", "--start", "now-3h"}
		if out, err := clew(t, append([]string{"import"}, args...)...); err == nil || !strings.Contains(err.Error(), "--end is required") {
			t.Errorf("without --end: %v\n%s", err, out)
		}
		mustImport(t, "Imported   1 span", append(args, "--end", toBoth.Format(time.RFC3339))...)
	})
	runFor(t, c, func(addr map[string]string) {
		if n := spansOfLastDays(t, addr); n != 2 {
			t.Errorf("%d spans count, want 2", n)
		}
	})
}

// TestImportFilesOfReceivedSpans imports what Jaeger and Zipkin make of spans that Clew has in a block and in its WAL.
func TestImportFilesOfReceivedSpans(t *testing.T) {
	c := testConfig(t)
	c.SelfTracing.Enabled = false
	at := time.Now().Add(-2 * time.Hour).Truncate(time.Second)
	runFor(t, c, func(addr map[string]string) {
		push := func(id uint64) {
			fine, whole := it.Span(id, 1, at.Add(700*time.Nanosecond)), it.Span(id, 2, at)
			whole.Kind = tracepb.Span_SPAN_KIND_INTERNAL
			sent := it.Request("shop", fine, whole)
			if code, body := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(sent), "Content-Type", "application/x-protobuf"); code != http.StatusOK {
				t.Fatalf("push: %d %s", code, body)
			}
		}
		push(1)
		if code, body := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code/100 != 2 {
			t.Fatalf("flush: %d %s", code, body)
		}
		push(2)
	})
	var jaeger, zipkin string
	for id := 1; id <= 2; id++ {
		jaeger += fmt.Sprintf(`{"traceID":"%d","processes":{"p":{"serviceName":"shop"}},"spans":[
			{"traceID":"%[1]d","spanID":"1","operationName":"work","processID":"p","startTime":%d,"duration":1000}]}`, id, at.UnixMicro())
		zipkin += zipkinSpan(id, 1, at.Add(time.Microsecond)) + zipkinSpan(id, 2, at) + zipkinSpan(id, 3, at)
	}
	mustImport(t, "2 spans: Clew has them already", "files", file(t, jaeger), "--data-dir", c.DataDir)
	mustImport(t, "Imported   2 spans", "files", file(t, zipkin), "--data-dir", c.DataDir)
	runFor(t, c, func(addr map[string]string) {
		if n := spansOfLastDays(t, addr); n != 6 {
			t.Errorf("%d spans count, want the 4 that were received and 2 others", n)
		}
	})
}

// zipkinSpan returns a line of Zipkin's JSON.
func zipkinSpan(traceID, spanID int, start time.Time) string {
	return fmt.Sprintf(`{"traceId":"%d","id":"%d","name":"work","timestamp":%d,"duration":1000,"localEndpoint":{"serviceName":"shop"}}`+"\n",
		traceID, spanID, start.UnixMicro())
}

func TestImportsShowProgress(t *testing.T) {
	shows := func(want, dataDir string, args ...string) {
		t.Helper()
		out, err := clew(t, append([]string{"import", "--data-dir", dataDir, "--progress", "1ms"}, args...)...)
		if err != nil || !regexp.MustCompile(`(?m)^\d+s: `+want+`$`).MatchString(out) {
			t.Errorf("%q: %v, want %q in:\n%s", args, err, want, out)
		}
	}
	tempo, at := t.TempDir(), time.Now().Add(-time.Hour)
	block := filepath.Join(tempo, "single-tenant", "0b6f3c1e-7a52-4d0e-9c41-5e8a2f6d7b90")
	data, _ := tempotest.V5.File(2, 50, at)
	it.Must(0, errors.Join(os.MkdirAll(block, 0o700), os.WriteFile(filepath.Join(block, "data.parquet"), data, 0o600),
		os.WriteFile(filepath.Join(block, "meta.json"), []byte(tempotest.V5.Meta(at)), 0o600)))
	shows(`1 of 1 block; 200 spans read, [\d,]+ a second; 200 imported`, t.TempDir(), "tempo", tempo)

	c := testConfig(t)
	c.SelfTracing.Enabled = false
	shows(`1 of 1 file; 60 spans read, [\d,]+ a second; 60 imported`, c.DataDir, "files", oldSpans(t))
	runFor(t, c, func(addr map[string]string) {
		shows(`\d+ of \d+ [\w -]+; \d+ spans read, [\d,]+ a second; 6 imported`, t.TempDir(), "jaeger", addr["ports.jaeger"], "--rate", "1000", "--start", "now-25h")
	})
}

// TestImportIntoRunningBucket imports beside a running Clew, and reads Tempo's bucket with Clew's credentials.
func TestImportIntoRunningBucket(t *testing.T) {
	server, c := s3test.Start(t), testConfig(t)
	c.Storage.Backend, c.Storage.S3, c.Storage.Prefix, c.SelfTracing.Enabled = "s3", server.Config(), "clew", false
	settings := file(t, fmt.Sprintf("storage: {backend: s3, prefix: clew, s3: {endpoint: %q, bucket: %q, region: %q, access_key_id: %q, secret_access_key: %q}}",
		server.Endpoint, server.Bucket, server.Region, server.AccessKey, server.SecretKey))
	spans := oldSpans(t)
	if _, err := clew(t, "import", "files", spans, "--config", settings); err == nil || !strings.Contains(err.Error(), "no Clew has used") {
		t.Errorf("into an unused bucket: %v", err)
	}
	runFor(t, c, func(addr map[string]string) {
		mustImport(t, "Imported   60 spans", "files", spans, "--config", settings)
		testwait.Until(t, "the spans count", func() bool { return spansOfLastDays(t, addr) == 60 })
		if code, body := fetch(t, fmt.Sprintf("http://%s/api/traces/%x", addr["ports.tempo"], it.TraceID(10))); code != http.StatusOK {
			t.Errorf("a trace of ten days ago: %d %s", code, body)
		}
		// An ingester may have the newer span, and only its own machine can tell.
		rounded := file(t, zipkinSpan(98, 1, time.Now().Add(-time.Hour))+zipkinSpan(99, 1, time.Now().Add(-time.Minute)))
		mustImport(t, "1 span: too recent", "files", rounded, "--config", settings)
		mustImport(t, "Imported   2 spans", "files", rounded, "--config", settings, "--data-dir", c.DataDir)
	})

	tempo := it.Must(s3.Open(server.Config(), "tempo", nil))
	defer tempo.Close()
	for _, tenant := range []string{"a", "b"} {
		it.Must(0, tempo.Put(t.Context(), tenant+"/0b6f3c1e-7a52-4d0e-9c41-5e8a2f6d7b90/meta.json", []byte(`{"format":"vParquet3"}`)))
	}
	source := "s3://" + server.Bucket + "/tempo/"
	if _, err := clew(t, "import", "tempo", source, "--config", settings); err == nil || !strings.Contains(err.Error(), `"a, b" would become one tenant`) {
		t.Errorf("two tenants without multitenancy: %v", err)
	}
	out, err := clew(t, "import", "tempo", source, "--config", settings, "--set", "multitenancy=true", "--from-tenant", "b", "--end", "now")
	if err == nil || !strings.Contains(out, "into tenant b") || !strings.Contains(out, `block b/0b6f3c1e-7a52-4d0e-9c41-5e8a2f6d7b90: its encoding is "vParquet3"`) || strings.Contains(out, "tenant a") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestImportJaegerTenants reads two tenants of a Jaeger that lists only one of their two services.
func TestImportJaegerTenants(t *testing.T) {
	at := time.Now().Add(-5 * 24 * time.Hour).Truncate(time.Hour)
	jaeger := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/api/v3/services" {
			fmt.Fprint(w, `{"services":["shop"]}`)
			return
		}
		traceID, services := "a"+r.Header.Get("X-Scope-OrgID"), []string{"shop", "ended"}
		if r.URL.Query().Get("query.service_name") == "ended" {
			traceID, services = "b"+traceID, services[1:]
		}
		for n, name := range services {
			fmt.Fprintf(w, `{"traceID":%q,"spans":[{"traceID":%[1]q,"spanID":"%d","startTime":%d,"process":{"serviceName":%q}}]}`, traceID, n+1, at.UnixMicro(), name)
		}
	}))
	defer jaeger.Close()
	args := []string{"jaeger", jaeger.URL, "--data-dir", t.TempDir(), "--rate", "1000", "--timeout", "0", "--start", fmt.Sprint(at.Unix()), "--end", fmt.Sprint(at.Unix() + 3600)}
	mustImport(t, "Imported   3 spans", append(args, "--header", "X-Scope-OrgID=1", "--header", "Authorization=Bearer old")...)
	mustImport(t, "Imported   3 spans", append(args, "--header", "X-Scope-OrgID=2")...)
	mustImport(t, "3 spans: imported before", append(args, "--header", "X-Scope-OrgID=1", "--header", "Authorization=Bearer new")...)
	// An import of one service must not hide the unlisted one from a later import of all.
	mustImport(t, "Imported   2 spans", append(args, "--header", "X-Scope-OrgID=3", "--service", "shop")...)
	mustImport(t, "Imported   1 span", append(args, "--header", "X-Scope-OrgID=3")...)
	for _, flag := range []string{"--ca", "--cert", "--key"} {
		mustImport(t, "warning: "+flag+" is empty", append(args, "--dry-run", flag, "")...)
	}
}

func TestImportFromStandardInput(t *testing.T) {
	dataDir := t.TempDir()
	for n := range uint64(2) {
		var out strings.Builder
		cmd := newRootCommand()
		cmd.SetArgs([]string{"import", "files", "-", "--data-dir", dataDir})
		cmd.SetIn(bytes.NewReader(it.Request("shop", it.Span(n+1, 1, time.Now().Add(-time.Hour)))))
		cmd.SetOut(&out)
		if err := cmd.ExecuteContext(t.Context()); err != nil || !strings.Contains(out.String(), "Imported   1 span") {
			t.Errorf("run %d: %v\n%s", n+1, err, &out)
		}
	}
}

func TestImportWarnings(t *testing.T) {
	tempo := t.TempDir()
	block := filepath.Join(tempo, "single-tenant", "0b6f3c1e-7a52-4d0e-9c41-5e8a2f6d7b90")
	it.Must(0, errors.Join(os.MkdirAll(block, 0o700), os.WriteFile(filepath.Join(block, "data.parquet"), []byte("PAR1"), 0o600)))
	args := []string{"tempo", tempo, "--data-dir", t.TempDir(), "--dry-run", "--progress", "0"}
	mustImport(t, "warning: skipping 1 block without meta.json", args...)
	mustImport(t, "--end is 2001-09-09T01:46:40Z, so all spans", append(args, "--end", "1000000000")...)
	for _, flag := range []string{"--start", "--end", "--tenant", "--from-tenant", "--from-config"} {
		mustImport(t, "warning: "+flag+" is empty", append(args, flag, "")...)
	}
}

func TestImportFlags(t *testing.T) {
	empty := t.TempDir()
	for want, args := range map[string][]string{
		"--memory-mib 0":                             {"files", empty, "--memory-mib", "0"},
		`"" for "--memory-mib"`:                      {"files", empty, "--memory-mib", ""},
		`"" for "--progress"`:                        {"files", empty, "--progress", ""},
		`"5" for "--progress" flag: want a duration`: {"files", empty, "--progress", "5"},
		`--start "now-7"`:                            {"files", empty, "--start", "now-7"},
		`--end "now-7"`:                              {"files", empty, "--end", "now-7"},
		`--end `:                                     {"files", empty, "--end", "0"},
		`"" for "--dry-run"`:                         {"files", empty, "--dry-run="},
		`"" for "--again"`:                           {"files", empty, "--again="},
		`"" for "--include-recent"`:                  {"files", empty, "--include-recent="},
		`"" for "--insecure-skip-verify"`:            {"jaeger", "ftp://none", "--insecure-skip-verify="},
		`"" for "--rate"`:                            {"jaeger", "ftp://none", "--rate", ""},
		`"" for "--search-depth"`:                    {"jaeger", "ftp://none", "--search-depth", ""},
		"--search-depth 0":                           {"jaeger", "ftp://none", "--search-depth", "0"},
		`"" for "--timeout"`:                         {"jaeger", "ftp://none", "--timeout", ""},
		`"30" for "--timeout" flag: want a duration`: {"jaeger", "ftp://none", "--timeout", "30"},
		"--service is empty":                         {"jaeger", "ftp://none", "--service", ""},
		"--header: want key=value":                   {"jaeger", "ftp://none", "--header", ""},
		"--from-set: ":                               {"tempo", "ftp://none", "--from-set", ""},
		"SOURCE is empty":                            {"tempo", ""},
		"--end must be after":                        {"files", empty, "--start", "now", "--end", "now-1h"},
		`--start "soon"`:                             {"files", empty, "--start", "soon"},
		"--memory-mib 1":                             {"files", empty, "--memory-mib", "1"},
		"there are no files":                         {"files", empty},
		"multitenancy is off":                        {"files", empty, "--tenant", "acme"},
		"name the tenant":                            {"files", empty, "--set", "multitenancy=true"},
		"has no blocks of Tempo":                     {"tempo", empty},
		"must be a folder, s3://":                    {"tempo", "ftp://none"},
		"the URL of Jaeger's UI":                     {"jaeger", "ftp://none"},
		"--rate 0":                                   {"jaeger", "ftp://none", "--rate", "0"},
		"--search-depth 1: want 2 ":                  {"jaeger", "ftp://none", "--search-depth", "1"},
	} {
		if _, err := clew(t, append(append([]string{"import"}, args...), "--data-dir", empty)...); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", args, err, want)
		}
	}
}
