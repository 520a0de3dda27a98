package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/clewtrace/clew/internal/child"
)

// process is a running member. It is restarted if it exits unexpectedly.
type process struct {
	*member
	over chan struct{} // closed when it has exited and will not be restarted

	mu      sync.Mutex
	stopped chan struct{}  // closed when it is told to stop
	running *child.Process // the last that was started
}

// start runs a member with a command until end is called.
func start(m *member, command []string, restart time.Duration, out *output) *process {
	p := &process{member: m, over: make(chan struct{}), stopped: make(chan struct{})}
	go func() {
		runtime.LockOSThread() // the child is terminated when the thread that started it exits; see attributes
		defer close(p.over)
		for {
			err := p.run(command, out)
			select {
			case <-p.stopped:
				return
			default:
			}
			out.print(m.name, fmt.Sprintf("ended: %v; started again in %s", err, restart))
			select {
			case <-p.stopped:
				return
			case <-time.After(restart):
			}
		}
	}()
	return p
}

func (p *process) run(command []string, out *output) error {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.SysProcAttr = attributes()
	p.mu.Lock()
	select {
	case <-p.stopped:
		p.mu.Unlock()
		return context.Canceled
	default:
	}
	running, err := child.Start(cmd, func(line string) { out.print(p.name, line) })
	p.running = running
	p.mu.Unlock()
	if err != nil {
		return err
	}
	out.print(p.name, fmt.Sprintf("process %d: %s", cmd.Process.Pid, strings.Join(command, " ")))
	return running.Wait()
}

// end tells the member to stop.
func (p *process) end() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.stopped)
	if p.running != nil {
		_ = p.running.Cmd.Process.Signal(syscall.SIGTERM) // it may have exited
	}
}

// ready waits until all members report that they are ready, and prints what they are waiting for. It
// returns false if ctx is done first.
func ready(ctx context.Context, host string, all []*member, out *output) bool {
	client := &http.Client{Timeout: time.Second}
	told := time.Now()
	for _, m := range all {
		for {
			why := "it does not answer"
			res, err := client.Get(fmt.Sprintf("http://%s:%d/ready", host, m.admin))
			if err == nil {
				b, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
				res.Body.Close()
				if res.StatusCode == http.StatusOK {
					break
				}
				why = strings.TrimSpace(string(b))
			}
			if time.Since(told) > 5*time.Second {
				out.print("up", fmt.Sprintf("waiting for %s: %s", m.name, why))
				told = time.Now()
			}
			select {
			case <-ctx.Done():
				return false
			case <-time.After(200 * time.Millisecond):
			}
		}
	}
	return true
}
