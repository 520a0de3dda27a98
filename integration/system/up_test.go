package system

import (
	"bufio"
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

// cluster is what make up runs, at an address of its own.
type cluster struct {
	host string
	data string // folder
	cmd  *exec.Cmd
	over chan error

	mu  sync.Mutex
	log strings.Builder
}

// up starts a cluster, and returns when all of it is ready.
func up(t *testing.T, host string, args ...string) *cluster {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has a loopback address for each cluster")
	}
	bin, err := harness.Clew()
	if err != nil {
		t.Fatal(err)
	}
	program, err := harness.Up()
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{host: host, data: t.TempDir(), over: make(chan error, 1)}
	c.cmd = exec.Command(program, append([]string{"-clew", bin, "-host", host, "-data", c.data}, args...)...)
	pipe, err := c.cmd.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := c.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		for lines := bufio.NewScanner(pipe); lines.Scan(); {
			c.mu.Lock()
			c.log.WriteString(lines.Text() + "\n")
			c.mu.Unlock()
		}
		c.over <- c.cmd.Wait()
	}()
	t.Cleanup(func() {
		c.cmd.Process.Kill()
		if t.Failed() {
			t.Logf("log of the cluster:\n%s", c.text())
		}
	})
	c.within(t, 10*time.Minute, `process \d+:`) // the first time, the S3 server is built
	c.await(t, "all are ready")
	return c
}

func (c *cluster) text() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

// await waits until a pattern is in the log, and returns what it matches last.
func (c *cluster) await(t *testing.T, pattern string) []string {
	t.Helper()
	return c.within(t, 2*time.Minute, pattern)
}

func (c *cluster) within(t *testing.T, most time.Duration, pattern string) []string {
	t.Helper()
	re := regexp.MustCompile(pattern)
	for begin := time.Now(); time.Since(begin) < most; time.Sleep(50 * time.Millisecond) {
		if all := re.FindAllStringSubmatch(c.text(), -1); len(all) > 0 {
			return all[len(all)-1]
		}
		select {
		case err := <-c.over:
			c.over <- err
			t.Fatalf("the cluster has ended: %v", err)
		default:
		}
	}
	t.Fatalf("not in the log within %v: %s", most, pattern)
	return nil
}

// run runs a tool of clew.
func (c *cluster) run(t *testing.T, args ...string) string {
	t.Helper()
	bin, _ := harness.Clew()
	out, err := exec.Command(bin, args...).CombinedOutput()
	if err != nil {
		t.Errorf("clew %s: %v\n%s", args[0], err, out)
	}
	return string(out)
}

// verify reads back what it writes, at once, through both frontends.
func (c *cluster) verify(t *testing.T) {
	t.Helper()
	for _, port := range []string{"3200", "3201"} {
		c.run(t, "verify", "--otlp-url", c.host+":4317", "--url", "http://"+c.host+":"+port, "--wait", "0")
	}
}

// lists returns how many LIST requests ingesters, queriers and compactors have sent to the bucket.
func (c *cluster) lists(t *testing.T) (n int) {
	t.Helper()
	for _, port := range []string{"3210", "3211", "3212", "3230", "3231", "3240", "3241"} {
		_, body := harness.Get(t, "http://"+c.host+":"+port+"/metrics")
		m := regexp.MustCompile(`clew_storage_s3_requests_total\{operation="list",tenant="[^"]*"\} (\d+)`).FindAllSubmatch(body, -1)
		if m == nil {
			t.Fatalf("port %s has no such metric", port) // each does so at its start
		}
		for _, m := range m {
			k, _ := strconv.Atoi(string(m[1]))
			n += k
		}
	}
	return n
}

// swept waits until the compactors have finished their startup sweep for leftovers of crashes. The sweep
// sends many LIST requests, and lists the uploads last.
func (c *cluster) swept(t *testing.T) {
	t.Helper()
	for _, port := range []string{"3240", "3241"} {
		testwait.Until(t, "the compactor at port "+port+" has listed uploads", func() bool {
			_, body := harness.Get(t, "http://"+c.host+":"+port+"/metrics")
			return bytes.Contains(body, []byte(`clew_storage_s3_requests_total{operation="list_uploads"`))
		})
	}
}

// limit sets a limit at one frontend, waits until a distributor enforces it, and then removes it at the
// other frontend.
func (c *cluster) limit(t *testing.T) {
	t.Helper()
	ask := func(method, port, path, state, body string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), method, "http://"+c.host+":"+port+path, strings.NewReader(body))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		if state != "" {
			r.Header.Set("If-Match", state)
		}
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode, resp.Header.Get("ETag")
	}
	push := func(want int) {
		t.Helper()
		testwait.NoError(t, fmt.Sprintf("a distributor answers a push with %d", want), func() error {
			code, _ := ask("POST", "4328", "/v1/traces", "", `{"resourceSpans":[{"scopeSpans":[{"spans":[{"traceId":"0102030405060708090a0b0c0d0e0f10","spanId":"0102030405060708"}]}]}]}`)
			if code != want {
				return fmt.Errorf("it answers with %d", code)
			}
			return nil
		})
	}
	push(http.StatusOK)
	code, state := ask("PATCH", "3200", "/api/overrides", "", `{"ingest":{"rate_bytes":1}}`)
	if code != http.StatusOK {
		t.Fatalf("set a limit: %d", code)
	}
	push(http.StatusTooManyRequests)
	if code, _ := ask("DELETE", "3201", "/api/overrides", state, ""); code != http.StatusOK {
		t.Fatalf("take it back: %d", code)
	}
	push(http.StatusOK)
}

// spans counts the spans other than Clew's own, and reports whether the result is complete.
func (c *cluster) spans(t *testing.T) (n int, whole bool) {
	t.Helper()
	_, body := harness.Get(t, "http://"+c.host+":3201/api/metrics/query?since=3h&q=%7B%20resource.service.name%20!~%20%22clew.*%22%20%7D%20%7C%20count_over_time()")
	m := regexp.MustCompile(`"value":(\d+)`).FindSubmatch(body)
	if m == nil {
		t.Fatalf("%s", body)
	}
	n, _ = strconv.Atoi(string(m[1]))
	return n, !bytes.Contains(body, []byte("PARTIAL"))
}

// TestUp runs a whole cluster, and kills an ingester. Acknowledged spans must be found, or the result must
// be temporarily marked incomplete.
func TestUp(t *testing.T) {
	effort.Require(t, effort.Full)
	t.Parallel()
	c := up(t, "127.77.1.1", "-restart-after", "5s")
	out, err := exec.Command(c.cmd.Path, "-host", c.host, "-data", t.TempDir()).CombinedOutput()
	if err == nil || !strings.Contains(string(out), "port 4317 on "+c.host+", for ports.otlp_grpc of distributor-1, is in use") {
		t.Errorf("a second one at the same address: %v\n%s", err, out)
	}
	c.verify(t)
	// The first query for a tenant without a manifest lists the bucket to look for blocks. Which process
	// gets that query is random, so a manifest is created here.
	flush(t, &system{name: "the cluster", ingesters: []string{"http://" + c.host + ":3210", "http://" + c.host + ":3211", "http://" + c.host + ":3212"}})
	c.swept(t)
	lists := c.lists(t)
	c.run(t, "load", "--url", c.host+":4317", "--replay", "--spans", "20000", "--quiet")
	count := func() bool {
		t.Helper()
		n, whole := c.spans(t)
		if whole && n < 20000 {
			t.Errorf("%d spans of 20000 and some, and the answer does not say so", n)
		}
		return whole
	}
	if !count() {
		t.Error("incomplete without a reason")
	}
	c.limit(t)
	if n := c.lists(t); n != lists {
		t.Errorf("%d requests have listed the bucket while spans were written and read", n-lists)
	}
	pid, _ := strconv.Atoi(c.await(t, `ingester-2 .* process (\d+):`)[1])
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	testwait.Until(t, "answers are whole", count)
	t.Logf("answers are whole %s after an ingester was killed", time.Since(began).Round(10*time.Millisecond))
	c.verify(t)
	c.await(t, "ingester-2 .* ended: signal: killed; started again")
	c.await(t, `(?s)ended: signal: killed.*ingester-1 [^\n]* name=ingester-2 [^\n]* state=ACTIVE`)
	testwait.Until(t, "the ingester has read its log", count)
	c.verify(t)
	if err := c.cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-c.over:
		if err != nil {
			t.Errorf("ended with %v", err)
		}
	case <-time.After(2 * time.Minute):
		t.Fatal("does not stop")
	}
	if n := strings.Count(c.text(), "msg=stopped"); n != 11 {
		t.Errorf("%d of 11 processes have stopped in order", n)
	}
}
