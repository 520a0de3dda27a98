// Package child runs a server, such as Clew, as a child process. Tests, benchmarks and make up all start theirs with it.
package child

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"
)

// tailLines is how many lines of the output a Process keeps.
const tailLines = 20

// Process is a child that has been started. It is safe for concurrent use.
type Process struct {
	Cmd  *exec.Cmd
	done chan struct{}
	err  error

	mu   sync.Mutex
	tail []string
}

// Start runs a command, and calls onLine, from one goroutine, with each line that it prints. The line has no newline.
// A command with a Stdout of its own keeps it.
func Start(cmd *exec.Cmd, onLine func(string)) (*Process, error) {
	pipe, err := cmd.StderrPipe()
	if err != nil {
		return nil, err
	}
	if cmd.Stdout == nil {
		cmd.Stdout = cmd.Stderr
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &Process{Cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		lines := bufio.NewReader(pipe) // a Scanner would give up at a long line, and the child would then block
		for {
			line, _ := lines.ReadString('\n')
			if line == "" {
				break
			}
			line = strings.TrimSuffix(line, "\n")
			p.keep(line)
			onLine(line)
		}
		p.err = cmd.Wait()
	}()
	return p, nil
}

func (p *Process) keep(line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tail = append(p.tail[max(0, len(p.tail)-tailLines+1):], line)
}

// Tail returns the last lines of the output.
func (p *Process) Tail() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.tail, "\n")
}

// Done is closed when the process has exited, and all its output has been passed on.
func (p *Process) Done() <-chan struct{} { return p.done }

// Exited reports whether Done is closed.
func (p *Process) Exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// Wait waits for Done, and returns the error of exec.Cmd.Wait.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// End sends a signal, and waits for the process to exit. It returns an error, with the last lines of the output, if the
// process runs on for longer than within, or fails although it was not killed.
func (p *Process) End(sig os.Signal, within time.Duration) error {
	_ = p.Cmd.Process.Signal(sig) // if it has exited before, its status counts
	select {
	case <-p.done:
	case <-time.After(within):
		return fmt.Errorf("the process runs on %v after the signal %q:\n%s", within, sig, p.Tail())
	}
	if p.err != nil && sig != os.Kill {
		return fmt.Errorf("the process ended with %w:\n%s", p.err, p.Tail())
	}
	return nil
}

// Kill kills the process, unless it has exited, and waits for Done.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill()
	<-p.done
}
