// Package peer compares the CPU time of Jaeger's queries in Clew with that in VictoriaTraces, and in another
// binary of Clew. All servers get the same requests, and take turns at each kind of query.
package peer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
	"github.com/clewtrace/clew/internal/loadgen/drive"
)

// server is a process with the paths of its APIs.
type server struct {
	*harness.Server
	name   string
	push   string // of OTLP
	jaeger string // what precedes /api
	settle func(context.Context) error
}

// Part prints a table with a row for each kind of query.
func Part(l *harness.Rig, out io.Writer) error {
	if l.Peer == "" && l.Against == "" {
		return errors.New("name a binary to compare with: -peer BINARY, -against BINARY, or both")
	}
	servers, err := startAll(l)
	for _, s := range servers {
		defer l.Discard(s.Server)
	}
	if err != nil {
		return err
	}
	sent, err := feed(l, servers)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\nMachine: %s. %d spans of one hour. CPU-ms a query, medians of %d rounds.\n\n| Query |", host.Describe(l.Dir), l.Spans, l.Rounds)
	for _, s := range servers {
		fmt.Fprintf(out, " %s |", s.name)
	}
	fmt.Fprintf(out, "\n|---|%s\n", strings.Repeat("---|", len(servers)))
	for _, k := range sent.kinds() {
		if l.Rows != nil && !l.Rows.MatchString(k.name) {
			continue
		}
		cells, failed := measure(l, servers, k)
		if failed != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", k.name, failed))
			continue
		}
		fmt.Fprintf(out, "| %s | %s |\n", k.name, strings.Join(cells, " | "))
	}
	return err
}

// startAll starts Clew and then the others. It also returns those that have started before an error.
func startAll(l *harness.Rig) (servers []server, err error) {
	own := l.Binary
	defer func() { l.Binary = own }()
	for i, binary := range []string{own, l.Against} {
		if binary == "" {
			continue
		}
		l.Binary = binary
		s, err := l.NewServer("")
		if err != nil {
			return servers, err
		}
		servers = append(servers, server{s, []string{"Clew", filepath.Base(binary)}[i], "/v1/traces", "", s.Flush})
	}
	if l.Peer == "" {
		return servers, nil
	}
	version, err := exec.CommandContext(l.Ctx, l.Peer, "-version").CombinedOutput()
	if err != nil {
		return servers, fmt.Errorf("-peer: %s -version: %w", l.Peer, err)
	}
	name := strings.TrimSpace(string(version))
	name = name[strings.LastIndexByte(name, '\n')+1:] // warnings may come first
	dir := filepath.Join(l.Dir, "peer")
	s, err := harness.StartOther(l.Peer, dir, dir+".log", func(addr string) []string {
		return []string{"-httpListenAddr=" + addr, "-storageDataPath=" + dir, "-loggerLevel=ERROR"}
	})
	if err != nil {
		return servers, err
	}
	settle := func(ctx context.Context) error {
		for _, path := range []string{"/internal/force_flush", "/internal/force_merge"} {
			if err := s.PostTo(path, nil); err != nil {
				return err
			}
			if err := s.WaitQuiet(ctx); err != nil {
				return err
			}
		}
		return nil
	}
	servers = append(servers, server{s, name, "/insert/opentelemetry/v1/traces", "/select/jaeger", settle})
	return servers, s.WaitFor(l.Ctx, "start the peer", time.Minute, 20*time.Millisecond, func() bool {
		_, err := s.Get(harness.PortJaeger, "/health", nil)
		return err == nil
	})
}

// feed sends the same requests to all servers, and waits until they have stored them and are idle.
func feed(l *harness.Rig, servers []server) (*traffic, error) {
	sent := &traffic{end: l.Began, longest: map[string]time.Duration{}}
	_, err := l.Send(l.Ctx, harness.Traffic{
		To: []*harness.Server{servers[0].Server}, Seed: l.Seed, Spans: l.Spans, Window: time.Hour, End: sent.end, Watch: sent.watch,
		Wrap: func(s drive.Sender) drive.Sender { return copying{s, servers[1:]} },
	})
	for i := 0; i < len(servers) && err == nil; i++ {
		err = servers[i].settle(l.Ctx)
	}
	return sent, err
}

// copying also sends each request to other servers.
type copying struct {
	drive.Sender
	others []server
}

func (c copying) Send(ctx context.Context, r loadgen.Request) error {
	for _, s := range c.others {
		if err := s.PostTo(s.push, r.Body); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return c.Sender.Send(ctx, r)
}
