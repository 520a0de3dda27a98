package s3test

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

// Supervise is like Serve, but restarts the server with the same data and address when it exits, with the
// delay after. It reports each start and exit to say. If address is empty, it picks one.
func Supervise(dir, bucket, address string, after time.Duration, say func(string)) (*Server, *Supervisor, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil { // it will hold spans
		return nil, nil, err
	}
	if address == "" {
		l, err := listenSteadily("127.0.0.1")
		if err != nil {
			return nil, nil, err
		}
		address = l.Addr().String()
		if err := l.Close(); err != nil {
			return nil, nil, err
		}
	}
	k := &Supervisor{args: []string{"-dir", dir, "-listen", address}, after: after, log: say, closed: make(chan struct{}), over: make(chan struct{})}
	s, first, err := run(k.args...)
	if err != nil {
		return nil, nil, err
	}
	s.Bucket = bucket
	if err := s.makeBucket(); err != nil {
		return nil, nil, errors.Join(err, first.Close())
	}
	k.now = first
	k.logState()
	go k.keep()
	return &s, k, nil
}

// Supervisor restarts a server when it exits.
type Supervisor struct {
	args         []string
	after        time.Duration
	log          func(string)
	closed, over chan struct{}

	mu  sync.Mutex
	now *running
}

// Close ends the server, and returns when it has ended.
func (k *Supervisor) Close() error {
	k.mu.Lock()
	close(k.closed)
	err := k.now.Close()
	k.mu.Unlock()
	<-k.over
	return err
}

func (k *Supervisor) logState() {
	k.log(fmt.Sprintf("process %d: S3 server at %s", k.now.Process.Pid, k.args[3]))
}

func (k *Supervisor) keep() {
	defer close(k.over)
	for {
		err := k.now.Wait()
		for {
			select {
			case <-k.closed:
				return
			default:
			}
			k.log(fmt.Sprintf("ended: %v; started again in %s", err, k.after))
			select {
			case <-k.closed:
				return
			case <-time.After(k.after):
			}
			var next *running
			if _, next, err = run(k.args...); err == nil {
				k.replace(next)
				break
			}
		}
	}
}

// replace makes next the current process. If the Supervisor is closed, it stops next at once.
func (k *Supervisor) replace(next *running) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.now = next
	select {
	case <-k.closed:
		next.Close()
	default:
		k.logState()
	}
}
