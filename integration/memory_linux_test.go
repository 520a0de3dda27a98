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

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// memoryGroup creates a cgroup whose processes are killed above a memory limit. That needs root, so it
// leaves the test to the full tier.
func memoryGroup(t *testing.T, limit int64) (dir string) {
	t.Helper()
	effort.Require(t, effort.Full)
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
	t.Fatal("no cgroup with a limit of memory can be made here")
	return ""
}

// inMemoryGroup returns a command that runs in a cgroup from memoryGroup.
func inMemoryGroup(t *testing.T, dir, bin string, args ...string) *exec.Cmd {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", slices.Concat([]string{"-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs"), bin}, args)...)
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "GOMEMLIMIT=") }) // comes before the cgroup
	return cmd
}

// TestMemoryLimitOfCgroup runs clew in a cgroup with a memory limit. It is skipped if no cgroup can be
// created.
func TestMemoryLimitOfCgroup(t *testing.T) {
	dir := memoryGroup(t, 512<<20)
	bin, err := harness.Clew()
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

// TestHeavyQueriesInLittleMemory sends 50 heavy queries at once to a process whose memory is limited to a
// sixth of the wire size of its spans, or to a twentieth in the soak tier.
func TestHeavyQueriesInLittleMemory(t *testing.T) {
	effort.Require(t, effort.Full)
	spans := effort.Rounds(t, int64(2_000_000), 2_000_000, 6_300_000)
	group, dir := memoryGroup(t, 128<<20), t.TempDir()
	within := loadAnHour(t, dir, spans)
	p := startInGroup(t, group, "--data-dir", dir, "--set", "ingester.log.min_free_bytes=0", "--set", "compactor.interval=1h")
	outlives(t, p, 50, heavyQueries, within)
}

// TestQuerierOfABucketInLittleMemory does the same for a querier. Most of its memory is available for
// queries, so many run concurrently. They prefetch, and count many series.
func TestQuerierOfABucketInLittleMemory(t *testing.T) {
	effort.Require(t, effort.Full)
	group, bucket := memoryGroup(t, 256<<20), harness.OnS3(s3test.Start(t))
	within := loadAnHour(t, t.TempDir(), 1_200_000, append(bucket[:len(bucket):len(bucket)], "--set", "ingester.block.max_bytes=16MiB", "--set", "compactor.interval=1h")...)
	p := startInGroup(t, group, append(bucket, "--data-dir", t.TempDir(), "--target=frontend,querier", "--set", "ring.enabled=true", "--set", "ring.port=0")...)
	testwait.Until(t, "the querier is in the ring", func() bool {
		status, _ := harness.Get(t, "http://"+p.Jaeger+"/api/services")
		return status == http.StatusOK
	})
	outlives(t, p, 20, []string{
		heavyQueries[0],
		"/api/metrics/query_range?q={} | rate() by (span.user.id)",
		"/api/metrics/query_range?q={} | quantile_over_time(duration, .9) by (name, resource.k8s.pod.name)",
		"/api/metrics/query_range?q={} | compare({ status = error })",
		"/api/search?limit=3000&spss=10&q={}",
	}, within)
}

// loadAnHour writes spans into blocks, and returns the query parameters for their time range.
func loadAnHour(t *testing.T, dir string, spans int64, args ...string) (within string) {
	t.Helper()
	const bytesOfSpan = 420 // at least
	p := harness.Start(t, dir, args...)
	began := time.Now().Add(-2 * time.Hour).Truncate(time.Second)
	load := exec.CommandContext(t.Context(), p.Cmd.Path, "load", "--replay", "--quiet", "--output=json", fmt.Sprint("--spans=", spans), "--window=1h", "--at="+began.Add(time.Hour).UTC().Format(time.RFC3339), "--url="+p.OTLPGRPC)
	out, err := load.Output()
	var report struct{ Bytes int64 }
	if err != nil || json.Unmarshal(out, &report) != nil || report.Bytes < spans*bytesOfSpan {
		t.Fatalf("%v: %d bytes were sent\n%s", err, report.Bytes, out)
	}
	t.Logf("%d MiB were sent", report.Bytes>>20)
	p.Flush(t)
	p.Stop(t, syscall.SIGTERM)
	return fmt.Sprintf("&start=%d&end=%d&step=60s", began.Unix(), began.Add(time.Hour).Unix())
}

// startInGroup runs clew with free ports in a cgroup.
func startInGroup(t *testing.T, group string, args ...string) *harness.Process {
	t.Helper()
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := harness.LaunchCommand(t, inMemoryGroup(t, group, bin, slices.Concat(harness.FreePorts(), args)...))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// outlives runs a number of queries from a list concurrently, then the first query on its own, and stops
// the process.
func outlives(t *testing.T, p *harness.Process, atOnce int, queries []string, within string) {
	t.Helper()
	answers := make([]string, atOnce)
	var wg sync.WaitGroup
	for i := range answers {
		wg.Go(func() { answers[i] = askHeavy(p, queries[i%len(queries)]+within) })
	}
	wg.Wait()
	count := map[string]int{}
	for i, a := range answers {
		if count[a]++; a != "whole" && a != "part" && a != "refused" {
			t.Errorf("%s: %s", queries[i%len(queries)], a)
		}
	}
	t.Logf("of %d answers are %v", atOnce, count)
	if count["whole"]+count["part"] == 0 {
		t.Error("all queries were refused")
	}
	if a := askHeavy(p, queries[0]+within); a != "whole" && a != "part" {
		t.Errorf("a query that is alone afterwards: %s", a)
	}
	select {
	case <-p.Done():
		t.Errorf("clew was killed: %v", p.Wait())
	default:
		p.Stop(t, syscall.SIGTERM)
	}
}

// askHeavy returns the outcome of a query: whole, part, refused, or a description of the error.
func askHeavy(p *harness.Process, query string) string {
	path, params, _ := strings.Cut(query, "?")
	values := url.Values{}
	for kv := range strings.SplitSeq(params, "&") {
		if k, v, ok := strings.Cut(kv, "="); ok {
			values.Set(k, v)
		}
	}
	resp, err := http.Get("http://" + p.Tempo + path + "?" + values.Encode())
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
