// Package integration tests Clew as its users run it: as a process, over its
// ports.
package integration

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// binaries are built once each, into one folder.
var (
	folder      = sync.OnceValues(func() (string, error) { return os.MkdirTemp("", "clew-integration") })
	clew        = sync.OnceValues(func() (string, error) { return build("clew") })
	clewToCrash = sync.OnceValues(func() (string, error) { return buildWith("clew-to-crash", "storage/failpoint.armed=yes") })
	makeUp      = sync.OnceValues(func() (string, error) { return buildCommand("up", "cmd/internal/up") })
)

func build(name string, flags ...string) (string, error) {
	return buildCommand(name, "cmd/clew", flags...)
}

// buildWith links a clew in which a variable has another value. Nothing is compiled for that.
func buildWith(name, variable string, flags ...string) (string, error) {
	return build(name, append([]string{"-ldflags", "-s -X '" + module + variable + "'"}, flags...)...)
}

func buildCommand(name, command string, flags ...string) (string, error) {
	dir, err := folder()
	if err != nil {
		return "", err
	}
	bin := filepath.Join(dir, name)
	if made, err := os.ReadFile("../build/" + name); err == nil { // go build keeps it if it is up to date
		if err := os.WriteFile(bin, made, 0o755); err != nil {
			return "", err
		}
	}
	args := append([]string{"build", "-o", bin}, flags...)
	cmd := exec.Command("go", append(args, module+command)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as it is released; an empty root folder is enough for it
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return bin, nil
}

// TestMain has more tests run side by side than there are processors: they mostly wait for
// clocks and processes. Clew collects garbage as its users have it, whatever holds for tests.
func TestMain(m *testing.M) {
	flag.Parse()
	os.Unsetenv("GOGC")
	if f := flag.Lookup("test.parallel"); f.Value.String() == strconv.Itoa(runtime.GOMAXPROCS(0)) {
		_ = f.Value.Set(strconv.Itoa(2 * runtime.GOMAXPROCS(0))) // it is a number
	}
	code := m.Run()
	if dir, err := folder(); err == nil {
		os.RemoveAll(dir)
	}
	os.Exit(code)
}

// inOtherProcesses skips a test under -short in which all of Clew runs in other processes. These are
// built without the race detector, which would only slow the test down.
func inOtherProcesses(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("the race detector sees nothing of other processes")
	}
}

// process is a running clew.
type process struct {
	cmd                *exec.Cmd
	otlpGRPC, otlpHTTP string
	jaeger, tempo      string
	exited             chan error
	mu                 sync.Mutex
	log                strings.Builder
	conn               *grpc.ClientConn
}

// start runs clew on dataDir with free ports, and stops it with the test. It returns when the log
// has been read: until then answers say that they are incomplete, also if the log is empty.
func start(t *testing.T, dataDir string, args ...string) *process {
	t.Helper()
	p := startReplaying(t, dataDir, args...)
	testwait.Until(t, "the log has been read", func() bool { // a member of a ring may not be ready before others start
		_, body := get(t, "http://"+p.tempo+"/ready")
		return !strings.Contains(string(body), "reading the log")
	})
	return p
}

// startReplaying is start that returns as soon as the ports are open.
func startReplaying(t *testing.T, dataDir string, args ...string) *process {
	t.Helper()
	bin, err := clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := launch(t, bin, nil, dataDir, args...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// freePorts are the arguments with which a process opens no port that others may have.
func freePorts() (args []string) {
	for _, port := range []string{"otlp_grpc", "otlp_http", "jaeger", "jaeger_query_grpc", "tempo", "tempo_grpc", "internal",
		"jaeger_http", "jaeger_grpc", "jaeger_compact", "jaeger_binary", "zipkin", "sampling_http", "sampling_grpc"} {
		args = append(args, "--set", "ports."+port+"=0")
	}
	return args
}

// launch is start for a program that may end before it is up: that is an error.
func launch(t *testing.T, bin string, env []string, dataDir string, args ...string) (*process, error) {
	t.Helper()
	args = slices.Concat([]string{"--data-dir", dataDir, "--set", "ingester.log.min_free_bytes=0"}, freePorts(), args)
	cmd := exec.Command(bin, args...)
	cmd.Env = append(os.Environ(), env...)
	return launchCommand(t, cmd)
}

// launchCommand is launch for a command that runs clew.
func launchCommand(t *testing.T, cmd *exec.Cmd) (*process, error) {
	t.Helper()
	p := &process{cmd: cmd}
	t.Cleanup(func() {
		if t.Failed() {
			p.mu.Lock()
			defer p.mu.Unlock()
			t.Logf("log of clew:\n%s", p.log.String())
		}
	})
	err := p.run(t, &p.log)
	if err != nil {
		return p, err
	}
	if p.conn, err = grpc.NewClient(p.otlpGRPC, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.conn.Close() })
	return p, nil
}

// run starts the process, and returns when its ports are open. It ends with the test.
func (p *process) run(t *testing.T, log io.Writer) error {
	p.exited = make(chan error, 1)
	pipe, err := p.cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := p.cmd.Start(); err != nil {
		return err
	}
	t.Cleanup(func() { p.cmd.Process.Kill() })
	up := make(chan struct{})
	go func() {
		lines := bufio.NewScanner(pipe)
		for lines.Scan() {
			line := lines.Text()
			p.mu.Lock()
			fmt.Fprintln(log, line)
			p.mu.Unlock()
			for prefix, to := range map[string]*string{"OTLP gRPC": &p.otlpGRPC, "OTLP HTTP": &p.otlpHTTP, "UI": &p.jaeger, "Tempo API, /metrics": &p.tempo, "/metrics, /status": &p.tempo} {
				if f := strings.Fields(line); strings.HasPrefix(line, prefix) && len(f) > 0 {
					*to = f[len(f)-1]
				}
			}
			if strings.Contains(line, "msg=started") {
				close(up)
			}
		}
		p.exited <- p.cmd.Wait()
	}()
	select {
	case <-up:
		return nil
	case err := <-p.exited:
		p.exited <- err
		return fmt.Errorf("clew ended at start: %w", err)
	case <-time.After(5 * time.Minute): // make run builds it first
		return errors.New("clew does not start")
	}
}

// stop sends a signal and waits for the end.
func (p *process) stop(t *testing.T, sig syscall.Signal) time.Duration {
	t.Helper()
	begin := time.Now()
	p.cmd.Process.Signal(sig)
	select {
	case err := <-p.exited:
		if sig == syscall.SIGTERM && err != nil {
			t.Errorf("clew ended with %v", err)
		}
	case <-time.After(2 * time.Minute):
		t.Fatalf("clew runs on after %v", sig)
	}
	return time.Since(begin)
}

func (p *process) export(ctx context.Context, req *collectortrace.ExportTraceServiceRequest) (*collectortrace.ExportTraceServiceResponse, error) {
	return collectortrace.NewTraceServiceClient(p.conn).Export(ctx, req)
}

// send is export for a traffic.
func (p *process) send(ctx context.Context, req *collectortrace.ExportTraceServiceRequest) error {
	_, err := p.export(ctx, req)
	return err
}

// get returns status and body of a GET.
func get(t *testing.T, url string, header ...string) (int, []byte) {
	t.Helper()
	req, err := http.NewRequest(http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, body
}

// metric returns the sum of a metric over its labels.
func (p *process) metric(t *testing.T, name string) (sum float64) {
	t.Helper()
	_, body := get(t, "http://"+p.tempo+"/metrics")
	for line := range strings.Lines(string(body)) {
		rest, ok := strings.CutPrefix(line, name)
		if !ok || rest[0] != ' ' && rest[0] != '{' {
			continue
		}
		v, err := strconv.ParseFloat(strings.TrimSpace(rest[strings.LastIndexByte(rest, ' '):]), 64)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		sum += v
	}
	return sum
}

// spansOf returns the spans of a trace.
func (p *process) spansOf(t *testing.T, id trace.ID) []*tracepb.Span {
	t.Helper()
	spans, said, err := p.ask(t.Context(), id)
	if err != nil || said != "" {
		t.Fatalf("trace %s: %v %s", id, err, said)
	}
	return spans
}

// ask returns the spans of a trace, over Tempo's v2 API as protobuf, and what the
// answer says of its completeness.
func (p *process) ask(ctx context.Context, id trace.ID) (spans []*tracepb.Span, said string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.tempo+"/api/v2/traces/"+id.String(), nil)
	if err != nil {
		return nil, "", err
	}
	req.Header.Set("Accept", "application/protobuf")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return nil, "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, "", err
	}
	said = resp.Header.Get("Clew-Completeness")
	if resp.StatusCode == http.StatusGatewayTimeout {
		return nil, said, errLate
	}
	if resp.StatusCode != http.StatusOK {
		return nil, said, fmt.Errorf("%w: %d %s", errStatus, resp.StatusCode, body)
	}
	spans, err = parseV2(body)
	return spans, said, err
}

// parseV2 returns the spans in an answer of Tempo's v2 API.
func parseV2(body []byte) (spans []*tracepb.Span, err error) {
	for i := 0; i < len(body); {
		f, n := trace.NextField(body, i)
		if n < 0 {
			return nil, fmt.Errorf("%w: no protobuf", errStatus)
		}
		if f.Num == 1 {
			var data tracepb.TracesData
			if err := proto.Unmarshal(f.Data, &data); err != nil {
				return nil, fmt.Errorf("%w: %w", errStatus, err)
			}
			spans = append(spans, spansIn(&data)...)
		}
		i = n
	}
	return spans, nil
}

// errStatus is an answer of clew, in place of none; errLate says that there is none
// within frontend.query_timeout.
var (
	errStatus = errors.New("answer")
	errLate   = errors.New("no answer in time")
)

// awaitReady waits until the process says that it is ready.
func (p *process) awaitReady(t *testing.T) {
	t.Helper()
	testwait.Until(t, "the log has been read", func() bool {
		code, body := get(t, "http://"+p.tempo+"/ready")
		return code == 200 && strings.TrimSpace(string(body)) == "ready"
	})
}
