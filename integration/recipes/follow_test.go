package recipes

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	"github.com/clewtrace/clew/integration/harness"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
)

const (
	callerTrace = "5b4c3d2e1f0011225b4c3d2e1f001122"
	callerSpan  = "1f0011225b4c3d2e"
)

// A request asks a program to split a bill. It fails for 0 people.
type request struct {
	people      int
	traceparent string
}

// Five requests leave the sampling to the program, so a sampler of 10 % cannot pass by luck.
var requests = []request{{people: 1}, {people: 2}, {people: 0}, {people: 3}, {people: 4},
	{people: 5, traceparent: "00-" + callerTrace + "-" + callerSpan + "-01"}}

// follow sets the manual's variables, runs the recipe's commands, sends the requests, and checks their spans.
func follow(t *testing.T, r recipe, p *project, clew *backend) {
	s := sectionOf(t, cmp.Or(r.page, recipesPage), r.heading)
	var general section
	if r.page == "" {
		general = sectionOf(t, "send-data.md", "Send data")
	}
	tenants := sectionOf(t, "send-data.md", "Tenants")
	for _, line := range slices.Concat(general.exports, tenants.exports, s.exports) {
		p.exports = append(p.exports, clew.readdress(line))
	}
	address := chooseAddress(t, p)
	last := len(s.commands) - 1
	p.run(t, s.commands[:last]...)
	if r.lint != "" {
		p.run(t, r.lint)
	}
	program := start(t, p, s.commands[last])

	for _, req := range requests {
		var failed bool
		if r.worker {
			failed = sendTask(t, p, req)
		} else {
			program.awaitListening(t, address)
			failed = sendHTTP(t, address, req)
		}
		if failed != (req.people == 0) {
			t.Fatalf("the request for %d people failed: %v", req.people, failed)
		}
	}
	testwait.NoError(t, "Clew has all requests", func() error { return checkArrived(r, clew.spans(t)) })
	if r.drive != nil {
		r.drive(address)
	}
	program.stop(t, r.ctrlC) // some exporters send only now
	checkTraces(t, requestSpans(clew.spans(t)))
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	return listener.Addr().String()
}

// chooseAddress gives the program a free port on loopback, in the variables of each framework.
func chooseAddress(t *testing.T, p *project) string {
	address := freeAddress(t)
	host, port, _ := net.SplitHostPort(address)
	p.export("SERVER_ADDRESS", host)
	p.export("SERVER_PORT", port)
	p.export("PORT", port)
	p.export("QUARKUS_HTTP_HOST", host)
	p.export("QUARKUS_HTTP_PORT", port)
	p.export("UVICORN_PORT", port)
	p.export("GUNICORN_CMD_ARGS", "--no-control-socket --bind "+address)
	p.export("SHOP_ADDRESS", address)
	return address
}

// A running is a program that has been started.
type running struct {
	process *os.Process
	output  string // the path of a file
	exited  chan struct{}
}

// start runs a command in the background. Its output is logged if the test fails.
func start(t *testing.T, p *project, line string) *running {
	output, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer output.Close()
	cmd := p.command(t, "exec "+line)
	cmd.Stdout = output
	cmd.Stderr = output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	r := &running{process: cmd.Process, output: output.Name(), exited: make(chan struct{})}
	go func() {
		cmd.Wait()
		close(r.exited)
	}()
	t.Cleanup(func() {
		<-r.exited
		if t.Failed() {
			t.Logf("output of %s:\n%s", line, readFile(t, r.output))
		}
	})
	return r
}

func (r *running) hasExited() bool {
	select {
	case <-r.exited:
		return true
	default:
		return false
	}
}

// awaitListening only connects, because a request would have a span.
func (r *running) awaitListening(t *testing.T, address string) {
	testwait.NoError(t, "the program listens", func() error {
		if r.hasExited() {
			t.Fatal("the program does not start")
		}
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

func (r *running) stop(t *testing.T, ctrlC bool) {
	signal := syscall.SIGTERM
	if ctrlC {
		signal = syscall.SIGINT
	}
	if err := r.process.Signal(signal); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the program has stopped", r.hasExited)
}

func sendHTTP(t *testing.T, address string, req request) (failed bool) {
	var header []string
	if req.traceparent != "" {
		header = []string{"traceparent", req.traceparent}
	}
	status, body := harness.Get(t, fmt.Sprintf("http://%s/split/%d", address, req.people), header...)
	if status != http.StatusOK && status != http.StatusInternalServerError {
		t.Fatalf("the program answers %d %s", status, body)
	}
	return status != http.StatusOK
}

func sendTask(t *testing.T, p *project, req request) (failed bool) {
	out, err := p.command(t, fmt.Sprintf("python shop.py %d '%s'", req.people, req.traceparent)).CombinedOutput()
	if err != nil {
		t.Fatalf("sending a task: %v\n%s", err, out)
	}
	return !strings.Contains(string(out), "SUCCESS")
}

// requestSpans returns the server and consumer spans that are named after the route or the task.
func requestSpans(spans []*tracepb.Span) (found []*tracepb.Span) {
	for _, s := range spans {
		incoming := s.Kind == tracepb.Span_SPAN_KIND_SERVER || s.Kind == tracepb.Span_SPAN_KIND_CONSUMER
		if incoming && strings.Contains(s.Name, "split") {
			found = append(found, s)
		}
	}
	return found
}

// checkArrived says what is still missing.
func checkArrived(r recipe, spans []*tracepb.Span) error {
	if n := len(requestSpans(spans)); n < len(requests) {
		var names []string
		for _, s := range spans {
			names = append(names, fmt.Sprintf("%s (%s)", s.Name, s.Kind))
		}
		return fmt.Errorf("%s has %d of %d requests among the spans %q", service, n, len(requests), names)
	}
	if r.logs && !slices.ContainsFunc(spans, hasLogRecord) {
		return errors.New("the failed request has no log record")
	}
	return nil
}

func hasLogRecord(s *tracepb.Span) bool {
	isMark := func(a *commonpb.KeyValue) bool { return a.Key == "clew.log" }
	return slices.ContainsFunc(s.Events, func(e *tracepb.Span_Event) bool { return slices.ContainsFunc(e.Attributes, isMark) })
}

// checkTraces checks that each request has one span and its own trace, which is its caller's if it has a caller.
func checkTraces(t *testing.T, spans []*tracepb.Span) {
	parents := map[string]string{} // by trace ID
	for _, s := range spans {
		parents[hex.EncodeToString(s.TraceId)] = hex.EncodeToString(s.ParentSpanId)
		if s.Name != spans[0].Name {
			t.Errorf("requests of one route have the names %q and %q", spans[0].Name, s.Name)
		}
	}
	if len(spans) != len(requests) || len(parents) != len(requests) {
		t.Errorf("%d requests have %d spans in %d traces", len(requests), len(spans), len(parents))
	}
	if parents[callerTrace] != callerSpan {
		t.Errorf("no request continues its caller's trace: the traces and parents are %v", parents)
	}
	for trace, parent := range parents {
		if trace != callerTrace && parent != "" {
			t.Errorf("a request without a caller has the parent %s", parent)
		}
	}
}
