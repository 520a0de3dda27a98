package integration

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// memoryGroup makes a cgroup whose processes are killed beyond a limit of memory. The test is passed
// over where none can be made.
func memoryGroup(t *testing.T, limit int64) (dir string) {
	t.Helper()
	for mount, file := range map[string]string{"/sys/fs/cgroup/memory": "memory.limit_in_bytes", "/sys/fs/cgroup": "memory.max"} { // versions 1 and 2
		d := filepath.Join(mount, "clew-test-"+strconv.Itoa(os.Getpid())+"-"+t.Name())
		if _, err := os.Stat(filepath.Join(mount, "cgroup.procs")); err != nil || os.Mkdir(d, 0o755) != nil {
			continue
		}
		t.Cleanup(func() { os.Remove(d) })
		if os.WriteFile(filepath.Join(d, file), []byte(strconv.FormatInt(limit, 10)), 0o644) == nil {
			return d
		}
	}
	if os.Getenv("CI") != "" {
		t.Fatal("no cgroup with a limit of memory can be made here")
	}
	t.Skip("no cgroup with a limit of memory can be made here")
	return ""
}

// inMemoryGroup is a command that runs in such a cgroup.
func inMemoryGroup(t *testing.T, dir, bin string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", slices.Concat([]string{"-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs"), bin}, args)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GOMEMLIMIT=") }) // comes before the cgroup
	return cmd
}

// TestMemoryLimitOfCgroup runs clew in a cgroup with a limit of memory. It is
// passed over where none can be made.
func TestMemoryLimitOfCgroup(t *testing.T) {
	dir := memoryGroup(t, 512<<20)
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	out, err := inMemoryGroup(t, dir, bin, "--verify-config").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "memory limit: 460MiB (90 % of the 512MiB of the cgroup)\n") || strings.Contains(string(out), "warning: ") {
		t.Errorf("%s: %v\n%s", dir, err, out)
	}
}

// heavyQueries take most memory: all spans, all values, whole traces.
var heavyQueries = []string{
	"/api/metrics/query_range?q={} | rate() by (resource.service.name)",
	"/api/metrics/query_range?q={} | quantile_over_time(duration, .5, .99) by (span.user.id)",
	"/api/metrics/query_range?q={} | compare({ status = error })",
	"/api/v2/search/tag/span.user.id/values?",
	"/api/search?limit=100&q={ kind = server } >> { status = error }",
}

// TestHeavyQueriesInLittleMemory asks 50 heavy queries at once of a process that is killed if it takes
// more than a sixth of what its spans took on the wire: a twentieth with CLEW_HEAVY_SPANS=6300000.
func TestHeavyQueriesInLittleMemory(t *testing.T) {
	inOtherProcesses(t)
	const limit, bytesOfSpan = 128 << 20, 420 // at least
	spans := int64(2_000_000)
	if s := os.Getenv("CLEW_HEAVY_SPANS"); s != "" {
		var err error
		if spans, err = strconv.ParseInt(s, 10, 64); err != nil {
			t.Fatalf("CLEW_HEAVY_SPANS: %v", err)
		}
	}
	group := memoryGroup(t, limit)
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	p := start(t, dir)
	began := time.Now().Add(-2 * time.Hour).Truncate(time.Second)
	load := exec.CommandContext(t.Context(), bin, "load", "--replay", "--quiet", "--output=json", fmt.Sprint("--spans=", spans), "--window=1h", "--at="+began.Add(time.Hour).UTC().Format(time.RFC3339), "--endpoint="+p.otlpGRPC)
	out, err := load.Output()
	var report struct{ Bytes int64 }
	if err != nil || json.Unmarshal(out, &report) != nil || report.Bytes < spans*bytesOfSpan {
		t.Fatalf("%v: %d bytes were sent\n%s", err, report.Bytes, out)
	}
	p.flush(t)
	p.stop(t, syscall.SIGTERM)

	args := slices.Concat([]string{"--data-dir", dir, "--set", "ingester.log.min_free_bytes=0", "--set", "compactor.interval=1h"}, freePorts())
	if p, err = launchCommand(t, inMemoryGroup(t, group, bin, args...)); err != nil {
		t.Fatal(err)
	}
	within := fmt.Sprintf("&start=%d&end=%d&step=60s", began.Unix(), began.Add(time.Hour).Unix())
	answers := make([]string, 50)
	var wg sync.WaitGroup
	for i := range answers {
		wg.Go(func() { answers[i] = p.askHeavy(heavyQueries[i%len(heavyQueries)] + within) })
	}
	wg.Wait()
	count := map[string]int{}
	for i, a := range answers {
		if count[a]++; a != "whole" && a != "part" && a != "refused" {
			t.Errorf("%s: %s", heavyQueries[i%len(heavyQueries)], a)
		}
	}
	t.Logf("%d MiB were sent, and of 50 answers are %v", report.Bytes>>20, count)
	if count["whole"]+count["part"] == 0 {
		t.Error("all queries were refused")
	}
	if a := p.askHeavy(heavyQueries[0] + within); a != "whole" && a != "part" {
		t.Errorf("a query that is alone afterwards: %s", a)
	}
	select {
	case err := <-p.exited:
		t.Errorf("clew was killed: %v", err)
	default:
		p.stop(t, syscall.SIGTERM)
	}
}

// askHeavy says what came of a query: whole, part, refused, or what is wrong.
func (p *process) askHeavy(query string) string {
	path, params, _ := strings.Cut(query, "?")
	values := url.Values{}
	for _, kv := range strings.Split(params, "&") {
		if k, v, ok := strings.Cut(kv, "="); ok {
			values.Set(k, v)
		}
	}
	resp, err := http.Get("http://" + p.tempo + path + "?" + values.Encode())
	if err != nil {
		return err.Error()
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	said := resp.Header.Get("Clew-Completeness")
	switch {
	case err != nil:
		return err.Error()
	case resp.StatusCode == http.StatusOK && said == "":
		return "whole"
	case resp.StatusCode == http.StatusOK && strings.Contains(said, "incomplete"):
		return "part"
	case resp.StatusCode == http.StatusServiceUnavailable && strings.Contains(string(body), "querier.max_total_memory_bytes"),
		resp.StatusCode == http.StatusBadRequest && strings.Contains(string(body), "querier.max_memory_bytes"),
		resp.StatusCode == http.StatusGatewayTimeout && strings.Contains(string(body), "frontend.query_timeout"):
		return "refused"
	}
	return fmt.Sprintf("%d, %q: %.300s", resp.StatusCode, said, body)
}
