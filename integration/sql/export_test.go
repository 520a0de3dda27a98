package sql

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

func readFiles(t *testing.T, dir string) (files [][]byte) {
	for _, e := range must(os.ReadDir(dir)) {
		files = append(files, must(os.ReadFile(filepath.Join(dir, e.Name()))))
	}
	if len(files) == 0 {
		t.Fatalf("%s is empty", dir)
	}
	return files
}

// identities counts how often each span occurs in some requests.
func identities(t *testing.T, requests ...[]byte) map[[32]byte]int {
	t.Helper()
	found := map[[32]byte]int{}
	for _, b := range requests {
		if err := tracetest.Identities(found, b); err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// expectOnce checks that got has exactly the spans of want, each once.
func expectOnce(t *testing.T, what string, got, want map[[32]byte]int) {
	t.Helper()
	if len(want) == 0 || !maps.EqualFunc(got, want, func(times, _ int) bool { return times == 1 }) {
		t.Errorf("%s: %d distinct spans, want %d others, each once", what, len(got), len(want))
	}
}

// TestOTLPIsLossless compares exported spans with those that were sent, by every byte that matters.
func TestOTLPIsLossless(t *testing.T) {
	l := newLab(t)
	sent := l.addRandom()
	otlp := func(args ...string) map[[32]byte]int {
		return identities(t, readFiles(t, l.export(append(args, "--format", "otlp")...))...)
	}
	expectOnce(t, "all spans", otlp(), sent)
	expectOnce(t, "all traces", otlp("--whole-traces"), sent)
	// The second query joins the traces, and must find the same spans among others with the same IDs.
	expectOnce(t, "joined traces", otlp("--query", `{ kind = server } | count() > 0`), otlp("--query", `{ kind = server }`))
	for line := range bytes.Lines(readFiles(t, l.export("--format", "otlp-json"))[0]) {
		if !json.Valid(line) {
			t.Errorf("not JSON: %.300s", line)
		}
	}
}

// TestExportMergesCopies exports a span whose parts lie in two blocks, by a query that neither part matches.
func TestExportMergesCopies(t *testing.T) {
	l := newLab(t)
	request := func(keys ...string) []byte {
		td := ptrace.NewTraces()
		_, s := addSpan(td, "shop", 1)
		for _, key := range keys {
			s.Attributes().PutInt(key, 1)
		}
		return marshal(t, td)
	}
	l.add(smallPages, request("a"))
	l.add(smallPages, request("b"))
	for _, query := range []string{`{ span.a = 1 && span.b = 1 }`, `{ span.a = 1 && span.b = 1 } | count() > 0`} {
		expectOnce(t, query, identities(t, readFiles(t, l.export("--format", "otlp", "--query", query))...), identities(t, request("a", "b")))
	}
}

func TestSelections(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	l := newLab(t)
	l.addShop()
	var requests [][]byte
	for line := range bytes.Lines(readFiles(t, l.export("--format", "OTLP-JSON"))[0]) {
		requests = append(requests, marshal(t, must((&ptrace.JSONUnmarshaler{}).UnmarshalTraces(line))))
	}
	expectOnce(t, "JSON lines", identities(t, requests...), identities(t, theShop.request(t, 0, sessions)))

	file := filepath.Join(t.TempDir(), "query.txt")
	if err := os.WriteFile(file, []byte("\ufeff{ name = \"charge\"\r\n && status = error }\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	justCharge := theShop.began.Add(2*time.Second + 2*time.Microsecond)
	for want, args := range map[string][]string{
		"charge|5":                     {"--query-file", file},
		"POST /checkout|5\ncharge|5":   {"--query-file", file, "--whole-traces"},
		"POST /checkout|1\ncharge|1":   {"--whole-traces", "--start", justCharge.Format(time.RFC3339Nano), "--end", justCharge.Add(time.Second).Format(time.RFC3339Nano)},
		"POST /checkout|3":             {"--query", `{ nestedSetParent < 0 } | order by duration desc limit 3`},
		"POST /checkout|15\ncharge|15": {"--query", `{ name = "POST /checkout" } && { name = "charge" } | select(status)`},
	} {
		if got := l.sql(exported(l.export(args...), "") + "SELECT name, count(*) FROM spans GROUP BY 1 ORDER BY 1"); got != want {
			t.Errorf("%q gives\n%s\nwant\n%s", args, got, want)
		}
	}

	const hours = `SET TimeZone = 'UTC'; SELECT start_hour, count(*), count(*) FILTER (strftime(start_time, '%Y-%m-%d-%H') <> start_hour) FROM spans GROUP BY 1 ORDER BY 1`
	out := l.export()
	if got := l.sql(exported(out, "") + hours); got != "2023-11-14-19|121|0\n2023-11-14-20|107|0" {
		t.Errorf("the partitions are\n%s", got)
	}

	l.refuses("is not empty", "export", "--out", out)
	l.refuses("--out: name a local folder", "export", "--out", "s3://bucket/folder")
	for message, args := range map[string][]string{
		"leave out the function":          {"--query", "{} | rate()"},
		"--query: ":                       {"--query", "{ status = "},
		"the query is empty":              {"--query", " "},
		"want parquet, otlp or otlp-json": {"--format", "csv"},
		`--start "yesterday"`:             {"--start", "yesterday"},
		"--end must be after --start":     {"--start", "now", "--end", "now-1h"},
		"at least 128MiB":                 {"--max-memory", "1MiB"},
	} {
		l.refuses(message, append([]string{"export", "--out", t.TempDir()}, args...)...)
	}
}

// TestExportInLittleMemory exports three times as many bytes as the command may hold.
func TestExportInLittleMemory(t *testing.T) {
	effort.RequireSuite(t, effort.DuckDB)
	if _, err := os.Stat("/proc/self/status"); err != nil {
		t.Skip(err)
	}
	l := newLab(t)
	const spans, limit = 8000, 128 << 20
	padding := strings.Repeat("x", 3*limit/spans)
	for from := 0; from < spans; from += 1000 {
		td := ptrace.NewTraces()
		for n := from; n < from+1000; n++ {
			_, s := addSpan(td, "shop", n)
			s.Attributes().PutStr("padding", padding)
		}
		l.add(block.WriteOptions{}, marshal(t, td))
	}
	for _, format := range []string{"parquet", "otlp"} {
		dir, out := t.TempDir(), new(bytes.Buffer)
		cmd := l.command("export", "--out", dir, "--format", format, "--max-memory", strconv.Itoa(limit))
		cmd.Stdout, cmd.Stderr = out, out
		peak, err := peakMemory(cmd)
		if err != nil || peak > limit*5/4 || // the runtime's limit is a soft one
			!strings.Contains(out.String(), "Exported 8,000 spans") {
			t.Errorf("%s: %v, with %d MiB: %s", format, err, peak>>20, out)
		}
		t.Logf("%s: %d MiB", format, peak>>20)
		for _, e := range must(os.ReadDir(dir)) {
			if size := must(e.Info()).Size(); size > 4<<20 {
				t.Errorf("%s has %d bytes, which a gRPC server would refuse", e.Name(), size)
			}
		}
	}
}

// peakMemory runs a command, and returns the most resident memory that it was seen with, without its code.
func peakMemory(cmd *exec.Cmd) (peak int, err error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended, resident := make(chan error), regexp.MustCompile(`RssAnon:\s*(\d+) kB`)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			return peak, err
		case <-time.After(10 * time.Millisecond):
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // it may have ended
			if m := resident.FindSubmatch(status); m != nil {
				peak = max(peak, must(strconv.Atoi(string(m[1])))<<10)
			}
		}
	}
}
