package harness

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/internal/child"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// Process is a running clew.
type Process struct {
	*child.Process
	OTLPGRPC, OTLPHTTP string
	Jaeger, Tempo      string
	conn               *grpc.ClientConn

	mu  sync.Mutex
	log strings.Builder
}

// Start runs clew on dataDir with free ports, and kills it when the test ends. It returns after the WAL
// has been replayed, because until then responses are marked incomplete, even if the WAL is empty.
func Start(t *testing.T, dataDir string, args ...string) *Process {
	t.Helper()
	p := StartReplaying(t, dataDir, args...)
	testwait.Until(t, "the log has been read", func() bool { // a ring member may not become ready until others start
		_, body := Get(t, "http://"+p.Tempo+"/ready")
		return !strings.Contains(string(body), "reading the log")
	})
	return p
}

// StartReplaying is like Start, but returns as soon as the ports are open.
func StartReplaying(t *testing.T, dataDir string, args ...string) *Process {
	t.Helper()
	bin, err := Clew()
	if err != nil {
		t.Fatal(err)
	}
	p, err := Launch(t, bin, nil, dataDir, args...)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// FreePorts returns the arguments that make a process listen only on free ports.
func FreePorts() (args []string) {
	for _, port := range []string{"otlp_grpc", "otlp_http", "jaeger", "jaeger_query_grpc", "tempo", "tempo_grpc", "internal",
		"jaeger_http", "jaeger_grpc", "jaeger_compact", "jaeger_binary", "zipkin", "sampling_http", "sampling_grpc"} {
		args = append(args, "--set", "ports."+port+"=0")
	}
	return args
}

// Launch starts the binary bin, and returns an error if it exits before it is up.
func Launch(t *testing.T, bin string, env []string, dataDir string, args ...string) (*Process, error) {
	t.Helper()
	args = slices.Concat([]string{"--data-dir", dataDir, "--set", "ingester.log.min_free_bytes=0"}, FreePorts(), args)
	cmd := exec.Command(bin, args...)
	cmd.Env = append(os.Environ(), env...)
	return LaunchCommand(t, cmd)
}

// LaunchCommand is like Launch for any command that runs clew.
func LaunchCommand(t *testing.T, cmd *exec.Cmd) (*Process, error) {
	t.Helper()
	p, err := LaunchLogging(t, cmd, io.Discard)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("log of clew:\n%s", p.Log())
		}
	})
	if err != nil {
		return p, err
	}
	if p.conn, err = grpc.NewClient(p.OTLPGRPC, grpc.WithTransportCredentials(insecure.NewCredentials())); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.conn.Close() })
	return p, nil
}

// panics matches a panic that ended Clew, and one that Clew recovered from and logged.
var panics = regexp.MustCompile(`^(panic|fatal error): | panic=`)

// LaunchLogging is the way in which all tests start clew. It copies the output to log, and returns when the ports are open.
// The process is killed when the test ends. The test fails if the process has panicked.
func LaunchLogging(t *testing.T, cmd *exec.Cmd, log io.Writer) (*Process, error) {
	p := new(Process)
	up := make(chan struct{})
	var crash atomic.Pointer[string]
	var err error
	p.Process, err = child.Start(cmd, func(line string) {
		fmt.Fprintln(log, line)
		p.read(line)
		if panics.MatchString(line) {
			crash.CompareAndSwap(nil, &line)
		}
		if strings.Contains(line, "msg=started") {
			close(up)
		}
	})
	if err != nil {
		return p, err
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		// A cluster hides the loss of one process, so the test itself may not notice a panic.
		if line := crash.Load(); line != nil {
			t.Errorf("clew has panicked: %.2000s", *line) // the cause is at the top of the stack
		}
	})
	select {
	case <-up:
		return p, nil
	case <-p.Done():
		return p, fmt.Errorf("clew ended at start: %w", p.Wait())
	case <-time.After(5 * time.Minute): // make run builds it first
		return p, errors.New("clew does not start")
	}
}

// read keeps a line of the output, and takes an address from it.
func (p *Process) read(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintln(&p.log, line)
	for prefix, to := range map[string]*string{"OTLP gRPC": &p.OTLPGRPC, "OTLP HTTP": &p.OTLPHTTP, "UI": &p.Jaeger, "Tempo API, /metrics": &p.Tempo, "/metrics, /status": &p.Tempo} {
		if f := strings.Fields(line); strings.HasPrefix(line, prefix) {
			*to = f[len(f)-1]
		}
	}
}

// Log returns all that the process has printed.
func (p *Process) Log() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.log.String()
}

// Stop sends a signal, waits for the process to exit, and returns how long that took.
func (p *Process) Stop(t *testing.T, sig syscall.Signal) time.Duration {
	t.Helper()
	begin := time.Now()
	if err := p.End(sig, 2*time.Minute); err != nil {
		t.Error(err)
	}
	return time.Since(begin)
}

func (p *Process) Export(ctx context.Context, req *collectortrace.ExportTraceServiceRequest) (*collectortrace.ExportTraceServiceResponse, error) {
	return collectortrace.NewTraceServiceClient(p.conn).Export(ctx, req)
}

// Send is Export with the signature that Traffic.Push needs.
func (p *Process) Send(ctx context.Context, req *collectortrace.ExportTraceServiceRequest) error {
	_, err := p.Export(ctx, req)
	return err
}

// Get returns the status and the body of a GET request. header alternates names and values.
func Get(t *testing.T, url string, header ...string) (int, []byte) {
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

// Metric returns the sum of a metric over its labels.
func (p *Process) Metric(t *testing.T, name string) (sum float64) {
	t.Helper()
	_, body := Get(t, "http://"+p.Tempo+"/metrics")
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

// Stall is the shortest timeout of a query's sources. A query that takes as long on a busy machine may say that it is
// incomplete. So may those of the next seconds, which skip the ingester that was slow.
const Stall = time.Second

// SpansOf returns the spans of a trace, from a complete answer. It asks again only after a Stall.
func (p *Process) SpansOf(t *testing.T, id trace.ID) []*tracepb.Span {
	t.Helper()
	began := time.Now()
	spans, said, err := p.Ask(t.Context(), id)
	if said != "" && time.Since(began) >= Stall {
		testwait.Until(t, "an answer is complete after a stall", func() bool {
			spans, said, err = p.Ask(t.Context(), id)
			return said == ""
		})
	}
	if err != nil || said != "" {
		t.Fatalf("trace %s: %v %s", id, err, said)
	}
	return spans
}

// Ask fetches a trace as protobuf from Tempo's v2 API. It returns the spans and the Clew-Completeness
// header.
func (p *Process) Ask(ctx context.Context, id trace.ID) (spans []*tracepb.Span, said string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+p.Tempo+"/api/v2/traces/"+id.String(), nil)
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
		return nil, said, ErrLate
	}
	if resp.StatusCode != http.StatusOK {
		return nil, said, fmt.Errorf("%w: %d %s", ErrStatus, resp.StatusCode, body)
	}
	spans, err = ParseV2(body)
	return spans, said, err
}

// ParseV2 returns the spans in a response of Tempo's v2 API.
func ParseV2(body []byte) (spans []*tracepb.Span, err error) {
	for i := 0; i < len(body); {
		f, n := trace.NextField(body, i)
		if n < 0 {
			return nil, fmt.Errorf("%w: no protobuf", ErrStatus)
		}
		if f.Num == 1 {
			var data tracepb.TracesData
			if err := proto.Unmarshal(f.Data, &data); err != nil {
				return nil, fmt.Errorf("%w: %w", ErrStatus, err)
			}
			spans = append(spans, SpansIn(&data)...)
		}
		i = n
	}
	return spans, nil
}

// ErrStatus means that clew responded, but with an error or an invalid body. ErrLate means that the query
// exceeded frontend.query_timeout.
var (
	ErrStatus = errors.New("answer")
	ErrLate   = errors.New("no answer in time")
)

// AwaitReady waits until the process says that it is ready.
func (p *Process) AwaitReady(t *testing.T) {
	t.Helper()
	testwait.Until(t, "the log has been read", func() bool {
		code, body := Get(t, "http://"+p.Tempo+"/ready")
		return code == 200 && strings.TrimSpace(string(body)) == "ready"
	})
}
