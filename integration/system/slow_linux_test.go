package system

import (
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// slowPort is the port to which a slow host redirects incoming connections.
const slowPort = 19096

// slow delays the traffic to and from a port of the host by delay, until the returned function is called.
// It uses a proxy on the host, because test kernels may be unable to delay packets. Existing connections
// are reset.
func (h *host) slow(port int, delay func() time.Duration) (end func()) {
	t := h.network.t
	t.Helper()
	var l net.Listener
	if err := h.within(func() (err error) {
		l, err = net.Listen("tcp", fmt.Sprintf("0.0.0.0:%d", slowPort))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	p := &slowProxy{host: h, to: fmt.Sprintf("%s:%d", h.addr, port), delay: delay, conns: map[net.Conn]bool{}}
	p.running.Go(func() { p.accept(l) })
	h.network.tool([]string{"table inet slow {",
		fmt.Sprintf(`chain nat { type nat hook prerouting priority -100; iif "eth0" tcp dport %d redirect to :%d; }`, port, slowPort),
		fmt.Sprintf(`chain old { type filter hook input priority 0; iif "eth0" tcp dport %d reject with tcp reset; }`, port),
		"}"}, "ip", "netns", "exec", h.name, "nft", "-f", "-")
	return func() {
		h.network.tool([]string{"delete table inet slow"}, "ip", "netns", "exec", h.name, "nft", "-f", "-")
		l.Close()
		p.close()
	}
}

// within runs fn so that its sockets are on the host. fn must not start goroutines that create sockets.
func (h *host) within(fn func() error) error {
	runtime.LockOSThread()
	here, err := unix.Open("/proc/thread-self/ns/net", unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer func() {
		// The thread returns to its namespace and stays alive, because processes that it started would end
		// with it.
		if err := errors.Join(unix.Setns(here, unix.CLONE_NEWNET), unix.Close(here)); err != nil {
			panic(fmt.Sprintf("a thread stays on %s: %v", h.name, err))
		}
		runtime.UnlockOSThread()
	}()
	there, err := unix.Open("/run/netns/"+h.name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	if err := errors.Join(unix.Setns(there, unix.CLONE_NEWNET), unix.Close(there)); err != nil {
		return err
	}
	return fn()
}

// slowProxy forwards data after a delay.
type slowProxy struct {
	host  *host
	to    string
	delay func() time.Duration

	running sync.WaitGroup
	mu      sync.Mutex
	conns   map[net.Conn]bool
	closed  bool
}

func (p *slowProxy) accept(l net.Listener) {
	for {
		from, err := l.Accept()
		if err != nil {
			return
		}
		p.running.Go(func() {
			defer from.Close()
			var to net.Conn
			if p.host.within(func() (err error) { to, err = net.DialTimeout("tcp", p.to, 5*time.Second); return err }) != nil {
				return // as if it were not there
			}
			defer to.Close()
			if !p.keep(from, to) {
				return
			}
			var ways sync.WaitGroup
			ways.Go(func() { p.pass(to, from) })
			ways.Go(func() { p.pass(from, to) })
			ways.Wait()
		})
	}
}

// keep records connections, so that they are closed with the proxy.
func (p *slowProxy) keep(all ...net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range all {
		p.conns[c] = true
	}
	return !p.closed
}

func (p *slowProxy) close() {
	p.mu.Lock()
	p.closed = true
	for c := range p.conns {
		c.Close()
	}
	p.mu.Unlock()
	p.running.Wait()
}

// pass copies data in order, each piece after a delay. It closes both connections when it ends.
func (p *slowProxy) pass(to, from net.Conn) {
	type piece struct {
		due time.Time
		b   []byte
	}
	line := make(chan piece, 1<<10)
	var reading sync.WaitGroup
	reading.Go(func() {
		defer close(line)
		for {
			b := make([]byte, 32<<10)
			n, err := from.Read(b)
			if n > 0 {
				line <- piece{time.Now().Add(p.delay()), b[:n]}
			}
			if err != nil {
				return
			}
		}
	})
	for next := range line {
		time.Sleep(time.Until(next.due))
		if _, err := to.Write(next.b); err != nil {
			break
		}
	}
	to.Close()
	from.Close()
	for range line { // what is left arrives nowhere
	}
	reading.Wait()
}

// TestSlow queries a server while its host is slow, and again after the delay is removed.
func TestSlow(t *testing.T) {
	effort.Require(t, effort.Full)
	n := newNetwork(t)
	h := n.host()
	var l net.Listener
	if err := h.within(func() (err error) { l, err = net.Listen("tcp", h.addr+":9096"); return err }); err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { _, _ = io.Copy(c, c); c.Close() }()
		}
	}()
	ask := func(c net.Conn) (time.Duration, error) {
		began, b := time.Now(), make([]byte, 5)
		_, err := c.Write([]byte("hello"))
		if err == nil {
			_, err = io.ReadFull(c, b)
		}
		if err == nil && string(b) != "hello" {
			err = fmt.Errorf("it says %q", b)
		}
		return time.Since(began), err
	}
	dial := func() net.Conn {
		t.Helper()
		c, err := net.Dial("tcp", h.addr+":9096")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return c
	}
	before := dial()
	if _, err := ask(before); err != nil {
		t.Fatal(err)
	}
	const delay = 100 * time.Millisecond
	end := h.slow(9096, func() time.Duration { return delay })
	if _, err := ask(before); err == nil {
		t.Error("a connection from before is still there")
	}
	during := dial()
	if took, err := ask(during); err != nil || took < 2*delay {
		t.Errorf("an answer took %v, want more than %v; %v", took, 2*delay, err)
	}
	end()
	if _, err := ask(during); err == nil {
		t.Error("a connection outlives the proxy")
	}
	if _, err := ask(dial()); err != nil {
		t.Error(err)
	}
}
