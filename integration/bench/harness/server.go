package harness

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/child"
)

// errEnded stands in for the error of a process that unexpectedly exited with success.
var errEnded = errors.New("without an error")

// Server is a clew process.
type Server struct {
	process *child.Process
	DataDir string
	Ports   [portCount]int
	Started time.Time // just before the process was started
	Client  *http.Client
	ops     Port         // the port of its status endpoints
	last    atomic.Int64 // size of the last response, as a size hint for the next
}

// Start runs the server on free ports with its data in dataDir. It does not
// wait for anything.
func Start(binary, dataDir, logFile string, settings ...string) (*Server, error) {
	s := &Server{DataDir: dataDir, Client: &http.Client{Timeout: time.Minute}, ops: PortTempo}
	args := []string{"--data-dir", dataDir}
	for d, key := range portKeys {
		for s.Ports[d] == 0 || slices.Contains(s.Ports[:d], s.Ports[d]) { // a released port may be returned again
			var err error
			if s.Ports[d], err = freePort(); err != nil {
				return nil, err
			}
		}
		args = append(args, "--set", key+"="+strconv.Itoa(s.Ports[d]))
	}
	for _, set := range settings {
		if set == "target=gateway" {
			s.ops = portGatewayOps
		}
		args = append(args, "--set", set)
	}
	return s.start(binary, args, logFile)
}

// StartOther runs another program than clew, with one port for everything. args gets its address.
func StartOther(binary, dataDir, logFile string, args func(addr string) []string) (*Server, error) {
	s := &Server{DataDir: dataDir, Client: &http.Client{Timeout: time.Minute}}
	port, err := freePort()
	if err != nil {
		return nil, err
	}
	for d := range s.Ports {
		s.Ports[d] = port
	}
	return s.start(binary, args(s.Addr(PortJaeger)), logFile)
}

func (s *Server) start(binary string, args []string, logFile string) (*Server, error) {
	log, err := os.OpenFile(logFile, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	s.Started = time.Now()
	s.process, err = child.Start(exec.Command(binary, args...), func(line string) { fmt.Fprintln(log, line) })
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start the server: %w", err), log.Close())
	}
	go func() {
		<-s.process.Done()
		_ = log.Close()
	}()
	return s, nil
}

// freePort finds a port that nobody listens on at the moment.
func freePort() (int, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return 0, fmt.Errorf("find a free port: %w", err)
	}
	defer func() { _ = l.Close() }()
	return l.Addr().(*net.TCPAddr).Port, nil
}

func (s *Server) PID() int                       { return s.process.Cmd.Process.Pid }
func (s *Server) Addr(d Port) string             { return "127.0.0.1:" + strconv.Itoa(s.Ports[d]) }
func (s *Server) URL(d Port, path string) string { return "http://" + s.Addr(d) + path }

// Get returns the body of an answer with status 200.
func (s *Server) Get(d Port, path string, header http.Header) ([]byte, error) {
	req, err := http.NewRequest(http.MethodGet, s.URL(d, path), nil)
	if err != nil {
		return nil, err
	}
	if header != nil {
		req.Header = header
	}
	resp, err := s.Client.Do(req)
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	body := bytes.NewBuffer(make([]byte, 0, s.last.Load()+bytes.MinRead))
	if _, err := body.ReadFrom(resp.Body); err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return body.Bytes(), &StatusError{Code: resp.StatusCode, Path: path, Body: body.Bytes()}
	}
	s.last.Store(int64(body.Len()))
	return body.Bytes(), nil
}

type StatusError struct {
	Code int
	Path string
	Body []byte
}

func (e *StatusError) Error() string {
	path, _, _ := strings.Cut(e.Path, "?")
	return fmt.Sprintf("GET %s: HTTP %d %.120s", path, e.Code, strings.TrimSpace(string(e.Body)))
}

// WaitFor polls until ok returns true. It fails when the process ends, the
// time is up or ctx is done.
func (s *Server) WaitFor(ctx context.Context, what string, within, every time.Duration, ok func() bool) error {
	deadline := time.Now().Add(within)
	for {
		if ok() {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: not after %v", what, within)
		}
		select {
		case <-s.process.Done():
			return fmt.Errorf("%s: the server ended (%w): %s", what, cmp.Or(s.process.Wait(), errEnded), s.LogTail())
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(every):
		}
	}
}

// waitUp waits until the server responds. WaitRead also waits until it has replayed its WAL.
func (s *Server) waitUp(ctx context.Context) error {
	return s.WaitFor(ctx, "start", time.Minute, 2*time.Millisecond, func() bool {
		_, err := s.Get(s.ops, readyPath, nil)
		return err == nil
	})
}

func (s *Server) WaitRead(ctx context.Context) error {
	return s.WaitFor(ctx, "replay the WAL", 2*time.Minute, 5*time.Millisecond, func() bool {
		body, err := s.Get(PortTempo, readyPath, nil)
		return err == nil && strings.TrimSpace(string(body)) == readyText
	})
}

// Build flushes all acknowledged spans to blocks.
func (s *Server) Build(ctx context.Context) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, s.URL(PortTempo, flushPath), nil)
	if err != nil {
		return err
	}
	flusher := &http.Client{Timeout: 5 * time.Minute}
	resp, err := flusher.Do(req)
	if err != nil {
		return fmt.Errorf("flush: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	body, _ := io.ReadAll(io.LimitReader(resp.Body, 200))
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("flush: HTTP %d %s", resp.StatusCode, strings.TrimSpace(string(body)))
	}
	return nil
}

// Flush flushes all spans to blocks, and waits until no live spans remain and the process is idle.
func (s *Server) Flush(ctx context.Context) error {
	if err := s.Build(ctx); err != nil {
		return err
	}
	err := s.WaitFor(ctx, "everything in blocks", 5*time.Minute, 20*time.Millisecond, func() bool {
		values, err := s.Metrics()
		if err != nil {
			return false
		}
		for _, name := range LiveMetrics {
			if v, ok := values[name]; ok && v != 0 {
				return false
			}
		}
		return true
	})
	if err != nil {
		return err
	}
	return s.WaitQuiet(ctx)
}

// WaitQuiet waits until the process has used next to no CPU for half a second.
func (s *Server) WaitQuiet(ctx context.Context) error {
	var last time.Duration // 0 at the first look, which has nothing to compare with
	return s.WaitFor(ctx, "become idle", 2*time.Minute, 500*time.Millisecond, func() bool {
		now, err := host.CPU(s.PID())
		quiet := err == nil && last > 0 && now-last <= 20*time.Millisecond
		last = now
		return quiet
	})
}

// Metrics returns the values of /metrics, summed by metric name.
func (s *Server) Metrics() (map[string]float64, error) {
	body, err := s.Get(PortTempo, "/metrics", http.Header{"Accept-Encoding": {"identity"}}) // gzip would add to the CPU time
	if err != nil {
		return nil, err
	}
	return ParseMetrics(string(body)), nil
}

func ParseMetrics(text string) map[string]float64 {
	values := make(map[string]float64)
	for line := range strings.Lines(text) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		series, value, ok := cutLast(strings.TrimSpace(line), ' ')
		if !ok {
			continue
		}
		name, _, _ := strings.Cut(series, "{")
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] += v
		}
	}
	return values
}

func cutLast(s string, sep byte) (before, after string, ok bool) {
	i := strings.LastIndexByte(s, sep)
	if i < 0 {
		return s, "", false
	}
	return s[:i], s[i+1:], true
}

// BlockBytes adds up the files of all blocks.
func (s *Server) BlockBytes() (bytes int64, files int, err error) {
	err = filepath.WalkDir(s.DataDir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		inside := strings.TrimPrefix(path, s.DataDir)
		if !strings.Contains(filepath.ToSlash(inside), "/"+BlockFolder+"/") {
			return nil
		}
		info, err := e.Info()
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil {
			bytes += info.Size()
			files++
		}
		return err
	})
	return bytes, files, err
}

// Stop asks the server to end and returns how long that took.
func (s *Server) Stop() (time.Duration, error) {
	began := time.Now()
	defer s.Kill()
	err := s.process.End(syscall.SIGTERM, time.Minute)
	return time.Since(began), err
}

// Kill stops the server with SIGKILL. The server may have exited already.
func (s *Server) Kill() { s.process.Kill() }

// LogTail is the end of what the server printed.
func (s *Server) LogTail() string { return s.process.Tail() }

// Post pushes an OTLP request.
func (s *Server) Post(body []byte) error { return s.PostTo("/v1/traces", body) }

// PostTo pushes an OTLP request to a path.
func (s *Server) PostTo(path string, body []byte) error {
	resp, err := s.Client.Post(s.URL(PortOTLPHTTP, path), "application/x-protobuf", bytes.NewReader(body))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = &StatusError{Code: resp.StatusCode, Path: path, Body: answer}
	}
	return err
}

// CPUOf returns the CPU time that a server uses during a call.
func CPUOf(s *Server, call func() error) (time.Duration, error) {
	before, err := host.CPU(s.PID())
	if err == nil {
		err = call()
	}
	after, failed := host.CPU(s.PID())
	return after - before, errors.Join(err, failed)
}
